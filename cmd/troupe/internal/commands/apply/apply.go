package apply

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/troupe-project/troupe/cmd/internal/cli"
)

// apply makes the changes. It first changes what apps need, then the apps, and then what depends on the apps. In this order, an
// interruption is harmless, and a repeated command continues. The revision of a Compose project needs no repetition.
func (p planner) apply(ctx context.Context, out io.Writer, changes []change) error {
	if err := checkCompared(changes); err != nil {
		return err
	}
	if err := p.requireConsent(changes); err != nil {
		return err
	}
	var revised *revision
	of := func(kinds ...string) (some []change) {
		for _, c := range changes {
			if (c.isOne() || c.unfinished) && c.Action != remove && slices.Contains(kinds, c.Kind) && !revised.defers(c) {
				some = append(some, c)
			}
		}
		return some
	}
	if err := p.checkUnlocked(ctx, of(app, pod), of(storedSecret)); err != nil {
		return err
	}
	if err := p.applyAccess(ctx, out, of(groupAccess)); err != nil {
		return err
	}
	if err := p.applyRoles(ctx, out, of(quota, weight, reservation)); err != nil {
		return err
	}
	if err := p.applyGroups(ctx, out, of(group), "enforceRole"); err != nil {
		return err
	}
	revised, err := p.newRevision(ctx, changes)
	if err != nil {
		return err
	}
	if err := p.checkRevocable(of(storedSecret)); err != nil {
		return err
	}
	if err := p.applyData(ctx, out, of(storedSecret, filledVolume)); err != nil {
		return err
	}
	if err := p.prepare(ctx, revised); err != nil {
		return err
	}
	if err := p.tags.moveNeeded(ctx, of(app, pod)); err != nil {
		return err
	}
	removed := func(kinds ...string) []change {
		return slices.DeleteFunc(slices.Clone(changes), func(c change) bool { return c.Action != remove || !slices.Contains(kinds, c.Kind) || revised.defers(c) })
	}
	if err := p.removeJobs(ctx, out, removed(job), true); err != nil {
		return err
	}
	services, err := p.applyServices(ctx, out, of(app, pod), removed(app, pod), of(storedSecret), revised)
	committed, other := p.conclude(ctx, out, revised, err != nil)
	all := []error{err, other, p.tags.settle(ctx, services.undeployed, app, pod), p.applyGroups(ctx, out, of(group), "dependencies")}
	for _, c := range of(job) {
		if ctx.Err() != nil {
			all = append(all, notDone(c))
			continue
		}
		if service := serviceOfJob(c, services.undeployed); service != nil {
			all = append(all, heldBack(*service, c))
			continue
		}
		if at := slices.IndexFunc(c.writers, func(id string) bool { return slices.Contains(services.unremoved, id) }); at >= 0 {
			all = append(all, fmt.Errorf("%w, because %s still writes to its volume; apply the files again to continue", notDone(c), c.writers[at]))
			continue
		}
		all = append(all, p.report(out, c, p.chronos.Put(ctx, c.definition.fields)))
	}
	if err := errors.Join(all...); err != nil {
		return errors.Join(err, p.tags.settle(ctx, changes, job))
	}
	if err := p.tags.settle(ctx, nil, job); err != nil {
		return err
	}
	if err := p.restartOutdated(ctx, out, append(of(storedSecret), committed...)); err != nil {
		return err
	}
	if !p.marathon.IsDetached() {
		defer p.noteMovablePorts(ctx, out, of(app))
	}
	if p.project != nil && !p.marathon.IsDetached() {
		defer p.printAddresses(ctx, out)
	}
	if services.paused { // The old version may still need them.
		printKept(out, slices.DeleteFunc(removed(job), func(c change) bool { return c.first })...)
		return reportUnchecked(changes)
	}
	if err := p.removeJobs(ctx, out, removed(job), false); err != nil {
		return err
	}
	return errors.Join(p.leaveFormerNetworks(ctx, out), reportUnchecked(changes))
}

// removeJobs makes the removals that come first, or the others. Apps replace the first jobs, so their runs must have ended.
func (p planner) removeJobs(ctx context.Context, out io.Writer, removals []change, first bool) error {
	for _, c := range removals {
		if c.first != first {
			continue
		}
		err := p.chronos.Remove(ctx, c.ID)
		if cli.IsNotFound(err) {
			err = nil
		}
		if err == nil && first {
			err = p.chronos.AwaitRuns(ctx, c.ID)
		}
		if err := p.report(out, c, err); err != nil {
			return err
		}
	}
	return nil
}

// done describes completed changes.
var done = map[string]string{create: "created", modify: "changed", scale: "scaled", remove: "removed"}

// notDone returns the error for changes that were not made because the user has interrupted the command.
func notDone(changes ...change) error {
	var all []error
	for _, c := range changes {
		if !c.unfinished {
			all = append(all, fmt.Errorf("%s: not %s", c.title(), done[c.Action]))
		}
	}
	return errors.Join(all...)
}

// report prints that a change is complete, or returns its error.
func (p planner) report(out io.Writer, c change, err error) error {
	if err != nil {
		return fmt.Errorf("%s: %w", c.title(), err)
	}
	_, err = fmt.Fprintln(out, c.title()+": "+done[c.Action])
	return err
}

// applyRoles changes quotas, weights and reservations. They are compared again, because resources may have been
// reserved since the plan was made.
func (p planner) applyRoles(ctx context.Context, out io.Writer, changes []change) error {
	if len(changes) == 0 {
		return nil
	}
	settings, err := p.settings(ctx)
	if err != nil {
		return err
	}
	for _, c := range changes {
		setting, err := settingOf(settings, c.definition)
		if err == nil {
			err = setting.Change(ctx)
		}
		if err := p.report(out, c, err); err != nil {
			return err
		}
	}
	return nil
}

// applyGroups changes one field of groups. New apps need the role of their group, and a group can only depend on apps
// that exist.
func (p planner) applyGroups(ctx context.Context, out io.Writer, changes []change, field string) error {
	for _, c := range changes {
		value, given := c.definition.fields[field]
		if !given {
			continue
		}
		if field == "dependencies" {
			value = dependenciesOf(c.definition)
		}
		if err := p.marathon.SetGroup(ctx, c.ID, c.Action == modify, field, value); err != nil {
			return fmt.Errorf("%s: %w", c.title(), err)
		}
		fmt.Fprintf(out, "%s: %s changed\n", c.title(), field)
	}
	return nil
}
