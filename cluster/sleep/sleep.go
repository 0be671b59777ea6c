// Package sleep provides a sleep that ends with a context.
package sleep

import (
	"context"
	"time"
)

// For sleeps for the duration and returns true, or returns false when ctx ends first.
func For(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// UntilNext is like For, but waits until the clock shows a multiple of interval. Periodic work of a process then shares
// its wake-ups, which cost an idle process more than the work.
func UntilNext(ctx context.Context, interval time.Duration) bool {
	now := time.Now()
	return For(ctx, now.Truncate(interval).Add(interval).Sub(now))
}
