package rights

import (
	"maps"
	"slices"

	"github.com/troupe-project/troupe/messages/local"
)

// This file contains the permissions for tasks on the hosts' file system; see package hosttask.

// Entries of a Set. Unlike actions, the first two allow nothing if they are missing.
const (
	submitterEntry = "submitter"
	hostUserEntry  = "host_user"
	hostTasksEntry = "host_tasks"
)

// HostUsers returns the permissions of a principal whose grants have these Unix users, by group.
func HostUsers(principal string, byGroup map[string]string) (set Set) {
	if len(byGroup) == 0 {
		return nil
	}
	only := func(name string) []*local.Rights_Rule {
		return []*local.Rights_Rule{{Objects: []string{name}, Allowed: true}}
	}
	for _, group := range slices.Sorted(maps.Keys(byGroup)) {
		set = append(set, &local.Rights{Action: hostUserEntry, Rules: only(byGroup[group]), Groups: []string{group}})
	}
	return append(set, &local.Rights{Action: submitterEntry, Rules: only(principal)})
}

// HostUser returns the Unix user of the nearest grant for a group; empty if there is none.
func (s Set) HostUser(group string) (user string) {
	for _, one := range s { // Subgroups follow their parents.
		if one.Action == hostUserEntry && covers(one.Groups, group) {
			user = namedIn(one)
		}
	}
	return user
}

func namedIn(entry *local.Rights) string {
	if len(entry.Rules) == 0 || len(entry.Rules[0].Objects) == 0 {
		return ""
	}
	return entry.Rules[0].Objects[0]
}

// HasSubmitted reports whether a task is the caller's own. The name isn't enough, because the admin of a group can give a new token
// the name of a revoked one.
func (s Set) HasSubmitted(owner Owner) bool {
	return owner.User != "" && s.HostUser(owner.Group) == owner.User &&
		slices.ContainsFunc(s, func(one *local.Rights) bool { return one.Action == submitterEntry && namedIn(one) == owner.Submitter })
}

// WithoutHostTasks returns the limit for a reader who may otherwise open all sandboxes.
func WithoutHostTasks() Set { return Set{{Action: hostTasksEntry}} }

// OpensAllSandboxes reports whether the user may read the files of all tasks, whoever has submitted them.
func (s Set) OpensAllSandboxes() bool { return s.SeesAll(AccessSandbox) && s.opensHostTasks() }

func (s Set) opensHostTasks() bool { return s.SeesAll(Action{ACL: hostTasksEntry}) }

// isPrivate reports whether an action is only for the submitter of a task and the admins of /.
func (o Owner) isPrivate(what Action) bool {
	return o.Submitter != "" && (what == AccessSandbox || what.Level() > Viewer)
}
