package sdk_test

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/live"
	"github.com/troupe-project/troupe/actors/sdk"
	"github.com/troupe-project/troupe/actors/simulation/cluster"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// reader finishes with the response of its database.
type reader struct{}

func (reader) Started(s *framework.Session) {
	s.Send(s.Spawn("database", "test.database", nil), wrapperspb.String("query"))
}

func (reader) Receive(s *framework.Session, msg actors.Message) {
	s.Finish(msg.(*wrapperspb.StringValue).Value, nil)
}

func (reader) Offers(s *framework.Session, offers []*mesos.Offer) { s.Decline(offers...) }
func (reader) Update(*framework.Session, *mesos.TaskStatus)       {}

// database reports the events of its life.
type database chan string

func (d database) Receive(messenger actors.Messenger, from actors.PID, msg actors.Message) {
	switch msg := msg.(type) {
	case *local.Started:
		d <- "opened"
	case *wrapperspb.BoolValue:
		panic("on request")
	default:
		messenger.Send(from, msg)
	}
}

func (d database) Close() error {
	d <- "closed"
	return nil
}

type fakeDatabase struct{}

func (fakeDatabase) Receive(ctx actors.Context, _ actors.Message) {
	ctx.Reply(wrapperspb.String("fake"))
}

func programWith(events database, standIn func(actors.Message) actors.Actor) sdk.Program {
	return sdk.Program{
		Scheduler: func() framework.Scheduler { return reader{} },
		Adapters: map[actors.Kind]sdk.Adapter{
			"test.database": {New: func(actors.Message) actors.Adapter { return events }, StandIn: standIn},
		},
	}
}

func simulate(t *testing.T, program sdk.Program) (*cluster.Guest, error) {
	c, err := cluster.New(cluster.Options{Seed: 1, Masters: 1, Agents: 1, Storm: time.Second, Calm: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	guest := c.AddProgram(&mesos.FrameworkInfo{Name: new("reader")}, program)
	return guest, c.Run(t.Context(), nil)
}

func TestSimulationRunsStandIn(t *testing.T) {
	guest, err := simulate(t, programWith(nil, func(actors.Message) actors.Actor { return fakeDatabase{} }))
	if err != nil || guest.Outcome().GetMessage() != "fake" {
		t.Errorf("outcome %v, error %v", guest.Outcome(), err)
	}
}

func TestSimulationFailsWithoutStandIn(t *testing.T) {
	if _, err := simulate(t, programWith(nil, nil)); err == nil || !strings.Contains(err.Error(), `"test.database" has no stand-in`) {
		t.Errorf("got %v", err)
	}
}

func TestAdapterIsSupervised(t *testing.T) {
	events := make(database, 10)
	node := live.NewNode(live.Config{Address: "127.0.0.1:0"})
	pid, err := node.SpawnAs("database", "test.database", programWith(events, nil).Kinds()["test.database"], nil)
	if err != nil {
		t.Fatal(err)
	}
	node.Messenger().Send(pid, wrapperspb.Bool(true))
	if _, err := node.Messenger().Ask(t.Context(), pid, wrapperspb.String("query")); err != nil {
		t.Errorf("after the restart: %v", err)
	}
	if err := node.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	close(events)
	var life []string
	for event := range events {
		life = append(life, event)
	}
	if got := strings.Join(life, " "); got != "opened closed opened closed" {
		t.Errorf("got %q", got)
	}
}
