package hosttest

import (
	"testing"
	"time"
)

// Eventually waits until check returns no error. After Patience, the test fails with the last error. The intervals between
// the checks grow with the time waited and with the duration of a check, so that waiting tests leave the processors to the others.
func Eventually(t testing.TB, what string, check func() error) {
	t.Helper()
	began := time.Now()
	for {
		checked := time.Now()
		err := check()
		if err == nil {
			return
		}
		waited := time.Since(began)
		if waited > Patience {
			t.Fatalf("%s: %v", what, err)
		}
		time.Sleep(max(min(5*time.Millisecond+waited/10, 200*time.Millisecond), min(4*time.Since(checked), waited/4, time.Second)))
	}
}

// Advance lets time pass on the virtual clock of testing/synctest. It panics on the real clock, where a test must wait for
// a state instead.
func Advance(duration time.Duration) {
	if now := time.Now(); now != now.Round(0) { // Only the real clock has a monotonic reading.
		panic("hosttest.Advance needs the virtual clock of synctest.Test")
	}
	time.Sleep(duration)
}
