package task

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	"github.com/troupe-project/troupe/actors/internal/admission"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/sets"
	"github.com/troupe-project/troupe/messages/termination"
	"github.com/troupe-project/troupe/messages/version"
)

// Builder describes tasks. Its exported fields are options of the scheduler.
type Builder struct {
	Settings definition.Settings
	// VariablePrefix is a prefix for the variables that contain a task's host and ports.
	VariablePrefix string
	// KillGracePeriod applies to apps and pods that set none; 0 means that the agent decides.
	KillGracePeriod time.Duration

	common common // of the last task
}

// Launch contains the scheduler's decisions about a task, or about the tasks of a pod's instance.
type Launch struct {
	// Definition is valid, and in its normal form.
	Definition *pb.App
	// ID is that of the task. For a pod, it is that of the instance.
	ID        string
	Host      string
	Resources resources.Resources
	// Ports contains a host port for each port of the definition; 0 if it isn't published.
	Ports []int32
	// Images contains the tags whose digests the agent reports. A value that isn't empty is the NAME@DIGEST to run instead.
	Images map[string]string
	// HasNetwork means that the cluster provides the network "troupe". With JoinsService, the task gets the connections to its app's name.
	HasNetwork, JoinsService bool
	// AgentLevel is the feature level that the definition requires of agents.
	AgentLevel int

	// The remaining fields don't apply to pods.

	// NamedVolumes contains a mount for each named volume of the definition, in the same order.
	NamedVolumes []namedvolume.Mount
	// OwnVolumes are the instance's volumes without a name. Filled means that an earlier task has used them.
	OwnVolumes []*pb.LocalVolume
	Filled     bool
	// AsRoot overrides the USER of a Docker image. Agents of Apache Mesos refuse that.
	AsRoot bool
	// CheckOrigin is the value of local.CheckOriginLabel; empty for none.
	CheckOrigin string
	// Awaited means that requests may wait until the task is healthy.
	Awaited bool
	// OneOff means that the task is not an instance of the app, and serves no metrics.
	OneOff bool
}

// App describes a task of an app.
func (b *Builder) App(l Launch) *mesos.TaskInfo {
	def, id, ports := definition.WithPorts(l.Definition, l.ID), l.ID, l.Ports
	info := &mesos.TaskInfo{
		Limits: definition.Limits(def.GetResourceLimits()),
		Name:   new(definition.Hostname(def.GetId())), TaskId: &mesos.TaskID{Value: &id}, Resources: l.Resources.Protos(),
		Command:   command(def),
		Container: container(def, id, ports, b.Settings.Bridge),
		Labels:    scopedLabels(def, def.GetLabels(), definition.AppFiles(def)),
		Discovery: discovery(def, ports, 0, len(ports)),
	}
	own := b.commonOf(l.Definition)
	own.definition = def
	info.Command.Environment = b.environment(own, l.Host, id, ports, nil)
	info.HealthCheck = mesosHealthCheck(def, ports)
	info.Check = mesosCheck(def, ports)
	info.KillPolicy = b.killPolicy(def.GetTaskKillGracePeriodSeconds())
	if l.AsRoot {
		overrideImageUser(info)
	}
	l.mountOwnVolumes(info)
	l.mountNamedVolumes(info)
	l.joinNetwork(info.Container)
	b.runByExecutor(def, info)
	if def.GetConfined() {
		admission.Confine(info)
	}
	l.pinImage(info)
	l.setCheckOrigin(info)
	l.hastenCheck(info)
	setDefaultRetries(def, info)
	listHostPorts(def, info, ports, l.Resources)
	listPortAccess(def, info, 0, ports)
	if def.GetLabels()[pb.MetricsLabel] != "" && !l.OneOff {
		if target, err := definition.MetricsTarget(def, ports); err == nil { // Earlier versions haven't validated the label.
			info.Labels = target.AddTo(info.Labels)
		}
	}
	version.Require(info, l.AgentLevel)
	return info
}

