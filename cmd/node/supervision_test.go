package node

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/cluster/zookeeper"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	"github.com/troupe-project/troupe/messages/alerts"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/snapshots"
)

// awaitEnd waits until a node has ended, and checks the reason.
func awaitEnd(t *testing.T, n *Node, reason string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if err := n.Wait(ctx); err == nil || !strings.Contains(err.Error(), reason) {
		t.Errorf("the node ended with %v, want %q", err, reason)
	}
}

// If a required part of a master panics, its node ends and reports the reason. It neither hangs nor continues without
// this part.
func TestMasterStopsWithItsActors(t *testing.T) {
	for part, reason := range map[string]string{
		"term": "broken by the test", "master": "broken by the test", "registrar": "broken by the test",
		"registry-store": "the actor registry-store@", "view-2": "the actor view-2@",
	} {
		t.Run(part, func(t *testing.T) {
			t.Parallel()
			master := startBrittleMaster(t, processtest.TempDir(t), "127.0.0.1:0")
			breakIt(master, part)
			awaitEnd(t, master, reason)
		})
	}
}

// A part that ends without an error is also detected.
func TestMasterStopsWhenActorIsStopped(t *testing.T) {
	for _, part := range []string{"term", "master", "registrar", "allocator"} {
		t.Run(part, func(t *testing.T) {
			t.Parallel()
			master := startBrittleMaster(t, "", "127.0.0.1:0")
			if err := master.runtime.StopActor(t.Context(), master.runtime.PID(part)); err != nil {
				t.Fatal(err)
			}
			awaitEnd(t, master, "has stopped; see the log for the reason")
		})
	}
}

// Wait returns no error if the master was stopped.
func TestStopMaster(t *testing.T) {
	master := startBrittleMaster(t, "", "127.0.0.1:0")
	master.Stop()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if err := master.Wait(ctx); err != nil || ctx.Err() != nil {
		t.Errorf("it ended with %v, %v", err, ctx.Err())
	}
}

// A standby master has only one part.
func TestStandbyStopsWithView(t *testing.T) {
	nowhere := &Election{Ensemble: zookeeper.Ensemble{Servers: []string{"127.0.0.1:1"}, Path: "/nowhere"}}
	master := startBrittle(t, MasterOptions{Place: Place{Bind: "127.0.0.1:0"}, Election: nowhere})
	breakIt(master, "view-1")
	awaitEnd(t, master, "the actor view-1@")
}

// If a required part of an agent panics, its node ends too.
func TestAgentStopsWithItsActors(t *testing.T) {
	master := startBrittleMaster(t, "", "127.0.0.1:0")
	for part, reason := range map[string]string{
		agentName: "broken by the test", "checkpoint": "the actor checkpoint@", "containers": "the actor containers@",
		"checks": "the actor checks@", "view": "the actor view@", "node": "the actor node@",
	} {
		t.Run(part, func(t *testing.T) {
			agent := startBrittleAgent(t, master, processtest.TempDir(t))
			breakIt(agent, part)
			awaitEnd(t, agent, reason)
		})
	}
}

// A restarted allocator has lost its state, and receives it again: it continues to make offers, but none of resources
// in use.
func TestAllocatorRestart(t *testing.T) {
	s := newScene(t, 1)
	s.workers.await(t, "task-0", mesos.TaskState_TASK_RUNNING)
	for range 3 {
		breakIt(s.master, "allocator")
		s.workers.awaitOffer(t)
	}
	for len(s.workers.offers) > 0 {
		for _, offer := range <-s.workers.offers {
			for _, r := range offer.GetResources() {
				if r.GetName() == "cpus" && r.GetScalar().GetValue() > 3.9 {
					t.Errorf("offered although a task uses part of it: %v", offer)
				}
			}
		}
	}
	s.end("task-0")
}

// An allocator that panics repeatedly ends the master.
func TestAllocatorKeepsPanicking(t *testing.T) {
	master := startBrittleMaster(t, "", "127.0.0.1:0")
	for range 11 {
		breakIt(master, "allocator")
	}
	awaitEnd(t, master, "has stopped; see the log for the reason")
}

// awaitRestartReport waits until the master lists the restart of an actor as a problem.
func awaitRestartReport(t *testing.T, master *Node, actor string) {
	t.Helper()
	hosttest.Eventually(t, "the report of the restart", func() error {
		response, err := http.Get("http://" + master.Address() + "/trouble")
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if body, _ := io.ReadAll(response.Body); !strings.Contains(string(body), "has restarted its actor "+actor) {
			return fmt.Errorf("the problems are %s", body)
		}
		return nil
	})
}

