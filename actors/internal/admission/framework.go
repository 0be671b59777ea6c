package admission

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/sets"
	"github.com/troupe-project/troupe/messages/version"
)

// A framework belongs to a group if its FrameworkInfo has secrets.GroupLabel, and is confined if it also has
// rights.ConfinedLabel. The master stores both labels, so they outlast a failover, and reach the agents.

// maxName limits the names of confined frameworks and their tasks, and maxInfo the size of such a FrameworkInfo.
const (
	maxName = 255
	maxInfo = 16 << 10
)

// Subscribe returns the description with which a framework is admitted. It is info itself for a framework without a group, whose
// permissions come from the ACLs.
func Subscribe(info *mesos.FrameworkInfo, who rights.Set) (*mesos.FrameworkInfo, error) {
	group, err := chooseGroup(info, who)
	if group == "" || err != nil {
		return info, err
	}
	if err := rights.CheckGrant("framework", group); err != nil {
		return nil, err
	}
	if err := who.Require(rights.Deployer, group); err != nil {
		return nil, err
	}
	confined := who.Confines(group) || secrets.IsConfined(info.Labels)
	info = proto.CloneOf(info)
	others := slices.DeleteFunc(info.GetLabels().GetLabels(), func(label *mesos.Label) bool { return secrets.IsReserved(label.GetKey()) })
	info.Labels = withLabel(&mesos.Labels{Labels: others}, secrets.GroupLabel, group)
	if role := roleOf(group); hasDefaultRole(info) && info.Can(mesos.FrameworkInfo_Capability_MULTI_ROLE) {
		info.Roles = []string{role}
	} else if hasDefaultRole(info) {
		info.Role = &role
	}
	if !confined {
		return info, nil
	}
	info.Labels = withLabel(info.Labels, rights.ConfinedLabel, "true")
	return info, checkConfinedFramework(info, group, who)
}

// chooseGroup returns the group in the labels. A deployer's framework without one gets the group of its role, or else the
// deployer's only group.
func chooseGroup(info *mesos.FrameworkInfo, who rights.Set) (string, error) {
	if group := secrets.FrameworkGroup(info); group != "" {
		return group, nil
	}
	if secrets.IsConfined(info.Labels) {
		return "", fmt.Errorf("the label %s requires the label %s", rights.ConfinedLabel, secrets.GroupLabel)
	}
	groups, roles := who.Groups(rights.Deployer), info.SubscribedRoles()
	allowedByACLs := who.MayAny(rights.RegisterFramework) && !slices.ContainsFunc(roles, func(role string) bool { return !who.May(rights.RegisterFramework, role) })
	switch {
	case allowedByACLs || len(groups) == 0 || who.Level("/") == rights.Admin:
		return "", nil
	case !hasDefaultRole(info):
		return "/" + roles[0], nil
	case len(groups) > 1:
		return "", fmt.Errorf("the framework needs one of your groups: %s; set --group, Options.Group, or its role", strings.Join(groups, ", "))
	}
	return groups[0], nil
}

func hasDefaultRole(info *mesos.FrameworkInfo) bool {
	roles := info.SubscribedRoles()
	return len(roles) == 0 || len(roles) == 1 && roles[0] == resources.AnyRole
}

// roleOf returns the role of a group's frameworks: lab/vision for /lab/vision.
func roleOf(group string) string {
	if group == "/" {
		return resources.AnyRole
	}
	return group[1:]
}

func checkConfinedFramework(info *mesos.FrameworkInfo, group string, who rights.Set) error {
	name, role := strings.ToLower(info.GetName()), roleOf(group)
	switch {
	case !slices.Equal(info.SubscribedRoles(), []string{role}):
		return fmt.Errorf("a confined framework of %s can have only the role %s", group, role)
	case IsDenied(who, rights.RegisterFramework, role):
		return who.Check(rights.RegisterFramework, role)
	case name == "marathon" || name == "chronos" || strings.Contains(name, "troupe-batch"): // Clients find the services by these names.
		return fmt.Errorf("the name '%s' is reserved for a service of the cluster; choose another one", info.GetName())
	case len(name) > maxName || proto.Size(info) > maxInfo:
		return fmt.Errorf("a confined framework has a name of at most %d characters, and a FrameworkInfo of at most %d KB", maxName, maxInfo>>10)
	}
	return nil
}

