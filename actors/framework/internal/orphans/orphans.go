// Package orphans tracks tasks that run although their framework doesn't know them. The framework kills them, so they
// are only a problem if they don't end.
package orphans

import (
	"time"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/ordered"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/trouble"
)

// timeout is the time that a task has to end, and the interval at which it is killed again.
const timeout = time.Minute

// Tasks is a part of a scheduler's state. The zero value is ready to use.
type Tasks struct{ byID ordered.Map[string, *orphan] }

type orphan struct{ since, killed time.Time }

// Len returns the number of unknown tasks that are running.
func (t *Tasks) Len() int { return t.byID.Len() }

// Update records the state of a task that the framework doesn't know.
func (t *Tasks) Update(s *framework.Session, id string, state mesos.TaskState) {
	switch {
	case state.IsTerminal(), state == mesos.TaskState_TASK_UNKNOWN, state == mesos.TaskState_TASK_UNREACHABLE:
		t.byID.Delete(id)
	case !t.byID.Has(id):
		t.byID.Set(id, &orphan{s.Now(), s.Now()})
	}
}

// Troubles reports the tasks that haven't ended in time. It kills them again, because a request or an update may have been
// lost. isKnown reports whether the framework has adopted a task since.
func (t *Tasks) Troubles(s *framework.Session, isKnown func(id string) bool) (found []*trouble.Trouble) {
	for id, o := range t.byID.All() {
		if isKnown(id) {
			t.byID.Delete(id)
			continue
		}
		if s.Now().Sub(o.killed).Abs() >= timeout {
			o.killed = s.Now()
			s.Kill(id)
		}
		if s.Now().Sub(o.since) >= timeout {
			found = append(found, &trouble.Trouble{
				Kind: "task_unknown", Severity: trouble.Severity_WARNING, Since: float64(o.since.UnixMicro()) / 1e6,
				Text:     "task " + id + " belongs to no app or job, and still runs although it was killed",
				Affected: []string{"task " + id}, AffectedCount: 1, Step: reason.Do(reason.Explain, id),
			})
		}
	}
	return found
}
