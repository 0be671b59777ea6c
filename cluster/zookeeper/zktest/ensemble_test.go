package zktest_test

import (
	"context"
	"fmt"
	"os"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/cluster/zookeeper/zktest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// The main thread never exits, so tests must not run on it.
func init() { runtime.LockOSThread() }

// Servers run until their test ends, even if the thread that started them exits earlier, as in tests that enter a
// network namespace.
func TestServersAreIndependentOfThread(t *testing.T) {
	servers := zktest.Start(t, 1)
	servers.Kill(0)
	thread := make(chan int)
	go func() {
		runtime.LockOSThread() // without unlocking it, so the thread exits with the goroutine
		servers.Restart(0)
		thread <- unix.Gettid()
	}()
	own := fmt.Sprintf("/proc/self/task/%d", <-thread)
	hosttest.Eventually(t, "the thread exits", func() error {
		if _, err := os.Stat(own); err == nil {
			return fmt.Errorf("%s exists", own)
		}
		return nil
	})
	servers.Await(0)
	if servers.Ensemble.Leader(context.Background()) != 0 {
		t.Error("the server stopped with the thread that started it")
	}
}