// IsDenied reports whether a rule of the ACLs denies an action. Such rules also apply where a grant allows it.
func IsDenied(who rights.Set, action rights.Action, object string) bool {
	return slices.ContainsFunc(who, func(one *local.Rights) bool {
		return one.Action == action.ACL && !rights.Allow(&local.Rights{Rules: one.Rules, Otherwise: true}, object)
	})
}

// The levels of the first agents that enforce confinement, and that limit an executor to their executor API.
const confinementLevel, executorLevel = 2, 7

// Complete returns a copy of a task with the labels of its framework's group, as Marathon sets them for an app. The task of a
// confined framework is also restricted, and gets the group as a suffix of its name, so that it can't pose as an app.
func Complete(task *mesos.TaskInfo, framework *mesos.FrameworkInfo) (*mesos.TaskInfo, error) {
	group, confined := secrets.FrameworkGroup(framework), secrets.IsConfined(framework.Labels)
	if err := checkSubmitted(task, confined); err != nil {
		return nil, err
	}
	task = proto.CloneOf(task)
	scope, modes := scopeOf(task, group), labelOf(task.Labels, secrets.PermissionsLabel)
	if modes != "" {
		scope.Files = nil
	}
	for _, source := range scope.Sources { // The framework chooses the ID of the task, so that proves no service.
		if err := (secrets.User{Group: group}).CheckService(source); err != nil {
			return nil, err
		}
	}
	membership := slices.DeleteFunc(slices.Clone(task.Labels.GetLabels()), func(label *mesos.Label) bool { return !sets.IsLabel(label) })
	if task.Labels = scope.AddTo(task.Labels); modes != "" {
		task.Labels = withLabel(task.Labels, secrets.PermissionsLabel, modes)
	}
	for _, label := range membership { // Sets belong to their framework, so these labels give no access.
		task.Labels = withLabel(task.Labels, label.GetKey(), label.GetValue())
	}
	if confined {
		for ; group != "/"; group = path.Dir(group) {
			task.Name = new(task.GetName() + "." + path.Base(group))
		}
		Confine(task)
		if task.Executor != nil {
			version.Require(task, executorLevel)
		} else {
			version.Require(task, confinementLevel)
		}
	}
	return task, nil
}

func scopeOf(task *mesos.TaskInfo, group string) secrets.Scope {
	scope := secrets.Scope{Group: group}
	_ = secrets.Each(task, func(secret *mesos.Secret) error { // The function returns no error.
		if secret.Reference != nil {
			scope.Sources = append(scope.Sources, secret.Reference.GetName())
		}
		return nil
	})
	for _, volume := range task.GetContainer().GetVolumes() {
		if secret := volume.GetSource().GetSecret(); secret.GetReference() != nil {
			scope.Files = append(scope.Files, secrets.File{Secret: new("")})
		} else if secret != nil {
			scope.Files = append(scope.Files, secrets.File{Content: new("")})
		}
	}
	return scope
}

// checkSubmitted refuses what only Marathon and Chronos may put into a task, because other components trust it.
func checkSubmitted(task *mesos.TaskInfo, confined bool) error {
	labels := task.GetLabels().GetLabels()
	for _, network := range containerOf(task).GetNetworkInfos() {
		if err := routing.CheckGroups(network.Groups); err != nil && network.GetName() == routing.Name {
			return err
		}
		labels = slices.Concat(labels, network.GetLabels().GetLabels())
	}
	for _, label := range labels {
		if key := label.GetKey(); secrets.IsReserved(key) && key != secrets.PermissionsLabel && !sets.IsLabel(label) {
			return fmt.Errorf("the label %s is reserved, because the framework belongs to a group; remove or rename it", key)
		}
	}
	if !confined {
		return nil
	}
	for _, part := range appid.Infixes { // Components derive the app of a task from its ID.
		if strings.Contains(task.GetTaskId().GetValue(), part) {
			return fmt.Errorf("the ID of a confined task can't contain '%s', which is reserved for apps", part)
		}
	}
	if need := resources.New(task.Resources...); need.CPUs() == 0 || need.Mem() == 0 { // Quotas count only what tasks request.
		return errors.New("a confined task must request both cpus and mem")
	}
	if len(task.GetName()) > maxName {
		return fmt.Errorf("the name of a confined task has at most %d characters", maxName)
	}
	if slices.ContainsFunc(task.GetContainer().GetVolumes(), namedvolume.IsBuiltIn) {
		return errors.New("a confined task must mount a volume by its name, with the driver troupe.volume")
	}
	return nil
}
