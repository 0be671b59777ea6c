package marathon

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"google.golang.org/protobuf/types/known/structpb"

	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/text"
)

// container describes the container of a task; nil if the agent's default container is sufficient.
func container(definition *pb.App, taskID string, ports []int32, bridge string) *mesos.ContainerInfo {
	of := definition.GetContainer()
	if of == nil && !definition.GetTty() {
		return nil
	}
	info := &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum()}
	if definition.GetTty() {
		info.TtyInfo = &mesos.TTYInfo{}
	}
	for _, volume := range of.GetVolumes() {
		if volume.Persistent == nil { // See mountVolumes.
			info.Volumes = append(info.Volumes, mount(definition, volume))
		}
	}
	image := of.GetDocker()
	if of.GetType() == typeDocker {
		info.Type, info.Docker = mesos.ContainerInfo_DOCKER.Enum(), dockerInfo(definition, taskID, ports)
		if image.GetPullConfig() != nil { // DockerInfo has no field for credentials.
			info.Mesos = mesosImage(definition, image.Image, image.GetForcePullImage(), image.PullConfig)
		}
		if name := definition.Networks[0].Name; name != nil {
			info.NetworkInfos = []*mesos.NetworkInfo{{Name: name}}
		}
		return info
	}
	if image != nil {
		info.Mesos = mesosImage(definition, image.Image, image.GetForcePullImage(), image.PullConfig)
	}
	info.LinuxInfo = linuxInfo(of.GetLinuxInfo())
	info.NetworkInfos = networks(definition, ports, bridge)
	return info
}

// mesosImage describes the image of a container of type MESOS.
func mesosImage(definition *pb.App, name *string, forcePull bool, login *pb.PullConfig) *mesos.ContainerInfo_MesosInfo {
	image := &mesos.Image_Docker{Name: name}
	if login != nil {
		image.Config = secret(definition, login.GetSecret())
	}
	return &mesos.ContainerInfo_MesosInfo{Image: &mesos.Image{Type: mesos.Image_DOCKER.Enum(), Docker: image, Cached: new(!forcePull)}}
}

func dockerInfo(definition *pb.App, taskID string, ports []int32) *mesos.ContainerInfo_DockerInfo {
	docker := definition.GetContainer().GetDocker()
	info := &mesos.ContainerInfo_DockerInfo{
		Image: docker.Image, Privileged: docker.Privileged, ForcePullImage: docker.ForcePullImage,
		Parameters: []*mesos.Parameter{{Key: new("label"), Value: new("MESOS_TASK_ID=" + taskID)}},
	}
	for _, parameter := range docker.GetParameters() {
		info.Parameters = append(info.Parameters, &mesos.Parameter{Key: parameter.Key, Value: parameter.Value})
	}
	switch definition.Networks[0].GetMode() {
	case modeHost:
		info.Network = mesos.ContainerInfo_DockerInfo_HOST.Enum()
	case modeBridge:
		info.Network = mesos.ContainerInfo_DockerInfo_BRIDGE.Enum()
	default:
		info.Network = mesos.ContainerInfo_DockerInfo_USER.Enum()
	}
	eachMapping(definition, ports, func(_ port, host, container uint32, protocol string) {
		info.PortMappings = append(info.PortMappings, &mesos.ContainerInfo_DockerInfo_PortMapping{
			HostPort: &host, ContainerPort: &container, Protocol: &protocol,
		})
	})
	return info
}

// networks returns the networks that a container of type MESOS joins.
func networks(definition *pb.App, ports []int32, bridge string) []*mesos.NetworkInfo {
	var infos []*mesos.NetworkInfo
	for _, network := range definition.GetNetworks() {
		switch network.GetMode() {
		case modeBridge:
			infos = append(infos, &mesos.NetworkInfo{Name: &bridge, Labels: labels(network.GetLabels())})
		case modeContainer:
			infos = append(infos, &mesos.NetworkInfo{Name: network.Name, Labels: labels(network.GetLabels())})
		}
	}
	eachMapping(definition, ports, func(p port, host, container uint32, protocol string) {
		// With several networks, each port specifies its own.
		into := infos[max(0, slices.IndexFunc(infos, func(info *mesos.NetworkInfo) bool { return slices.Contains(p.networks, info.GetName()) }))]
		into.PortMappings = append(into.PortMappings, &mesos.NetworkInfo_PortMapping{
			HostPort: &host, ContainerPort: &container, Protocol: &protocol,
		})
	})
	return infos
}

// eachMapping iterates over the host ports that are mapped into the container.
func eachMapping(definition *pb.App, ports []int32, each func(p port, host, container uint32, protocol string)) {
	if definition.Networks[0].GetMode() == modeHost {
		return
	}
	for i, p := range portsOf(definition) {
		if ports[i] == 0 {
			continue
		}
		for protocol := range strings.SplitSeq(p.protocol, ",") {
			each(p, uint32(ports[i]), uint32(p.inside(ports[i])), protocol)
		}
	}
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

// ownExecutor returns the path of a custom executor for the app; empty if the agent's default executor runs its tasks.
func (c Config) ownExecutor(a *pb.App) string {
	path := a.GetExecutor()
	if path == "" && a.GetContainer().GetType() != typeDocker {
		path = c.Executor
	}
	if path == "//cmd" {
		return ""
	}
	return path
}

// executorNeeds returns the additional resources for the executor.
func (c Config) executorNeeds(a *pb.App) []*mesos.Resource {
	own := a.GetExecutorResources()
	if isPod(a) {
		own = a.Pod.GetExecutorResources()
	} else if c.ownExecutor(a) == "" || own == nil {
		return nil
	}
	return []*mesos.Resource{scalar("cpus", own.GetCpus()), scalar("mem", own.GetMem()), scalar("disk", own.GetDisk())}
}

// runByExecutor starts the app's custom executor, which is fetched with the artifacts. The command follows as its
// argument.
func (c Config) runByExecutor(a *pb.App, task *mesos.TaskInfo) {
	path := c.ownExecutor(a)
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
	own, _ := all.Find(resources.New(c.executorNeeds(a)...))
	task.Resources = all.Subtract(own).Protos()
	task.Executor = &mesos.ExecutorInfo{
		Type: mesos.ExecutorInfo_CUSTOM.Enum(), ExecutorId: &mesos.ExecutorID{Value: new("marathon-" + task.GetTaskId().GetValue())},
		Command: command, Container: task.Container, Resources: own.Protos(), Name: task.Name, Labels: scopedLabels(a, nil, appFiles(a)),
	}
	task.Command, task.Container = nil, nil
}

// unlimited is the value of resourceLimits that allows a task to use all idle resources.
const unlimited = "unlimited"

// limits returns the resource limits of a task; nil if they equal the requested resources.
func limits(of *pb.ResourceLimits) map[string]*mesos.Value_Scalar {
	if of.GetCpus() == nil && of.GetMem() == nil {
		return nil
	}
	all := map[string]*mesos.Value_Scalar{}
	for name, limit := range map[string]*structpb.Value{"cpus": of.Cpus, "mem": of.Mem} { // any order: the result is a map
		if limit.GetStringValue() == unlimited {
			all[name] = &mesos.Value_Scalar{Value: new(math.Inf(1))}
		} else if limit != nil {
			all[name] = &mesos.Value_Scalar{Value: new(limit.GetNumberValue())}
		}
	}
	return all
}
