package apply

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/troupe-project/troupe/cmd/troupe/internal/apps"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// This file removes the apps whose data, ports or domains other apps take over, and creates them again if that fails.

// removedApps are the predecessors whose removal a command has requested.
type removedApps struct {
	ids []string
	// before contains all definitions before the removal, by ID.
	before map[string]object
}

// hasSuccessor reports whether a change takes over the data, a port or a domain of one of the apps.
func (r removedApps) hasSuccessor(c change) bool {
	return slices.ContainsFunc(r.ids, func(id string) bool {
		after := map[string]object{c.ID: c.definition.fields}
		return len(writersNextTo(id, r.before[id], after)) > 0 || losesAddress(id, r.before, after)
	})
}

func (p planner) removePredecessors(ctx context.Context, out io.Writer, changes []change) (removed removedApps, err error) {
	for _, c := range changes {
		if !c.first {
			continue
		}
		if ctx.Err() != nil {
			return removed, notDone(c)
		}
		if removed.before == nil {
			existing, err := p.marathon.Existing(ctx)
			if err != nil {
				return removed, err
			}
			removed.before = existing.ByID()
		}
		if removed.before[c.ID] != nil { // Marathon may accept the request even if its answer doesn't arrive.
			removed.ids = append(removed.ids, c.ID)
		}
		// A process that is killed can't say this afterwards.
		fmt.Fprintf(out, "%s: stopping before its successor starts; if this command is killed, repeat it, or neither app may run\n", c.title())
		if err := p.remove(ctx, out, c); err != nil {
			if ctx.Err() != nil { // The advice to cancel the deployment doesn't apply to a deleted app.
				err = fmt.Errorf("%s: interrupted during its removal: %w", c.title(), context.Cause(ctx))
			}
			return removed, err
		}
	}
	return removed, nil
}

// recoverPredecessors restores the removed apps after a failure. If it can't, the error says that their data may have no app.
func (p planner) recoverPredecessors(ctx context.Context, out io.Writer, removed removedApps) (err error) {
	if ctx.Err() == nil {
		if err = p.restorePredecessors(ctx, out, removed); err == nil {
			return nil
		}
	}
	for _, id := range removed.ids {
		err = errors.Join(err, fmt.Errorf("the replacement of app %s is incomplete, and possibly no app runs on its data; "+
			"the data is kept: repeat this command", id))
	}
	return err
}

// restorePredecessors creates the removed apps again whose successors were refused, aborted or rolled back.
func (p planner) restorePredecessors(ctx context.Context, out io.Writer, removed removedApps) error {
	if len(removed.ids) == 0 {
		return nil
	}
	existing, err := p.marathon.Existing(ctx)
	if err != nil {
		return fmt.Errorf("check whether the removed apps have successors: %w", err)
	}
	var all []error
	for _, id := range removed.ids {
		if existing.ByID()[id] != nil { // Its removal was refused.
			continue
		}
		if losesAddress(id, removed.before, existing.ByID()) {
			continue
		}
		fields := removed.before[id]
		partners := writersNextTo(id, fields, removed.before)
		if slices.ContainsFunc(writersNextTo(id, fields, existing.ByID()), func(other string) bool { return !slices.Contains(partners, other) }) {
			continue
		}
		begun, err := p.marathon.Begin(ctx, out, []apps.Definition{{ID: id, Fields: fields}}, true, partners)
		if err == nil && !p.marathon.IsDetached() {
			err = p.marathon.Await(ctx, begun, 0)
		}
		if err != nil {
			all = append(all, fmt.Errorf("app %s: failed to create it again, although no app has replaced it: %w", id, err))
			continue
		}
		fmt.Fprintf(out, "app %s: created again, because no app has replaced it\n", id)
	}
	return errors.Join(all...)
}

// writersNextTo returns the other apps that write to a volume or a host path of an app.
func writersNextTo(id string, fields object, all map[string]object) []string {
	paths := writtenHostPaths(fields)
	return slices.DeleteFunc(sortedKeys(all), func(other string) bool {
		return other == id || !sharesVolume(change{ID: other, after: all[other]}, id, fields) &&
			!slices.ContainsFunc(writtenHostPaths(all[other]), func(at string) bool { return slices.Contains(paths, at) })
	})
}

// losesAddress reports whether another app gets a port or a domain of a removed one.
func losesAddress(id string, before, after map[string]object) bool {
	return portTaker(id, before, after) != "" || domainTaker(id, before, after) != ""
}

// portTaker returns the app that gets a published port of a Compose service in its group; empty if there is none. The maps contain
// the definitions before and after the change, by ID.
func portTaker(id string, before, after map[string]object) string {
	if field(before[id], "labels", composeLabel) == nil {
		return ""
	}
	freed := apps.AddedPorts(after[id], before[id])
	for _, other := range sortedKeys(after) {
		if len(freed) > 0 && appid.Parent(other) == appid.Parent(id) &&
			slices.ContainsFunc(apps.AddedPorts(before[other], after[other]), func(port int) bool { return slices.Contains(freed, port) }) {
			return other
		}
	}
	return ""
}

func (d definitions) appsByID() map[string]object {
	all := map[string]object{}
	for _, one := range d.all {
		if one.kind == app {
			all[one.id] = one.fields
		}
	}
	return all
}
