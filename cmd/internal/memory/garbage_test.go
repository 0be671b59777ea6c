package memory

import (
	"runtime"
	"runtime/debug"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

func TestGCPercent(t *testing.T) {
	const mb = 1 << 20
	for allowed, percentages := range map[garbage]map[uint64]int{
		muchGarbage:   {0: 400, 10 * mb: 400, 128 * mb: 400, 256 * mb: 200, 512 * mb: 100, 8192 * mb: 100},
		littleGarbage: {0: 200, 10 * mb: 200, 16 * mb: 200, 64 * mb: 50, 100 * mb: 40, 8192 * mb: 40},
	} {
		for live, want := range percentages {
			if got := allowed.percent(live); got != want {
				t.Errorf("%+v, %d MB live: %d%%, want %d%%", allowed, live/mb, got, want)
			}
		}
	}
}

// Each collection updates the percentage.
func TestGCPercentFollowsHeap(t *testing.T) {
	t.Setenv("GOGC", "")
	defer debug.SetGCPercent(debug.SetGCPercent(100))
	ReduceGC()
	debug.SetGCPercent(77)
	for range 10 {
		collect()
		if debug.SetGCPercent(77) != 77 {
			return
		}
	}
	t.Error("still at 77 % after ten collections")
}

// Memory is returned once after each burst of collections, and not after single ones.
func TestMemoryIsReleasedAfterBursts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		given := 0
		collected := afterBursts(func() { given++ })
		for _, step := range []struct {
			collections int
			apart       time.Duration
			want        int
		}{{burst, calm / 2, 1}, {2 * burst, 2 * calm, 1}, {burst - 1, calm / 2, 1}, {3 * burst, calm / 2, 2}} {
			for n := range step.collections {
				if got, want := collected(), step.apart < calm && n+1 >= burst; got != want {
					t.Errorf("collection %d at intervals of %v: it is part of a burst: %t, want %t", n+1, step.apart, got, want)
				}
				hosttest.Advance(step.apart)
			}
			hosttest.Advance(2 * calm)
			synctest.Wait()
			if given != step.want {
				t.Errorf("after %d collections at intervals of %v: memory was released %d times, want %d", step.collections, step.apart, given, step.want)
			}
		}
	})
}

// collect runs a garbage collection, and waits for one of its finalizers. Others may run slightly later.
func collect() {
	ran := make(chan struct{})
	EachCollection(func() bool {
		close(ran)
		return false
	})
	runtime.GC()
	<-ran
}
