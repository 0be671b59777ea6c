package task

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/version"
)

// Pod describes the nth run of a pod instance's tasks. Resources that the tasks don't use belong to the executor.
// This includes persistent volumes, which it shares with all tasks.
func (b *Builder) Pod(l Launch, n int) *mesos.Offer_Operation_LaunchGroup {
	def, id, ports, taken := definition.WithPorts(l.Definition, l.ID), l.ID, l.Ports, l.Resources
	group := &mesos.TaskGroupInfo{}
	at := 0
	for _, container := range def.Pod.Containers {
		its := ports[at : at+len(container.Endpoints)]
		need := []*mesos.Resource{
			values.Scalar("cpus", container.Resources.GetCpus()), values.Scalar("mem", container.Resources.GetMem()),
			values.Scalar("disk", container.Resources.GetDisk()), values.Scalar("gpus", float64(container.Resources.GetGpus())), values.PortsResource(its),
		}
		own, _ := taken.Find(resources.New(need...))
		taken = taken.Subtract(own)
		task := b.podTask(def, container, id+"."+container.GetName()+"."+strconv.Itoa(n), ports, at)
		task.Resources = own.Protos()
		l.pinImage(task)
		listPortAccess(def, task, at, its)
		version.Require(task, l.AgentLevel)
		task.Command.Environment = b.podEnvironment(def, container, l.Host, task.GetTaskId().GetValue(), ports)
		group.Tasks = append(group.Tasks, task)
		at += len(container.Endpoints)
	}
	executor := executorInfo(def, id, ports, taken.Protos(), b.Settings.Bridge)
	l.joinNetwork(executor.Container)
	return &mesos.Offer_Operation_LaunchGroup{Executor: executor, TaskGroup: group}
}

// executorInfo describes the agent's default executor, which runs the tasks of an instance.
func executorInfo(a *pb.App, id string, ports []int32, own []*mesos.Resource, bridge string) *mesos.ExecutorInfo {
	info := &mesos.ExecutorInfo{
		Type: mesos.ExecutorInfo_DEFAULT.Enum(), ExecutorId: &mesos.ExecutorID{Value: &id}, Resources: own, Labels: scopedLabels(a, a.GetLabels(), nil),
	}
	if joined := networks(a, ports, bridge); len(joined) > 0 || a.Pod.LinuxInfo != nil {
		info.Container = &mesos.ContainerInfo{
			Type: mesos.ContainerInfo_MESOS.Enum(), NetworkInfos: joined, LinuxInfo: linuxInfo(a.Pod.LinuxInfo),
		}
	}
	return info
}

// podTask describes the task of one container. firstPort is the index of its first port in the pod's list.
func (b *Builder) podTask(a *pb.App, container *pb.PodContainer, id string, ports []int32, firstPort int) *mesos.TaskInfo {
	info := &mesos.TaskInfo{
		Name: container.Name, TaskId: &mesos.TaskID{Value: &id},
		Labels: scopedLabels(a, container.Labels, definition.MountedFiles(a.Pod, container)), Command: &mesos.CommandInfo{Shell: new(false)},
		Limits:    definition.Limits(container.ResourceLimits),
		Container: podContainer(a, container),
	}
	if container.Exec != nil {
		info.Command = shellOrArguments(container.Exec.GetCommand())
		if container.Image != nil && a.GetRules() >= 2 && !container.Exec.GetOverrideEntrypoint() && len(info.Command.Arguments) > 0 {
			info.Command.Value = nil // The arguments are passed to the image's entrypoint.
		}
	}
	info.Command.User, info.Command.Uris = cmp.Or(container.User, a.User), uris(container.Artifacts)
	if container.HealthCheck != nil {
		info.HealthCheck = executorsCheck(a, definition.PodHealthCheck(container.HealthCheck), ports)
	}
	info.Check = mesosCheck(&pb.App{Check: container.Check, Networks: a.Networks, Pod: a.Pod}, ports)
	info.KillPolicy = b.killPolicy(container.Lifecycle.GetKillGracePeriodSeconds())
	info.Discovery = discovery(a, ports, firstPort, firstPort+len(container.Endpoints))
	return info
}

func podContainer(a *pb.App, container *pb.PodContainer) *mesos.ContainerInfo {
	info := &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum()}
	if container.GetTty() {
		info.TtyInfo = &mesos.TTYInfo{}
	}
	info.LinuxInfo = linuxInfo(container.LinuxInfo)
	if a.GetRules() >= 2 {
		if info.LinuxInfo == nil {
			info.LinuxInfo = &mesos.LinuxInfo{}
		}
		info.LinuxInfo.ShareCgroups = new(a.Pod.GetLegacySharedCgroups())
	}
	if image := container.Image; image != nil {
		info.Mesos = mesosImage(a, image.Id, image.GetForcePull(), image.PullConfig)
	}
	for _, mounted := range container.VolumeMounts {
		at := slices.IndexFunc(a.Pod.Volumes, func(v *pb.PodVolume) bool { return v.GetName() == mounted.GetName() })
		volume := &mesos.Volume{Mode: mesos.Volume_RW.Enum(), ContainerPath: mounted.MountPath}
		if mounted.GetReadOnly() {
			volume.Mode = mesos.Volume_RO.Enum()
		}
		switch of := a.Pod.Volumes[at]; {
		case of.Host != nil:
			volume.HostPath = of.Host
		case of.Content != nil:
			volume.Source = secrets.Content(of.GetContent())
		case of.Secret != nil:
			volume.Source = &mesos.Volume_Source{Type: mesos.Volume_Source_SECRET.Enum(), Secret: definition.Secret(a, of.GetSecret())}
		default:
			// All containers of an instance share this directory in the sandbox of their executor, or the persistent
			// volume mounted there.
			volume.Source = &mesos.Volume_Source{Type: mesos.Volume_Source_SANDBOX_PATH.Enum(), SandboxPath: &mesos.Volume_Source_SandboxPath{
				Type: mesos.Volume_Source_SandboxPath_PARENT.Enum(), Path: of.Name,
			}}
		}
		info.Volumes = append(info.Volumes, volume)
	}
	return info
}