// AsMember completes the task of one member of a set. member is the definition of the task, and state the value of TROUPE_MEMBER_STATE.
func AsMember(task *mesos.TaskInfo, set, member *pb.App, number int32, state string) {
	name := definition.Hostname(appid.Member(set.GetId(), number))
	task.Name, task.Discovery.Name = &name, &name // Mesos-DNS doesn't list all members under one name either.
	task.Labels = sets.WithMember(task.Labels, set.GetId(), int(number))
	if !definition.SharesHost(member) {
		task.Container.Hostname = new(definition.MemberName(set.GetId(), number))
	}
	AddMemberVariables(task, set, number, state)
}

// AddMemberVariables describes a member to its task, or to a one-off command with its volumes.
func AddMemberVariables(task *mesos.TaskInfo, set *pb.App, number int32, state string) {
	environment := task.Command.Environment
	environment.Variables = slices.Concat(environment.Variables, []*mesos.Environment_Variable{
		newVariable(definition.MemberVariable, strconv.Itoa(int(number))),
		newVariable(definition.MembersVariable, strings.Join(definition.MemberNames(set), ",")),
		newVariable(definition.MemberStateVariable, state),
	})
}

func command(definition *pb.App) *mesos.CommandInfo {
	command := &mesos.CommandInfo{User: definition.User}
	if definition.Cmd != nil {
		command.Value = definition.Cmd
	} else {
		command.Shell, command.Arguments = new(false), definition.GetArgs()
		if definition.GetContainer().GetDocker() == nil && len(definition.GetArgs()) > 0 {
			command.Value = &definition.Args[0]
		}
	}
	command.Uris = uris(definition.GetFetch())
	return command
}

func uris(of []*pb.Artifact) []*mesos.CommandInfo_URI {
	var list []*mesos.CommandInfo_URI
	for _, artifact := range of {
		list = append(list, &mesos.CommandInfo_URI{
			Value: artifact.Uri, Extract: artifact.Extract, Executable: artifact.Executable, Cache: artifact.Cache, OutputFile: artifact.DestPath,
		})
	}
	return list
}

// killPolicy converts a grace period in seconds; 0 means the default.
func (b *Builder) killPolicy(own float64) *mesos.KillPolicy {
	grace := cmp.Or(values.Seconds(own), b.KillGracePeriod)
	if grace <= 0 {
		return nil
	}
	return &mesos.KillPolicy{GracePeriod: &mesos.DurationInfo{Nanoseconds: new(int64(grace))}}
}

// Labels converts those of a definition. It drops reserved ones, which definitions from earlier versions can contain.
func Labels(of map[string]string) *mesos.Labels {
	if len(of) == 0 {
		return nil
	}
	list := &mesos.Labels{}
	for _, name := range values.SortedKeys(of) {
		if !secrets.IsReserved(name) {
			list.Labels = append(list.Labels, &mesos.Label{Key: &name, Value: new(of[name])})
		}
	}
	return list
}

// scopedLabels returns the labels for a task or an executor of a definition. files are the volumes of its container.
func scopedLabels(definition *pb.App, own map[string]string, files []secrets.File) *mesos.Labels {
	scope := secrets.Scope{Group: appid.Parent(definition.GetId()), Files: files}
	for _, name := range values.SortedKeys(definition.GetSecrets()) {
		scope.Sources = append(scope.Sources, definition.Secrets[name].GetSource())
	}
	return scope.AddTo(Labels(own))
}

// LostWithHost reports whether a task has reached a state because its host was lost or rebooted, and not because of its version.
// executorDied means that the agent's own executor has ended before the task. A custom executor is a part of the version.
func LostWithHost(state mesos.TaskState, end *termination.Termination, executorDied bool) bool {
	switch state {
	case mesos.TaskState_TASK_UNREACHABLE, mesos.TaskState_TASK_UNKNOWN, mesos.TaskState_TASK_LOST, mesos.TaskState_TASK_GONE, mesos.TaskState_TASK_GONE_BY_OPERATOR:
		return true
	case mesos.TaskState_TASK_FAILED:
		return end.GetCause() == termination.StatusLost || executorDied
	}
	return false
}
