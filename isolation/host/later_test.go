package host

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

func TestLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Int32
		postpone := func() { Later(func() { calls.Add(1) }) }
		expect := func(after time.Duration, want int32, when string) {
			t.Helper()
			hosttest.Advance(after)
			synctest.Wait()
			if got := calls.Swap(0); got != want {
				t.Fatalf("%s: %d calls, want %d", when, got, want)
			}
		}
		const step = laterPause / 2
		for range 3 {
			postpone()
			expect(step, 0, "during a series")
		}
		expect(step, 3, "after a pause")

		const steps = int32(maxLaterDelay / step)
		for range steps - 1 {
			postpone()
			expect(step, 0, "during a long series")
		}
		postpone()
		expect(step, steps, "after the maximum delay")

		for range maxPostponed {
			postpone()
		}
		expect(0, maxPostponed, "at the maximum number")
	})
}

func TestPin(t *testing.T) {
	directory := filepath.Join(t.TempDir(), "pinned")
	if err := os.Mkdir(directory, 0o700); err != nil {
		t.Fatal(err)
	}
	checkClosed := func() error {
		for _, link := range Glob("/proc/self/fd", "*") {
			if target, _ := os.Readlink(link); strings.HasSuffix(target, "/pinned (deleted)") {
				return errors.New("the directory is open")
			}
		}
		return nil
	}
	releaseLater := Pin(directory)
	if err := os.Remove(directory); err != nil || checkClosed() == nil {
		t.Fatalf("the directory must be removed and open; error: %v", err)
	}
	releaseLater()
	hosttest.Eventually(t, "release", checkClosed)
	Pin(directory)() // A missing path is ignored.
}
