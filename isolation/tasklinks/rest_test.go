package tasklinks

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime/pprof"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// Without changes, Run stops polling. It still notices new tasks, and sandboxes that are tampered with.
func TestChangesEndTheRest(t *testing.T) {
	hosttest.Long(t)
	for name, test := range map[string]struct {
		change func(sandbox, other string) error
		// more adds a task. want is the number of links after the change.
		more bool
		want int
		// lingers is the remaining time of a task that has ended.
		lingers time.Duration
	}{
		"task":  {more: true, want: 4},
		"ended": {lingers: 8 * time.Second},
		"file": {want: 1, change: func(sandbox, other string) error {
			return errors.Join(os.Symlink(other, sandbox+"/new"), os.Rename(sandbox+"/new", sandbox+"/stdout"))
		}},
		"parent": {want: 0, change: func(sandbox, other string) error {
			parent := filepath.Dir(sandbox)
			return errors.Join(os.Rename(parent, other+"/moved"), os.Mkdir(other+"/"+filepath.Base(sandbox), 0o755), os.Symlink(other, parent))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var mu sync.Mutex
			dir, workDir, changed := t.TempDir(), t.TempDir(), make(chan struct{}, 1)
			tasks := []Task{sandbox(t, filepath.Join(workDir, "pod", "containers"), "/a", "first")}
			if test.lingers > 0 {
				tasks[0].Ended = time.Now().Add(test.lingers - Linger)
			}
			l := Links{Dir: dir, WorkDir: workDir, TasksChanged: changed, Tasks: func() ([]Task, bool) {
				mu.Lock()
				defer mu.Unlock()
				return slices.DeleteFunc(slices.Clone(tasks), func(t Task) bool { return !t.Ended.IsZero() && time.Since(t.Ended) > Linger }), true
			}}
			var running sync.WaitGroup
			t.Cleanup(running.Wait)
			running.Go(func() { pprof.Do(t.Context(), pprof.Labels("test", name), func(ctx context.Context) { l.Run(ctx) }) })
			hosttest.Eventually(t, "rest", func() error {
				if test.lingers > 0 && time.Since(tasks[0].Ended) > Linger {
					return nil // A slow machine can miss the rest.
				}
				return isResting(name)
			})

			if test.more {
				mu.Lock()
				tasks = append(tasks, sandbox(t, workDir, "/a", "second"))
				mu.Unlock()
				changed <- struct{}{}
			}
			if test.change != nil {
				if err := test.change(tasks[0].Sandbox, t.TempDir()); err != nil {
					t.Fatal(err)
				}
			}
			hosttest.Eventually(t, "update the links", func() error {
				if found, _ := filepath.Glob(dir + "/*/*/*.log"); len(found) != test.want {
					return fmt.Errorf("the links are %v", found)
				}
				return nil
			})
		})
	}
}

// isResting looks for the goroutine of a test that reads events, which starts after all watches exist.
func isResting(test string) error {
	var stacks strings.Builder
	pprof.Lookup("goroutine").WriteTo(&stacks, 1)
	for stack := range strings.SplitSeq(stacks.String(), "\n\n") {
		if strings.Contains(stack, `"`+test+`"`) && strings.Contains(stack, ".rest.func") {
			return nil
		}
	}
	return errors.New("Run is polling")
}
