package apply

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/troupe-project/troupe/cmd/troupe/internal/apps"
)

// This file removes the apps whose data other apps take over, and creates them again if that fails.

// removedApps are the predecessors that a command has removed.
type removedApps struct {
	ids []string
	// before contains all definitions before the removal, by ID.
	before map[string]object
}

func (p planner) removePredecessors(ctx context.Context, out io.Writer, changes []change) (removed removedApps, err error) {
	for _, c := range changes {
		if !c.first {
			continue
		}
		if removed.before == nil {
			existing, err := p.marathon.Existing(ctx)
			if err != nil {
				return removed, err
			}
			removed.before = existing.ByID()
		}
		if err := p.remove(ctx, out, c); err != nil {
			return removed, err
		}
		if removed.before[c.ID] != nil {
			removed.ids = append(removed.ids, c.ID)
		}
	}
	return removed, nil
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
			all = append(all, fmt.Errorf("app %s: failed to create it again, although no app has taken over its data: %w", id, err))
			continue
		}
		fmt.Fprintf(out, "app %s: created again, because no app has taken over its data\n", id)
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
