package storage

import (
	"cmp"
	"slices"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/appdata"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// The command of 0.1.0 converts Compose files without the volumes that later versions add, such as anonymous volumes. It also shows no
// warnings of plans. Marathon can't distinguish its requests to apply from those of 0.2.0, so it refuses the plan that precedes them.

// firstComposeRules is the value of pb.ComposeLabel that 0.1.0 sets. Later commands keep it for the services that 0.1.0 has created.
const firstComposeRules = "2"

// isFromFirstRelease reports whether the command of 0.1.0 has converted a planned change from a Compose service. Later commands set the
// field file.
func isFromFirstRelease(c definition.Change) bool {
	return c.Asked.GetDeclared() && c.Asked.GetFile() == "" && c.After.GetLabels()[pb.ComposeLabel] == firstComposeRules
}

// FormerClientProblems rejects a plan in which the command of 0.1.0 would remove a volume that a later command has added.
func FormerClientProblems(changes []definition.Change) *refusal.Problems {
	p := &refusal.Problems{}
	for _, c := range changes {
		if !isFromFirstRelease(c) || !definition.IsComposeService(c.Before) {
			continue
		}
		if at := cmp.Or(droppedAnonymousPath(c.Before, c.After), droppedLaterMount(c.Before, c.After)); at != "" {
			p.At = c.At
			p.Add("/container/volumes", "upgrade the troupe command: with version 0.1.0, %s would restart without its files in %s, "+
				"because a later version has given it their volume", c.ID, at)
		}
	}
	return p
}

// droppedAnonymousPath returns a folder that loses its anonymous volume, and gets no other mount; empty if there is none.
func droppedAnonymousPath(before, after *pb.App) string {
	for _, at := range definition.AnonymousPaths(before) {
		if !slices.Contains(definition.AnonymousPaths(after), at) && !definition.MountsAt(after, at) {
			return at
		}
	}
	return ""
}

// droppedLaterMount returns the path of a named volume that a change removes from a service that a later command has created; empty if
// there is none.
func droppedLaterMount(before, after *pb.App) string {
	if before.GetLabels()[pb.ComposeLabel] == firstComposeRules {
		return ""
	}
	for _, mount := range appdata.Mounts(before) {
		if _, stays := appdata.MountOf(after, mount.Name); !stays && !isAnonymousMount(before, mount) {
			return mount.Path
		}
	}
	return ""
}
