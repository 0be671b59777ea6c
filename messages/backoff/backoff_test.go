package backoff

import (
	"math"
	"testing"
	"time"
)

func TestDelaysDoubleUpToTheLimit(t *testing.T) {
	var delay time.Duration
	for n, want := range []time.Duration{3, 6, 12, 20, 20} {
		if delay = Next(delay, 3, 20); delay != want || Nth(n, 3, 20) != want {
			t.Errorf("delay %d: Next returns %d and Nth %d, want %d", n, delay, Nth(n, 3, 20), want)
		}
	}
	if got := Nth(math.MaxInt, time.Second, time.Hour); got != time.Hour {
		t.Errorf("after many failures: %v", got)
	}
}
