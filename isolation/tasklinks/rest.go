package tasklinks

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// rest waits until the tasks or a linked sandbox may have changed, or ctx ends. It returns at once if it can't watch the
// sandboxes, for example because of the limits of inotify.
func (l *Links) rest(ctx context.Context, tasks []Task) {
	descriptor, err := unix.InotifyInit1(unix.IN_CLOEXEC | unix.IN_NONBLOCK)
	if err != nil {
		return
	}
	events := os.NewFile(uintptr(descriptor), "inotify")
	defer events.Close()
	// An output file or a directory on its path can only be replaced by a new entry in its parent.
	below, watched := filepath.Clean(l.WorkDir)+"/", map[string]bool{}
	for sandbox := range l.linked {
		for directory := sandbox; strings.HasPrefix(directory, below) && !watched[directory]; directory = filepath.Dir(directory) {
			if _, err := unix.InotifyAddWatch(descriptor, directory, unix.IN_CREATE|unix.IN_MOVED_TO|unix.IN_ONLYDIR|unix.IN_DONT_FOLLOW); err != nil {
				return
			}
			watched[directory] = true
		}
		if !watched[sandbox] || l.hasChanged(sandbox) { // The change came before the watches.
			delete(l.checked, sandbox)
			return
		}
	}
	limit := longestRest
	for _, task := range tasks {
		if !task.Ended.IsZero() {
			limit = min(limit, time.Until(task.Ended.Add(Linger)))
		}
	}
	created := make(chan struct{})
	go func() {
		defer close(created)
		events.Read(make([]byte, unix.SizeofInotifyEvent+unix.NAME_MAX+1))
	}()
	select {
	case <-ctx.Done():
	case <-l.TasksChanged:
	case <-created:
	case <-time.After(limit):
	}
}

// longestRest limits the delay for changes that inotify doesn't report, such as those of other hosts.
const longestRest = 5 * time.Minute