// The alerter and the snapshotter restart and load their state again, within the same term.
func TestPanicsThatKeepTerm(t *testing.T) {
	hosttest.Long(t)
	t.Parallel()
	master := startBrittleMaster(t, "", "127.0.0.1:0")
	for name, request := range map[string]actors.Message{"alerter": &alerts.ListAlerts{}, "snapshotter": &snapshots.GetStatus{}} {
		breakIt(master, name)
		hosttest.Eventually(t, "the restart", func() error {
			response, err := master.runtime.Messenger().Ask(t.Context(), master.runtime.PID(name), request)
			if refusal, ok := response.(interface{ GetError() string }); ok && refusal.GetError() != "" {
				return fmt.Errorf("%s: %s", name, refusal.GetError())
			}
			return err
		})
		awaitRestartReport(t, master, name)
	}
	if err := master.failure(); err != nil {
		t.Error(err)
	}
}

// An executor that panics takes over its running task, and reports its result.
func TestPanickingExecutor(t *testing.T) {
	hosttest.Long(t)
	t.Parallel()
	s := newScene(t, 1)
	name := "executor-" + s.workers.await(t, "task-0", mesos.TaskState_TASK_RUNNING).GetContainerStatus().GetContainerId().GetValue()
	breakIt(s.agent, name)
	awaitRestartReport(t, s.master, name)
	s.end("task-0")
}

// An executor that panics repeatedly ends its own task, and no other.
func TestExecutorKeepsPanicking(t *testing.T) {
	s := newScene(t, 2)
	broken := s.workers.await(t, "task-0", mesos.TaskState_TASK_RUNNING)
	for range 11 {
		breakIt(s.agent, "executor-"+broken.GetContainerStatus().GetContainerId().GetValue())
	}
	s.workers.await(t, "task-0", mesos.TaskState_TASK_FAILED)
	s.end("task-1")
}

// A framework that panics remains registered for its failover_timeout. Its owner receives the reason, and nothing else
// is affected.
func TestPanickingFramework(t *testing.T) {
	s := newScene(t, 1)
	s.workers.await(t, "task-0", mesos.TaskState_TASK_RUNNING)
	breakIt(s.master, "workers")
	select {
	case last := <-s.finished:
		if !last.Failed || !strings.Contains(last.Message, "panicked: broken by the test") {
			t.Errorf("the framework's last event: %v", last)
		}
	case <-time.After(patience):
		t.Fatal("the framework's end was not reported")
	}
	if n := s.known(); n != 1 {
		t.Errorf("the master has %d frameworks", n)
	}
}

// If a framework in its own node panics, or a part that it requires, the node ends.
func TestFrameworkNodeStopsWithItsActors(t *testing.T) {
	master := startBrittleMaster(t, "", "127.0.0.1:0")
	info := &mesos.FrameworkInfo{User: new("root"), Name: new("alone")}
	last, err := RunFramework(t.Context(), FrameworkOptions{Info: info, Wire: master.Address()}, breaksAtOnce{})
	if err != nil || !last.Failed || !strings.Contains(last.Message, "panicked: broken by the test") {
		t.Errorf("the framework's last event: %v, %v", last, err)
	}
}

// breaksAtOnce is a scheduler that panics on the first event.
type breaksAtOnce struct{}

func (breaksAtOnce) Offers(*framework.Session, []*mesos.Offer)    {}
func (breaksAtOnce) Update(*framework.Session, *mesos.TaskStatus) {}
func (breaksAtOnce) Subscribed(*framework.Session, *schedulerv1.Event_Subscribed) {
	panic("broken by the test")
}

// poison is an event that can't be encoded.
type poison struct{}

func (poison) ProtoReflect() protoreflect.Message { panic("broken by the test") }

// A panic in an event stream closes only this connection. Its framework is removed, immediately or after its
// failover_timeout, and the others continue.
func TestPanickingStream(t *testing.T) {
	s := newScene(t, 1)
	s.workers.await(t, "task-0", mesos.TaskState_TASK_RUNNING)
	call := `{"type":"SUBSCRIBE","subscribe":{"framework_info":{"user":"root","name":"streaming"}}}`
	response, err := http.Post("http://"+s.master.Address()+"/api/v1/scheduler", "application/json", strings.NewReader(call))
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	first := make([]byte, 1)
	if _, err := response.Body.Read(first); err != nil {
		t.Fatal(err)
	}
	s.master.runtime.Messenger().Send(s.master.runtime.PID("stream-2-1"), poison{})
	io.Copy(io.Discard, response.Body) // the stream must end
	s.workers.awaitOffer(t)
	s.end("task-0")
}
