// Package panics limits how often a runtime restarts an actor after panics. It is not meant for use outside Troupe.
package panics

import (
	"slices"
	"time"
)

// An actor with the policy actors.Restart ends after more than `most` panics within the window.
const (
	most   = 10
	window = 10 * time.Second
)

// Recent contains the times of an actor's latest panics.
type Recent []time.Time

// Another records a panic, and reports whether the actor may be restarted.
func (r *Recent) Another(now time.Time) bool {
	*r = append(slices.DeleteFunc(*r, func(at time.Time) bool { return now.Sub(at) >= window }), now)
	return len(*r) <= most
}
