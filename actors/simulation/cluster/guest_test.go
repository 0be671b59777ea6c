package cluster_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/examples/batch"
	"github.com/troupe-project/troupe/actors/framework/marathon"
	"github.com/troupe-project/troupe/actors/replay/replaytest"
	"github.com/troupe-project/troupe/actors/simulation/checks"
	"github.com/troupe-project/troupe/actors/simulation/cluster"
	"github.com/troupe-project/troupe/actors/trace"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

// A framework added by the caller is affected by framework faults even if it is the only one, and all its lives can be
// replayed.
func TestKillAndReplayCustomFramework(t *testing.T) {
	path := filepath.Join(t.TempDir(), "run.trace")
	file, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	recording, err := trace.NewWriter(file, trace.Options{})
	if err != nil {
		t.Fatal(err)
	}
	faults, err := cluster.ParseFaults("framework,duplicate,reorder")
	if err != nil {
		t.Fatal(err)
	}
	c, err := cluster.New(cluster.Options{
		Seed: 1, Masters: 1, Agents: 2, Storm: 10 * time.Minute, Calm: time.Hour, Faults: faults, Pause: time.Minute,
		Recorders: []actors.Recorder{checks.New(), recording},
	})
	if err != nil {
		t.Fatal(err)
	}
	newScheduler := func() framework.Scheduler { return batch.New([]string{"sleep 900"}, "cpus:1;mem:32", 100) }
	mine := c.AddFramework(&mesos.FrameworkInfo{User: new("root"), Name: new("mine"), FailoverTimeout: new(3600.0)}, newScheduler)
	if err := c.Run(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	if err := recording.Close(); err != nil {
		t.Fatal(err)
	}
	if mine.Lives() < 2 || mine.Outcome().GetMessage() != "1 commands finished" {
		t.Errorf("%d runs, outcome %v", mine.Lives(), mine.Outcome())
	}
	replaytest.CheckKinds(t, path, map[actors.Kind]actors.Spec{"framework framework": framework.Spec(newScheduler)})
}

// named is a batch that stores its framework's ID.
type named struct {
	*batch.Batch
	id **mesos.FrameworkID
}

func (n named) Subscribed(s *framework.Session, _ *schedulerv1.Event_Subscribed) {
	*n.id = s.FrameworkID()
}

// A master mistakes a delayed SUBSCRIBE for that of another instance, and ends the current one. Like a supervised
// process, the framework is restarted.
func TestRestartDisplacedFramework(t *testing.T) {
	c, err := cluster.New(cluster.Options{Seed: 1, Masters: 1, Agents: 1, Storm: 10 * time.Minute, Recorders: []actors.Recorder{checks.New()}})
	if err != nil {
		t.Fatal(err)
	}
	info := &mesos.FrameworkInfo{User: new("root"), Name: new("mine"), FailoverTimeout: new(3600.0)}
	var id *mesos.FrameworkID
	mine := c.AddFramework(info, func() framework.Scheduler { return named{batch.New([]string{"sleep 200"}, "cpus:1;mem:32", 2), &id} })
	c.World.After(time.Minute, func() {
		late := proto.CloneOf(info)
		late.Id = id
		c.World.Send(c.Leader().PID("master"), &schedulerv1.Call{
			FrameworkId: id, Type: schedulerv1.Call_SUBSCRIBE.Enum(), Subscribe: &schedulerv1.Call_Subscribe{FrameworkInfo: late},
		})
	})
	var ended *local.FrameworkFinished
	c.World.After(time.Minute+500*time.Millisecond, func() { ended = mine.Outcome() })
	if err := c.Run(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	if !ended.GetInterrupted() {
		t.Errorf("want a displaced scheduler, its log is %v", ended)
	}
	if mine.Outcome().GetMessage() != "1 commands finished" {
		t.Errorf("after %d runs: %v", mine.Lives(), mine.Outcome())
	}
}

// A framework that is part of Troupe is recorded with its own kind, so that `troupe trace` can replay it.
func TestRecordedKindOfConfiguredFramework(t *testing.T) {
	lives := lifeOf{kind: marathon.Kind}
	c, err := cluster.New(cluster.Options{Seed: 1, Masters: 1, Agents: 1, Storm: time.Minute, Calm: time.Minute, Recorders: []actors.Recorder{&lives}})
	if err != nil {
		t.Fatal(err)
	}
	made := marathon.New(marathon.Config{})
	c.AddFramework(&mesos.FrameworkInfo{User: new("root"), Name: new("apps")}, func() framework.Scheduler { return made })
	if err := c.Run(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	if config, ok := lives.config.(*local.FrameworkConfig); !ok || config.GetSchedulerConfig() != made.Config() {
		t.Errorf("recorded with %v; want %s", lives.config, made.Config())
	}
}

// lifeOf records the configuration of an actor of this kind.
type lifeOf struct {
	kind   actors.Kind
	config actors.Message
}

// Record implements actors.Recorder.
func (l *lifeOf) Record(life actors.Life) actors.Tape {
	if life.Kind == l.kind {
		l.config = life.Config
	}
	return nil
}

// A run in which a framework can't subscribe fails with the reason.
func TestRefusedSubscription(t *testing.T) {
	for want, info := range map[string]*mesos.FrameworkInfo{
		"incomplete FrameworkInfo":       {},
		"can have only the role lab":     framework.SetGroup(&mesos.FrameworkInfo{Name: new("mine"), Role: new("shop")}, "/lab"),
		"the name 'chronos' is reserved": framework.SetGroup(&mesos.FrameworkInfo{Name: new("chronos")}, "/lab"),
	} {
		c, err := cluster.New(cluster.Options{Seed: 1, Masters: 1, Agents: 1, Storm: 3 * time.Minute, Recorders: []actors.Recorder{checks.New()}})
		if err != nil {
			t.Fatal(err)
		}
		c.AddFramework(info, func() framework.Scheduler { return batch.New([]string{"sleep 900"}, "cpus:1;mem:32", 1) })
		if err := c.Run(t.Context(), nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// A framework that returns after its failover timeout has the reason in its outcome, and the run succeeds.
func TestRemovedFramework(t *testing.T) {
	c, err := cluster.New(cluster.Options{Seed: 1, Masters: 1, Agents: 1, Storm: 3 * time.Minute, Recorders: []actors.Recorder{checks.New()}})
	if err != nil {
		t.Fatal(err)
	}
	mine := c.AddFramework(&mesos.FrameworkInfo{Name: new("mine")}, func() framework.Scheduler { return batch.New([]string{"sleep 900"}, "cpus:1;mem:32", 1) })
	c.World.After(time.Minute, mine.Crash)
	c.World.After(2*time.Minute, mine.Restart)
	if err := c.Run(t.Context(), nil); err != nil || !strings.Contains(mine.Outcome().GetMessage(), "Framework has been removed") {
		t.Errorf("got %v, and the outcome %v", err, mine.Outcome())
	}
}

// server runs one task on the volume data, and finishes when the task is healthy.
type server struct {
	framework.HeldOffers
	data     framework.VolumeLocator
	launched bool
}

func (v *server) Subscribed(s *framework.Session, _ *schedulerv1.Event_Subscribed) {
	v.data.Locate(s, "data")
}

func (v *server) Receive(s *framework.Session, msg actors.Message) { v.data.Receive(s, msg) }

func (v *server) Offers(s *framework.Session, offers []*mesos.Offer) {
	task := framework.Task{
		ID: "web", Resources: "cpus:1;mem:32", Image: "web", Command: "sleep infinity", Volumes: map[string]string{"/data": "data"},
		Hostname: "web", Ports: map[uint16]uint16{31080: 80, 31081: 81}, HealthCheck: framework.HealthCheck{Port: 80, Path: "/health"},
	}
	v.Add(offers...)
	v.launched = v.launched || v.Place(task.Info(), v.data.Suits) != nil
	v.Settle(s)
}

func (v *server) Update(s *framework.Session, status *mesos.TaskStatus) {
	if status.GetHealthy() || status.GetState().IsTerminal() {
		s.Finish(status.GetState().String()+status.GetMessage(), nil)
	}
}

// The framework of a group needs no user, and finds the volumes of the options. Its task passes the admission.
func TestExistingVolume(t *testing.T) {
	c, err := cluster.New(cluster.Options{
		Seed: 1, Masters: 1, Agents: 2, Storm: 2 * time.Minute, NamedVolumes: []string{"lab/other", "lab/data"}, Recorders: []actors.Recorder{checks.New()},
	})
	if err != nil {
		t.Fatal(err)
	}
	mine := c.AddFramework(framework.SetGroup(&mesos.FrameworkInfo{Name: new("mine")}, "/lab"), func() framework.Scheduler { return &server{} })
	if err := c.Run(t.Context(), nil); err != nil || mine.Outcome().GetMessage() != "TASK_RUNNING" {
		t.Errorf("got %v and the outcome %v", err, mine.Outcome())
	}
}
