package task

import (
	"fmt"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/text"
)

// container describes the container of a task; nil if the agent's default container is sufficient.
func container(def *pb.App, taskID string, ports []int32, bridge string) *mesos.ContainerInfo {
	of := def.GetContainer()
	if of == nil && !def.GetTty() {
		return nil
	}
	info := &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum()}
	if def.GetTty() {
		info.TtyInfo = &mesos.TTYInfo{}
	}
	for _, volume := range of.GetVolumes() {
		if volume.Persistent == nil { // See mountNamedVolumes and mountOwnVolumes.
			info.Volumes = append(info.Volumes, mount(def, volume))
		}
	}
	image := of.GetDocker()
	if of.GetType() == definition.TypeDocker {
		info.Type, info.Docker = mesos.ContainerInfo_DOCKER.Enum(), dockerInfo(def, taskID, ports)
		if image.GetPullConfig() != nil { // DockerInfo has no field for credentials.
			info.Mesos = mesosImage(def, image.Image, image.GetForcePullImage(), image.PullConfig)
		}
		if name := def.Networks[0].Name; name != nil {
			info.NetworkInfos = []*mesos.NetworkInfo{{Name: name}}
		}
		return info
	}
	if image != nil {
		info.Mesos = mesosImage(def, image.Image, image.GetForcePullImage(), image.PullConfig)
	}
	info.LinuxInfo = linuxInfo(of.GetLinuxInfo())
	info.NetworkInfos = networks(def, ports, bridge)
	return info
}

// mesosImage describes the image of a container of type MESOS.
func mesosImage(def *pb.App, name *string, forcePull bool, login *pb.PullConfig) *mesos.ContainerInfo_MesosInfo {
	image := &mesos.Image_Docker{Name: name}
	if login != nil {
		image.Config = definition.Secret(def, login.GetSecret())
	}
	return &mesos.ContainerInfo_MesosInfo{Image: &mesos.Image{Type: mesos.Image_DOCKER.Enum(), Docker: image, Cached: new(!forcePull)}}
}

func dockerInfo(def *pb.App, taskID string, ports []int32) *mesos.ContainerInfo_DockerInfo {
	docker := def.GetContainer().GetDocker()
	info := &mesos.ContainerInfo_DockerInfo{
		Image: docker.Image, Privileged: docker.Privileged, ForcePullImage: docker.ForcePullImage,
		Parameters: []*mesos.Parameter{{Key: new("label"), Value: new("MESOS_TASK_ID=" + taskID)}},
	}
	for _, parameter := range docker.GetParameters() {
		info.Parameters = append(info.Parameters, &mesos.Parameter{Key: parameter.Key, Value: parameter.Value})
	}
	switch def.Networks[0].GetMode() {
	case definition.ModeHost:
		info.Network = mesos.ContainerInfo_DockerInfo_HOST.Enum()
	case definition.ModeBridge:
		info.Network = mesos.ContainerInfo_DockerInfo_BRIDGE.Enum()
	default:
		info.Network = mesos.ContainerInfo_DockerInfo_USER.Enum()
	}
	eachMapping(def, ports, func(_ definition.Port, host, container uint32, protocol string) {
		info.PortMappings = append(info.PortMappings, &mesos.ContainerInfo_DockerInfo_PortMapping{
			HostPort: &host, ContainerPort: &container, Protocol: &protocol,
		})
	})
	return info
}

func linuxInfo(of *pb.LinuxInfo) *mesos.LinuxInfo {
	if of == nil {
		return nil
	}
	info := &mesos.LinuxInfo{}
	if seccomp := of.GetSeccomp(); seccomp != nil {
		info.Seccomp = &mesos.SeccompInfo{ProfileName: seccomp.ProfileName, Unconfined: seccomp.Unconfined}
	}
	if ipc := of.GetIpcInfo(); ipc != nil {
		if mode, known := mesos.LinuxInfo_IpcMode_value[ipc.GetMode()]; known {
			info.IpcMode = mesos.LinuxInfo_IpcMode(mode).Enum()
		}
		if ipc.ShmSize != nil {
			info.ShmSize = new(uint32(ipc.GetShmSize()))
		}
	}
	return info
}

// runByExecutor starts the app's custom executor, which is fetched with the artifacts. The command follows as its
// argument.
func (b *Builder) runByExecutor(a *pb.App, task *mesos.TaskInfo) {
	path := b.Settings.OwnExecutor(a)
	if path == "" {
		return
	}
	quoted := text.Quote(path)
	command := task.Command
	typed := a.GetCmd()
	if a.Cmd == nil {
		typed = strings.Join(a.GetArgs(), " ")
	}
	command.Shell, command.Arguments = new(true), nil
	command.Value = new(fmt.Sprintf("chmod ug+rx %s && exec %s %s", quoted, quoted, typed))
	all := resources.New(task.Resources...)
	own, _ := all.Find(resources.New(b.Settings.ExecutorNeeds(a)...))
	task.Resources = all.Subtract(own).Protos()
	task.Executor = &mesos.ExecutorInfo{
		Type: mesos.ExecutorInfo_CUSTOM.Enum(), ExecutorId: &mesos.ExecutorID{Value: new("marathon-" + task.GetTaskId().GetValue())},
		Command: command, Container: task.Container, Resources: own.Protos(), Name: task.Name, Labels: scopedLabels(a, nil, definition.AppFiles(a)),
	}
	task.Command, task.Container = nil, nil
}

// overrideImageUser makes the container of an app with the user root run as root. Agents take that name for the default of
// the framework, and would use the image's USER.
func overrideImageUser(task *mesos.TaskInfo) {
	docker := task.Container.GetDocker()
	if docker == nil {
		return
	}
	if !slices.ContainsFunc(docker.Parameters, func(p *mesos.Parameter) bool { return p.GetKey() == "user" }) {
		docker.Parameters = append(docker.Parameters, &mesos.Parameter{Key: new("user"), Value: new("0")})
	}
}

// pinImage labels a task whose image is in Images, and replaces the tag by its digest if that is known.
func (l Launch) pinImage(task *mesos.TaskInfo) {
	docker, own := task.GetContainer().GetDocker(), task.GetContainer().GetMesos().GetImage()
	name := docker.GetImage()
	if docker == nil {
		name = own.GetDocker().GetName()
	}
	full, isListed := l.Images[name]
	if !isListed {
		return
	}
	task.Labels = &mesos.Labels{Labels: append(task.GetLabels().GetLabels(), &mesos.Label{Key: new(local.ImageLabel), Value: new(name)})}
	if full == "" {
		return
	}
	if docker != nil {
		docker.Image, docker.ForcePullImage = new(full), new(false)
	}
	if own != nil {
		own.Docker.Name, own.Cached = new(full), new(true)
	}
}
