package marathon

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/internal/admission"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/version"
)

// launch creates and launches a task of an app.
func (m *Marathon) launch(s *framework.Session, a *app, offer *mesos.Offer, taken resources.Resources, ports []int32) *mesos.TaskInfo {
	i := m.nextTask(s, a, offer, ports)
	m.add(a, i)
	m.keepInstance(i)
	return m.taskOf(a.queue, i, offer, taken, ports)
}

// taskOf describes a task of a demand.
func (m *Marathon) taskOf(d *demand, i *instance, offer *mesos.Offer, taken resources.Resources, ports []int32) *mesos.TaskInfo {
	definition, id := withPorts(d.definition(), i.taskID), i.taskID
	info := &mesos.TaskInfo{
		Limits: limits(definition.GetResourceLimits()),
		Name:   new(hostname(d.appID())), TaskId: &mesos.TaskID{Value: &id}, Resources: taken.Protos(),
		Command:   command(definition),
		Container: container(definition, id, ports, m.config.Bridge),
		Labels:    scopedLabels(definition, definition.GetLabels(), appFiles(definition)),
		Discovery: discovery(definition, ports, 0, len(ports)),
	}
	own := m.commonOf(d.definition())
	own.definition = definition
	info.Command.Environment = m.config.environment(own, offer, id, ports, nil)
	info.HealthCheck = mesosHealthCheck(definition, ports)
	info.Check = mesosCheck(definition, ports)
	info.KillPolicy = m.config.killPolicy(definition.GetTaskKillGracePeriodSeconds())
	m.overrideImageUser(info, offer)
	mountOwnVolumes(definition, i, info)
	m.mountVolumes(definition, info, !d.isOneOff())
	m.joinNetwork(info.Container, definition, ifText(d.joinsService(), id))
	m.config.runByExecutor(definition, info)
	if definition.GetConfined() {
		admission.Confine(info)
	}
	m.pinImage(info, d.appID(), definition.GetVersion())
	listHostPorts(definition, info, ports, taken)
	listPortAccess(definition, info, portsOf(definition), ports)
	version.Require(info, m.agentLevelsOf(d.definition()).required)
	return info
}

// instanceInfix separates the app's path from the unique part of an instance ID.
const instanceInfix = ".instance-"

// nextTask continues an instance whose last task has ended by itself, or creates a new one.
func (m *Marathon) nextTask(s *framework.Session, a *app, offer *mesos.Offer, ports []int32) *instance {
	if len(a.vacant) == 0 {
		return m.newInstance(s, a.queue, offer, ports, taskSuffix)
	}
	next := a.vacant[0]
	a.vacant = a.vacant[1:]
	return m.instanceOf(s, a.queue, offer, ports, next)
}

// continues reports whether the app's next task can belong to the same instance. Instances with volumes and members are
// handled separately.
func (i *instance) continues() bool {
	definition := i.app.current()
	return definition != nil && !i.stale(definition) && !resident(definition) && !isPod(definition) && !hasMembers(definition)
}

// releaseID makes the ID of an instance available to the next task after its task has ended by itself. Pods always get
// new instances: a new executor with the same ID can't start before the old one has ended.
func (a *app) releaseID(i *instance) {
	if i.record.GetKilling() && !i.record.GetRestarts() || !i.continues() {
		return
	}
	a.vacant = append(a.vacant, i.id()+taskOfApp+strconv.Itoa(i.number()+1))
}

// newInstance creates an instance with a new ID.
func (m *Marathon) newInstance(s *framework.Session, d *demand, offer *mesos.Offer, ports []int32, suffix string) *instance {
	id := strings.Join(segments(d.appID()), "_") + instanceInfix + s.NewID() + suffix
	return m.instanceOf(s, d, offer, ports, id)
}

