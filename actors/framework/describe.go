package framework

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors/internal/volumes"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/sets"
)

// Command describes a task that runs a shell command. Resources are in text form, such as "cpus:0.1;mem:32". Command
// panics if they can't be parsed.
func Command(id, command, resourcesText string, uris ...string) *mesos.TaskInfo {
	task := &mesos.TaskInfo{
		Name:      &id,
		TaskId:    &mesos.TaskID{Value: &id},
		Resources: MustParse(resourcesText).Protos(),
		Command:   &mesos.CommandInfo{Value: &command},
	}
	for _, uri := range uris {
		task.Command.Uris = append(task.Command.Uris, &mesos.CommandInfo_URI{Value: &uri})
	}
	return task
}

// Task is the short form of a task that uses the features of Troupe. Only ID and Resources are required:
//
//	task := framework.Task{
//		ID: "train-0", Resources: "cpus:1;mem:512", Image: "train:3", Command: "python train.py",
//		NetworkName: "train-0", SecretEnv: map[string]string{"TOKEN": "lab/token"},
//	}.Info()
//
// Secrets and volumes require that the framework belongs to a group (SetGroup). The tasks of a deployer need an Image.
type Task struct {
	// ID is also the task's name. Resources are in text form.
	ID, Resources string
	// Command is for a shell. Without one, the image's own command runs.
	Command string
	Image   string
	// NetworkName puts the task on the network troupe, where the name resolves to the addresses of all tasks of the group that
	// have it. Without a name, a task with an image is on the bridge.
	NetworkName string
	// Env contains variables with their values, and SecretEnv variables with the names of secrets, such as lab/token.
	Env, SecretEnv map[string]string
	// Files contains the text of configuration files by their paths in the container, and SecretFiles the names of secrets.
	Files, SecretFiles map[string]string
	// Volumes contains the names of volumes by their paths in the container. A relative name is in the framework's group, and
	// the suffix :ro makes the mount read-only. The task must run on their host; VolumeLocator finds it, and shows how to ask
	// for new volumes.
	Volumes map[string]string
	// Set is the name of the set to which the task belongs, and Member is the task's number in it, from 0; see package sets. A member
	// needs a health check.
	Set    string
	Member int
	// Hostname is the host name in the container. It needs an Image or a NetworkName, and doesn't resolve for other tasks.
	Hostname string
	// Ports maps TCP ports of the host to ports of the container, such as {31080: 80}. The host's ports are added to the task's
	// resources, so an offer must have them. Other tasks can reach a task with a NetworkName without such a mapping.
	Ports map[uint16]uint16
	// HealthCheck sets the field Healthy in the task's updates. The zero value means no check.
	HealthCheck HealthCheck
	// Executor is the ID of a custom executor for the task. The command, the container and the ports are then those of the executor, which
	// gets ExecutorResources in addition to the resources of its tasks. It can't have Volumes, and runs no HealthCheck.
	Executor, ExecutorResources string
}

// HealthCheck is a check that the agent runs in the container every five seconds, with a timeout of 20 seconds. A failing check never
// kills the task. During the first minute, failures before the first success are ignored. For other settings, change the result of
// Task.Info.
type HealthCheck struct {
	// Command is a shell command that must exit with status 0. It has precedence over Port.
	Command string
	// Port is a port of the container that must accept a connection. With a Path, a GET over HTTP must return a status from
	// 200 to 399.
	Port uint16
	Path string
}

