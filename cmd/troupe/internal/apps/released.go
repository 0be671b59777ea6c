package apps

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/marathonapi"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// This file contains released methods that Troupe itself no longer calls. Other programs reach them through package cmd/troupe/apps.

// Begin changes apps and pods. force and writers have the same meaning as for Plan.
func (d Declared) Begin(ctx context.Context, out io.Writer, definitions []Definition, force bool, writers []string) (*Change, error) {
	return d.Apply(ctx, out, Request{}, definitions, force, writers)
}

// Await waits until a change is complete. It returns an error if new instances fail.
func (d Declared) Await(ctx context.Context, change *Change, _ int) error {
	change.detach = new(false)
	return change.Follow(ctx, func(_ *pb.Part, err error) error { return err })
}

// Remove deletes an app or a pod, and waits until its instances have ended.
func (d Declared) Remove(ctx context.Context, id string, pod bool) error {
	return d.remove(ctx, id, pod)
}

// AwaitHealthy waits until an app has a ready instance, or none is wanted.
func (d Declared) AwaitHealthy(ctx context.Context, _ io.Writer, id string) error {
	for since := time.Now(); *d.timeout == 0 || time.Since(since) < *d.timeout; {
		if app, err := d.App(ctx, id, marathonapi.EmbedRollout); err != nil || app.TasksHealthy > 0 || app.Rollout.Ready > 0 && !app.Rollout.NeverHealthy || app.Instances == 0 {
			return err
		}
		if !sleep.For(ctx, marathonapi.PollInterval) {
			return context.Cause(ctx)
		}
	}
	return cli.NotRunning(fmt.Errorf("its dependency %s isn't healthy after %v", id, *d.timeout))
}

// FailedSteps returns the optional release steps that have failed in a complete change, with the reasons, by ID.
func (d Declared) FailedSteps(ctx context.Context, change *Change) (map[string]string, error) {
	return change.FailedStepsOf(ctx, change.op.Parts...)
}

// Retry ends the launch delay of an app.
func (c *Change) Retry(ctx context.Context, id string) {
	c.ResetDelay(ctx, id) // This fails if no instance is missing.
}

// IncludeSecrets makes a rollback call restore first, if the request has named secrets.
func (c *Change) IncludeSecrets(_ []string, restore func(context.Context) (description string, err error)) {
	c.request.RestoreSecrets = func(ctx context.Context, _ []string) (string, error) { return restore(ctx) }
}

// HasFinished reports whether all instances of an app in the change have exited with 0, and are not replaced.
func (c *Change) HasFinished(id string) bool { return c.hasState(id, finished) }

// IsStopped reports whether an app in the change has 0 instances.
func (c *Change) IsStopped(id string) bool { return c.hasState(id, stopped) }

func (c *Change) hasState(id, state string) bool {
	return slices.ContainsFunc(c.op.Parts, func(part *pb.Part) bool {
		return targetOf(part, id) != nil && c.StateOf(context.Background(), part, targetOf(part, id)) == state
	})
}
