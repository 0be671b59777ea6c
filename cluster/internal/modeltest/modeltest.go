// Package modeltest tests servers that replicate files over HTTP, with a virtual clock and a network in memory. A seed determines
// the actions of a model, the faults, and the duration of each request.
//
//	func TestModel(t *testing.T) {
//		modeltest.Check(t, func(w *modeltest.World) {
//			a := w.AddHost()
//			a.Start(newServer)
//			w.Go("push", push, func(err error) { acknowledged = err == nil })
//			w.Pause()
//			a.Crash()
//			...
//		})
//	}
//
// The model holds the lock of its World, except while it waits. Functions that a server calls must take that lock.
package modeltest

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

var (
	seeds     = flag.Uint64("seeds", 10, "number of seeds for each model")
	firstSeed = flag.Uint64("first_seed", 1, "first of these seeds")
)

// World contains the hosts of one run.
type World struct {
	sync.Mutex
	Dice *rand.Rand

	t       *testing.T
	seed    uint64
	dir     string
	paths   int // the number of names in dir
	began   time.Time
	hosts   []*Host
	running sync.WaitGroup
	// cut contains the directions in which messages are lost. stormy means that others can be lost or slow.
	cut    map[[2]*Host]bool
	stormy bool

	history []string
	failure string
}

// Run runs a model once. It returns the first violation, which is empty if there was none, and the lines of Logf.
func Run(t *testing.T, seed uint64, model func(*World)) (failure, history string) {
	dir, err := os.MkdirTemp("/dev/shm", "model") // A sync is much faster in memory.
	if err != nil {
		dir = t.TempDir()
	}
	defer os.RemoveAll(dir)
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // Goroutines that one event wakes then run in a fixed order.
	synctest.Test(t, func(t *testing.T) {
		w := &World{Dice: rand.New(rand.NewPCG(seed, 0)), t: t, seed: seed, dir: dir, began: time.Now(), cut: map[[2]*Host]bool{}}
		w.Lock()
		defer w.Unlock()
		model(w)
		for _, h := range w.hosts {
			h.Crash()
		}
		w.Settle()
		failure, history = w.failure, strings.Join(w.history, "\n")
	})
	return failure, history
}

// Check runs a model with the seeds of the flags -seeds and -first_seed.
func Check(t *testing.T, model func(*World)) {
	hosttest.Long(t)
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		failure, history := Run(t, seed, model)
		if *seeds == 1 {
			t.Log("\n" + history)
		}
		if failure != "" {
			t.Errorf("%s\nFor the history: go test -run '^%s$' -seeds 1 -first_seed %d", failure, t.Name(), seed)
		}
	}
}

// Detect requires a seed for which a check fails with a bug, and no check fails without it.
func Detect(t *testing.T, check string, withBug, withoutBug func(*World)) {
	hosttest.Long(t)
	const attempts = 300
	for seed := range uint64(attempts) {
		if failure, _ := Run(t, seed, withBug); strings.HasPrefix(failure, check+": ") {
			t.Logf("seed %d: %s", seed, failure)
			if failure, _ := Run(t, seed, withoutBug); failure != "" {
				t.Fatalf("seed %d also fails without the bug: %s", seed, failure)
			}
			return
		}
	}
	t.Fatalf("not found in %d seeds", attempts)
}

// Logf adds a line to the history.
func (w *World) Logf(format string, args ...any) {
	w.history = append(w.history, fmt.Sprintf("%14.3f ", time.Since(w.began).Seconds())+fmt.Sprintf(format, args...))
}

// Failf reports that a check has failed. The run continues, but only the first failure counts.
func (w *World) Failf(check, format string, args ...any) {
	if w.failure == "" {
		w.failure = check + ": " + fmt.Sprintf(format, args...)
		w.Logf("%s fails", check)
	}
}

// Must fails the test if the model itself can't continue.
func (w *World) Must(err error) {
	if err != nil {
		w.t.Helper()
		w.t.Fatalf("seed %d: %v", w.seed, err)
	}
}

// Wait calls a function that can take virtual time.
func (w *World) Wait(call func()) {
	w.Unlock()
	defer w.Lock()
	call()
}

// Go starts a call, and passes its result to the model.
func (w *World) Go(name string, call func() error, done func(error)) {
	w.Logf("%s begins", name)
	w.running.Go(func() {
		err := call()
		w.Lock()
		defer w.Unlock()
		w.Logf("%s ends: %v", name, err)
		done(err)
	})
}

// Sleep lets virtual time pass.
func (w *World) Sleep(d time.Duration) {
	w.Wait(func() {
		time.Sleep(d)
		synctest.Wait()
	})
}

// Pause sleeps for a random time in the range of the duration of requests.
func (w *World) Pause() { w.Sleep(between(w.Dice, time.Millisecond, 5*time.Second)) }

// Settle waits until all calls have ended, and also the requests that outlast them.
func (w *World) Settle() {
	w.Wait(w.running.Wait)
	w.Sleep(5 * time.Minute)
}

// Pick returns a random element of a list that isn't empty.
func Pick[T any](w *World, list []T) T { return list[w.Dice.IntN(len(list))] }
