package master

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/actortest"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/version"
	"github.com/troupe-project/troupe/messages/wire"
)

// Commands of scripts for frequent messages; see TestScripts.

// arg returns the argument with this name, or the default.
func arg(d *datadriven.TestData, key, usual string) string {
	for _, a := range d.CmdArgs {
		if a.Key == key && len(a.Vals) > 0 {
			return strings.Join(a.Vals, ",")
		}
	}
	return usual
}

// rightsArg parses only=(ACTION:OBJECT,…), which allows each action for one object, and deployer=(GROUP,…).
func rightsArg(d *datadriven.TestData) (set rights.Set) {
	if d.HasArg("deployer") {
		levels := map[string]rights.Level{}
		for group := range strings.SplitSeq(arg(d, "deployer", ""), ",") {
			levels[group] = rights.Deployer
		}
		return append(rights.Levels(levels), &local.Rights{Action: rights.RegisterFramework.ACL}, &local.Rights{Action: rights.RunTask.ACL})
	}
	if !d.HasArg("only") {
		return nil
	}
	for _, one := range strings.Split(arg(d, "only", ""), ",") {
		action, object, _ := strings.Cut(strings.TrimSpace(one), ":")
		set = append(set, &local.Rights{Action: action, Rules: []*local.Rights_Rule{{Objects: []string{object}, Allowed: true}}})
	}
	return set
}

const usualAgentAbilities = "MULTI_ROLE,HIERARCHICAL_ROLE,RESERVATION_REFINEMENT,RESOURCE_PROVIDER,RESIZE_VOLUME," +
	"AGENT_OPERATION_FEEDBACK,AGENT_DRAINING,TASK_RESOURCE_LIMITS"

const usualFrameworkAbilities = "MULTI_ROLE,RESERVATION_REFINEMENT,PARTITION_AWARE"

func agentCapabilities(d *datadriven.TestData) []*mesos.AgentInfo_Capability {
	var list []*mesos.AgentInfo_Capability
	for _, name := range strings.Split(arg(d, "caps", usualAgentAbilities), ",") {
		number, ok := mesos.AgentInfo_Capability_Type_value[name]
		if ok {
			list = append(list, &mesos.AgentInfo_Capability{Type: mesos.AgentInfo_Capability_Type(number).Enum()})
		}
	}
	return list
}

func agentInfo(t *testing.T, d *datadriven.TestData) *mesos.AgentInfo {
	t.Helper()
	name := d.CmdArgs[0].Key
	list, err := resources.ParseList(arg(d, "resources", "cpus:4;mem:4096"), "*")
	if err != nil {
		d.Fatalf(t, "%v", err)
	}
	return &mesos.AgentInfo{
		Hostname: proto.String(arg(d, "hostname", strings.TrimSuffix(name, "b"))), Port: proto.Int32(5051), Resources: list,
	}
}

func (s *script) register(t *testing.T, d *datadriven.TestData) actortest.Effects {
	msg := &wire.RegisterAgent{Agent: agentInfo(t, d), Version: proto.String(arg(d, "version", "1.12.0")), AgentCapabilities: agentCapabilities(d)}
	if d.HasArg("level") {
		msg.TroupeVersion = new("0.4.0+" + arg(d, "level", ""))
	}
	if d.HasArg("former") {
		msg.FormerAgentId = &mesos.AgentID{Value: proto.String(arg(d, "former", ""))}
	}
	effects := s.receive(d.CmdArgs[0].Key, msg)
	if d.HasArg("unanswered") {
		return effects
	}
	return append(effects, s.store("")...)
}

func (s *script) reregister(t *testing.T, d *datadriven.TestData) actortest.Effects {
	msg := &wire.ReregisterAgent{}
	parse(t, d, msg)
	if msg.Agent == nil {
		msg.Agent = agentInfo(t, d)
		msg.Agent.Id = &mesos.AgentID{Value: proto.String(arg(d, "id", "m-S0"))}
	}
	msg.Version = proto.String("1.12.0")
	msg.AgentCapabilities = agentCapabilities(d)
	effects := s.receive(d.CmdArgs[0].Key, msg)
	if d.HasArg("unanswered") {
		return effects
	}
	return append(effects, s.store("")...)
}

