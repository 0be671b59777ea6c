// Package backoff spaces the retries of clients that fail together, as all hosts do after a failover.
package backoff

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/troupe-project/troupe/cluster/sleep"
)

// Delay doubles with each wait, from Min up to Max.
type Delay struct {
	Min, Max time.Duration
	last     time.Duration
}

// Wait sleeps for a random time between half the delay and all of it. It returns false if ctx ends first.
func (d *Delay) Wait(ctx context.Context) bool {
	d.last = min(max(2*d.last, d.Min), d.Max)
	return sleep.For(ctx, d.last/2+rand.N(d.last/2))
}

// Reset returns to Min after a success.
func (d *Delay) Reset() { d.last = 0 }
