package marathon

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/troupe-project/troupe/actors/framework"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/termination"
	"github.com/troupe-project/troupe/messages/version"
)

// launchPod creates and launches an instance of a pod.
func (m *Marathon) launchPod(s *framework.Session, a *app, offer *mesos.Offer, found share) *mesos.Offer_Operation {
	i := m.newInstance(s, a.queue, offer, found.ports, "")
	operation := m.groupOf(s, a, i, offer, found.taken, found.ports, 1)
	m.add(a, i)
	m.keepInstance(i)
	return operation
}

// groupOf describes the nth run of a pod instance's tasks. Resources that the tasks don't use belong to the executor.
// This includes persistent volumes, which it shares with all tasks.
func (m *Marathon) groupOf(
	s *framework.Session, a *app, i *instance, offer *mesos.Offer, taken resources.Resources, ports []int32, n int,
) *mesos.Offer_Operation {
	definition := withPorts(a.current(), i.taskID)
	group, id, few := &mesos.TaskGroupInfo{}, i.id(), i.change()
	at := 0
	for _, container := range definition.Pod.Containers {
		its := ports[at : at+len(container.Endpoints)]
		need := []*mesos.Resource{
			scalar("cpus", container.Resources.GetCpus()), scalar("mem", container.Resources.GetMem()),
			scalar("disk", container.Resources.GetDisk()), scalar("gpus", float64(container.Resources.GetGpus())), portsResource(its),
		}
		own, _ := taken.Find(resources.New(need...))
		taken = taken.Subtract(own)
		task := m.config.podTask(definition, container, id+"."+container.GetName()+"."+strconv.Itoa(n), ports, at)
		task.Resources = own.Protos()
		m.pinImage(task, a.id(), definition.GetVersion())
		listPortAccess(definition, task, portsOf(definition)[at:at+len(its)], its)
		version.Require(task, version.App.Level(definition, version.Agents))
		task.Command.Environment = m.config.podEnvironment(definition, container, offer, task.GetTaskId().GetValue(), ports)
		group.Tasks = append(group.Tasks, task)
		few.Containers = append(few.Containers, &pb.ContainerRecord{
			Name: container.Name, TaskId: task.TaskId.Value, State: new(i.state.String()), Since: i.staged.text(),
		})
		at += len(container.Endpoints)
	}
	executor := executorInfo(definition, id, ports, taken.Protos(), m.config.Bridge)
	executor.FrameworkId = s.FrameworkID()
	m.joinNetwork(executor.Container, definition, i.taskID)
	return &mesos.Offer_Operation{
		Type:        mesos.Offer_Operation_LAUNCH_GROUP.Enum(),
		LaunchGroup: &mesos.Offer_Operation_LaunchGroup{Executor: executor, TaskGroup: group},
	}
}

