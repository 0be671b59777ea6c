package explain

import (
	"slices"

	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/sets"
	"github.com/troupe-project/troupe/messages/text"
)

// These causes of a Reason concern the disruption limits of sets.
const (
	// DisruptionLimit means that a drain or the stop of a task waits for a member.
	DisruptionLimit = "disruption_limit"
	// DrainFailed means that a drain has waited without progress, and has ended.
	DrainFailed = "drain_failed"
)

// heldDrain returns why the drain of an agent waits or has failed; nil if it does neither.
func (s *snapshot) heldDrain(a *view.Agent) *Reason {
	held := a.Fact.HeldDrain
	if held.GetObstacle() == nil {
		return nil
	}
	if held.Failed {
		return s.waitsFor(DrainFailed, "its drain has failed after ten minutes without progress; it waited for ", held.Obstacle)
	}
	return s.waitsFor(DisruptionLimit, "its drain waits for ", held.Obstacle)
}

// waitingStop returns why the stop of a task waits; nil if it doesn't.
func (s *snapshot) waitingStop(f *view.Framework, task *view.Task) *Reason {
	for _, stop := range f.Fact.WaitingStops {
		if stop.TaskId == task.GetTaskId().GetValue() && !task.GetState().IsTerminal() {
			reason := s.waitsFor(DisruptionLimit, "the stop of task "+stop.TaskId+" waits for ", stop.Obstacle)
			reason.Advice = "It continues when that member is available. `troupe kill` stops a task at once."
			return reason
		}
	}
	return nil
}

// waitsFor returns the reason for a wait. It names the awaited member only if the user may view the member's set.
func (s *snapshot) waitsFor(cause, prefix string, obstacle *sets.Obstacle) *Reason {
	isOwner := func(f *view.Framework) bool { return f.ID() == obstacle.FrameworkId }
	if !slices.ContainsFunc(slices.Concat(s.registered, s.completed), isOwner) || s.who.SeesOnlyGroups() && s.who.Level(obstacle.Group) < rights.Viewer {
		return because(cause, "%sa member of a set", prefix)
	}
	reason := because(cause, "%s%s", prefix, text.FirstLine(obstacle.Describe()))
	reason.Framework, reason.Task = obstacle.FrameworkId, obstacle.TaskId
	return reason
}
