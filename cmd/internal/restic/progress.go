package restic

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/troupe-project/troupe/cluster/sleep"
)

// limits contains the times for which a run may make no progress.
type limits struct {
	// After doubt, a second restic tests whether the target responds. That test fails if it makes no progress for contact.
	doubt, contact time.Duration
	// After retries, a restic is ended if it keeps reporting errors although the target responds.
	retries time.Duration
	// After stall, any restic is ended. It must be less than two minutes: an idle Go program then collects its garbage, which looks
	// like work.
	stall time.Duration
}

var defaultLimits = limits{doubt: 3 * time.Second, contact: 15 * time.Second, retries: 10 * time.Second, stall: 90 * time.Second}

const (
	sampleInterval = 250 * time.Millisecond
	// repeatedWarnings is the number of samples with a warning that distinguishes retries from a notice, such as the banner of ssh.
	repeatedWarnings = 3
)

// work is what a process has done since its start. restic's own progress reports are unsuitable: few commands print them, and they
// don't advance during a slow upload.
type work struct {
	// bytes counts reads and writes of files, pipes and sockets.
	bytes     int64
	processor time.Duration
}

// exceeds reports whether a process has made progress since an earlier measurement. The thresholds ignore the work that the timers of
// a waiting process cause.
func (w work) exceeds(earlier work) bool {
	return w.bytes-earlier.bytes >= 4<<10 || w.processor-earlier.processor >= 100*time.Millisecond
}

// watch decides when a run of restic has stalled. restic waits without a limit for a silent target, and since version 0.17 it retries
// each failed request for 15 minutes.
type watch struct {
	limits   limits
	call     call
	responds func(context.Context) bool

	warnings warningLog
	// writing means that restic waits for call.output.
	writing atomic.Bool
}

// Write passes the standard output to call.output.
func (w *watch) Write(p []byte) (int, error) {
	w.writing.Store(true)
	defer w.writing.Store(false)
	return w.call.output.Write(p)
}

// stall is a period without progress.
type stall struct {
	began time.Time
	// warnings is the number of samples in which restic has printed a warning.
	warnings            int
	tested, unreachable bool
}

func (s stall) isRetrying() bool { return s.warnings >= repeatedWarnings }

// run samples the work of restic. It returns the reason to end restic, or nil when the context ends. Work in a sample with a warning
// is a failed attempt, and doesn't count as progress.
func (w *watch) run(ctx context.Context, measure func() (work, error)) error {
	var (
		counted work
		printed int64
		worked  time.Duration
	)
	current, doubt := stall{began: time.Now()}, w.limits.doubt
	for sleep.For(ctx, sampleInterval) {
		done, unknown := measure()
		if size := w.warnings.size(); size > printed {
			counted, printed, current.warnings = done, size, current.warnings+1
		} else if unknown != nil || done.exceeds(counted) || w.writing.Load() {
			counted, worked, current = done, worked+sampleInterval, stall{began: time.Now()}
		}
		switch idle := time.Since(current.began); {
		case idle >= w.patience(current, worked):
			return w.explain(current, idle)
		case idle >= doubt && !current.tested && !w.call.isContact:
			current.tested, current.unreachable = true, !w.responds(ctx)
			doubt = min(2*doubt, w.limits.stall/2) // A slow target or host causes many short stalls.
		}
	}
	return nil
}

// patience returns how long a stall may last. Ending a long run loses more work, so such a run waits longer, for example for a restart
// of the target.
func (w *watch) patience(s stall, worked time.Duration) time.Duration {
	switch {
	case w.call.isContact && s.isRetrying():
		return w.limits.doubt
	case w.call.isContact:
		return w.limits.contact
	case s.unreachable:
		return min(worked, w.limits.stall)
	case s.tested && s.isRetrying() && !w.call.skipsUnreadable:
		return min(worked+w.limits.retries, w.limits.stall)
	}
	return w.limits.stall
}

func (w *watch) explain(s stall, idle time.Duration) error {
	text := fmt.Sprintf("restic %s has made no progress for %.0f seconds", w.call.args[0], idle.Seconds())
	if s.warnings > 0 {
		text += ": " + w.warnings.lastLine()
	}
	if s.unreachable || w.call.isContact {
		return errors.New("the target doesn't respond; " + text)
	}
	return failure(text)
}

// responds reports whether the repository's configuration can be read.
func (r Repository) responds(ctx context.Context) bool {
	r.Cache, r.Background = "", false // On a busy host, a low priority could look like a silent target.
	_, err := r.runOnce(ctx, call{args: []string{"cat", "--no-lock", "config"}, isContact: true})
	return err == nil
}
