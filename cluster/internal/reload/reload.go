// Package reload reads files again when they change, so that changed permissions and renewed certificates apply without
// a restart.
package reload

import (
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/rs/zerolog"
)

// Interval is the minimum time between two checks of the files. Only tests change it.
var Interval = time.Second

// Value is a value that is read from one or more files.
type Value[T any] struct {
	read  func() (T, error)
	paths []string
	log   zerolog.Logger

	mu     sync.Mutex
	latest T
	stamp  string // identifies the versions of the files that latest was read from
	failed string // the last error since then
	looked time.Time
}

// New reads the files at the paths with the given function, which is also used for later changes.
func New[T any](log zerolog.Logger, read func() (T, error), paths ...string) (*Value[T], error) {
	stamp := stampOf(paths) // before reading, so that a concurrent change is detected
	latest, err := read()
	return &Value[T]{read: read, paths: paths, log: log, latest: latest, stamp: stamp, looked: time.Now()}, err
}

// Now returns the current value. While the files are invalid, it returns the previous value, because a certificate and
// its key, for example, can't be replaced at the same time. It reads them again until it succeeds: the reason may be
// temporary, such as a lack of file descriptors, and the next change may come after the certificate has expired.
func (v *Value[T]) Now() T {
	v.mu.Lock()
	defer v.mu.Unlock()
	if time.Since(v.looked) < Interval {
		return v.latest
	}
	v.looked = time.Now()
	stamp := stampOf(v.paths)
	if stamp == v.stamp {
		return v.latest
	}
	latest, err := v.read()
	if err != nil {
		if err.Error() != v.failed {
			v.failed = err.Error()
			v.log.Error().Err(err).Strs("files", v.paths).Msg("failed to reload a changed file; keeping the previous content")
		}
		return v.latest
	}
	v.log.Info().Strs("files", v.paths).Msg("reloaded changed files")
	v.latest, v.stamp, v.failed = latest, stamp, ""
	return latest
}

// Expire makes the next call of Now read the files. Call it after a change that must apply immediately.
func (v *Value[T]) Expire() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.looked, v.stamp = time.Time{}, ""
}

// stampOf returns a value that changes with any of the files. A missing file may be in the process of being replaced.
// Otherwise reading it returns the error.
func stampOf(paths []string) string {
	var stamp strings.Builder
	for _, path := range paths {
		if info, err := os.Stat(path); err == nil {
			fmt.Fprint(&stamp, info.ModTime().UnixNano(), info.Size())
		}
		stamp.WriteByte('\n')
	}
	return stamp.String()
}
