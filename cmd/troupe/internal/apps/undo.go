package apps

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/cmd/troupe/internal/builtin"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// This file rolls back a change of several apps, which can include secrets. The versions of apps don't contain their values.

// SecretsLabel contains the time of the last change of a secret for which `troupe apply` has updated a service of Compose.
const SecretsLabel = pb.SecretsLabel

// VersionFormat is the layout of Marathon's versions. Times in UTC sort as text.
const VersionFormat = "2006-01-02T15:04:05.000Z"

// changedSecrets are the secrets that a command has set for a change.
type changedSecrets struct {
	users    []string
	restore  func(context.Context) (string, error)
	restored bool
}

// IncludeSecrets makes a rollback call restore first, and then restore the users of the secrets even if their update is complete.
func (c *Change) IncludeSecrets(users []string, restore func(context.Context) (description string, err error)) {
	c.secrets = changedSecrets{users: users, restore: restore}
}

// HasRestoredSecrets reports whether a rollback has included the secrets.
func (c *Change) HasRestoredSecrets() bool { return c.secrets.restored }

// HasRejected reports whether the first deployment of an app since a secret has changed is incomplete, and the app hasn't
// worked with that value later. hasNewTasks means that some of its tasks have the value.
func (d Declared) HasRejected(ctx context.Context, id, changed string, hasNewTasks bool) bool {
	app, err := d.rolloutOf(ctx, id)
	found, other := d.versions(ctx, id)
	deploying := len(app.Deployments) > 0
	if err != nil || other != nil || hasNewTasks && !deploying && app.Rollout.Failures == 0 {
		return false
	}
	isComplete := true
	for i, version := range found.Versions {
		if version < max(changed, found.DeletedAt) { // Versions are times.
			break
		}
		labels, _ := found.Definitions[i]["labels"].(map[string]any)
		rotated, _ := labels[SecretsLabel].(string)
		if isComplete = found.isComplete(i) && !(i == 0 && deploying); isComplete && rotated >= changed {
			return false
		}
	}
	return !isComplete
}

// planRollback decides what happens to the apps whose change is complete when another one has failed. Services of Compose with the
// same image stay together: they are restored with a failed one, and a release step stays with one that keeps its new version. The
// apps of a deployment share its version, so those of earlier failed attempts are skipped for all of them. Services between which a port
// has moved are also restored together, which begins here.
func (c *Change) planRollback(ctx context.Context, failed *rollout) {
	withdrawn := []string{c.begun.Version}
	if found, err := failed.versions(ctx, failed.id); err == nil {
		found = found.until(failed.begun.Version)
		working := found.lastWorkingVersion(failed.before.Instances == 0)
		for i, version := range found.Versions {
			if working != "" && version > working && (i == 0 || !found.isComplete(i)) {
				withdrawn = append(withdrawn, version)
			}
		}
	}
	d, _ := failed.deployment(ctx, failed.begun.DeploymentID)
	var kept, restored, steps []*rollout
	for _, r := range c.rollouts {
		app, err := r.read(ctx)
		r.withdrawn = withdrawn
		switch {
		case err != nil || !slices.Contains(withdrawn, app.Version):
		case app.Instances == 0 && r.isReleaseStep(ctx):
			r.app, steps = app, append(steps, r)
		case app.Labels[ComposeLabel] == "":
		case r == failed || !app.isComplete(d) || slices.Contains(c.secrets.users, r.id):
			r.app, restored = app, append(restored, r)
		default:
			r.app, kept = app, append(kept, r)
		}
	}
	for i := 0; i < len(restored); i++ {
		kept = slices.DeleteFunc(kept, func(r *rollout) bool {
			if r.follows = r.sharesImage(restored[i]) || r.takesPortOf(restored[i]) || restored[i].takesPortOf(r); r.follows {
				restored = append(restored, r)
			}
			return r.follows
		})
	}
	for _, r := range steps {
		r.follows = r.before.ID != "" && !slices.ContainsFunc(kept, r.sharesImage)
	}
	returnPorts(ctx, restored)
}

