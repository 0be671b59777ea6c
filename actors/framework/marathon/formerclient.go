package marathon

import (
	"cmp"
	"slices"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/appdata"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/resources"
)

// The command of 0.1.0 converts Compose files without the volumes that later versions add, such as anonymous volumes. It also shows no
// warnings of plans. Marathon can't distinguish its requests to apply from those of 0.2.0, so it refuses the plan that precedes them.

// firstComposeRules is the value of pb.ComposeLabel that 0.1.0 sets. Later commands keep it for the services that 0.1.0 has created.
const firstComposeRules = "2"

// isFromFirstRelease reports whether the command of 0.1.0 has converted a planned change from a Compose service. Later commands set the
// field file.
func (c change) isFromFirstRelease() bool {
	return c.asked.GetDeclared() && c.asked.GetFile() == "" && c.after.GetLabels()[pb.ComposeLabel] == firstComposeRules
}

// formerClientProblems rejects a plan in which the command of 0.1.0 would remove a volume that a later command has added.
func formerClientProblems(changes []change) *problems {
	p := &problems{}
	for _, c := range changes {
		if !c.isFromFirstRelease() || !isComposeService(c.before) {
			continue
		}
		if at := cmp.Or(droppedAnonymousPath(c.before, c.after), droppedLaterMount(c.before, c.after)); at != "" {
			p.at = c.at
			p.add("/container/volumes", "upgrade the troupe command: with version 0.1.0, %s would restart without its files in %s, "+
				"because a later version has given it their volume", c.id, at)
		}
	}
	return p
}

// droppedAnonymousPath returns a folder that loses its anonymous volume, and gets no other mount; empty if there is none.
func droppedAnonymousPath(before, after *pb.App) string {
	for _, at := range anonymousPaths(before) {
		if !slices.Contains(anonymousPaths(after), at) && !mountsAt(after, at) {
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

// keepResourceRules modifies a Compose service that a command up to 0.3.0 has converted, so that it keeps the rules of Docker and their
// default reservations. An unchanged file would otherwise restart it. Later commands always set the label of such a service.
func keepResourceRules(before, after *pb.App) {
	rules := before.GetLabels()[resources.RulesLabel]
	if rules == "" || rules == resources.MesosRules || !isComposeService(after) || after.Labels[resources.RulesLabel] != "" {
		return
	}
	after.Labels[resources.RulesLabel] = rules
	const defaultCPUs, defaultMem, formerCPUs, formerMem = 0.01, 16, 0.05, 64
	limit := limits(after.ResourceLimits)
	if before.GetCpus() == defaultCPUs && after.GetCpus() == min(formerCPUs, limit["cpus"].GetValue()) {
		after.Cpus = new(min(defaultCPUs, after.GetCpus()))
	}
	if before.GetMem() == defaultMem && after.GetMem() == min(formerMem, limit["mem"].GetValue()) {
		after.Mem = new(min(defaultMem, after.GetMem()))
	}
}
