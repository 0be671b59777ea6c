package ledger

import (
	"fmt"
	"time"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// Task contains everything that is known about a task.
type Task struct {
	ID        string
	Framework int
	Launch    Launch
	Launched  time.Time
	State     mesos.TaskState
	Terminal  time.Time // when the framework received the terminal state; zero before
	Message   string
	// acknowledged is the last state that the executor reported.
	acknowledged mesos.TaskState
	Kill         bool // the framework requested to kill it
	Began        []time.Time
	Ended        time.Time // by itself or killed; zero before
	Natural      bool      // it ended by itself
}

// progress returns the position of a state in the order in which executors report them.
func progress(s mesos.TaskState) int {
	switch {
	case s.IsTerminal():
		return 3
	case s == mesos.TaskState_TASK_RUNNING, s == mesos.TaskState_TASK_KILLING:
		return 2
	case s == mesos.TaskState_TASK_STARTING:
		return 1
	}
	return 0
}

// update processes an update, and returns an error if it contradicts the acknowledged state.
func (t *Task) update(r Record) error {
	former := t.State
	if former.IsTerminal() {
		if r.State != former {
			return fmt.Errorf("task %s: %s after the acknowledged state %s", t.ID, r.State, former)
		}
		return nil // The framework was killed before its acknowledgment arrived.
	}
	t.State, t.Message = r.State, r.Message
	if r.State.IsTerminal() {
		t.Terminal = r.At
	}
	if !r.Sequenced {
		return nil
	}
	acknowledged := t.acknowledged
	t.acknowledged = r.State
	if progress(r.State) < progress(acknowledged) {
		return fmt.Errorf("task %s changed from the acknowledged state %s back to %s", t.ID, acknowledged, r.State)
	}
	return nil
}

// lived processes a line that the task wrote, and returns an error if the task has run twice.
func (t *Task) lived(l Life) error {
	switch l.Event {
	case Began:
		t.Began = append(t.Began, l.At)
		if len(t.Began) > 1 {
			return fmt.Errorf("task %s was started twice", t.ID)
		}
	case Ended, Killed:
		t.Ended, t.Natural = l.At, l.Event == Ended
	}
	return nil
}

// NeverRan reports whether a terminal state was not reported by the executor. Such a task must never have run.
func NeverRan(s mesos.TaskState) bool {
	switch s {
	case mesos.TaskState_TASK_DROPPED, mesos.TaskState_TASK_ERROR, mesos.TaskState_TASK_GONE, mesos.TaskState_TASK_LOST,
		mesos.TaskState_TASK_GONE_BY_OPERATOR:
		return true
	}
	return false
}

// Verdict returns an error if the framework received a wrong terminal state. mayFail means that the task had a reason
// to fail.
func (t *Task) Verdict(mayFail bool) error {
	switch {
	case !t.State.IsTerminal():
		return nil
	case NeverRan(t.State) && len(t.Began) > 0:
		return fmt.Errorf("task %s ran, but its framework received %s (%s)", t.ID, t.State, t.Message)
	case t.State == mesos.TaskState_TASK_FINISHED && (len(t.Began) != 1 || t.Ended.IsZero()):
		return fmt.Errorf("task %s did not finish, but its framework received %s", t.ID, t.State)
	case t.State == mesos.TaskState_TASK_KILLED && !t.Kill:
		return fmt.Errorf("task %s was killed without a request (%s)", t.ID, t.Message)
	case t.State == mesos.TaskState_TASK_FAILED && len(t.Began) > 0 && !mayFail:
		// A task that has not started can fail because its agent was killed.
		return fmt.Errorf("task %s failed without a reason (%s)", t.ID, t.Message)
	}
	return nil
}