func frameworkInfo(d *datadriven.TestData) *mesos.FrameworkInfo {
	info := &mesos.FrameworkInfo{
		User: proto.String(arg(d, "user", "alice")), Name: proto.String(arg(d, "name", "job")),
		Roles: strings.Split(arg(d, "roles", "dev"), ","),
	}
	if id := arg(d, "id", ""); id != "" {
		info.Id = &mesos.FrameworkID{Value: &id}
	}
	if d.HasArg("checkpoint") {
		info.Checkpoint = proto.Bool(true)
	}
	for _, name := range strings.Split(arg(d, "caps", usualFrameworkAbilities), ",") {
		if number, ok := mesos.FrameworkInfo_Capability_Type_value[name]; ok {
			info.Capabilities = append(info.Capabilities,
				&mesos.FrameworkInfo_Capability{Type: mesos.FrameworkInfo_Capability_Type(number).Enum()})
		}
	}
	if !info.Can(mesos.FrameworkInfo_Capability_MULTI_ROLE) && !d.HasArg("keep-roles") {
		// lint:ignore SA1019 frameworks without MULTI_ROLE only have this field
		info.Role, info.Roles = proto.String(info.Roles[0]), nil
	}
	if d.HasArg("timeout") {
		timeout, _ := time.ParseDuration(arg(d, "timeout", ""))
		info.FailoverTimeout = proto.Float64(timeout.Seconds())
	}
	return info
}

func (s *script) subscribe(t *testing.T, d *datadriven.TestData) actortest.Effects {
	subscribe := &schedulerv1.Call_Subscribe{FrameworkInfo: frameworkInfo(d)}
	extra := &schedulerv1.Call_Subscribe{}
	parse(t, d, extra)
	proto.Merge(subscribe, extra)
	name := d.CmdArgs[0].Key
	s.roles[name] = subscribe.FrameworkInfo.SubscribedRoles()[0]
	effects := s.deliver(name, &schedulerv1.Call{
		Type: schedulerv1.Call_SUBSCRIBE.Enum(), FrameworkId: subscribe.FrameworkInfo.Id, Subscribe: subscribe,
	}, d)
	if d.HasArg("unanswered") {
		return effects
	}
	return append(effects, s.store("")...)
}

// deliver sends a call as an actor, or through the gateway.
func (s *script) deliver(name string, call *schedulerv1.Call, d *datadriven.TestData) actortest.Effects {
	switch principal := arg(d, "principal", ""); {
	case strings.HasPrefix(name, "http"):
	case principal != "" || d.HasArg("only"):
		return s.receive(name, &local.HandleSchedulerCall{Call: call, Principal: principal, Rights: rightsArg(d), FromActor: true, Returns: d.HasArg("returns")})
	case d.HasArg("returns"):
		return s.receive(name, &wire.Resubscribe{Call: call})
	default:
		return s.receive(name, call)
	}
	msg := &local.HandleSchedulerCall{Call: call, StreamId: arg(d, "stream", "stream-of-"+name), Principal: arg(d, "principal", ""), Rights: rightsArg(d)}
	if call.GetType() == schedulerv1.Call_SUBSCRIBE {
		msg.StreamPid = pidOf(name).Text()
	}
	return s.receive("gateway", msg)
}

// idOf returns the ID of the framework that last subscribed with this name.
func (s *script) idOf(name string) *mesos.FrameworkID {
	if f := s.master.frameworksByPID[pidOf(name)]; f != nil {
		return f.frameworkID
	}
	return &mesos.FrameworkID{Value: proto.String("m-0000")}
}

func (s *script) call(t *testing.T, d *datadriven.TestData) actortest.Effects {
	call := &schedulerv1.Call{}
	parse(t, d, call)
	name := d.CmdArgs[0].Key
	if call.FrameworkId == nil && !d.HasArg("without-id") {
		call.FrameworkId = s.idOf(name)
	}
	return s.deliver(name, call, d)
}

func (s *script) agentID(name string) *mesos.AgentID {
	if a := s.master.agentsByAddress.Get(withoutIncarnation(pidOf(name))); a != nil {
		return a.agentID
	}
	return &mesos.AgentID{Value: proto.String("m-S0")}
}

func (s *script) offer(t *testing.T, d *datadriven.TestData) actortest.Effects {
	framework, agent := d.CmdArgs[0].Key, d.CmdArgs[1].Key
	role := arg(d, "role", s.roles[framework])
	offered, err := resources.Parse(arg(d, "resources", "cpus:4;mem:4096"), "*")
	if err != nil {
		d.Fatalf(t, "%v", err)
	}
	whole := &mesos.Offer{}
	parse(t, d, whole)
	if len(whole.Resources) > 0 {
		offered = resources.New(whole.Resources...)
	}
	number := uint32(len(s.master.numbered)) // an unused number
	if a := s.master.agents.Get(s.agentID(agent).GetValue()); a != nil {
		number = a.number
	}
	return s.receive("allocator", allocation(s.idOf(framework), part{number, offered.Allocate(role).Protos()}))
}

// part is an allocation on one agent.
type part struct {
	agent     uint32
	resources []*mesos.Resource
}

// allocation returns an allocator's message for one framework.
func allocation(framework *mesos.FrameworkID, parts ...part) *local.ResourcesAllocated {
	allotment := &local.AssignedResources{}
	for i, p := range parts {
		allotment.Agents, allotment.ParcelOf = append(allotment.Agents, p.agent), append(allotment.ParcelOf, uint32(i))
		allotment.Parcels = append(allotment.Parcels, &local.RoleResources{AllocationInfo: p.resources[0].AllocationInfo, Resources: p.resources})
	}
	if len(parts) == 1 {
		allotment.ParcelOf = nil
	}
	return &local.ResourcesAllocated{Allocations: []*local.FrameworkAllocation{{FrameworkId: framework, Allotment: allotment}}}
}

