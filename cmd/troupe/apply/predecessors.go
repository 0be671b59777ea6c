package apply

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/apps"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/namedvolume"
)

// This file deals with the apps whose data, ports or domains other apps take over. Marathon removes them in the deployment of
// their successors.

// removedApps are the predecessors that a plan removes.
type removedApps struct {
	ids []string
	// before contains all definitions before the removal, by ID.
	before map[string]object
}

// linkPredecessors gives each change the existing apps that it replaces.
func (p planner) linkPredecessors(ctx context.Context, changes []change) (removed removedApps, err error) {
	if !slices.ContainsFunc(changes, func(c change) bool { return c.first }) {
		return removed, nil
	}
	existing, err := p.marathon.Existing(ctx)
	if err != nil {
		return removed, err
	}
	removed.before = existing.ByID()
	for i := range changes {
		former, isReplaced := &changes[i], false
		if !former.first || removed.before[former.ID] == nil {
			continue
		}
		for j, c := range changes {
			after := map[string]object{c.ID: c.definition.fields}
			if c.Kind == app && c.isOne() && c.Action != remove &&
				(len(writersNextTo(former.ID, removed.before[former.ID], after)) > 0 || losesAddress(former.ID, removed.before, after)) {
				changes[j].replaces, isReplaced = append(c.replaces, former.ID), true
			}
		}
		if former.first = isReplaced; isReplaced { // Otherwise it is removed last, like any other app.
			removed.ids = append(removed.ids, former.ID)
		}
	}
	return removed, nil
}

// successorsIn returns the apps that replace each predecessor.
func successorsIn(changes []change) map[string][]string {
	successors := map[string][]string{}
	for _, c := range changes {
		for _, former := range c.replaces {
			successors[former] = append(successors[former], c.ID)
		}
	}
	return successors
}

// begin starts the deployment of connected changes.
func (p planner) begin(ctx context.Context, out io.Writer, connected []change) (*apps.Change, error) {
	var writers, images []string
	for _, c := range connected {
		writers, images = append(writers, c.writers...), append(images, c.images...)
	}
	marathon, successors := p.marathon.WithImages(distinct(images)), successorsIn(connected)
	begun, err := marathon.Replacing(successors).Begin(ctx, out, toApply(connected), p.force, distinct(writers))
	if len(successors) == 0 || rest.CodeOf(err) != calls.CodeUnknownPath {
		for _, id := range sortedKeys(successors) {
			if err == nil {
				fmt.Fprintf(out, "app %s: stopping before its successor starts\n", id)
			}
		}
		return begun, err
	}
	// An earlier Marathon needs one request for each step.
	ctx, release := outlastInterrupt(ctx, out)
	defer release()
	for _, id := range sortedKeys(successors) {
		fmt.Fprintf(out, "app %s: stopping before its successor starts; if this command is killed, repeat it, or neither app may run\n", id)
		if err := p.marathon.Remove(ctx, id, false); err != nil && ctx.Err() != nil { // The advice to cancel the deployment doesn't apply to a deleted app.
			return nil, fmt.Errorf("app %s: interrupted during its removal, so possibly no app runs on its data; the data is kept: repeat this command: %w", id, context.Cause(ctx))
		} else if err != nil && !cli.IsNotFound(err) {
			return nil, fmt.Errorf("app %s: %w", id, err)
		}
	}
	return marathon.Begin(ctx, out, toApply(connected), p.force, distinct(writers))
}

// restorePredecessors creates the removed apps again whose successors were rolled back. With an earlier Marathon, this is also
// necessary if they were refused or aborted.
func (p planner) restorePredecessors(ctx context.Context, out io.Writer, removed removedApps) error {
	if len(removed.ids) == 0 || ctx.Err() != nil {
		return nil
	}
	existing, err := p.marathon.Existing(ctx)
	if err != nil {
		return fmt.Errorf("check whether the removed apps have successors: %w", err)
	}
	var all []error
	for _, id := range removed.ids {
		if existing.ByID()[id] != nil { // Its removal was refused, or Marathon has restored it.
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
	if field(before[id], "labels", marathon.ComposeLabel) == nil {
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

// domainTaker returns the app that gets a domain or a path of a removed one; empty if there is none. The maps contain the
// definitions before and after the change, by ID.
func domainTaker(id string, before, after map[string]object) string {
	freed := claimedRoutes(before[id])
	if len(freed) == 0 {
		return ""
	}
	for _, other := range sortedKeys(after) {
		if slices.ContainsFunc(claimedRoutes(after[other]), func(route string) bool { return slices.Contains(freed, route) }) {
			return other
		}
	}
	return ""
}

// claimedRoutes returns the domains and redirects of an app with their paths, in the form in which Marathon compares them.
func claimedRoutes(fields object) (routes []string) {
	for _, label := range []string{marathon.DomainLabel, marathon.RedirectLabel} {
		list, _ := field(fields, "labels", label).(string)
		for _, item := range cli.SplitList(strings.ToLower(list)) {
			address, path, _ := strings.Cut(item, "/")
			name, _, _ := strings.Cut(address, ":")
			routes = append(routes, name+"/"+strings.TrimSuffix(path, "/"))
		}
	}
	return routes
}

// sharesVolume reports whether a new app writes to a volume to which another one writes.
func sharesVolume(c change, id string, other object) bool {
	written := writtenVolumes(id, other)
	return slices.ContainsFunc(sortedKeys(writtenVolumes(c.ID, c.after)), func(name string) bool {
		_, found := written[name]
		return found
	})
}

// writtenHostPaths returns the paths of the host with data to which an app can write.
func writtenHostPaths(fields object) (paths []string) {
	for _, volume := range listAt(fields, "container", "volumes") {
		hostPath, _ := field(volume, "hostPath").(string)
		mode, _ := field(volume, "mode").(string)
		if source := namedvolume.WrittenHostPath(hostPath, mode); path.IsAbs(source) {
			paths = append(paths, source)
		}
	}
	return paths
}
