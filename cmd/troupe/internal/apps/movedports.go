package apps

import (
	"context"
	"slices"

	"github.com/troupe-project/troupe/cmd/troupe/internal/builtin"
)

// This file rolls back services of Compose between which a published port has moved.

// AddedPorts returns the fixed host ports of an app's definition that an earlier one lacks. Each of them can be nil.
func AddedPorts(before, after any) []int {
	had := placementOf(before).fixedPorts()
	return slices.DeleteFunc(placementOf(after).fixedPorts(), func(port int) bool { return slices.Contains(had, port) })
}

// takesPortOf reports whether the change moves a port of another app to this one.
func (r *rollout) takesPortOf(other *rollout) bool {
	freed := AddedPorts(other.app, other.before)
	return slices.ContainsFunc(AddedPorts(r.before, r.app), func(port int) bool { return slices.Contains(freed, port) })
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
