package admission

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/troupe-project/troupe/actors/internal/volumes"
	"github.com/troupe-project/troupe/messages/images"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/secrets"
)

// This file contains the rules that keep a confined task away from its host.

// Remedy ends the message about something that can't be confined.
const Remedy = "remove it, or ask an admin of / to run it unconfined (in a definition: confined: false)"

var errExcluded = errors.New("not allowed in a confined task; " + Remedy)

// Fields lists the allowed fields of messages by their names in JSON, separated by spaces. A message without an entry can have
// all of its fields.
type Fields map[protoreflect.FullName]string

// taskFields are the fields of confined tasks. No value of them, after the checks below, gives access to the host.
var taskFields = Fields{
	"mesos.v1.TaskInfo":                 "name taskId agentId resources command executor container healthCheck check killPolicy data labels discovery maxCompletionTime limits",
	"mesos.v1.ExecutorInfo":             "type executorId frameworkId name command container resources labels discovery data shutdownGracePeriod",
	"mesos.v1.CommandInfo":              "environment shell value arguments user",
	"mesos.v1.ContainerInfo":            "type volumes hostname docker mesos networkInfos ttyInfo",
	"mesos.v1.ContainerInfo.DockerInfo": "image network portMappings parameters forcePullImage",
	"mesos.v1.ContainerInfo.MesosInfo":  "image",
	"mesos.v1.Image":                    "type docker cached",
	"mesos.v1.Image.Docker":             "name config",
	"mesos.v1.Volume":                   "mode containerPath hostPath source image",
	"mesos.v1.Volume.Source":            "type dockerVolume secret",
	"mesos.v1.NetworkInfo":              "name groups labels",
}

// Check calls report with the path of each field that isn't allowed, such as /healthChecks(0)/port.
func (f Fields) Check(message proto.Message, report func(path string, err error)) {
	f.check(message.ProtoReflect(), "", report)
}

func (f Fields) check(message protoreflect.Message, at string, report func(string, error)) {
	listed, limited := f[message.Descriptor().FullName()]
	if !limited {
		return
	}
	allowed, all := strings.Fields(listed), message.Descriptor().Fields()
	for i := range all.Len() {
		field := all.Get(i)
		if !message.Has(field) {
			continue
		}
		place, value := at+"/"+field.JSONName(), message.Get(field)
		switch {
		case !slices.Contains(allowed, field.JSONName()):
			if !value.Equal(field.Default()) { // Complete definitions contain explicit zeros.
				report(place, errExcluded)
			}
		case field.Message() == nil || field.IsMap():
		case field.IsList():
			for n := range value.List().Len() {
				f.check(value.List().Get(n).Message(), fmt.Sprintf("%s(%d)", place, n), report)
			}
		default:
			f.check(value.Message(), place, report)
		}
	}
}

// parameters are the allowed options of `docker run`. All of them affect only the container's own namespaces.
var parameters = []string{
	"add-host", "cap-drop", "dns", "dns-option", "dns-search", "domainname", "entrypoint", "hostname", "init", "read-only", "shm-size",
	"stop-signal", "tmpfs", "user", "workdir",
}

// capabilities are those that a confined task has by default. It can add them again after it has dropped all.
var capabilities = strings.Fields("AUDIT_WRITE CHOWN DAC_OVERRIDE FOWNER FSETID KILL NET_BIND_SERVICE SETFCAP SETGID SETPCAP SETUID SYS_CHROOT")

const noNewPrivileges = "no-new-privileges"

// restrictions are the options of `docker run` that every confined task has.
var restrictions = [][2]string{{"cap-drop", "MKNOD"}, {"cap-drop", "NET_RAW"}, {"security-opt", noNewPrivileges}}

// Confine restricts the container of a task, and marks the task. The label makes the agent check its isolators.
func Confine(task *mesos.TaskInfo) {
	if docker := containerOf(task).GetDocker(); docker != nil {
		for _, parameter := range restrictions {
			docker.Parameters = append(docker.Parameters, &mesos.Parameter{Key: &parameter[0], Value: &parameter[1]})
		}
	}
	task.Labels = withLabel(task.Labels, rights.ConfinedLabel, "true")
}

func (c *checker) checkConfinement() {
	taskFields.Check(c.Task, c.report)
	if c.Task.Executor != nil {
		c.checkExecutor(c.Task.Executor)
	} else {
		c.checkContainer(c.Task.Container)
	}
}

func (c *checker) checkContainer(container *mesos.ContainerInfo) {
	if container.GetType() != mesos.ContainerInfo_DOCKER || container.GetDocker() == nil {
		c.report("/container", errors.New("a confined task needs an image in a container of type DOCKER"))
		return
	}
	c.checkNetwork(container)
	c.checkParameters(container.Docker.Parameters)
	for i, volume := range container.Volumes {
		c.checkSource(fmt.Sprintf("/container/volumes(%d)", i), volume)
	}
}

