package e2e

import (
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/cluster/client"
	"github.com/troupe-project/troupe/cmd/driver"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/references"
	"github.com/troupe-project/troupe/messages/sets"
)

// halfSets runs member 0 of the sets NAME-raised and NAME-kept, which both have two members, and asks to stop each when it is
// available. When the stop of the first has to wait, it raises the limit of that set.
type halfSets struct {
	name     string
	launched bool
}

func (h *halfSets) declare(s *framework.Session, raisedLimit uint32) {
	s.PublishReferences("/",
		&references.Definition{Id: h.name + "-raised", Set: &references.Set{Size: 2, MaxUnavailable: raisedLimit}},
		&references.Definition{Id: h.name + "-kept", Set: &references.Set{Size: 2, MaxUnavailable: 1}})
}

func (h *halfSets) Subscribed(s *framework.Session, _ *schedulerv1.Event_Subscribed) { h.declare(s, 1) }

func (h *halfSets) Offers(s *framework.Session, offers []*mesos.Offer) {
	if h.launched {
		s.Decline(offers...)
		return
	}
	var tasks []*mesos.TaskInfo
	for _, set := range []string{h.name + "-raised", h.name + "-kept"} {
		task := framework.Task{ID: set, Command: "sleep 1000", Resources: "cpus:0.1;mem:32", Set: set}.Info()
		task.HealthCheck = &mesos.HealthCheck{
			Type: mesos.HealthCheck_COMMAND.Enum(), Command: &mesos.CommandInfo{Value: new("true")}, DelaySeconds: new(0.0), IntervalSeconds: new(1000.0), TimeoutSeconds: new(1000.0),
		}
		tasks = append(tasks, task)
	}
	h.launched = true
	s.Launch(offers[0], tasks...)
}

func (h *halfSets) Update(s *framework.Session, status *mesos.TaskStatus) {
	if status.GetState() == mesos.TaskState_TASK_RUNNING && status.GetHealthy() {
		s.After(sets.StableTime, status.TaskId)
	}
}

func (h *halfSets) Receive(s *framework.Session, msg actors.Message) {
	if id, ok := msg.(*mesos.TaskID); ok {
		s.StopMember(id.GetValue(), framework.StopOptions{})
	}
}

func (h *halfSets) StopChanged(s *framework.Session, task string, status framework.StopStatus) {
	if task == h.name+"-raised" && status.Obstacle.GetReason() == sets.Obstacle_MISSING {
		h.declare(s, 2)
	}
}

// Stops and drains wait for the members of sets, over both transports, and commands name these members.
func TestSets(t *testing.T) {
	hosttest.Long(t)
	t.Parallel()
	master, _ := cluster(t, 1)
	env := []string{"MESOS_MASTER=" + master.address}
	expect := func(want string, args ...string) {
		t.Helper()
		eventually(t, "troupe "+strings.Join(args, " ")+" prints "+want, func() error {
			got := troupe(t, env, args...)
			return errorUnless(strings.Contains(got.stdout, want), got)
		})
	}
	for name, options := range map[string]driver.Options{"wire": {Wire: master.address}, "http": {HTTP: &client.Config{Masters: []string{master.address}}}} {
		options.Info, options.Log = &mesos.FrameworkInfo{Name: &name, User: new(hosttest.User())}, zerolog.Nop()
		go driver.Run(t.Context(), options, &halfSets{name: name})
	}
	for _, name := range []string{"wire", "http"} {
		expect("waits for member 1 of "+name+"-kept, which has no task", "why", name+"-kept")
		expect("TASK_KILLED", "why", name+"-raised")
	}
	var state struct{ Slaves []struct{ ID string } }
	if err := master.get("/slaves", &state); err != nil {
		t.Fatal(err)
	}
	agent := state.Slaves[0].ID
	expect("draining", "drain", agent, "--detach")
	expect("its drain waits for member 1 of ", "why", agent)
	expect("TASK_RUNNING", "why", "http-kept")
	expect("drained", "drain", agent, "--ignore_disruption_limit")
	expect("TASK_KILLED", "why", "http-kept")
}
