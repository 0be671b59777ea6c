// Package backoff computes delays that double with each retry. It has no clock and no randomness, so actors can use it.
//
//	delay = backoff.Next(delay, time.Second, time.Minute)
package backoff

import "time"

// Next returns the delay that follows last. The delay that follows 0 is first.
func Next(last, first, limit time.Duration) time.Duration { return min(max(2*last, first), limit) }

// Nth returns the delay that has doubled n times, for callers that count their failures.
func Nth[N ~int | ~int32 | ~uint32](n N, first, limit time.Duration) time.Duration {
	delay := min(first, limit)
	for ; n > 0 && delay < limit; n-- {
		delay = Next(delay, first, limit)
	}
	return delay
}
