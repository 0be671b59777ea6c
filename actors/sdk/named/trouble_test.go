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
	"github.com/troupe-project/troupe/messages/shards"
	"github.com/troupe-project/troupe/messages/typed"
)

func TestSchedulerReportsTroubles(t *testing.T) {
	p := &scheduler{subscribed: true}
	runtime := actortest.New(storePID, framework.New(&local.FrameworkConfig{Info: &mesos.FrameworkInfo{}}, p))
	runtime.Start()
	runtime.Receive(p.server, &shards.Settings{Hosts: 1, Revision: "new"})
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
	p.hosts.Set("a", &shards.Host{TaskId: "a", Revision: "former", Ready: true})
	expectAfter(time.Second, "still run their former build")
	p.hosts.Set("b", &shards.Host{TaskId: "b", Revision: "new"})
	expectAfter(time.Second, "")
	p.FromExecutor(nil, nil, nil, &shards.Failure{Reason: "wrong password"})
	expectAfter(time.Second, "can't use the store: wrong password")
	expectAfter(storeMemory*time.Second, "")
	p.ledger.Sync(&shards.Sync{Lease: &shards.Lease{Version: 1}, Writes: []*shards.State{{Data: make([]byte, ledger.Limit)}}})
	expectAfter(time.Second, "limit of 32 MB")
}

func TestHostComplainsWhileTheStoreFails(t *testing.T) {
	h := &host{app: testApp}
	config := &local.CustomExecutorConfig{FrameworkId: &mesos.FrameworkID{Value: new("f")}, ExecutorId: &mesos.ExecutorID{Value: new("e")}}
	runtime := actortest.New(hostPID, custom.New(config, h))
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
			if h.current != nil && storeError != "" {
				runtime.Receive(h.store, &shards.Synced{Id: h.sent, Error: storeError})
			} else if h.current != nil {
				result, _ := store.Sync(h.current.request)
				result.Id = h.sent
				runtime.Receive(h.store, result)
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