func (s *script) launch(t *testing.T, d *datadriven.TestData) actortest.Effects {
	framework := d.CmdArgs[0].Key
	accept := &schedulerv1.Call_Accept{}
	for _, id := range strings.Split(arg(d, "offers", "O0"), ",") {
		accept.OfferIds = append(accept.OfferIds, &mesos.OfferID{Value: proto.String("m-" + id)})
	}
	used, err := resources.Parse(arg(d, "resources", "cpus:1;mem:32"), "*")
	if err != nil {
		d.Fatalf(t, "%v", err)
	}
	var tasks []*mesos.TaskInfo
	for _, id := range strings.Split(arg(d, "task", "t1"), ",") {
		tasks = append(tasks, &mesos.TaskInfo{
			Name: &id, TaskId: &mesos.TaskID{Value: &id}, AgentId: s.agentID(arg(d, "agent", "agent1")),
			Resources: used.Protos(), Command: &mesos.CommandInfo{Value: proto.String("true")},
		})
		if image := arg(d, "image", ""); image != "" {
			tasks[len(tasks)-1].Container = &mesos.ContainerInfo{Type: mesos.ContainerInfo_DOCKER.Enum(), Docker: &mesos.ContainerInfo_DockerInfo{Image: &image}}
		}
		makeMember(tasks[len(tasks)-1], d)
		if group := arg(d, "scheduler-of", ""); group != "" {
			tasks[len(tasks)-1].Labels = &mesos.Labels{Labels: []*mesos.Label{
				{Key: new(secrets.GroupLabel), Value: &group}, {Key: new(marathon.FrameworkLabel), Value: new("true")},
			}}
		}
		if level := arg(d, "level", ""); level != "" {
			tasks[len(tasks)-1].Labels = &mesos.Labels{Labels: []*mesos.Label{{Key: new(version.LevelLabel), Value: &level}}}
		}
	}
	accept.Operations = []*mesos.Offer_Operation{{
		Type: mesos.Offer_Operation_LAUNCH.Enum(), Launch: &mesos.Offer_Operation_Launch{TaskInfos: tasks},
	}}
	return s.deliver(framework, &schedulerv1.Call{
		Type: schedulerv1.Call_ACCEPT.Enum(), FrameworkId: s.idOf(framework), Accept: accept,
	}, d)
}

// uuidOf pads a text to sixteen bytes.
func uuidOf(text string) []byte { return []byte(fmt.Sprintf("%-16s", text)) }

func (s *script) update(t *testing.T, d *datadriven.TestData) actortest.Effects {
	agent, framework := d.CmdArgs[0].Key, d.CmdArgs[1].Key
	state := mesos.TaskState(mesos.TaskState_value[d.CmdArgs[2].Key])
	id := arg(d, "task", "t1")
	uuid := uuidOf(arg(d, "uuid", "u1"))
	status := &mesos.TaskStatus{}
	parse(t, d, status)
	proto.Merge(status, &mesos.TaskStatus{
		TaskId: &mesos.TaskID{Value: &id}, State: &state, AgentId: s.agentID(agent), Uuid: uuid,
		Source: mesos.TaskStatus_SOURCE_EXECUTOR.Enum(), Timestamp: proto.Float64(1),
	})
	update := &wire.StatusUpdate{
		FrameworkId: s.idOf(framework), AgentId: s.agentID(agent), Status: status,
		Timestamp: proto.Float64(1), Uuid: uuid,
	}
	if latest := arg(d, "latest", ""); latest != "" {
		update.LatestState = mesos.TaskState(mesos.TaskState_value[latest]).Enum()
	}
	if d.HasArg("launched") {
		var launched int64
		d.ScanArgs(t, "launched", &launched)
		update.LaunchedNanos = &launched
	}
	return s.receive(arg(d, "from", agent), &wire.ForwardStatusUpdate{Update: update})
}

func (s *script) acknowledge(_ *testing.T, d *datadriven.TestData) actortest.Effects {
	framework, agent := d.CmdArgs[0].Key, d.CmdArgs[1].Key
	return s.deliver(framework, &schedulerv1.Call{
		Type: schedulerv1.Call_ACKNOWLEDGE.Enum(), FrameworkId: s.idOf(framework),
		Acknowledge: &schedulerv1.Call_Acknowledge{
			AgentId: s.agentID(agent), TaskId: &mesos.TaskID{Value: proto.String(arg(d, "task", "t1"))},
			Uuid: uuidOf(arg(d, "uuid", "u1")),
		},
	}, d)
}
