package host

import (
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// laterPause is the time without a call of Later after which the postponed functions run.
	laterPause = 50 * time.Millisecond
	// maxLaterDelay and maxPostponed limit how long and how many functions wait while the calls continue.
	maxLaterDelay = time.Second
	maxPostponed  = 512
)

// postponed contains the functions that were passed to Later.
var postponed struct {
	sync.Mutex
	functions []func()
	deadline  time.Time
	timer     *time.Timer
}

// Later calls release in the background when the current series of calls has ended. If many containers stop at once, the
// last one is thus reported before the agent frees what only takes memory. The process may exit first, so release must only
// free resources that the kernel would then free.
func Later(release func()) {
	postponed.Lock()
	defer postponed.Unlock()
	if len(postponed.functions) == 0 {
		postponed.deadline, postponed.timer = time.Now().Add(maxLaterDelay), time.AfterFunc(laterPause, runPostponed)
	}
	delay := min(laterPause, time.Until(postponed.deadline))
	if postponed.functions = append(postponed.functions, release); len(postponed.functions) >= maxPostponed {
		delay = 0
	}
	postponed.timer.Reset(delay)
}

func runPostponed() {
	postponed.Lock()
	functions := postponed.functions
	postponed.functions = nil
	postponed.Unlock()
	for _, release := range functions {
		release()
	}
}

// Pin keeps a directory or mounted namespace open until the returned function has passed it to Later. Removing or
// unmounting it in between has the usual visible effect, but the kernel frees it only afterwards. That is the expensive
// part: it takes milliseconds for a network namespace, and a directory can wait for the disk to discard its block.
func Pin(path string) (releaseLater func()) {
	fd, err := unix.Open(path, unix.O_PATH|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return func() {}
	}
	return func() { Later(func() { unix.Close(fd) }) }
}
