package apps

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/builtin"
)

// DefineRestarts defines the flags for Restart.
func DefineRestarts(set *flags.Set, d *Declared) {
	d.force = set.Bool("force", false, "replace deployments that are in progress")
	d.timeout = set.Duration("timeout", 10*time.Minute, "how long to wait without progress; 0: no limit")
}

// HasInstances reports whether the app or pod should run.
func HasInstances(s Definition) bool { return s.instances() > 0 }

// Restart replaces all instances of an app or pod whose definition and images stay the same, and waits for the new ones.
// If they fail, the error has the status cli.StatusNotRunning.
func Restart(ctx context.Context, d Declared, out io.Writer, id string, pod bool) error {
	r := &rollout{rollouts: d.rollouts, out: out, id: id, pod: pod, seen: map[string]time.Time{}}
	path := builtin.AppPath(id, "/restart")
	if pod {
		path = (&Definition{ID: id, Pod: true}).path() + "::restart"
	}
	path += "?keepImages=true"
	var err error
	if r.before, err = r.read(ctx); err != nil {
		return err
	}
	r.begun, err = d.begin(ctx, http.MethodPost, path, nil)
	if locked, is := errors.AsType[*lockedError](err); is && (&Change{rollouts: []*rollout{r}}).fixes(locked) {
		r.begun, err = d.withForce().begin(ctx, http.MethodPost, path, nil)
	}
	if err != nil {
		return fmt.Errorf("restart %s: %w", id, err)
	}
	err = r.await(ctx)
	failed, isFailure := errors.AsType[*rolloutFailure](err)
	if !isFailure {
		return err
	}
	explanation := id + ": " + failed.reason
	if failure := failed.app.LastTaskFailure; failure.TaskID != "" && failure.Version == failed.app.Version {
		for _, line := range r.lastOutput(ctx, failure.TaskID) {
			explanation += "\n  > " + cli.Printable(line)
		}
	}
	if serving := len(failed.app.running(r.begun.Version, false)); serving > 0 {
		explanation += fmt.Sprintf("\nOld instances that still serve: %d of %d.", serving, r.before.TasksRunning)
	}
	return cli.NotRunning(errors.New(explanation))
}
