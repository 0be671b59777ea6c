package rights

import (
	"cmp"
	"errors"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/hosttask"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/secrets"
)

// This file relates the objects of Mesos to the groups of Marathon, in which principals have grants.

// GroupOf returns the group of a task or an executor with this ID; / if it has none. Those that an earlier version of
// Marathon has started lack the label, but their IDs contain the path of their app.
func GroupOf(id string, labels *mesos.Labels) string {
	if group := secrets.GroupOf(labels); group != "/" {
		return group
	}
	return parent(cmp.Or(appid.OfInstance(id), "/"))
}

// Owner contains the properties of a task or an executor on which permissions depend.
type Owner struct {
	User, Group string
	Confined    bool
	// Submitter is empty unless the task runs for a person on the hosts' file system.
	Submitter string
}

// TaskOwner returns the owner of a task.
func TaskOwner(task *mesos.Task, of *mesos.FrameworkInfo) Owner {
	return ownerOf(cmp.Or(task.GetUser(), of.GetUser()), task.GetTaskId().GetValue(), task.GetLabels())
}

// ExecutorOwner returns the owner of an executor, its containers and its sandbox.
func ExecutorOwner(info *mesos.ExecutorInfo, of *mesos.FrameworkInfo) Owner {
	return ownerOf(UserOf(info, of), info.GetExecutorId().GetValue(), info.GetLabels())
}

func ownerOf(user, id string, labels *mesos.Labels) Owner {
	return Owner{user, GroupOf(id, labels), secrets.IsConfined(labels), hosttask.Submitter(labels)}
}

// MayFor reports whether the action is allowed for a task or an executor. A grant allows deployers to enter it only if it
// is confined, or if they have submitted it.
func (s Set) MayFor(what Action, owner Owner) bool {
	if owner.isPrivate(what) {
		return s.opensHostTasks() && s.May(what, owner.User) || s.HasSubmitted(owner) && s.MayIn(what, owner.User, owner.Group)
	}
	if what.Level() > Viewer && !owner.Confined {
		return s.May(what, owner.User)
	}
	return s.MayIn(what, owner.User, owner.Group)
}

// CheckFor is like MayFor, but returns an error that contains the missing permission.
func (s Set) CheckFor(what Action, owner Owner) error {
	switch {
	case s.MayFor(what, owner):
		return nil
	case owner.isPrivate(what):
		return errors.New("Not authorized: only " + owner.Submitter + ", as the user of its grant, and admins of / can enter this task or read its files")
	case s.MayIn(what, owner.User, owner.Group):
		return errors.New("Not authorized: the task of " + owner.Group + " is not confined, so only an admin of / can enter it")
	case s.Level(owner.Group) < what.Level() && s.Level("/") == None:
		return s.Require(what.Level(), owner.Group)
	}
	return s.Check(what, owner.User)
}

// Level returns the level that allows the action for the objects of a group. All other actions require Admin in /.
func (a Action) Level() Level {
	switch a {
	case ViewFramework, ViewTask, ViewExecutor, ViewContainer, AccessSandbox, ViewRole, GetQuota, GetEndpoint:
		return Viewer
	case LaunchNestedSession, LaunchSessionUnder, AttachContainerInput, AttachContainerOutput, WaitNested, KillNested, RemoveNested:
		return Deployer
	}
	return Admin
}

// MaySomewhere reports whether the action is allowed for an object in at least one group.
func (s Set) MaySomewhere(what Action, object string) bool {
	return s.every(what, func(r *local.Rights) bool { return allowOr(r, object, len(r.Groups) > 0) })
}

// allowOr is like Allow, but also allows an object that matches no rule if a grant covers it.
func allowOr(r *local.Rights, object string, granted bool) bool {
	if i := slices.IndexFunc(r.Rules, func(rule *local.Rights_Rule) bool { return isAbout(rule, object) }); i >= 0 {
		return r.Rules[i].Allowed
	}
	return r.Otherwise || granted
}

// SeesOnlyGroups reports whether grants limit the user to the tasks of some groups. Such a user sees the frameworks that
// run them, but nothing in them that names another group.
func (s Set) SeesOnlyGroups() bool {
	return !s.every(ViewFramework, func(r *local.Rights) bool { return len(r.Groups) == 0 || r.Groups[0] == "/" })
}

// VisibleInfo returns the description of a visible framework without the roles of other groups.
func (s Set) VisibleInfo(info *mesos.FrameworkInfo) *mesos.FrameworkInfo {
	hidden := func(role string) bool { return !s.SeesRole(role) }
	if !s.SeesOnlyGroups() || !slices.ContainsFunc(info.GetRoles(), hidden) {
		return info
	}
	seen := proto.CloneOf(info)
	seen.Roles = slices.DeleteFunc(seen.Roles, hidden)
	return seen
}

// MayRole reports whether the action is allowed for a role. The role shop belongs to the group /shop, and * to all groups.
func (s Set) MayRole(what Action, role string) bool {
	return s.every(what, func(r *local.Rights) bool {
		return allowOr(r, role, len(r.Groups) > 0 && (role == "*" || covers(r.Groups, "/"+role)))
	})
}
