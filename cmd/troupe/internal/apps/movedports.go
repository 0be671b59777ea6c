package apps

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/builtin"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// This file rolls back services of Compose between which a published port has moved.

// AddedPorts returns the fixed host ports of an app's definition that an earlier one lacks. Each of them can be nil.
func AddedPorts(before, after any) []int {
	had := placementOf(before).fixedPorts()
	return slices.DeleteFunc(placementOf(after).fixedPorts(), func(port int) bool { return slices.Contains(had, port) })
}

// portChange contains two definitions of an app; nil if it doesn't exist.
type portChange struct{ before, after any }

// takesFrom reports whether a change adds a port that the other one removes.
func (c portChange) takesFrom(other portChange) bool {
	freed := AddedPorts(other.after, other.before)
	return slices.ContainsFunc(AddedPorts(c.before, c.after), func(port int) bool { return slices.Contains(freed, port) })
}

func (c portChange) tradesWith(other portChange) bool {
	return c.takesFrom(other) || other.takesFrom(c)
}

// takesPortOf reports whether the change moves a port of another app to this one.
func (r *rollout) takesPortOf(other *rollout) bool {
	return portChange{r.before, r.app}.takesFrom(portChange{other.before, other.app})
}

// returnPorts begins the rollback of the existing services that have taken ports. The rollbacks of the others would wait for them.
// Errors recur when these services are restored.
func returnPorts(ctx context.Context, restored []*rollout) {
	for _, r := range restored {
		if r.before.ID == "" || !slices.ContainsFunc(restored, r.takesPortOf) {
			continue
		}
		r.follows = true
		if version, err := r.versionToRestore(ctx); err == nil && version != "" {
			r.withForce().begin(ctx, "PUT", builtin.AppPath(r.id, ""), map[string]any{"version": version})
		}
	}
}

// concludePorts handles the moves of which an abort has undone only one side, so that no service has the port, or two need it. It
// restores the other side if a rollback was requested, and names it otherwise.
func (c *Change) concludePorts(ctx context.Context) error {
	var undone []portChange
	var kept, affected []*rollout
	for _, r := range c.rollouts {
		var err error
		if r.app, err = r.read(ctx); cli.IsNotFound(err) || err == nil && r.app.Version > r.begun.Version { // Versions are times.
			undone = append(undone, portChange{r.before, r.wanted})
		} else if err == nil && r.app.Labels[ComposeLabel] != "" && len(r.app.Deployments) == 0 {
			kept = append(kept, r)
		}
	}
	for i := 0; i < len(undone); i++ {
		kept = slices.DeleteFunc(kept, func(r *rollout) bool {
			own := portChange{r.before, r.app}
			if !own.tradesWith(undone[i]) {
				return false
			}
			undone, affected = append(undone, own), append(affected, r)
			return true
		})
	}
	if len(affected) > 0 && *affected[0].rollback {
		returnPorts(ctx, affected)
	}
	var all []error
	for _, r := range affected {
		if *r.rollback {
			all = append(all, r.restoreComplete(ctx))
			continue
		}
		advice := "rollback " + r.id + " " + r.before.Version
		if r.before.ID == "" {
			advice = "delete " + r.id
		}
		all = append(all, fmt.Errorf("%s: was already updated, so the move of a published port is incomplete; to return the port: troupe app %s", r.id, advice))
	}
	return errors.Join(all...)
}

// portPartner is a service that a rollback of another one must include. Without a version, it is stopped.
type portPartner struct{ id, version string }

// portPartners returns the services whose last update has moved a port to or from one that returns to a former definition. It
// warns of other services that publish a port of that definition.
func (f rollouts) portPartners(command *cobra.Command, app shownApp, version string, former map[string]any) (partners []portPartner, err error) {
	if app.Labels[ComposeLabel] == "" || len(AddedPorts(app, former))+len(AddedPorts(former, app)) == 0 {
		return nil, nil
	}
	ctx, project, own := command.Context(), appid.Parent(app.ID), portChange{app, former}
	others, err := f.members(ctx, project, true)
	if err != nil {
		return nil, err
	}
	others = slices.DeleteFunc(others, func(other shownApp) bool {
		return other.ID == app.ID || appid.Parent(other.ID) != project || other.Labels[ComposeLabel] == "" || other.Instances == 0
	})
	for open := []portChange{own}; len(open) > 0; open = open[1:] {
		var left []shownApp
		for _, other := range others {
			found, err := f.versions(ctx, other.ID)
			if err != nil {
				return nil, err
			}
			back, earlier := portChange{before: other}, found.lastWorkingVersion(false)
			at := slices.Index(found.Versions, earlier)
			if at >= 0 {
				back.after = found.Definitions[at]
			}
			// An update before the restored version is not part of what the rollback undoes. Versions are times.
			if other.VersionInfo.LastConfigChangeAt > version && (at < 1 || found.Versions[at-1] > version) && back.tradesWith(open[0]) {
				open, partners = append(open, back), append(partners, portPartner{other.ID, earlier})
			} else {
				left = append(left, other)
			}
		}
		others = left
	}
	for _, other := range others {
		if own.takesFrom(portChange{before: other}) {
			fmt.Fprintf(command.ErrOrStderr(), "warning: %s publishes a port of this version, so %s needs another host; to free the port: troupe app stop %[1]s\n", cli.Printable(other.ID), cli.Printable(app.ID))
		}
	}
	return partners, nil
}

// finishWithPartners begins the changes of the partners of a rollback, and waits for all of them.
func (r *rollout) finishWithPartners(command *cobra.Command, partners []portPartner) error {
	var all []error
	begun := []*rollout{r}
	for _, partner := range partners {
		body, action := map[string]any{"version": partner.version}, "restoring version "+partner.version
		method, advice := "PUT", ""
		if partner.version == "" {
			body, action = map[string]any{"instances": 0}, "stopping"
			method, advice = "PATCH", "; to start it with the next apply, add --instances=file"
		}
		if other, err := r.beginRollout(command, method, partner.id, "", body); err == nil {
			fmt.Fprintln(r.out, cli.Printable(partner.id+": "+action+", because a published port returns to its former service"+advice))
			begun = append(begun, other)
		} else if !cli.IsNotFound(err) { // The rollback may have undone its creation.
			return fmt.Errorf("the rollback of %s has begun, but a published port can't return without a change of %s: %w", r.id, partner.id, err)
		}
	}
	for _, one := range begun {
		all = append(all, one.finish(command))
	}
	return errors.Join(all...)
}
