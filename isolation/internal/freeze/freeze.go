// Package freeze pauses the processes of containers for a limited time:
//
//	pause, err := freezer.Do(ctx, record, containers, 5*time.Second, func(ctx context.Context) error { return copyFiles(ctx) })
//
// A container with its own cgroup is paused by the cgroup freezer, which is also what `docker pause` does. The processes of other
// containers get SIGSTOP. Those that were paused before stay paused.
//
// The limit holds even if the calling process hangs or is killed; see watchdog.go.
package freeze

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"sync"
	"time"

	"github.com/troupe-project/troupe/messages/backoff"
)

// Errors of Do.
var (
	ErrLimit   = errors.New("the limit of the pause was reached")
	ErrResumed = errors.New("another process has resumed a paused task")
)

// Container identifies the processes of a running container.
type Container struct {
	// ID is that of the outermost container.
	ID string
	// Cgroup is the name that the container's own cgroup has, if there is one.
	Cgroup string
	// First is the ID of a process in that cgroup.
	First int
	// Shim and ShimStart identify the ancestor of all its processes, which keeps running. Without one, the cgroup is required.
	Shim      int
	ShimStart uint64
}

// Freezer pauses one set of containers at a time. The zero value is ready for use.
type Freezer struct {
	// Place moves a process out of the caller's systemd service; optional.
	Place func(pid int) error

	turn sync.Mutex

	mu sync.Mutex
	// thawed contains the end of the last pause of each container. It is zero during the pause.
	thawed map[string]time.Time
}

// Do calls work while the containers are paused, and returns the length of the pause. Without an error, they were paused for the
// whole call. The file record exists meanwhile; pass it to Recover after a crash.
func (f *Freezer) Do(ctx context.Context, record string, containers []Container, limit time.Duration, work func(context.Context) error) (time.Duration, error) {
	f.turn.Lock()
	defer f.turn.Unlock()
	file, err := os.OpenFile(record, os.O_RDWR|os.O_CREATE|os.O_TRUNC|os.O_APPEND, 0o600)
	if err != nil {
		return 0, err
	}
	defer os.Remove(record)
	defer file.Close()
	guard, err := startWatchdog(file, limit, f.Place)
	if err != nil {
		return 0, fmt.Errorf("start the process that limits the pause: %w", err)
	}
	defer guard.stop()
	p := &pause{record: file}
	if err := p.plan(containers); err != nil {
		return 0, err
	}

	began := time.Now() // before the watchdog's timer starts, so that this deadline is the earlier one
	ctx, cancel := context.WithDeadlineCause(ctx, began.Add(limit), ErrLimit)
	defer cancel()
	if err := guard.arm(); err != nil {
		return 0, fmt.Errorf("start the timer of the pause: %w", err)
	}
	f.note(containers, time.Time{})
	defer context.AfterFunc(ctx, func() { thaw(file) })() // Work can be blocked in a system call, and the watchdog can be killed.
	if err = p.freeze(ctx); err == nil {
		err = work(ctx)
	}
	switch intact := err == nil && p.isIntact(); {
	case time.Since(began) >= limit:
		err = ErrLimit
	case ctx.Err() != nil:
		err = context.Cause(ctx)
	case err == nil && !intact:
		err = ErrResumed
	}
	err = errors.Join(err, thaw(file))
	f.note(containers, time.Now())
	return time.Since(began), err
}

func (f *Freezer) note(containers []Container, thawed time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.thawed == nil {
		f.thawed = map[string]time.Time{}
	}
	maps.DeleteFunc(f.thawed, func(_ string, at time.Time) bool { return !at.IsZero() && time.Since(at) > time.Hour })
	for _, container := range containers {
		f.thawed[container.ID] = thawed
	}
}

// Paused reports whether a container is paused, or was paused after a time within the last hour.
func (f *Freezer) Paused(id string, since time.Time) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	at, known := f.thawed[id]
	return known && (at.IsZero() || at.After(since))
}

// Recover resumes the processes that are still paused because both the caller of Do and its watchdog were killed.
func Recover(record string) error {
	file, err := os.Open(record)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	defer file.Close()
	if err := thaw(file); err != nil {
		return err
	}
	return os.RemoveAll(record)
}

// pause is one call of Do.
type pause struct {
	record  *os.File
	cgroups []cgroup
	shims   []Container
	// processes are all descendants of the shims that have been found.
	processes map[int]bool
}

// plan chooses how each container is paused.
func (p *pause) plan(containers []Container) error {
	for _, container := range containers {
		switch group, found := findCgroup(container.First, container.Cgroup); {
		case found:
			p.cgroups = append(p.cgroups, group)
		case container.Shim != 0:
			p.shims = append(p.shims, container)
		default:
			return fmt.Errorf("container %s can't be paused: it has just exited, or the agent can't write to its cgroup", container.ID)
		}
	}
	return nil
}

// freeze returns when no process can run any more.
func (p *pause) freeze(ctx context.Context) error {
	for _, group := range p.cgroups {
		if err := group.freeze(ctx, p.record); err != nil {
			return err
		}
	}
	return p.stopProcesses(ctx)
}

func (p *pause) isIntact() bool {
	for _, group := range p.cgroups {
		if !group.isFrozen() {
			return false
		}
	}
	for pid := range p.processes {
		if !isStopped(pid) {
			return false
		}
	}
	return true
}

// await polls until done returns true.
func await(ctx context.Context, done func() bool) error {
	for attempt := 0; !done(); attempt++ {
		delay := backoff.Nth(attempt, 200*time.Microsecond, 5*time.Millisecond)
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(delay):
		}
	}
	return nil
}