// checkNetwork also refuses ports of the host that are not resources, because a port such as 443 speaks for the whole host. Marathon lists
// those that an admin has given to the task's group in a reserved label.
func (c *checker) checkNetwork(container *mesos.ContainerInfo) {
	switch mode, joined := container.Docker.GetNetwork(), container.NetworkInfos; {
	case mode == mesos.ContainerInfo_DockerInfo_BRIDGE && len(joined) == 0:
	case mode == mesos.ContainerInfo_DockerInfo_USER && len(joined) == 1 && joined[0].GetName() == routing.Name:
	default:
		c.report("/container/docker/network", fmt.Errorf("a confined task needs the bridge (container/bridge, BRIDGE) or the network %s", routing.Name))
	}
	for i, mapping := range container.Docker.PortMappings {
		port := uint64(mapping.GetHostPort())
		_, isGiven := routing.FindHostPort(c.Task.Labels, mapping.GetHostPort(), mapping.GetProtocol())
		if !isGiven && !resources.New(c.Task.Resources...).Ports().Contains(resources.NewRanges(resources.Range{Begin: port, End: port})) {
			c.report(fmt.Sprintf("/container/docker/portMappings(%d)/hostPort", i), fmt.Errorf("a confined task can publish only the ports in its resources, and not %d", port))
		}
	}
}

func (c *checker) checkParameters(list []*mesos.Parameter) {
	for i, parameter := range list {
		key, value := parameter.GetKey(), parameter.GetValue()
		suffix, restricts := strings.CutPrefix(value, noNewPrivileges)
		switch {
		case slices.Contains(parameters, key):
		case key == "cap-add":
			if !slices.Contains(capabilities, strings.TrimPrefix(strings.ToUpper(value), "CAP_")) {
				c.report(fmt.Sprintf("/container/docker/parameters(%d)", i), fmt.Errorf("a confined task can't have the capability %q; %s", value, Remedy))
			}
		case key == "oom-score-adj":
			if strings.HasPrefix(value, "-") {
				c.report(fmt.Sprintf("/container/docker/parameters(%d)", i), fmt.Errorf("a confined task can't have a negative oom-score-adj, "+
					"because the kernel would kill other tasks instead; %s", Remedy))
			}
		case key == "security-opt" && restricts && slices.Contains([]string{"", ":true", "=true"}, suffix):
		case key == "label" && c.Task.TaskId != nil && value == "MESOS_TASK_ID="+c.Task.TaskId.GetValue(): // Marathon adds it.
		default:
			c.report(fmt.Sprintf("/container/docker/parameters(%d)", i), fmt.Errorf("%q is not allowed: a confined task can have only the parameters %s and security-opt=%s; %s",
				key, strings.Join(parameters, ", "), noNewPrivileges, Remedy))
		}
	}
	for _, needed := range restrictions {
		if !slices.ContainsFunc(list, func(p *mesos.Parameter) bool { return p.GetKey() == needed[0] && p.GetValue() == needed[1] }) {
			c.report("/container/docker/parameters", fmt.Errorf("a confined task needs the parameter %s=%s", needed[0], needed[1]))
		}
	}
}

// SubpathLevel is the first level of agents that can run the tasks of MountsSubpath. Other tasks can replace a part of the path by a link.
// The built-in engine follows no link, but earlier agents would also pass the path to a Docker engine, which does.
const SubpathLevel = 7

// MountsSubpath reports whether a task is confined, and mounts a part of a volume.
func MountsSubpath(task *mesos.TaskInfo) bool {
	return secrets.IsConfined(task.GetLabels()) && slices.ContainsFunc(containerOf(task).GetVolumes(), func(volume *mesos.Volume) bool {
		return strings.Contains(volume.GetHostPath(), "/")
	})
}

// checkSource allows only a path in the sandbox as a host path.
func (c *checker) checkSource(at string, volume *mesos.Volume) {
	if source := volume.GetHostPath(); path.IsAbs(source) || slices.Contains(strings.Split(source, "/"), "..") {
		c.report(at+"/hostPath", errors.New("a confined task can't mount a path of the host; use a named volume or a configuration file"))
	}
	if volume.GetImage() != nil {
		c.report(at+"/image", images.CheckMount(volume.Image.GetDocker().GetName(), volume.GetMode().String()))
	}
	_, byID := namedvolume.MountOf(volume)
	if _, byName := volumes.NameOf(volume, c.group); volume.GetSource().GetDockerVolume() != nil && !byID && !byName {
		c.report(at+"/source/dockerVolume", errExcluded)
	}
}
