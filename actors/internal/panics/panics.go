// Package panics decides whether and when a runtime restarts an actor after a panic.
package panics

import (
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors"
)

// An actor with the policy actors.Restart ends after more than `most` panics within the window.
const (
	most   = 10
	window = 10 * time.Second
)

// The delay of actors.RestartWithBackoff doubles with each other panic within backoffWindow.
const (
	firstDelay    = time.Second
	maxDoublings  = 5
	backoffWindow = 5 * time.Minute
)

// Injected is the value of a panic that a simulation has caused. A replay can't repeat it.
const Injected = "injected by the simulation"

// Recent contains the times of an actor's latest panics.
type Recent []time.Time

// Another records a panic, and reports whether the actor may be restarted.
func (r *Recent) Another(now time.Time) bool { return r.add(now, window) <= most }

// Decide records a panic, and reports whether the policy restarts the actor, and after which delay.
func (r *Recent) Decide(policy actors.Policy, now time.Time) (delay time.Duration, restart bool) {
	if policy == actors.RestartWithBackoff {
		return firstDelay << min(r.add(now, backoffWindow)-1, maxDoublings), true
	}
	return 0, policy == actors.Restart && r.Another(now)
}

// add returns the number of panics within the window, including this one.
func (r *Recent) add(now time.Time, window time.Duration) int {
	*r = append(slices.DeleteFunc(*r, func(at time.Time) bool { return now.Sub(at) >= window }), now)
	return len(*r)
}
