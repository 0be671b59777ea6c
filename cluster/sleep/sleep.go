// Package sleep provides a sleep that ends with a context. It is not meant for use outside Troupe.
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