func (h HealthCheck) info() *mesos.HealthCheck {
	info := &mesos.HealthCheck{
		DelaySeconds: new(0.0), IntervalSeconds: new(5.0), TimeoutSeconds: new(20.0), GracePeriodSeconds: new(60.0), ConsecutiveFailures: new(uint32(math.MaxUint32)),
	}
	switch {
	case h == HealthCheck{}:
		return nil
	case h.Command != "":
		info.Type, info.Command = mesos.HealthCheck_COMMAND.Enum(), &mesos.CommandInfo{Value: &h.Command}
	case h.Path != "":
		info.Type, info.Http = mesos.HealthCheck_HTTP.Enum(), &mesos.HealthCheck_HTTPCheckInfo{Port: new(uint32(h.Port)), Path: &h.Path}
	default:
		info.Type, info.Tcp = mesos.HealthCheck_TCP.Enum(), &mesos.HealthCheck_TCPCheckInfo{Port: new(uint32(h.Port))}
	}
	return info
}

// Info returns the task in the fields of Mesos' API. It panics if the resources can't be parsed.
func (t Task) Info() *mesos.TaskInfo {
	if t.Executor != "" {
		return t.withExecutor()
	}
	task := Command(t.ID, t.Command, t.Resources)
	if t.Command == "" {
		task.Command = &mesos.CommandInfo{Shell: new(false)}
	}
	var variables []*mesos.Environment_Variable
	for _, name := range slices.Sorted(maps.Keys(t.Env)) {
		variables = append(variables, &mesos.Environment_Variable{Name: &name, Value: new(t.Env[name])})
	}
	for _, name := range slices.Sorted(maps.Keys(t.SecretEnv)) {
		variables = append(variables, &mesos.Environment_Variable{Name: &name, Type: mesos.Environment_Variable_SECRET.Enum(), Secret: secrets.Reference(t.SecretEnv[name])})
	}
	if variables != nil {
		task.Command.Environment = &mesos.Environment{Variables: variables}
	}
	if t.NetworkName != "" {
		task.Discovery = &mesos.DiscoveryInfo{Visibility: mesos.DiscoveryInfo_FRAMEWORK.Enum(), Name: &t.NetworkName}
	}
	if t.Set != "" {
		task.Labels = sets.WithMember(task.Labels, t.Set, t.Member)
	}
	if mounts := t.mounts(); t.Image != "" || t.NetworkName != "" || t.Hostname != "" || mounts != nil {
		task.Container = t.container()
		task.Container.Volumes = mounts
	}
	for _, port := range slices.Sorted(maps.Keys(t.Ports)) {
		publish(task, uint32(port), uint32(t.Ports[port]))
	}
	task.HealthCheck = t.HealthCheck.info()
	return task
}

func (t Task) withExecutor() *mesos.TaskInfo {
	id, needs := t.Executor, MustParse(t.Resources).Protos()
	t.Executor, t.Resources = "", cmp.Or(t.ExecutorResources, "cpus:0.01;mem:32")
	own := t.Info()
	return &mesos.TaskInfo{Name: own.Name, TaskId: own.TaskId, Labels: own.Labels, Resources: needs, Executor: &mesos.ExecutorInfo{
		Type: mesos.ExecutorInfo_CUSTOM.Enum(), ExecutorId: &mesos.ExecutorID{Value: &id},
		Command: own.Command, Container: own.Container, Discovery: own.Discovery, Resources: own.Resources,
	}}
}

// publish adds a port of the host to a task's resources, and maps it to a port of the container. A task on the host's network needs no
// mapping.
func publish(task *mesos.TaskInfo, host, container uint32) {
	task.Resources = resources.New(task.Resources...).Add(MustParse(fmt.Sprintf("ports:[%d-%[1]d]", host))).Protos()
	if docker := task.Container.GetDocker(); docker != nil {
		docker.PortMappings = append(docker.PortMappings, &mesos.ContainerInfo_DockerInfo_PortMapping{HostPort: &host, ContainerPort: &container, Protocol: new("tcp")})
	} else if networks := task.Container.GetNetworkInfos(); networks != nil {
		networks[0].PortMappings = append(networks[0].PortMappings, &mesos.NetworkInfo_PortMapping{HostPort: &host, ContainerPort: &container, Protocol: new("tcp")})
	}
}

