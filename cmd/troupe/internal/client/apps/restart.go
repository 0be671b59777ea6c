package apps

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"

	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/consent"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// DefineRestarts defines the flags for Restart.
func DefineRestarts(set *flags.Set, d *Declared) {
	d.Force = set.Bool("force", false, "replace deployments that are in progress")
	d.Timeout, d.Consent = DefineTimeout(set), consent.Define(set)
}

// HasInstances reports whether the app or pod should run.
func HasInstances(s Definition) bool { return s.Instances() > 0 }

// IsFinished reports whether all instances of an app have exited with 0, and are not replaced.
func (d Declared) IsFinished(ctx context.Context, s Definition) bool {
	if s.Pod {
		return false
	}
	app, err := d.App(ctx, s.ID)
	return err == nil && app.Finished >= app.GetInstances() && len(app.Deployments) == 0
}

// CheckRestart returns the error of Restart for deployments in progress, without changing anything.
func CheckRestart(ctx context.Context, d Declared, secret string, all []Definition) error {
	return d.checkUnlocked(ctx, Request{Kind: "restart", Apps: idsOf(all), Secrets: []string{secret}})
}

// Restart replaces all instances of the apps and pods that use a changed secret, one after the other, and calls restarted for each. Their
// definitions and images stay the same. If the new instances of an app fail, Restart returns an error with the status cli.StatusNotRunning,
// and skips the remaining apps.
func Restart(ctx context.Context, d Declared, out io.Writer, secret string, all []Definition, restarted func(Definition)) error {
	if len(all) == 0 {
		return nil
	}
	way := d.Rollouts
	way.Rollback = new(false)
	c, err := way.Start(ctx, out, Request{Kind: "restart", Apps: idsOf(all), Secrets: []string{secret}, Parameters: url.Values{"keepImages": {"true"}}})
	if err != nil {
		return fmt.Errorf("restart: %w", err)
	}
	return c.Follow(ctx, func(part *pb.Part, err error) error {
		switch t := part.Targets[0]; {
		case err == nil:
			restarted(Definition{ID: t.Id, Pod: t.Pod})
		case errors.Is(err, ErrHeldBack):
			return nil
		case !HasBegun(part):
			return fmt.Errorf("restart %s: %w", t.Id, err)
		}
		return err
	})
}

// HasRejected reports whether an app has never worked with the value that a secret got at the time changed. That is the case if the first
// deployment after this time is incomplete, and no later deployment with the value has completed. hasNewTasks means that some tasks of the
// app have the value.
func (d Declared) HasRejected(ctx context.Context, id, changed string, hasNewTasks bool) bool {
	app, err := d.App(ctx, id, marathonapi.EmbedRollout)
	found, other := ReadVersions(ctx, d.API, id)
	deploying := len(app.Deployments) > 0
	if works := hasNewTasks && !deploying && app.Rollout.GetFailures() == 0; err != nil || other != nil || works {
		return false
	}
	isComplete := true
	for i, definition := range found.History.Versions {
		if definition.GetVersion() < max(changed, found.DeletedAt) { // Versions are times.
			break
		}
		if isComplete = found.History.IsComplete(i) && !(i == 0 && deploying); isComplete && definition.Labels[pb.SecretsLabel] >= changed {
			return false
		}
	}
	return !isComplete
}

func idsOf(all []Definition) (ids []string) {
	for _, one := range all {
		ids = append(ids, one.ID)
	}
	return ids
}
