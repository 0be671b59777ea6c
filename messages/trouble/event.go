package trouble

import (
	"cmp"
	"slices"
	"time"
)

// Frameworks report recent events together with their problems, so a new leading master gets them again. Events are notices
// with these kinds, and their time is in Since. They are sent to receivers of notifications, and not listed as problems.
const (
	KindDeploymentFinished = "deployment_finished"
	KindRunFinished        = "run_finished"
)

const (
	// EventLifetime is how long an event is reported.
	EventLifetime = 10 * time.Minute
	maxEvents     = 500
)

// IsEvent reports whether this is a finished deployment or run.
func (x *Trouble) IsEvent() bool {
	return x.Kind == KindDeploymentFinished || x.Kind == KindRunFinished
}

// RecentEvents sorts events by time, and returns the last ones within the EventLifetime. It modifies its argument.
func RecentEvents(events []*Trouble, now time.Time) []*Trouble {
	events = slices.DeleteFunc(events, func(one *Trouble) bool { return now.Sub(time.Unix(int64(one.Since), 0)).Abs() > EventLifetime })
	slices.SortStableFunc(events, func(a, b *Trouble) int { return cmp.Compare(a.Since, b.Since) })
	return events[max(0, len(events)-maxEvents):]
}
