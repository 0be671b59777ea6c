package apply

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
)

// apply makes the changes. It first changes what apps need, and prepares secrets and jobs. An interruption is harmless until then. It then
// submits one operation for everything else, and watches it.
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
	if err := p.enforceRoles(ctx, out, of(group)); err != nil {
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
	removed := func(kinds ...string) []change {
		return slices.DeleteFunc(slices.Clone(changes), func(c change) bool { return c.Action != remove || !slices.Contains(kinds, c.Kind) || revised.defers(c) })
	}
	steps, err := p.planSteps(ctx, of(group), of(app, pod), append(of(job), removed(job)...))
	if err != nil {
		return err
	}
	if err := p.prepare(ctx, revised); err != nil {
		return err
	}
	submitted := submission{changes: of(app, pod), removals: removed(app, pod), stored: of(storedSecret), revised: revised, steps: steps}
	isPaused, err := p.submit(ctx, out, submitted)
	committed, other := p.conclude(ctx, out, revised, err != nil)
	if err := errors.Join(err, other); err != nil {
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
	if isPaused { // The old version may still need its networks.
		return reportUnchecked(changes)
	}
	return errors.Join(p.leaveFormerNetworks(ctx, out), reportUnchecked(changes))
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

// enforceRoles changes enforceRole of groups. New apps need the role of their group.
func (p planner) enforceRoles(ctx context.Context, out io.Writer, changes []change) error {
	for _, c := range changes {
		value, given := c.definition.fields["enforceRole"]
		if !given {
			continue
		}
		if err := p.marathon.SetGroup(ctx, c.ID, c.Action == modify, "enforceRole", value); err != nil {
			return fmt.Errorf("%s: %w", c.title(), err)
		}
		fmt.Fprintln(out, c.title()+": enforceRole changed")
	}
	return nil
}
