package rights

import (
	"cmp"
	"slices"

	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/secrets"
)

// Responses omit objects that the user may not see. These functions implement Mesos' rules for each type of object.

// SeesFramework reports whether the user may see a framework.
func (s Set) SeesFramework(info *mesos.FrameworkInfo) bool {
	return s.every(ViewFramework, func(r *local.Rights) bool {
		if group := secrets.FrameworkGroup(info); group != "" {
			return allowOr(r, info.GetUser(), covers(r.Groups, group))
		}
		return allowOr(r, info.GetUser(), covers(r.Groups, "/") || len(r.Groups) > 0 && slices.Contains(r.Services, info.GetPrincipal()))
	})
}

// SeesTask reports whether the user may see a task of a visible framework.
func (s Set) SeesTask(task *mesos.Task, of *mesos.FrameworkInfo) bool {
	return len(s) == 0 || s.MayFor(ViewTask, TaskOwner(task, of))
}

// SeesExecutor reports whether the user may see an executor of a visible framework.
func (s Set) SeesExecutor(info *mesos.ExecutorInfo, of *mesos.FrameworkInfo) bool {
	return len(s) == 0 || s.MayFor(ViewExecutor, ExecutorOwner(info, of))
}

// HiddenValue replaces the value of an environment variable that the user may not see. Marathon and Chronos reject
// definitions that contain it.
const HiddenValue = "***hidden***"

// SeesVariables reports whether the user may see the values of environment variables in the tasks and executors of a
// framework. They often contain passwords, so this requires the permission to change them.
func (s Set) SeesVariables(of *mesos.FrameworkInfo) bool {
	return s.CheckControl(of.GetPrincipal()) == nil
}

// UserOf returns the user that runs an executor.
func UserOf(info *mesos.ExecutorInfo, of *mesos.FrameworkInfo) string {
	return cmp.Or(info.GetCommand().GetUser(), of.GetUser())
}

// SeesRole reports whether the user may see a role.
func (s Set) SeesRole(role string) bool { return s.MayRole(ViewRole, role) }

// SeesResource reports whether the user may see a resource. This requires permission for all roles to which it is
// reserved or allocated.
func (s Set) SeesResource(r *resources.Resource) bool {
	for _, reservation := range r.Reservations() {
		if !s.SeesRole(reservation.GetRole()) {
			return false
		}
	}
	return r.AllocationRole() == "" || s.SeesRole(r.AllocationRole())
}

// Visible returns the resources that the user may see.
func (s Set) Visible(all resources.Resources) resources.Resources {
	if s.SeesAll(ViewRole) {
		return all
	}
	return all.Filter(s.SeesResource)
}

// VisibleProtos is like Visible for messages.
func (s Set) VisibleProtos(all []*mesos.Resource) []*mesos.Resource {
	if s.SeesAll(ViewRole) {
		return all
	}
	var visible []*mesos.Resource
	for _, p := range all {
		if r, err := resources.FromProto(p); err == nil && s.SeesResource(&r) {
			visible = append(visible, p)
		}
	}
	return visible
}

// SeesOperation reports whether the user may see an operation. This requires permission for all of its resources.
func (s Set) SeesOperation(operation *mesos.Operation) bool {
	if s.SeesAll(ViewRole) {
		return true
	}
	for p := range resources.OperationResources(operation.GetInfo()) {
		if r, err := resources.FromProto(p); err != nil || !s.SeesResource(&r) {
			return false
		}
	}
	return true
}

// SeesAll reports whether the user may see all objects of an action.
func (s Set) SeesAll(what Action) bool { return s.every(what, AllowAll) }
