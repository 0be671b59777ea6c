package driver_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"testing"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/sdk"
	"github.com/troupe-project/troupe/cluster/client"
	"github.com/troupe-project/troupe/cmd/driver"
	"github.com/troupe-project/troupe/cmd/internal/observer"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

const hoardedActors = 3000

// hoarder spawns many children, reports its ID, and then blocks.
type hoarder struct {
	id      chan string
	release <-chan struct{}
}

func (h hoarder) Subscribed(s *framework.Session, _ *schedulerv1.Event_Subscribed) {
	for i := range hoardedActors {
		s.Spawn(fmt.Sprint("child-", i), "child", nil)
	}
	s.Context.Send(s.Self(), wrapperspb.Bool(true))
	h.id <- s.FrameworkID().GetValue()
	<-h.release
}

func (hoarder) Offers(*framework.Session, []*mesos.Offer)    {}
func (hoarder) Update(*framework.Session, *mesos.TaskStatus) {}

type idleChild struct{}

func (idleChild) Receive(actors.Context, actors.Message) {}

// The master shows the tree of a scheduler that handles no messages, on either kind of connection. It limits the number of actors.
func TestMasterShowsStuckScheduler(t *testing.T) {
	master := startMaster(t)
	for name, options := range map[string]driver.Options{"wire": {Wire: master}, "http": {HTTP: &client.Config{Masters: []string{master}}}} {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			scheduler, ended := hoarder{make(chan string, 1), ctx.Done()}, make(chan error)
			options.Info = &mesos.FrameworkInfo{Name: &name}
			go func() {
				_, err := driver.RunProgram(ctx, options, sdk.Program{
					Scheduler: func() framework.Scheduler { return scheduler },
					Actors:    map[actors.Kind]actors.Spec{"child": {New: func(actors.Message) actors.Actor { return idleChild{} }}},
				})
				ended <- err
			}()
			defer func() { cancel(); <-ended }()
			id := <-scheduler.id
			hosttest.Eventually(t, "the master shows the tree", func() error {
				response, err := http.Get("http://" + master + "/framework-actors?framework_id=" + id)
				if err != nil {
					return err
				}
				defer response.Body.Close()
				var listed struct{ Processes []observer.Tree }
				if err := json.NewDecoder(response.Body).Decode(&listed); err != nil || len(listed.Processes) != 1 {
					return fmt.Errorf("%d processes, %v", len(listed.Processes), err)
				}
				tree := listed.Processes[0]
				if len(tree.Actors) != 2000 || tree.Omitted != hoardedActors+1-2000 {
					return fmt.Errorf("%d actors, %d omitted", len(tree.Actors), tree.Omitted)
				}
				if root := tree.Actors[len(tree.Actors)-1]; root.Name != "framework" || root.Mailbox == 0 {
					return fmt.Errorf("the scheduler is %+v", root)
				}
				return nil
			})
		})
	}
}
