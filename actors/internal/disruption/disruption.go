// Package disruption contains the rule that decides which tasks of a set may stop. Drains and the stops of frameworks all use it.
//
// A member is available if one of its tasks is. The rule has these invariants:
//
//   - If a stop makes a member unavailable, or may do so, at most MaxUnavailable members are unavailable afterwards.
//   - A task that is certainly unavailable can always stop, so the limit never blocks a repair.
//   - Missing knowledge allows nothing. A task of unknown health counts as unavailable when others are to stop, and as available when it
//     is to stop itself. A set without a declaration counts as one whose limit is reached.
package disruption

import (
	"github.com/troupe-project/troupe/messages/references"
	"github.com/troupe-project/troupe/messages/sets"
)

// Task is an active task of a set.
type Task struct {
	Member       int
	ID, Hostname string
	// Unavailable is the reason why the task isn't available; zero if it is available. Uncertain means that the task may be available
	// despite that reason.
	Unavailable sets.Obstacle_Reason
	Uncertain   bool
	// Stop marks the tasks that are to stop.
	Stop bool
}

// MayBeAvailable reports whether the stop of the task can disrupt its set.
func (t Task) MayBeAvailable() bool { return t.Unavailable == 0 || t.Uncertain }

// Check returns nil if the marked tasks may stop together, and otherwise the member to wait for. set is nil if it isn't declared.
func Check(set *references.Set, tasks []Task) *sets.Obstacle {
	type member struct {
		task               Task // the one that explains its state best
		remains, disrupted bool
	}
	members := make([]member, set.GetSize())
	for _, t := range tasks {
		disrupts := t.Stop && t.MayBeAvailable()
		if set == nil && disrupts {
			return obstacle(set, t, sets.Obstacle_UNDECLARED)
		}
		if t.Member >= len(members) {
			continue
		}
		m := &members[t.Member]
		m.remains, m.disrupted = m.remains || !t.Stop && t.Unavailable == 0, m.disrupted || disrupts
		if m.task.ID == "" || m.task.Unavailable == sets.Obstacle_STOPPING {
			m.task = t
		}
	}
	var disrupted, others []Task
	for number, m := range members {
		switch {
		case m.remains:
		case m.disrupted:
			disrupted = append(disrupted, m.task)
		case m.task.ID == "":
			others = append(others, Task{Member: number, Unavailable: sets.Obstacle_MISSING})
		default:
			others = append(others, m.task)
		}
	}
	switch {
	case len(disrupted) == 0 || len(disrupted)+len(others) <= int(set.MaxUnavailable):
		return nil
	case len(others) > 0:
		return obstacle(set, others[0], others[0].Unavailable)
	}
	return obstacle(set, disrupted[len(disrupted)-1], sets.Obstacle_TOGETHER)
}

func obstacle(set *references.Set, t Task, reason sets.Obstacle_Reason) *sets.Obstacle {
	return &sets.Obstacle{Member: uint32(t.Member), Reason: reason, TaskId: t.ID, Hostname: t.Hostname, MaxUnavailable: set.GetMaxUnavailable()}
}