// podTask describes the task of one container. firstPort is the index of its first port in the pod's list.
func (c Config) podTask(a *pb.App, container *pb.PodContainer, id string, ports []int32, firstPort int) *mesos.TaskInfo {
	info := &mesos.TaskInfo{
		Name: container.Name, TaskId: &mesos.TaskID{Value: &id},
		Labels: scopedLabels(a, container.Labels, mountedFiles(a.Pod, container)), Command: &mesos.CommandInfo{Shell: new(false)},
		Limits:    limits(container.ResourceLimits),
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
		info.HealthCheck = executorsCheck(a, podHealthCheck(container.HealthCheck), ports)
	}
	info.Check = mesosCheck(&pb.App{Check: container.Check, Networks: a.Networks, Pod: a.Pod}, ports)
	info.KillPolicy = c.killPolicy(container.Lifecycle.GetKillGracePeriodSeconds())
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
			volume.Source = &mesos.Volume_Source{Type: mesos.Volume_Source_SECRET.Enum(), Secret: secret(a, of.GetSecret())}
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

// podEnvironment returns the variables of a container, including the locations of all containers. The container's own
// definition overrides the pod's.
func (c Config) podEnvironment(a *pb.App, container *pb.PodContainer, offer *mesos.Offer, taskID string, ports []int32) *mesos.Environment {
	own := proto.CloneOf(a)
	if own.Env == nil {
		own.Env = map[string]*structpb.Value{}
	}
	maps.Copy(own.Env, container.Environment)
	variables := map[string]string{
		"MARATHON_CONTAINER_ID":            container.GetName(),
		"MARATHON_CONTAINER_RESOURCE_CPUS": decimal(container.Resources.GetCpus()),
		"MARATHON_CONTAINER_RESOURCE_MEM":  decimal(container.Resources.GetMem()),
		"MARATHON_CONTAINER_RESOURCE_DISK": decimal(container.Resources.GetDisk()),
		"MARATHON_CONTAINER_RESOURCE_GPUS": decimal(float64(container.Resources.GetGpus())),
	}
	for i, p := range portsOf(a) {
		name := variable(p.name)
		variables["EP_CONTAINER_"+name] = strconv.Itoa(int(p.inside(ports[i])))
		if ports[i] != 0 {
			variables["ENDPOINT_"+name] = strconv.Itoa(int(ports[i]))
			variables["EP_HOST_"+name] = variables["ENDPOINT_"+name]
		}
		if a.GetRules() != 0 && !sharesHost(a) { // The port on which the container itself listens.
			variables["ENDPOINT_"+name] = variables["EP_CONTAINER_"+name]
		}
	}
	return c.environment(newCommon(own), offer, taskID, ports, variables)
}

// followContainer handles an update of one task of an instance. The instance is running when all its tasks are, and has
// ended when all have ended.
func (m *Marathon) followContainer(s *framework.Session, i *instance, status *mesos.TaskStatus) {
	containers := i.record.Containers
	at := slices.IndexFunc(containers, func(c *pb.ContainerRecord) bool { return c.GetTaskId() == status.GetTaskId().GetValue() })
	if at < 0 {
		return
	}
	if stateOf(containers[at]).IsTerminal() && !status.GetState().IsTerminal() {
		return // The update is outdated. The instance would otherwise wait for a container that has already ended.
	}
	done := status.GetState() == mesos.TaskState_TASK_FINISHED
	if state := status.GetState().String(); containers[at].GetState() != state {
		containers[at] = &pb.ContainerRecord{
			Name: containers[at].Name, TaskId: containers[at].TaskId, State: &state, Since: new(timestamp(s)), Message: status.Message,
			Termination: termination.Of(status),
		}
		if done {
			m.endCheck(i, at)
		}
	}
	if status.Healthy != nil && !done {
		if n, checked := m.checkOf(i, at); checked {
			m.processCheck(s, i, n, failureOf(status))
		}
	}
	m.sendTaskEvent(s, i, status)
	whole := proto.CloneOf(status)
	whole.Healthy, whole.TaskId = nil, &mesos.TaskID{Value: new(i.taskID)}
	which := decisive(containers)
	whole.State, whole.Message, whole.Labels = stateOf(which).Enum(), which.Message, which.Termination.Labels()
	m.follow(s, i, whole)
}

// checkOf returns the index of the container's health check in the list of all checks.
func (m *Marathon) checkOf(i *instance, at int) (n int32, checked bool) {
	definition, _ := m.checksOf(i)
	for _, before := range definition.Pod.Containers[:at] {
		if before.HealthCheck != nil {
			n++
		}
	}
	return n, definition.Pod.Containers[at].HealthCheck != nil
}

// endCheck removes the health state of a container that has finished successfully.
func (m *Marathon) endCheck(i *instance, at int) {
	if n, checked := m.checkOf(i, at); checked {
		delete(i.record.Health, n)
		made := *i.made
		made.healthChecks--
		i.made = &made
	}
}

func stateOf(c *pb.ContainerRecord) mesos.TaskState {
	return mesos.TaskState(mesos.TaskState_value[c.GetState()])
}

// decisive returns the container that determines the state of the instance.
func decisive(containers []*pb.ContainerRecord) *pb.ContainerRecord {
	rank := func(c *pb.ContainerRecord) int {
		switch state := stateOf(c); {
		case state == mesos.TaskState_TASK_UNREACHABLE, state == mesos.TaskState_TASK_UNKNOWN:
			return 5
		case state == mesos.TaskState_TASK_STAGING, state == mesos.TaskState_TASK_STARTING:
			return 4
		case !state.IsTerminal():
			return 3
		case state != mesos.TaskState_TASK_FINISHED && state != mesos.TaskState_TASK_KILLED:
			return 2 // The other containers were killed because of it.
		case state == mesos.TaskState_TASK_KILLED:
			return 1
		}
		return 0
	}
	return slices.MaxFunc(containers, func(a, b *pb.ContainerRecord) int { return rank(a) - rank(b) })
}
