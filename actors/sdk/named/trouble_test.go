package named

import (
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/actortest"
	"github.com/troupe-project/troupe/actors/executor/custom"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/sdk/named/internal/ledger"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	executorv1 "github.com/troupe-project/troupe/messages/mesos/v1/executor"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/shards"
	"github.com/troupe-project/troupe/messages/typed"
	"github.com/troupe-project/troupe/messages/wire"
)

func TestSchedulerReportsTroubles(t *testing.T) {
	p := &scheduler{subscribed: true}
	runtime := actortest.New(storePID, framework.New(&local.FrameworkConfig{Info: &mesos.FrameworkInfo{}}, p))
	runtime.Start()
	runtime.Receive(p.server, &shards.Settings{Workers: 1, Revision: "new"})
	expectAfter := func(d time.Duration, want string) {
		t.Helper()
		runtime.Advance(d)
		var got string
		for _, one := range p.reported {
			got += one.Text
		}
		if !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("got %q, expected %q", got, want)
		}
	}
	expectAfter(5*time.Second, "")
	expectAfter(10*time.Second, "don't run; no agent offers")
	p.workers.Set("a", &shards.Worker{TaskId: "a", Revision: "former", Ready: true})
	expectAfter(time.Second, "still run their former build")
	p.workers.Set("b", &shards.Worker{TaskId: "b", Revision: "new"})
	expectAfter(time.Second, "")
	p.FromExecutor(nil, nil, nil, &shards.Failure{Reason: "wrong password"})
	expectAfter(time.Second, "can't use the store: wrong password")
	expectAfter(storeMemory*time.Second, "")
	p.ledger.Sync(&shards.Sync{Lease: &shards.Lease{Version: 1}, Writes: []*shards.State{{Data: make([]byte, ledger.Limit)}}})
	expectAfter(time.Second, "limit of 32 MB")
}

// A deployment waits until a worker of the new build serves and the former one has gone, and learns of each failure until then.
func TestSchedulerReportsReadiness(t *testing.T) {
	master := actors.PID{Name: "master", Address: "10.0.0.3:5050"}
	p := &scheduler{}
	config := &local.FrameworkConfig{Info: &mesos.FrameworkInfo{}, MasterPid: master.Text(), TaskId: "own"}
	runtime := actortest.New(storePID, framework.New(config, p))
	var reported *wire.SchedulerReadiness
	confirmStores := func(effects actortest.Effects) actortest.Effects {
		for _, stored := range actortest.SentOf[*local.EntriesStored](effects) {
			effects = append(effects, runtime.Receive(storePID, stored)...)
		}
		return effects
	}
	expect := func(effects actortest.Effects, reason string, failures uint32) {
		t.Helper()
		for _, report := range actortest.SentOf[*wire.ReportTroubles](confirmStores(append(effects, runtime.Advance(time.Second)...))) {
			reported = report.Readiness
		}
		if got := reported.GetReason(); reported == nil || !strings.Contains(got, reason) || reason == "" && got != "" {
			t.Fatalf("got %v, expected the reason %q", reported, reason)
		}
		if reported.GetFailures() != failures {
			t.Fatalf("got %v, expected %d failures", reported, failures)
		}
	}
	update := func(id string, state mesos.TaskState) actortest.Effects {
		update := &schedulerv1.Event_Update{Status: &mesos.TaskStatus{TaskId: &mesos.TaskID{Value: &id}, State: &state}}
		return runtime.Receive(master, &schedulerv1.Event{Type: schedulerv1.Event_UPDATE.Enum(), Update: update})
	}
	runtime.Start()
	confirmStores(runtime.Receive(p.server, &shards.Settings{Workers: 2, Revision: "new"}))
	p.workers.Set("restored", &shards.Worker{TaskId: "restored", Revision: "new", Ready: true})
	p.unconfirmed.Set("restored", true)
	expect(runtime.Receive(master, &schedulerv1.Event{
		Type:       schedulerv1.Event_SUBSCRIBED.Enum(),
		Subscribed: &schedulerv1.Event_Subscribed{FrameworkId: &mesos.FrameworkID{Value: new("f")}},
	}), "are starting", 0)
	expect(update("restored", mesos.TaskState_TASK_FAILED), "are starting", 0)

	p.workers.Set("former", &shards.Worker{TaskId: "former", Revision: "former", Ready: true})
	expect(runtime.Advance(roomPatience*time.Second), "no agent offers", 0)
	for _, id := range []string{"lost", "failing", "working"} {
		p.workers.Set(id, &shards.Worker{TaskId: id, Revision: "new"})
	}
	expect(update("lost", mesos.TaskState_TASK_LOST), "are starting", 0)
	expect(update("failing", mesos.TaskState_TASK_FAILED), "are starting", 1)
	p.FromExecutor(nil, nil, nil, &shards.Failure{Reason: "wrong password"})
	expect(nil, "wrong password", 1)
	expect(update("working", mesos.TaskState_TASK_RUNNING), "1 left", 1)
	expect(update("former", mesos.TaskState_TASK_KILLED), "", 0)
}

func TestWorkerComplainsWhileTheStoreFails(t *testing.T) {
	w := &worker{app: testApp}
	config := &local.CustomExecutorConfig{FrameworkId: &mesos.FrameworkID{Value: new("f")}, ExecutorId: &mesos.ExecutorID{Value: new("e")}}
	runtime := actortest.New(workerPID, custom.New(config, w))
	data, _ := typed.Pack(&shards.Settings{Shards: 4, ExternalStore: true})
	task := &mesos.TaskInfo{Name: new("t"), TaskId: &mesos.TaskID{Value: new("t")}, AgentId: &mesos.AgentID{Value: new("a")}, Data: data}
	runtime.Start()
	runtime.Receive(actors.PID{}, &executorv1.Event{Type: executorv1.Event_SUBSCRIBED.Enum()})
	runtime.Receive(actors.PID{}, &executorv1.Event{Type: executorv1.Event_LAUNCH.Enum(), Launch: &executorv1.Event_Launch{Task: task}})
	var store ledger.Ledger
	// run lets time pass, and returns the last complaint.
	run := func(d time.Duration, storeError string) (complaint string) {
		for range d / TickInterval {
			effects := runtime.Advance(TickInterval)
			for _, call := range actortest.SentOf[*executorv1.Call](effects) {
				if failure, err := typed.Unpack[*shards.Failure](call.GetMessage().GetData()); err == nil {
					complaint = failure.Reason
				}
			}
			if w.current != nil && storeError != "" {
				runtime.Receive(w.store, &shards.Synced{Id: w.sent, Error: storeError})
			} else if w.current != nil {
				result, _ := store.Sync(w.current.request)
				result.Id = w.sent
				runtime.Receive(w.store, result)
			}
		}
		return complaint
	}
	for _, storeError := range []string{"wrong password", "connection refused"} { // before its first lease, and after it
		if got := run(LeaseTime, storeError); got != storeError {
			t.Errorf("got %q, expected %q", got, storeError)
		}
		run(2*time.Second, "")
		if got := run(2*LeaseTime, "") + run(2*time.Second, "a short restart") + run(LeaseTime, ""); got != "" {
			t.Errorf("complained with a lease: %q", got)
		}
	}
}
