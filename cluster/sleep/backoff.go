package sleep

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/troupe-project/troupe/messages/backoff"
)

// Backoff spaces the retries of clients that fail together, as all hosts do after a failover. Its delay doubles with each wait,
// from Min up to Max.
type Backoff struct {
	Min, Max time.Duration
	last     time.Duration
}

// Wait sleeps for a random time between half the delay and all of it. It returns false if ctx ends first.
func (b *Backoff) Wait(ctx context.Context) bool {
	b.last = backoff.Next(b.last, b.Min, b.Max)
	return For(ctx, b.last/2+rand.N(b.last/2))
}

// Reset returns to Min after a success.
func (b *Backoff) Reset() { b.last = 0 }