func (t Task) container() *mesos.ContainerInfo {
	container, mode := &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum()}, mesos.ContainerInfo_DockerInfo_BRIDGE
	if t.NetworkName != "" {
		container.NetworkInfos, mode = []*mesos.NetworkInfo{{Name: new(routing.Name)}}, mesos.ContainerInfo_DockerInfo_USER
	}
	if t.Hostname != "" {
		container.Hostname = &t.Hostname
	}
	if t.Image != "" {
		container.Type, container.Docker = mesos.ContainerInfo_DOCKER.Enum(), &mesos.ContainerInfo_DockerInfo{Image: &t.Image, Network: &mode}
	}
	return container
}

// mounts returns the volumes in the order of their paths, so that none covers another.
func (t Task) mounts() (list []*mesos.Volume) {
	addFile := func(path string, source *mesos.Volume_Source) {
		list = append(list, &mesos.Volume{ContainerPath: &path, Mode: mesos.Volume_RO.Enum(), Source: source})
	}
	for _, path := range slices.Sorted(maps.Keys(t.Volumes)) {
		name, readOnly := strings.CutSuffix(t.Volumes[path], ":ro")
		list = append(list, volumes.ByName(name, path, readOnly))
	}
	for _, path := range slices.Sorted(maps.Keys(t.Files)) {
		addFile(path, secrets.Content(t.Files[path]))
	}
	for _, path := range slices.Sorted(maps.Keys(t.SecretFiles)) {
		addFile(path, &mesos.Volume_Source{Type: mesos.Volume_Source_SECRET.Enum(), Secret: secrets.Reference(t.SecretFiles[path])})
	}
	return list
}

// SetGroup makes a framework belong to a group, such as /lab/vision, and returns info. Its tasks then belong to that group, and
// its default role is the group's path.
func SetGroup(info *mesos.FrameworkInfo, group string) *mesos.FrameworkInfo {
	labels := slices.DeleteFunc(slices.Clone(info.GetLabels().GetLabels()), func(label *mesos.Label) bool { return label.GetKey() == secrets.GroupLabel })
	info.Labels = &mesos.Labels{Labels: append(labels, &mesos.Label{Key: new(secrets.GroupLabel), Value: new(path.Join("/", group))})}
	return info
}

// AwaitFilters gives the remaining processes of a task up to ten seconds to finish after its command has exited, if they read a pipe
// or are busy. Otherwise, a script with `exec > >(tee FILE)` can lose the end of its output.
func AwaitFilters(task *mesos.TaskInfo) {
	task.Labels = withLabel(task.Labels, local.FiltersLabel, "true")
}

// MustParse parses resources in text form and panics if they are invalid.
func MustParse(text string) resources.Resources {
	parsed, err := resources.Parse(text, "*")
	if err != nil {
		panic(fmt.Sprintf("framework: resources %q: %v", text, err))
	}
	return parsed
}

// Fill takes tasks from the front of the list as long as they fit into the offer. It returns these tasks and the
// remaining ones.
func Fill(offer *mesos.Offer, tasks []*mesos.TaskInfo) (taken, left []*mesos.TaskInfo) {
	room := resources.New(offer.GetResources()...).Unallocate()
	for i, task := range tasks {
		need := resources.New(task.GetResources()...)
		if !room.Contains(need) {
			return tasks[:i], tasks[i:]
		}
		room = room.Subtract(need)
	}
	return tasks, nil
}

// SandboxURL returns the URL of a file in the sandbox of a command task launched on this offer.
func SandboxURL(offer *mesos.Offer, framework *mesos.FrameworkID, taskID, file string) string {
	address := offer.GetUrl().GetAddress()
	path := fmt.Sprintf("/framework/%s/executor/%s/latest/%s", framework.GetValue(), taskID, file)
	return fmt.Sprintf("http://%s/files/download?path=%s", routing.JoinHostPort(address.GetIp(), address.GetPort()), url.QueryEscape(path))
}