// sharesImage reports whether two apps that existed before the change have the same image.
func (r *rollout) sharesImage(other *rollout) bool {
	return r.before.ID != "" && other.before.ID != "" && contentOf(r.app.Container.Docker.Image) == contentOf(other.app.Container.Docker.Image)
}

// contentOf returns the digest in the name of an image, or else the name. One build has a repository for each of its services.
func contentOf(image string) string { return image[strings.IndexByte(image, '@')+1:] }

// isComplete reports whether a deployment has completed the change of an app.
func (a shownApp) isComplete(d builtin.Deployment) bool {
	return a.Rollout.Ready >= a.Instances && d.StepOf(a.ID) <= d.CurrentStep
}

// undoWithSecrets explains a failure, and restores the secrets, their users and the incomplete apps.
func (c *Change) undoWithSecrets(ctx context.Context, first *rollout, failed *rolloutFailure) error {
	var all []error
	if failed.abort != nil {
		all = append(all, c.concludeAbort(ctx, first, failed))
	} else {
		all = append(all, errors.New(first.explain(ctx, failed)))
		c.planRollback(ctx, first)
	}
	var created []*rollout
	var existing []shownApp
	for _, r := range c.rollouts {
		app, err := r.read(ctx)
		isIncomplete := failed.abort == nil && (r == first || app.Rollout.Ready < app.Instances)
		switch {
		case err != nil && r.before.ID == "", r.pod, !isIncomplete && !r.follows && !slices.Contains(c.secrets.users, r.id):
		case r.before.ID == "":
			created = append(created, r)
		default:
			existing = append(existing, r.before)
		}
	}
	restored, err := c.secrets.restore(ctx)
	if c.secrets.restored = true; err != nil {
		return errors.Join(append(all, fmt.Errorf("rollback failed: %w", err))...)
	}
	all = append(all, errors.New(restored))
	report := func(id, result string, err error) {
		if err != nil {
			result = "rollback failed: " + err.Error()
		}
		all = append(all, errors.New(id+": "+result))
	}
	for _, r := range created { // They may have taken over volumes to which the others return.
		result, err := r.restore(ctx)
		report(r.id, result, err)
	}
	for _, app := range dependenciesFirst(existing) {
		r := c.rollouts[slices.IndexFunc(c.rollouts, func(r *rollout) bool { return r.before.ID == app.ID })]
		result, err := r.restoreWithSecrets(ctx, slices.Contains(c.secrets.users, r.id))
		report(r.id, result, err)
	}
	return errors.Join(all...)
}

// restoreWithSecrets returns to the version before the change, or to the last one that worked if that was failing. A release step
// that uses the secrets runs again, because it may have passed on their new values.
func (r *rollout) restoreWithSecrets(ctx context.Context, usesSecrets bool) (result string, err error) {
	if r.hasOtherSecrets = true; len(r.before.Deployments) > 0 || slices.Contains(r.withdrawn, r.before.Version) {
		result, err = r.restore(ctx)
	} else {
		result, err = r.restoreVersion(ctx, r.before.Version, true)
	}
	if err != nil || !usesSecrets {
		return result, err
	}
	found, err := r.versions(ctx, r.id)
	if err != nil || !found.isReleaseStep() {
		return result, err
	}
	labels, _ := found.Definitions[0]["labels"].(map[string]any)
	if labels[ComposeLabel] == nil {
		return result, nil
	}
	labels[SecretsLabel] = time.Now().UTC().Format(VersionFormat)
	again := &rollout{rollouts: r.rollouts, out: r.out, id: r.id, before: r.before, seen: map[string]time.Time{}}
	if again.begun, err = r.withForce().begin(ctx, "PATCH", builtin.AppPath(r.id, ""), map[string]any{"labels": labels}); err == nil {
		err = again.await(ctx)
	}
	return result + " It has run again.", err
}
