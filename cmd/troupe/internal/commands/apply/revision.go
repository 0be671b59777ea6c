package apply

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/jobs"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/secretapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/compose"
)

// The changes of a Compose project form a revision. The command prepares its secrets and jobs, and then starts it with the request that
// changes the apps. The servers complete it.

// revision contains the changes that take effect at the commit.
type revision struct {
	apps.Revision
	deferred []change
}

// outline lists all services of a project, also the unchanged ones. A saved plan contains it.
type outline struct {
	Group string   `json:"group"`
	Apps  []string `json:"apps,omitempty"`
	// Jobs contains the definitions, parents first.
	Jobs []object `json:"jobs,omitempty"`
	// ExactFiles is false in the plans of 0.4.0, which also read override files.
	ExactFiles bool `json:"exactFiles,omitempty"`
	// LastRevision is the key of the newest revision when the plan was saved.
	LastRevision string `json:"lastRevision,omitempty"`
}

func (c *composeProject) outline() *outline {
	o := &outline{Group: c.Group, ExactFiles: true, Jobs: fieldsOf(parentsFirst(c.services[len(c.apps):]))}
	for _, one := range c.apps {
		o.Apps = append(o.Apps, one.id)
	}
	return o
}

// newRevision returns nil if no project changes, or the project can have no revisions.
func (p planner) newRevision(ctx context.Context, changes []change) (*revision, error) {
	if p.outline == nil {
		return nil, nil
	}
	r := &revision{Revision: apps.Revision{Group: p.outline.Group, Apps: p.outline.Apps, ExactFiles: p.outline.ExactFiles}}
	for _, fields := range p.outline.Jobs {
		r.Jobs = append(r.Jobs, fmt.Sprint(fields["name"]))
	}
	isNeeded := false
	for _, c := range changes {
		isOwn := c.definition.fromCompose && c.isOne() || c.Action == remove
		switch {
		// A new secret is stored at once. Nothing runs with it yet, and a new database keeps its password even if the revision fails.
		case c.Kind == storedSecret && c.newValue && c.Action == modify:
			r.Secrets, r.deferred = append(r.Secrets, c.ID), append(r.deferred, c)
		case c.Kind == job && isOwn && !becomesWriter(c, changes):
			r.ChangedJobs, r.deferred = append(r.ChangedJobs, c.ID), append(r.deferred, c)
			r.AwaitedRemovals = append(r.AwaitedRemovals, c.writers...)
		case c.Kind == app && c.Action == remove && slices.Contains(r.Jobs, compose.JobName(c.ID)):
			r.AwaitedRemovals = append(r.AwaitedRemovals, c.ID)
		}
		isNeeded = isNeeded || isOwn || r.deferred != nil
	}
	var err error
	if !isNeeded { // The files may confirm what a failed revision has left.
		isNeeded, err = p.marathon.IsPartlyApplied(ctx, r.Group)
	}
	if isNeeded {
		r.Key, err = p.marathon.NewRevision(ctx, r.Group)
	}
	if r.Key == "" {
		return nil, err
	}
	return r, nil
}

// becomesWriter reports whether a job becomes an app that writes to a volume. Its removal can't wait for the commit, because a run
// would write to the same files as the app.
func becomesWriter(removal change, changes []change) bool {
	return removal.first && slices.ContainsFunc(changes, func(c change) bool {
		return c.Kind == app && compose.JobName(c.ID) == removal.ID && compose.Writes(c.ID, c.after)
	})
}

// defers reports whether a change waits for the commit. r can be nil.
func (r *revision) defers(c change) bool {
	return r != nil && slices.ContainsFunc(r.deferred, func(other change) bool { return other.Kind == c.Kind && other.ID == c.ID })
}

// prepare gives Chronos and the masters their parts of a revision, which can be nil.
func (p planner) prepare(ctx context.Context, r *revision) error {
	if r == nil {
		return nil
	}
	if part := (jobs.Revision{Jobs: p.outline.Jobs, Remove: without(r.ChangedJobs, r.Jobs)}); len(part.Jobs)+len(part.Remove) > 0 {
		if _, err := p.chronos.Prepare(ctx, r.Group, r.Key, part); err != nil {
			return fmt.Errorf("prepare the jobs: %w", err)
		}
	}
	for _, name := range r.Secrets {
		leader, err := p.leader(ctx)
		if err == nil {
			isRejected := slices.Contains(p.project.rejected, name)
			err = secretapi.Prepare(ctx, leader, name, p.project.SecretValues[name], isRejected, r.Group, r.Key)
		}
		if err != nil {
			return fmt.Errorf("secret %s: %w", name, err)
		}
	}
	if r.Secrets != nil {
		p.project.SecretsPrepared(r.Secrets, r.Key)
	}
	return nil
}

// conclude reports the outcome of a revision, which can be nil. It returns the changes of secrets that have become current.
func (p planner) conclude(ctx context.Context, out io.Writer, r *revision, hasFailed bool) (current []change, err error) {
	if r == nil || ctx.Err() != nil && hasFailed {
		return nil, nil
	}
	verbs := map[string]string{}
	for _, c := range r.deferred {
		verbs[c.ID] = done[c.Action]
	}
	isCommitted, err := p.marathon.Conclude(ctx, out, p.chronos, &r.Revision, verbs, hasFailed)
	for _, c := range r.deferred {
		if !isCommitted || c.Kind != storedSecret {
			continue
		}
		if hasValue, failure := p.awaitSecret(ctx, c.ID, r.Key); hasValue || failure != nil {
			current, err = append(current, c), errors.Join(err, p.report(out, c, failure))
		} else {
			fmt.Fprintln(out, c.title()+": keeps a later change by another command")
		}
	}
	return current, err
}

// awaitSecret waits until the master has followed a commit, and reports whether the secret has the value in the project.
func (p planner) awaitSecret(ctx context.Context, name, key string) (hasValue bool, err error) {
	err = p.marathon.Poll(ctx, "the master", func() (bool, error) {
		leader, err := p.leader(ctx)
		if err != nil {
			return false, err
		}
		info, err := secretapi.Compare(ctx, leader, name, p.project.SecretValues[name])
		hasValue = info.GetUnchanged() || info.GetRevisions().GetEqualsCurrent()
		if !slices.Contains(info.GetRevisions().GetPrepared(), key) {
			return true, err
		}
		if err := secretapi.CheckAuthorized(ctx, leader, name); err != nil {
			return false, fmt.Errorf("only the apps of this revision get the new value: %w", err)
		}
		return false, nil
	})
	return hasValue, err
}
