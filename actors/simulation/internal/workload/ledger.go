package workload

import (
	"time"

	"github.com/troupe-project/troupe/actors/framework"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// Ledger records the launches and updates of a framework, in order.
type Ledger struct {
	entries []*Entry
	byTask  map[string]*Entry
	// Lives is the number of times that the framework had to register with a new ID because the master had removed it.
	Lives int

	clock func() time.Time
}

// Entry is a task.
type Entry struct {
	TaskID  string
	AgentID string
	// Framework is the framework ID with which it was launched.
	Framework string
	Launched  time.Time
	// KillAsked is the time of the first kill request; zero if there was none.
	KillAsked time.Time
	Updates   []Update
}

// Update is a status update as received by the scheduler.
type Update struct {
	At      time.Time
	State   mesos.TaskState
	Reason  mesos.TaskStatus_Reason
	Source  mesos.TaskStatus_Source
	AgentID string
}

func newLedger() *Ledger { return &Ledger{byTask: map[string]*Entry{}} }

// now returns the time for measurements, which doesn't depend on changes of the node's clock.
func (l *Ledger) now(s *framework.Session) time.Time {
	if l.clock != nil {
		return l.clock()
	}
	return s.Now()
}

// Entries returns all tasks in launch order.
func (l *Ledger) Entries() []*Entry { return l.entries }

// Entry returns the task with that ID, or nil if it was not launched.
func (l *Ledger) Entry(taskID string) *Entry { return l.byTask[taskID] }

// launching records a task before it is launched.
func (l *Ledger) launching(s *framework.Session, taskID string, offer *mesos.Offer) {
	e := &Entry{TaskID: taskID, AgentID: offer.GetAgentId().GetValue(), Framework: s.FrameworkID().GetValue(), Launched: l.now(s)}
	l.entries = append(l.entries, e)
	l.byTask[taskID] = e
}

// kill kills a task.
func (l *Ledger) kill(s *framework.Session, taskID string) {
	if e := l.byTask[taskID]; e != nil && e.KillAsked.IsZero() {
		e.KillAsked = l.now(s)
	}
	s.Kill(taskID)
}

// seen records an update, and reports whether the task is known.
func (l *Ledger) seen(s *framework.Session, status *mesos.TaskStatus) bool {
	e := l.byTask[status.GetTaskId().GetValue()]
	if e == nil {
		return false
	}
	e.Updates = append(e.Updates, Update{
		At: l.now(s), State: status.GetState(), Reason: status.GetReason(), Source: status.GetSource(),
		AgentID: status.GetAgentId().GetValue(),
	})
	return true
}

// State returns the state in the last update; TASK_STAGING if there was none.
func (e *Entry) State() mesos.TaskState {
	if len(e.Updates) == 0 {
		return mesos.TaskState_TASK_STAGING
	}
	return e.Updates[len(e.Updates)-1].State
}

// Ended reports whether there was a terminal update.
func (e *Entry) Ended() bool { return e.State().IsTerminal() }

// inStateSince returns the time at which the task entered its current state. Repeated updates, such as answers to a
// reconciliation, don't change it.
func (e *Entry) inStateSince() time.Time {
	since := e.Launched
	for i := len(e.Updates) - 1; i >= 0 && e.Updates[i].State == e.State(); i-- {
		since = e.Updates[i].At
	}
	return since
}

// lastHeard returns the time of the last state change or of the launch.
func (e *Entry) lastHeard() time.Time {
	if len(e.Updates) == 0 {
		return e.Launched
	}
	return e.Updates[len(e.Updates)-1].At
}
