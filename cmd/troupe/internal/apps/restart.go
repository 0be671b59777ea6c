package apps

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/builtin"
	"github.com/troupe-project/troupe/messages/calls"
)

// DefineRestarts defines the flags for Restart.
func DefineRestarts(set *flags.Set, d *Declared) {
	d.force = set.Bool("force", false, "replace deployments that are in progress")
	d.timeout = set.Duration("timeout", 10*time.Minute, "how long to wait without progress; 0: no limit")
}

// HasInstances reports whether the app or pod should run.
func HasInstances(s Definition) bool { return s.instances() > 0 }

// IsFinished reports whether all instances of an app have exited with 0, and are not replaced.
func (d Declared) IsFinished(ctx context.Context, s Definition) bool {
	if s.Pod || !s.isComposeService() {
		return false
	}
	app, err := d.app(ctx, s.ID)
	return err == nil && app.TasksFinished >= app.Instances && len(app.Deployments) == 0
}

// Restart replaces all instances of apps and pods whose definitions and images stay the same, one after the other, and calls
// restarted for each. It stops at the first whose new instances fail, with the status cli.StatusNotRunning. Marathon continues
// if the command is interrupted, unless it is an earlier version or other deployments are in the way.
func Restart(ctx context.Context, d Declared, out io.Writer, all []Definition, restarted func(Definition)) error {
	change := &Change{}
	if len(all) > 1 {
		if err := d.checkReplaceable(ctx, idsOf(all), all); err != nil {
			return fmt.Errorf("restart: %w", err)
		}
	}
	for _, one := range all {
		change.rollouts = append(change.rollouts, &rollout{rollouts: d.rollouts, out: out, id: one.ID, pod: one.Pod, seen: map[string]time.Time{}})
	}
	together, err := change.beginRestarts(ctx, d)
	if err != nil {
		return fmt.Errorf("restart: %w", err)
	}
	for _, r := range change.rollouts {
		if !together {
			if err := r.beginRestart(ctx); err != nil {
				return fmt.Errorf("restart %s: %w", r.id, err)
			}
		}
		if err := r.awaitRestart(ctx); err != nil {
			return err
		}
		restarted(Definition{ID: r.id, Pod: r.pod})
	}
	return nil
}

func idsOf(all []Definition) (ids []string) {
	for _, one := range all {
		ids = append(ids, one.ID)
	}
	return ids
}

// beginRestarts starts one deployment for several rollouts, and sorts them by their steps. It reports whether that was
// possible.
func (c *Change) beginRestarts(ctx context.Context, d Declared) (begun bool, err error) {
	if len(c.rollouts) < 2 {
		return false, nil
	}
	body := map[string][]string{}
	for _, r := range c.rollouts {
		if r.before, err = r.read(ctx); err != nil {
			return false, err
		}
		kind := map[bool]string{false: "apps", true: "pods"}[r.pod]
		body[kind] = append(body[kind], r.id)
	}
	// With force, canaries of one app would make the others wait for their promotion.
	d.force = new(false)
	err = c.begin(ctx, d.marathonAddress, "/v2/moves/restart?keepImages=true", body)
	if _, locked := errors.AsType[*lockedError](err); locked || rest.CodeOf(err) == calls.CodeUnknownPath {
		return false, nil
	} else if err != nil {
		return false, err
	}
	deployment, err := d.deployment(ctx, c.begun.DeploymentID)
	for _, r := range c.rollouts {
		r.step = deployment.StepOf(r.id)
	}
	slices.SortStableFunc(c.rollouts, func(a, b *rollout) int { return a.step - b.step })
	return true, err
}

// deployment returns a deployment in progress; zero if it has ended.
func (p marathonAddress) deployment(ctx context.Context, id string) (builtin.Deployment, error) {
	all, err := p.Deployments(ctx)
	if at := slices.IndexFunc(all, func(d builtin.Deployment) bool { return d.ID == id }); at >= 0 {
		return all[at], nil
	}
	return builtin.Deployment{}, err
}

func (r *rollout) beginRestart(ctx context.Context) (err error) {
	path := builtin.AppPath(r.id, "/restart")
	if r.pod {
		path = (&Definition{ID: r.id, Pod: true}).path() + "::restart"
	}
	if r.before, err = r.read(ctx); err != nil {
		return err
	}
	return (&Change{rollouts: []*rollout{r}}).begin(ctx, r.marathonAddress, path+"?keepImages=true", nil)
}

func (r *rollout) awaitRestart(ctx context.Context) error {
	err := r.await(ctx)
	if err == nil && r.step > 0 && r.old() > 0 && len(r.app.Deployments) == 0 {
		err = &rolloutFailure{reason: "the deployment was canceled before its old instances were replaced", app: r.app}
	}
	failed, isFailure := errors.AsType[*rolloutFailure](err)
	if !isFailure {
		return err
	}
	explanation := r.explain(ctx, failed)
	if serving := len(failed.app.running(r.begun.Version, false)); serving > 0 {
		explanation += fmt.Sprintf("\nOld instances that still serve: %d of %d.", serving, r.before.TasksRunning)
	}
	return cli.NotRunning(errors.New(explanation))
}
