package container

import (
	"path/filepath"
	"sync"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/local"
)

// A task of a pod can be started while the only other one is removed.
func TestConcurrentCreateAndRemoveInPod(t *testing.T) {
	hosttest.Long(t)
	pod := directory(filepath.Join(t.TempDir(), containersFolder, "pod"))
	if err := pod.create(&local.LaunchContainer{}); err != nil {
		t.Fatal(err)
	}
	var tasks sync.WaitGroup
	for _, name := range []string{"one", "two"} {
		tasks.Go(func() {
			task := directory(filepath.Join(string(pod), containersFolder, name))
			for range 500 {
				if err := task.create(&local.LaunchContainer{}); err != nil {
					t.Errorf("create %s: %v", name, err)
					return
				}
				if err := task.remove(); err != nil {
					t.Errorf("remove %s: %v", name, err)
					return
				}
			}
		})
	}
	tasks.Wait()
}
