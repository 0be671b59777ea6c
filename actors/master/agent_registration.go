package master

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/wire"
)

// transition is a pending change of an agent in the registry. No other change of the agent can begin in the meantime.
type transition int

const (
	reregistering transition = iota + 1
	markingUnreachable
	removing
	markingGone
)

// registerAgent registers a new agent. As in Mesos, invalid agents get no response. They retry, and the reason is in
// the master's log.
func (m *Master) registerAgent(ctx actors.Context, msg *wire.RegisterAgent) {
	ctx.Count("master/messages_register_slave", 1)
	pid := ctx.Sender()
	refuse := func(err error) {
		ctx.Log().Warn().Str("agent", pid.String()).Err(err).Msg("refusing registration")
	}
	if err := validateRegisterAgent(msg); err != nil {
		refuse(err)
		return
	}
	if m.registering[withoutIncarnation(pid)] || m.refusesMachine(ctx, msg.GetAgent()) {
		return
	}
	if err := m.acceptableAgent(msg.GetAgent(), msg.GetVersion()); err != nil {
		refuse(err)
		return
	}
	if old := m.agentsByAddress.Get(withoutIncarnation(pid)); old != nil {
		if old.connected && old.pid == pid {
			ctx.Reply(&wire.AgentRegistered{AgentId: old.agentID, Connection: m.connection(old)})
			return
		}
		m.removeAgent(ctx, old, "a new agent registered at the same address", "registered")
	}
	m.removePreviousAgent(ctx, msg.GetFormerAgentId())
	m.admit(ctx, msg, pid)
}

// removePreviousAgent removes the agent's previous ID after it registered with a new one. Otherwise a new leader, and frameworks
// with lost tasks, would wait for the previous one to return.
func (m *Master) removePreviousAgent(ctx actors.Context, id *mesos.AgentID) {
	away := m.recovering.Has(id.GetValue()) || m.unreachable.Has(id.GetValue())
	if away && m.transitions[id.GetValue()] == 0 {
		m.storeGone(ctx, id, actors.PID{})
	}
}

// admit assigns an ID to the agent, and responds after it is stored in the registry.
func (m *Master) admit(ctx actors.Context, msg *wire.RegisterAgent, pid actors.PID) {
	given := upgradedInfo(msg.GetAgent())
	info := &mesos.AgentInfo{
		Hostname: given.Hostname, Port: given.Port, Resources: given.Resources,
		Attributes: given.Attributes, Domain: given.Domain,
		Id: &mesos.AgentID{Value: proto.String(fmt.Sprintf("%s-S%d", m.info.GetId(), m.lastAgent))},
	}
	m.lastAgent++
	m.registering[withoutIncarnation(pid)] = true
	m.store(ctx, &local.ApplyRegistryOperation_AdmitAgent{AdmitAgent: &local.AdmitAgent{Agent: info, Libprocess: usesLibprocess(pid)}},
		&agentAdmission{info, msg, pid})
}

// agentAdmission registers a new agent after its ID is stored.
type agentAdmission struct {
	info *mesos.AgentInfo
	msg  *wire.RegisterAgent
	pid  actors.PID
}

func (ad *agentAdmission) stored(ctx actors.Context, m *Master, changed bool) {
	info, msg, pid := ad.info, ad.msg, ad.pid
	delete(m.registering, withoutIncarnation(pid))
	if !changed {
		ctx.Log().Warn().Str("agent", info.GetId().GetValue()).Msg("the registry already has an agent of this new id")
		return
	}
	a := m.newAgent(ctx, info, pid, msg)
	if err := m.setCheckpointed(a, msg.GetCheckpointedResources()); err != nil {
		ctx.Log().Warn().Str("agent", a.id).Err(err).Msg("refusing registration")
		return
	}
	ctx.Count("master/slave_registrations", 1)
	m.addAgent(ctx, a)
	ctx.Send(pid, &wire.AgentRegistered{AgentId: a.agentID, Connection: m.connection(a)})
	ctx.Log().Info().Str("agent", a.id).Str("at", pid.String()).Msg("registered agent")
}

// setCheckpointed computes the agent's total from its configured resources and their later conversions. It fails if
// they are inconsistent.
func (m *Master) setCheckpointed(a *agent, protos []*mesos.Resource) error {
	given := a.info.GetResources()
	if len(protos) == 0 && m.machine != nil && slices.EqualFunc(given, m.machine.given, equalResources) {
		a.machine = m.machine
		return nil
	}
	checkpointed := resources.New(protos...)
	total, err := resources.New(given...).ApplyCheckpointed(checkpointed)
	if err != nil {
		return err
	}
	a.hasResources(total, checkpointed)
	if len(protos) == 0 {
		m.machine = a.machine
	}
	return nil
}

// equalResources is equivalent to proto.Equal, but faster for simple resources.
func equalResources(one, other *mesos.Resource) bool {
	return one == other || isSimple(one) && isSimple(other) && one.GetName() == other.GetName() && one.GetType() == other.GetType() &&
		one.Scalar.GetValue() == other.Scalar.GetValue() && slices.EqualFunc(one.Ranges.GetRange(), other.Ranges.GetRange(), sameRange) ||
		proto.Equal(one, other)
}

func sameRange(one, other *mesos.Value_Range) bool {
	return one.GetBegin() == other.GetBegin() && one.GetEnd() == other.GetEnd() && !hasUnknown(one) && !hasUnknown(other)
}

// isSimple reports whether r has only a name, a type and a scalar or ranges, as configured resources usually do.
func isSimple(r *mesos.Resource) bool {
	// lint:ignore SA1019 a resource with the older format is not simple
	more := r.ProviderId != nil || r.Role != nil || r.AllocationInfo != nil || r.Reservation != nil || len(r.Reservations) > 0 ||
		r.Disk != nil || r.Revocable != nil || r.Shared != nil || r.Set != nil
	return !more && (r.Scalar != nil) != (r.Ranges != nil) && r.Type != nil && r.Name != nil &&
		!hasUnknown(r) && !hasUnknown(r.Scalar) && !hasUnknown(r.Ranges)
}

func hasUnknown(m proto.Message) bool { return len(m.ProtoReflect().GetUnknown()) > 0 }

// acceptableAgent validates the properties of an agent.
func (m *Master) acceptableAgent(info *mesos.AgentInfo, version string) error {
	if err := validateAgentVersion(version); err != nil {
		return err
	}
	if size := proto.Size(info); size > largestInfo {
		return fmt.Errorf("agent info is %d bytes, over the limit of %d; reduce attributes or resources", size, largestInfo)
	}
	if info.GetDomain() != nil && m.info.GetDomain() == nil {
		return fmt.Errorf("the agent has a domain, but the master has none; start the master with --domain")
	}
	if info.GetDomain() == nil && m.config.GetRequireAgentDomain() {
		return fmt.Errorf("the agent has no domain, and --require_agent_domain is set")
	}
	return nil
}
