package marathon

import (
	"strconv"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/placement"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/task"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/version"
)

// launch creates and launches a task of an app.
func (m *Marathon) launch(s *framework.Session, q *demand, offer *mesos.Offer, taken resources.Resources, ports []int32) *mesos.TaskInfo {
	i := m.nextTask(s, q, offer, ports)
	m.add(q.app, i)
	m.keepInstance(i)
	return m.taskOf(q, i, offer, taken, ports)
}

// taskOf describes a task of a demand.
func (m *Marathon) taskOf(d *demand, i *instance, offer *mesos.Offer, taken resources.Resources, ports []int32) *mesos.TaskInfo {
	return m.tasks.App(m.launchOf(d, i, offer, taken, ports))
}

// launchOf collects the decisions about the next task of an instance.
func (m *Marathon) launchOf(d *demand, i *instance, offer *mesos.Offer, taken resources.Resources, ports []int32) task.Launch {
	definition := d.definition()
	return task.Launch{
		Definition: definition, ID: i.taskID, Host: offer.GetHostname(), Resources: taken, Ports: ports,
		Images:     m.pinnedImages(d.appID(), definition.GetVersion()),
		HasNetwork: m.services.link.Enabled(), JoinsService: d.joinsService(),
		AgentLevel:   m.agentLevelsOf(definition).required,
		NamedVolumes: m.volumes.Mounts(definition, !d.isOneOff()), OwnVolumes: i.volumes(), Filled: i.record.GetFilled(),
		CheckOrigin: m.executorCheckOrigin(i, definition), Awaited: !d.isOneOff() && d.app.isWaking(), OneOff: d.isOneOff(),
		AsRoot: definition.GetUser() == "root" && (m.versions == nil || version.Level(version.OfAgent(m.versions, offer.GetAgentId().GetValue())) > 0),
	}
}

// nextTask continues an instance whose last task has ended by itself, or creates a new one.
func (m *Marathon) nextTask(s *framework.Session, q *demand, offer *mesos.Offer, ports []int32) *instance {
	a := q.app
	if len(a.vacant) == 0 || q.isFormer {
		return m.newInstance(s, q, offer, ports, taskSuffix)
	}
	next := a.vacant[0]
	a.vacant = a.vacant[1:]
	return m.instanceOf(s, q, offer, ports, next)
}

// continues reports whether the app's next task can belong to the same instance. Instances with volumes and members are
// handled separately.
func (i *instance) continues() bool {
	def := i.app.current()
	return def != nil && !i.stale(def) && !definition.Resident(def) && !definition.IsPod(def) && !definition.HasMembers(def)
}

// releaseID makes the ID of an instance available to the next task after its task has ended by itself. Pods always get
// new instances: a new executor with the same ID can't start before the old one has ended.
//
// An end that only a reconciliation reports can be long ago: after the restore of a backup, the next ID may already be in use.
func (a *app) releaseID(i *instance, end *mesos.TaskStatus) {
	if i.record.GetKilling() && !i.record.GetRestarts() || !i.continues() || end.GetReason() == mesos.TaskStatus_REASON_RECONCILIATION {
		return
	}
	a.vacant = append(a.vacant, i.id()+taskOfApp+strconv.Itoa(i.number()+1))
}

// newInstance creates an instance with a new ID.
func (m *Marathon) newInstance(s *framework.Session, d *demand, offer *mesos.Offer, ports []int32, suffix string) *instance {
	id := definition.FlatID(d.appID()) + appid.InstanceInfix + s.NewID() + suffix
	return m.instanceOf(s, d, offer, ports, id)
}

// instanceOf creates an instance with the given ID.
func (m *Marathon) instanceOf(s *framework.Session, d *demand, offer *mesos.Offer, ports []int32, id string) *instance {
	def := d.definition()
	m.count("tasks.launched.counter")
	made := &origin{
		version: def.GetVersion(), configuration: definition.ConfigurationOf(def), role: def.GetRole(),
		healthChecks: definition.EffectiveChecks(def),
	}
	i := &instance{
		taskID: id, app: d.app, agent: m.agentAt(offer.GetAgentId().GetValue(), placement.LocationOf(offer)),
		state: mesos.TaskState_TASK_STAGING, staged: momentOf(s.Now()),
	}
	for n, p := range definition.PortsOf(def) {
		if ports[n] != 0 {
			i.ports = append(i.ports, ports[n])
		}
		made.servicePorts = append(made.servicePorts, p.Service)
	}
	i.made = d.app.share(made)
	if d.purpose == forCanaries {
		i.change().Canary = new(true)
	}
	if readiness := m.readinessOf(def, id); readiness != nil {
		i.change().Readiness = readiness
	}
	if def.IsScheduler() && m.awaitsReadiness(def.GetId()) {
		i.change().SchedulerReason = new("")
	}
	if len(visitedDomains(def)) > 0 {
		i.change().ClosedPort = new("")
	}
	if d.isFormer { // The request for offers may end, and the target may be retried.
		m.markDirty(d.appID())
	}
	m.awaitMinRunningTime(i)
	m.sendInstanceEvent(s, i, provisioned)
	return i
}
