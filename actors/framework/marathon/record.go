package marathon

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/placement"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// There may be hundreds of thousands of instances. To save memory, instances share common data, and the messages for
// clients and the store, which are six times as large, are created on demand.

// agent is an agent on which instances run.
type agent struct {
	placement.Location
	id        *mesos.AgentID
	addresses []*pb.IpAddress // addresses of the last updated instance; most instances share those of the host
	instances int
}

// origin contains the data that follows from an instance's definition.
type origin struct {
	version, configuration, role string
	healthChecks                 int32
	servicePorts                 []int32
}

func (o *origin) equal(other *origin) bool {
	return o.version == other.version && o.configuration == other.configuration && o.role == other.role &&
		o.healthChecks == other.healthChecks && slices.Equal(o.servicePorts, other.servicePorts)
}

// share returns an equal origin from the app's other instances, if there is one.
func (a *app) share(made *origin) *origin {
	if n := len(a.instances); n > 0 && a.instances[n-1].made.equal(made) {
		return a.instances[n-1].made
	}
	return made
}

// agentAt returns the agent with its current location. It creates the entry if necessary.
func (m *Marathon) agentAt(id string, there placement.Location) *agent {
	known := m.agents[id]
	if known != nil && known.Equal(there) {
		return known
	}
	return &agent{Location: there, id: &mesos.AgentID{Value: &id}}
}

// addInstance and removeInstance count the instances of an agent. An agent without instances is removed.
func (m *Marathon) addInstance(at *agent) {
	at.instances++
	m.agents[at.id.GetValue()] = at
}

func (m *Marathon) removeInstance(at *agent) {
	if at.instances--; at.instances == 0 && m.agents[at.id.GetValue()] == at {
		delete(m.agents, at.id.GetValue())
		m.localAgents.Delete(at.id.GetValue())
	}
}

// setAddresses stores the addresses of the instance.
func (i *instance) setAddresses(addresses []*pb.IpAddress) {
	if !slices.EqualFunc(i.agent.addresses, addresses, values.SameMessage) {
		i.agent.addresses = addresses
	}
	i.addresses = i.agent.addresses
}

// change returns the record for fields that few instances have.
func (i *instance) change() *pb.InstanceRecord {
	if i.record == nil {
		i.record = &pb.InstanceRecord{}
	}
	return i.record
}

func (i *instance) changeTask() *pb.Task {
	if i.change().Task == nil {
		i.record.Task = &pb.Task{}
	}
	return i.record.Task
}

// volumes returns the persistent volumes.
func (i *instance) volumes() []*pb.LocalVolume { return i.record.GetTask().GetLocalVolumes() }

// task returns the task as it is stored.
func (i *instance) task() *pb.Task {
	return &pb.Task{
		Id: new(i.taskID), AppId: new(i.app.id()), SlaveId: i.agent.id.Value, Host: values.TextOf(i.agent.Host), State: new(i.state.String()),
		Ports: i.ports, ServicePorts: i.made.servicePorts, IpAddresses: i.addresses, StagedAt: i.staged.text(), StartedAt: i.started.text(),
		Version: values.TextOf(i.made.version), Role: values.TextOf(i.made.role), LocalVolumes: i.volumes(), CheckResult: i.record.GetTask().GetCheckResult(),
	}
}

// whole returns the instance as it is stored.
func (i *instance) whole() *pb.InstanceRecord {
	whole := &pb.InstanceRecord{}
	proto.Merge(whole, i.record)
	whole.Task, whole.Attributes, whole.Domain = i.task(), i.agent.Attributes, i.agent.Domain
	whole.HealthChecks, whole.Configuration = new(i.made.healthChecks), values.TextOf(i.made.configuration)
	return whole
}

// restoreInstance creates an instance from its stored record, which it modifies.
func (m *Marathon) restoreInstance(a *app, whole *pb.InstanceRecord) *instance {
	task := whole.GetTask()
	i := &instance{
		taskID: task.GetId(), app: a, state: mesos.TaskState(mesos.TaskState_value[task.GetState()]), ports: task.Ports,
		staged: parseMoment(task.GetStagedAt()), started: parseMoment(task.GetStartedAt()),
		agent: m.agentAt(task.GetSlaveId(), placement.Location{Host: task.GetHost(), Attributes: whole.Attributes, Domain: whole.Domain}),
		made: a.share(&origin{
			version: task.GetVersion(), configuration: whole.GetConfiguration(), role: task.GetRole(),
			healthChecks: whole.GetHealthChecks(), servicePorts: task.ServicePorts,
		}),
	}
	i.setAddresses(task.IpAddresses)
	whole.Task, whole.Attributes, whole.Domain, whole.HealthChecks, whole.Configuration = nil, nil, nil, nil, nil
	if len(task.LocalVolumes) > 0 || task.CheckResult != nil {
		whole.Task = &pb.Task{LocalVolumes: task.LocalVolumes, CheckResult: task.CheckResult}
	}
	if proto.Size(whole) > 0 {
		i.record = whole
	}
	return i
}

// moment is a time in milliseconds since 1970, as clients see it; 0 if it is not set.
type moment int64

func momentOf(t time.Time) moment { return moment(t.UnixMilli()) }

func parseMoment(text string) moment {
	if text == "" {
		return 0
	}
	t, err := time.Parse(values.TimeFormat, text)
	if err != nil {
		return 0
	}
	return momentOf(t)
}

func (t moment) time() time.Time { return time.UnixMilli(int64(t)) }

func (t moment) text() *string {
	if t == 0 {
		return nil
	}
	return new(t.time().UTC().Format(values.TimeFormat))
}
