package sleep

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestBackoffDoublesUntilReset(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		delay := Backoff{Min: time.Second, Max: 4 * time.Second}
		for range 2 {
			for _, limit := range []time.Duration{time.Second, 2 * time.Second, 4 * time.Second, 4 * time.Second} {
				began := time.Now()
				if !delay.Wait(t.Context()) || time.Since(began) < limit/2 || time.Since(began) >= limit {
					t.Errorf("waited for %v, want %v to %v", time.Since(began), limit/2, limit)
				}
			}
			delay.Reset()
		}
	})
}
