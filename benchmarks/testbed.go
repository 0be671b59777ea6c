package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"sync"
	"testing"
)

// testbed lets a benchmark use package machine. It has the methods of testing.TB that this package calls.
type testbed struct {
	testing.TB
	dir string

	mu       sync.Mutex
	cleanups []func()
}

// withTestbed calls use and then the cleanups. Like a test, use has its own goroutine, which may stay in another network namespace.
func withTestbed(dir string, use func(*testbed)) error {
	testing.Init()
	check(flag.CommandLine.Parse(nil)) // for testing.Short
	result := make(chan error)
	go func() {
		bed := &testbed{dir: dir}
		err := catch(func() { use(bed) })
		for _, cleanup := range slices.Backward(bed.cleanups) {
			err = errors.Join(err, catch(cleanup))
		}
		result <- err
	}()
	return <-result
}

func (b *testbed) Cleanup(cleanup func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.cleanups = append(b.cleanups, cleanup)
}

// Failed returns false, so that a hundred machines don't print their journals.
func (*testbed) Failed() bool { return false }

func (*testbed) Helper()                            {}
func (*testbed) Fatal(args ...any)                  { check(errors.New(fmt.Sprint(args...))) }
func (*testbed) Fatalf(format string, args ...any)  { check(fmt.Errorf(format, args...)) }
func (b *testbed) Skipf(format string, args ...any) { b.Fatalf(format, args...) }
func (b *testbed) TempDir() string                  { return must(os.MkdirTemp(b.dir, "")) }