// instanceOf creates an instance with the given ID.
func (m *Marathon) instanceOf(s *framework.Session, d *demand, offer *mesos.Offer, ports []int32, id string) *instance {
	definition := d.definition()
	m.count("tasks.launched.counter")
	made := &origin{
		version: definition.GetVersion(), configuration: configurationOf(definition), role: definition.GetRole(),
		healthChecks: effectiveChecks(definition),
	}
	i := &instance{
		taskID: id, app: d.app, agent: m.agentAt(offer.GetAgentId().GetValue(), placeOf(offer)),
		state: mesos.TaskState_TASK_STAGING, staged: momentOf(s.Now()),
	}
	for n, p := range portsOf(definition) {
		if ports[n] != 0 {
			i.ports = append(i.ports, ports[n])
		}
		made.servicePorts = append(made.servicePorts, p.service)
	}
	i.made = d.app.share(made)
	if d.purpose == forCanaries {
		i.change().Canary = new(true)
	}
	if readiness := m.readinessOf(definition, id); readiness != nil {
		i.change().Readiness = readiness
	}
	m.awaitMinRunningTime(i)
	m.sendInstanceEvent(s, i, provisioned)
	return i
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
func (c Config) killPolicy(own float64) *mesos.KillPolicy {
	grace := cmp.Or(seconds(own), c.KillGracePeriod)
	if grace <= 0 {
		return nil
	}
	return &mesos.KillPolicy{GracePeriod: &mesos.DurationInfo{Nanoseconds: new(int64(grace))}}
}

// overrideImageUser makes the container of an app with the user root run as root. Agents take that name for the default of
// the framework, and would use the image's USER. The first releases refuse the parameter.
func (m *Marathon) overrideImageUser(task *mesos.TaskInfo, offer *mesos.Offer) {
	docker := task.Container.GetDocker()
	if docker == nil || task.Command.GetUser() != "root" || m.versions != nil && version.Level(version.OfAgent(m.versions, offer.GetAgentId().GetValue())) == 0 {
		return
	}
	if !slices.ContainsFunc(docker.Parameters, func(p *mesos.Parameter) bool { return p.GetKey() == "user" }) {
		docker.Parameters = append(docker.Parameters, &mesos.Parameter{Key: new("user"), Value: new("0")})
	}
}

// labels converts those of a definition. It drops reserved ones, which definitions from earlier versions can contain.
func labels(of map[string]string) *mesos.Labels {
	if len(of) == 0 {
		return nil
	}
	list := &mesos.Labels{}
	for _, name := range sortedKeys(of) {
		if !secrets.IsReserved(name) {
			list.Labels = append(list.Labels, &mesos.Label{Key: &name, Value: new(of[name])})
		}
	}
	return list
}

// discovery describes a range of a definition's ports for DNS and load balancers.
func discovery(definition *pb.App, ports []int32, first, last int) *mesos.DiscoveryInfo {
	info := &mesos.DiscoveryInfo{Visibility: mesos.DiscoveryInfo_FRAMEWORK.Enum(), Name: new(hostname(definition.GetId())), Ports: &mesos.Ports{}}
	for i, p := range portsOf(definition) {
		if i < first || i >= last {
			continue
		}
		number := cmp.Or(ports[i], p.container)
		for protocol := range strings.SplitSeq(p.protocol, ",") {
			described := &mesos.Port{Number: new(uint32(number)), Protocol: &protocol, Labels: labels(scoped(definition, p))}
			if p.name != "" {
				described.Name = &p.name
			}
			info.Ports.Ports = append(info.Ports.Ports, described)
		}
	}
	return info
}

// scoped returns a port's labels, including the network scope if the task doesn't use the host's network.
func scoped(definition *pb.App, p port) map[string]string {
	if definition.Networks[0].GetMode() == modeHost {
		return p.labels
	}
	all := map[string]string{"network-scope": "host"}
	if !p.published {
		all["network-scope"] = "container"
		if name := definition.Networks[0].GetName(); name != "" {
			all["network-name"] = name
		}
		if len(p.networks) > 0 {
			all["network-name"] = p.networks[0]
		}
	}
	maps.Copy(all, p.labels)
	return all
}
