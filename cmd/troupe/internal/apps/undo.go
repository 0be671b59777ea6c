package apps

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/troupe-project/troupe/cmd/troupe/internal/builtin"
)

// This file rolls back a change that includes secrets. The versions of apps don't contain their values.

// SecretsLabel contains the time of the last change of a secret for which `troupe apply` has updated a service of Compose.
const SecretsLabel = "TROUPE_ROTATED_AT"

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

// undoWithSecrets explains a failure, and restores the secrets, their users and the incomplete apps.
func (c *Change) undoWithSecrets(ctx context.Context, first *rollout, failed *rolloutFailure) error {
	var all []error
	if failed.abort != nil {
		all = append(all, c.concludeAbort(ctx, first, failed))
	} else {
		all = append(all, errors.New(first.explain(ctx, failed)))
	}
	var created []*rollout
	var existing []shownApp
	for _, r := range c.rollouts {
		app, err := r.read(ctx)
		isIncomplete := failed.abort == nil && (r == first || app.Rollout.Ready < app.Instances)
		switch {
		case err != nil && r.before.ID == "", r.pod, !isIncomplete && !slices.Contains(c.secrets.users, r.id):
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
func (r *rollout) restoreWithSecrets(ctx context.Context, usesSecrets bool) (string, error) {
	if len(r.before.Deployments) > 0 {
		return r.restore(ctx)
	}
	result, err := r.restoreVersion(ctx, r.before.Version, true)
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
