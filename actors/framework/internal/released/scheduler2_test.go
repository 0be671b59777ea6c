package released

import (
	"errors"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

func init() { schedulers["b10245a"] = func() framework.Scheduler { return &second{} } }

// second adds stored state, changing roles, and a new registration after the framework was removed.
type second struct{ first }

func (f *second) Update(s *framework.Session, status *mesos.TaskStatus) {
	f.first.Update(s, status)
	switch f.dice.Intn(6) {
	case 0, 1:
		s.Store([]*local.Entry{{Key: status.GetTaskId().GetValue(), Value: []byte(status.GetState().String())}}, []string{"old"})
	case 2:
		s.TakePart([]string{"a", "b"}, []string{"b"})
	}
}

func (f *second) Restored(s *framework.Session, entries []*local.Entry) error {
	note(s, "restored", len(entries))
	if f.roll(s).Intn(8) == 0 {
		return errors.New("invalid entry")
	}
	return nil
}

func (f *second) Stored(s *framework.Session, change uint64) { note(s, "stored", change) }
func (f *second) Removed(s *framework.Session)               { note(s, "removed") }
