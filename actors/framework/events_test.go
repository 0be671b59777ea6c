package framework

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/troupe-project/troupe/actors/actortest"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/trouble"
	"github.com/troupe-project/troupe/messages/wire"
)

// withStarted returns a framework that waits for its subscription, and a function that delivers an event in text format.
func withStarted(t *testing.T, scheduler Scheduler) (*actortest.Runtime, func(string) actortest.Effects) {
	config := &local.FrameworkConfig{Info: &mesos.FrameworkInfo{}, MasterPid: master.Text()}
	rt := actortest.New(self, New(config, scheduler))
	deliver := func(text string) actortest.Effects {
		event, err := actortest.ParseMessage("schedulerv1.Event " + text)
		if err != nil {
			t.Fatal(err)
		}
		return rt.Receive(master, event)
	}
	rt.Start()
	return rt, deliver
}

const subscribedEvent = `type: SUBSCRIBED subscribed { framework_id { value: "F" } heartbeat_interval_seconds: 1e6 }`

// withSubscribed is like withStarted, but also subscribes the framework.
func withSubscribed(t *testing.T, scheduler Scheduler) (*actortest.Runtime, func(string) actortest.Effects) {
	rt, deliver := withStarted(t, scheduler)
	deliver(subscribedEvent)
	return rt, deliver
}

// collector logs its events.
type collector struct{ log []string }

func (*collector) Offers(*Session, []*mesos.Offer) {}
func (c *collector) Started(*Session)              { c.log = append(c.log, "started") }
func (c *collector) Update(_ *Session, status *mesos.TaskStatus) {
	c.log = append(c.log, status.GetState().String()+string(status.GetData()))
}

func (c *collector) Restored(*Session, []*local.Entry) error {
	c.log = append(c.log, "restored")
	return nil
}

func TestRestoredWithoutStored(t *testing.T) {
	c := &collector{}
	if withSubscribed(t, c); fmt.Sprint(c.log) != "[restored started]" {
		t.Errorf("got the events %v", c.log)
	}
}

func TestReconciliationOvertakesFinalUpdate(t *testing.T) {
	const executor, result = ` executor_id { value: "e" }`, ` uuid: "0123456789abcdef" data: "=42"`
	for _, test := range []struct {
		report, next, want string
	}{
		{"FINISHED" + executor, "FINISHED" + executor + result, "[TASK_FINISHED=42]"},
		{"FAILED" + executor, "FAILED" + executor + result, "[TASK_FAILED=42]"},
		{"FINISHED" + executor, "LOST", "[TASK_LOST]"},
		{"FINISHED" + executor, "UNREACHABLE", "[TASK_LOST]"},
		{"KILLED" + executor, "UNKNOWN", "[TASK_KILLED]"},
		{"FINISHED", "LOST", "[TASK_FINISHED]"}, // a command
	} {
		c := &collector{}
		rt, deliver := withSubscribed(t, c)
		c.log = nil
		for _, status := range []string{test.report, test.report, test.next, test.next} {
			deliver(`type: UPDATE update { status { task_id { value: "t" } state: TASK_` + status + ` } }`)
			if calls := actortest.SentOf[*schedulerv1.Call](rt.Advance(time.Hour)); (len(calls) > 0) != (c.log == nil) {
				t.Errorf("%+v: %d reconciliations after the updates %v", test, len(calls), c.log)
			}
		}
		if fmt.Sprint(c.log) != test.want {
			t.Errorf("%+v: got %v", test, c.log)
		}
	}
}

// sharer places a task for each letter, which is the ID of its executor. Each task and each executor needs one CPU.
type sharer struct {
	collector
	executors string
	placed    int
}

func (p *sharer) Offers(_ *Session, offers []*mesos.Offer) {
	var held HeldOffers
	held.Add(offers...)
	for _, id := range p.executors {
		task := Command("t", "", "cpus:1")
		task.Executor = &mesos.ExecutorInfo{ExecutorId: &mesos.ExecutorID{Value: new(string(id))}, Resources: task.Resources}
		if held.Place(task, nil) != nil {
			p.placed++
		}
	}
}

func TestSharedExecutorCountsOnce(t *testing.T) {
	for executors, want := range map[string]int{"aaaaaa": 4, "ababab": 3, "abcdef": 2, "rrrrrr": 5} {
		p := &sharer{executors: executors}
		_, deliver := withSubscribed(t, p)
		deliver(`type: OFFERS offers { offers { id { value: "o" } framework_id { value: "F" } agent_id { value: "S" } hostname: "h" ` +
			`executor_ids { value: "r" } resources { name: "cpus" type: SCALAR scalar { value: 5 } } } }`)
		if p.placed != want {
			t.Errorf("%s: %d tasks fit, want %d", executors, p.placed, want)
		}
	}
}

// earlyReporter finds a problem before it is subscribed, as Marathon does if it restarts while no master leads.
type earlyReporter struct {
	collector
	troubles TroubleWatch
}

func (r *earlyReporter) Started(s *Session) {
	r.troubles.Report(s, []*trouble.Trouble{{Kind: "app_unready"}})
}

func (r *earlyReporter) Subscribed(s *Session, _ *schedulerv1.Event_Subscribed) { r.troubles.Begin(s) }

func TestProblemBeforeSubscriptionStaysReported(t *testing.T) {
	_, deliver := withStarted(t, &earlyReporter{})
	reports := actortest.SentOf[*wire.ReportTroubles](deliver(subscribedEvent))
	if len(reports) == 0 || len(reports[len(reports)-1].Troubles) != 1 {
		t.Errorf("got the reports %v, want a problem in the last one", reports)
	}
}

// changingReporter replaces its report in the same turn.
type changingReporter struct{ collector }

func (*changingReporter) Subscribed(s *Session, _ *schedulerv1.Event_Subscribed) {
	s.ReportTroubles(&trouble.Trouble{Kind: "app_unready"})
	s.ReportTroubles()
}

func TestRevisionCountsReplacedReports(t *testing.T) {
	_, deliver := withStarted(t, &changingReporter{})
	var revisions []uint64
	for _, report := range actortest.SentOf[*wire.ReportTroubles](deliver(subscribedEvent)) {
		revisions = append(revisions, report.GetRevision())
	}
	if !slices.Equal(revisions, []uint64{0, 1}) {
		t.Errorf("got the revisions %v, want 0 and 1", revisions)
	}
}
