package restic

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"time"
)

// stopTimeout is how long an interrupted restic may take to remove its lock.
const stopTimeout = 10 * time.Second

// call is one run of restic.
type call struct {
	args  []string
	dir   string
	input []byte
	// output receives the standard output; nil: it is returned.
	output io.Writer
	// live is the folder from which files may be removed during a backup.
	live string
	// isContact means that the command transfers almost nothing, so it stalls only if the target doesn't respond.
	isContact bool
	// skipsUnreadable means that the command still succeeds after it has given up on a file.
	skipsUnreadable bool
}

// output is what restic has printed.
type output struct {
	result   []byte
	warnings string
}

// failure is the error of a run that may have failed because of the repository's content. Runs that were canceled, killed or blocked
// by a lock return other errors, and so do runs whose target is known to be unreachable.
type failure string

func (f failure) Error() string { return string(f) }

// run runs restic, unless it is too old.
func (r Repository) run(ctx context.Context, c call) (output, error) {
	installed := r.version(ctx)
	if installed.isBefore(oldestUsable) {
		return output{}, installed.tooOld()
	}
	out, err := r.runUnlocking(ctx, c)
	if errors.As(err, new(failure)) && installed.isBefore(oldestSupported) {
		err = fmt.Errorf("%w; %w", err, installed.tooOld())
	}
	return out, err
}

// runUnlocking runs restic. If a lock is in the way, it removes those of processes that have ended, and tries once more.
func (r Repository) runUnlocking(ctx context.Context, c call) (output, error) {
	out, err := r.runOnce(ctx, c)
	if err == nil || !isLocked(out.warnings) {
		return out, err
	}
	if _, err := r.runOnce(ctx, call{args: []string{"unlock"}}); err != nil {
		return out, err
	}
	if out, err = r.runOnce(ctx, c); err != nil && isLocked(out.warnings) {
		err = errors.New(err.Error() + "; the lock of a killed restic expires after 30 minutes")
	}
	return out, err
}

func isLocked(warnings string) bool {
	return strings.Contains(warnings, "repository is already locked")
}

func (r Repository) runOnce(ctx context.Context, c call) (out output, err error) {
	program, err := exec.LookPath(cmp.Or(r.program, "restic"))
	if err != nil {
		return out, ErrNotInstalled
	}
	options, cleanUp, err := r.options()
	if err != nil {
		return out, err
	}
	defer cleanUp()
	var result bytes.Buffer
	w := &watch{limits: *cmp.Or(r.limits, &defaultLimits), call: c, responds: r.responds}
	unread := unreadFiles{live: c.live, next: &w.warnings}
	command := exec.Command(program, append(options, c.args...)...)
	command.Dir, command.Env, command.WaitDelay = c.dir, r.environment(), stopTimeout
	command.Stdin, command.Stdout, command.Stderr = bytes.NewReader(c.input), &result, &unread
	if c.output != nil {
		command.Stdout = w
	}
	if ctx.Err() != nil {
		return out, context.Cause(ctx)
	}
	exited, err := start(command)
	if err != nil {
		return out, fmt.Errorf("start restic: %w", err)
	}
	if r.Background {
		lowerPriority(command.Process.Pid)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() { cancel(w.run(ctx, func() (work, error) { return workOf(command.Process.Pid) })) }()
	select {
	case err = <-exited:
	case <-ctx.Done():
		stop(command.Process, exited)
		return out, context.Cause(ctx)
	}
	if unread.flush(); unread.excuses(err) {
		err = nil
	}
	out = output{result.Bytes(), w.warnings.String()}
	if err == nil {
		return out, nil
	}
	text := fmt.Sprintf("restic %s: %s", c.args[0], cmp.Or(summarize(out.warnings), err.Error()))
	if command.ProcessState.ExitCode() < 0 { // A signal has killed it, for example for lack of memory.
		return out, errors.New(text)
	}
	return out, failure(text)
}

// start starts a command. The channel receives the result of its Wait.
func start(command *exec.Cmd) (exited <-chan error, err error) {
	results := make(chan error, 2)
	go func() {
		endWithParent(command)
		runtime.LockOSThread() // The kernel sends the signal of endWithParent when this thread ends.
		defer runtime.UnlockOSThread()
		err := command.Start()
		if results <- err; err == nil {
			results <- command.Wait()
		}
	}()
	return results, <-results
}

// stop interrupts restic, and kills it after stopTimeout. A killed process that is stuck in a file system can't execute further
// instructions, so stop doesn't keep waiting for it.
func stop(process *os.Process, exited <-chan error) {
	_ = process.Signal(os.Interrupt) // It may have exited.
	select {
	case <-exited:
		return
	case <-time.After(stopTimeout):
		killGroup(process)
	}
	select {
	case <-exited:
	case <-time.After(stopTimeout):
	}
}
