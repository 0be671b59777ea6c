package master

import (
	"cmp"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
	"github.com/troupe-project/troupe/messages/sets"
	"github.com/troupe-project/troupe/messages/text"
)

// This file decides the steps of a maintenance of hosts; see local/hostmaintenance.proto. The master needs no timer, because the command
// repeats its request until the master accepts it. The master itself deactivates, drains and reactivates the host's agent. A late
// request of a second command therefore can't change the agent after its step is complete.

type maintenanceDecision = local.HostMaintenanceDecided

func maintenanceOutcome(outcome local.HostMaintenanceDecided_Outcome, format string, args ...any) *maintenanceDecision {
	return &maintenanceDecision{Outcome: outcome, Reason: fmt.Sprintf(format, args...)}
}

// handleHostMaintenance responds after the maintenance and the policies that it has changed are durable.
func (m *Master) handleHostMaintenance(ctx actors.Context, msg *local.HandleHostMaintenance) {
	if !m.recovered {
		ctx.Reply(maintenanceOutcome(local.HostMaintenanceDecided_WAITING, "the leading master hasn't recovered its state yet"))
		return
	}
	var decision *maintenanceDecision
	switch request := msg.GetRequest(); {
	case request.GetBegin() != nil:
		decision = m.beginHostMaintenance(ctx, msg)
	case request.GetAdvance() == nil && !request.GetCancel():
		decision = maintenanceOutcome(local.HostMaintenanceDecided_INVALID, "expected begin, advance or cancel")
	case m.hostMaintenance == nil || m.hostMaintenance.Id != request.Id:
		decision = maintenanceOutcome(local.HostMaintenanceDecided_CONFLICT, "another command has completed or canceled this maintenance")
	case request.GetCancel():
		decision = m.cancelHostMaintenance(ctx)
	default:
		decision = m.advanceHost(ctx, request.GetAdvance(), request.IgnoreDisruptionLimit)
	}
	decision.Maintenance = cmp.Or(decision.Maintenance, m.hostMaintenance)
	if ongoing := m.hostMaintenance; ongoing.Completed() == len(ongoing.GetHosts()) {
		m.hostMaintenance = nil
	}
	m.storeHostMaintenance(ctx, ctx.Sender(), decision)
}

func (m *Master) beginHostMaintenance(ctx actors.Context, msg *local.HandleHostMaintenance) *maintenanceDecision {
	wanted, ongoing := msg.Request.GetBegin(), m.hostMaintenance
	created := &local.HostMaintenance{Action: wanted.Action, Target: wanted.Target}
	names := map[string]bool{}
	for _, host := range wanted.Hosts {
		names[host.Name] = true
		created.Hosts = append(created.Hosts, &local.MaintainedHost{Name: host.Name, AgentId: host.AgentId})
	}
	removed := ordered.First(created.Hosts, func(host *local.MaintainedHost) bool { return m.gone.Has(host.AgentId) })
	switch {
	case wanted.Action < local.HostMaintenance_UPGRADE || wanted.Action > local.HostMaintenance_REMOVE:
		return maintenanceOutcome(local.HostMaintenanceDecided_INVALID, "expected the action UPGRADE, REBOOT or REMOVE")
	case len(names) == 0 || len(names) < len(wanted.Hosts) || names[""]:
		return maintenanceOutcome(local.HostMaintenanceDecided_INVALID, "expected at least one host, each with its own name")
	case proto.Size(created) > largestInfo/2:
		return maintenanceOutcome(local.HostMaintenanceDecided_INVALID, "the list of hosts exceeds %d bytes; name fewer hosts", largestInfo/2)
	case ongoing == nil && removed != nil && wanted.Action != local.HostMaintenance_REMOVE:
		return maintenanceOutcome(local.HostMaintenanceDecided_INVALID, "%s has left the cluster; repeat the command without it", removed.Name)
	case ongoing == nil:
		created.Id, created.Principal, created.StartTime, created.StepTime = ctx.NewID(), msg.Principal, seconds(ctx.Now()), seconds(ctx.Now())
		m.hostMaintenance = created
		ctx.Log().Info().Stringer("action", created.Action).Int("hosts", len(created.Hosts)).Msg("began a maintenance of hosts")
	case ongoing.Action != created.Action || ongoing.Target != created.Target || len(ongoing.Hosts) != len(names) ||
		slices.ContainsFunc(ongoing.Hosts, func(host *local.MaintainedHost) bool { return !names[host.Name] }):
		return maintenanceOutcome(local.HostMaintenanceDecided_CONFLICT,
			"another maintenance is in progress: %s; wait for it, continue it with `%s`, or end it with `troupe host cancel`",
			ongoing.Describe(), text.ShellLine(ongoing.Command()...))
	}
	return &maintenanceDecision{}
}

func (m *Master) cancelHostMaintenance(ctx actors.Context) *maintenanceDecision {
	decision := &maintenanceDecision{Maintenance: m.hostMaintenance}
	if host := m.hostMaintenance.Current(); host != nil && host.Phase < local.MaintainedHost_RETURNED && !m.restoreAgent(ctx, host) {
		decision.Reason = fmt.Sprintf("the tasks of %s are still being stopped; afterwards, run `%s`", host.Name, text.ShellLine("troupe", "reactivate", host.AgentId))
	}
	m.hostMaintenance = nil
	ctx.Log().Info().Msg("canceled the maintenance of hosts")
	return decision
}

// advanceHost moves a host to the wanted phase. A request for a phase that the host has already passed succeeds without an effect. A
// repeated request for DOWN is checked again, because the command that got the permission may have been interrupted long ago.
func (m *Master) advanceHost(ctx actors.Context, wanted *local.MaintainedHost, ignoreLimits bool) *maintenanceDecision {
	ongoing := m.hostMaintenance
	host, current := proto.CloneOf(ongoing.Host(wanted.Name)), ongoing.Current()
	switch {
	case host == nil:
		return maintenanceOutcome(local.HostMaintenanceDecided_INVALID, "the maintenance doesn't include the host %q", wanted.Name)
	case wanted.Phase < local.MaintainedHost_PREPARING || wanted.Phase > local.MaintainedHost_DONE,
		wanted.Phase > host.Phase+1 && !maySkip(ongoing.Action, host.Phase, wanted.Phase):
		return maintenanceOutcome(local.HostMaintenanceDecided_INVALID, "%s is in the phase %v, which %v can't follow", host.Name, host.Phase, wanted.Phase)
	case proto.Size(wanted) > largestInfo/2:
		return maintenanceOutcome(local.HostMaintenanceDecided_INVALID, "the description of %s exceeds %d bytes", host.Name, largestInfo/2)
	case wanted.Phase <= host.Phase && host.Phase > local.MaintainedHost_DOWN:
		return &maintenanceDecision{}
	case current != nil && current.Name != host.Name:
		return maintenanceOutcome(local.HostMaintenanceDecided_WAITING, "the maintenance of %s isn't complete", current.Name)
	}
	switch wanted.Phase {
	case local.MaintainedHost_PREPARING:
		m.prepareHost(ctx, host, wanted)
		return &maintenanceDecision{}
	case local.MaintainedHost_DOWN:
		if refusal := m.refuseDowntime(ctx, host, ignoreLimits); refusal != nil {
			return refusal
		}
	case local.MaintainedHost_RETURNED:
		if refusal := m.refuseReturn(host, wanted.BootId); refusal != nil {
			return refusal
		}
		if !m.restoreAgent(ctx, host) {
			return maintenanceOutcome(local.HostMaintenanceDecided_WAITING, "the tasks of %s are being stopped", host.Name)
		}
	case local.MaintainedHost_DONE:
		host = &local.MaintainedHost{Name: host.Name, AgentId: host.AgentId}
	}
	m.setPhase(ctx, host, wanted.Phase)
	return &maintenanceDecision{}
}

// maySkip reports whether a host may skip phases. A host that needs no maintenance goes from PENDING to DONE. A host that is being
// removed may skip later phases, because it won't return.
func maySkip(action local.HostMaintenance_Action, from, to local.MaintainedHost_Phase) bool {
	if from == local.MaintainedHost_PENDING {
		return to == local.MaintainedHost_DONE
	}
	return action == local.HostMaintenance_REMOVE
}

// setPhase replaces a host of the maintenance by a changed copy.
func (m *Master) setPhase(ctx actors.Context, host *local.MaintainedHost, phase local.MaintainedHost_Phase) {
	if host.Phase == phase {
		return
	}
	next := proto.CloneOf(m.hostMaintenance)
	host.Phase, next.StepTime = phase, seconds(ctx.Now())
	next.Hosts[slices.Index(next.Hosts, next.Host(host.Name))] = host
	m.hostMaintenance = next
	ctx.Log().Info().Str("host", host.Name).Stringer("phase", phase).Msg("advanced the maintenance of a host")
}

// prepareHost deactivates the host's agent. It first stores the agent's former state, so that any later master can restore that state.
func (m *Master) prepareHost(ctx actors.Context, host, wanted *local.MaintainedHost) {
	p := cmp.Or(m.latestPolicy(host.AgentId), &policy{})
	if host.Phase == local.MaintainedHost_PENDING {
		host.BootId, host.HealthyApps = wanted.BootId, wanted.HealthyApps
		if p.drain != nil {
			host.FormerState = local.MaintainedHost_DRAINED
		} else if p.deactivated {
			host.FormerState = local.MaintainedHost_DEACTIVATED
		}
		m.setPhase(ctx, host, local.MaintainedHost_PREPARING)
		m.storeHostMaintenance(ctx, actors.PID{}, nil)
	}
	if !p.deactivated && m.policyOf(host.AgentId) != nil {
		m.storePolicy(ctx, &mesos.AgentID{Value: &host.AgentId}, policy{deactivated: true}, actors.PID{})
	}
}

// refuseDowntime returns nil if the host may go down now. For a reboot or a removal, it first drains the agent. An upgrade needs no
// drain, because the tasks keep running.
func (m *Master) refuseDowntime(ctx actors.Context, host *local.MaintainedHost, ignoreLimits bool) *maintenanceDecision {
	a, p := m.agents.Get(host.AgentId), m.latestPolicy(host.AgentId)
	switch {
	case m.recovering.Get(host.AgentId) != nil && !ignoreLimits:
		return maintenanceOutcome(local.HostMaintenanceDecided_WAITING, "the agent of %s hasn't registered with the new leading master", host.Name)
	case a == nil: // Its members are missing already.
		return nil
	case m.hostMaintenance.Action == local.HostMaintenance_UPGRADE:
		for _, t := range a.tasks.list {
			if t.member != nil && t.holdsResources() && !ignoreLimits {
				if obstacle := m.obstacleTo(t); obstacle != nil {
					return waitingFor(obstacle)
				}
			}
		}
		return nil
	}
	if !ignoreLimits && !m.isDrainGranted(a.id) {
		// Don't begin a drain that can make no progress now. It could stop the tasks later, after the command has given up.
		if first, obstacle := m.planDrain(a); obstacle != nil && (len(first) == 0 || !a.connected) {
			return waitingFor(obstacle)
		}
	}
	if !a.connected || a.drain.GetState() == mesos.DrainState_DRAINED && p.drain != nil {
		return nil
	}
	if p.drain == nil || p.isHeld() && ignoreLimits {
		if result := m.drainAgent(ctx, &masterv1.Call_DrainAgent{AgentId: a.agentID}, ignoreLimits, actors.PID{}); result != answeredLater {
			return maintenanceOutcome(local.HostMaintenanceDecided_INVALID, "can't drain %s: %s", host.Name, result.message)
		}
	}
	return maintenanceOutcome(local.HostMaintenanceDecided_WAITING, "the tasks of %s are being stopped", host.Name)
}

func waitingFor(obstacle *sets.Obstacle) *maintenanceDecision {
	return &maintenanceDecision{Outcome: local.HostMaintenanceDecided_WAITING, Obstacle: obstacle, Reason: "the limit of disruptions requires " + obstacle.Describe()}
}

// refuseReturn returns nil if the host is back.
func (m *Master) refuseReturn(host *local.MaintainedHost, bootID string) *maintenanceDecision {
	switch a := m.agents.Get(host.AgentId); {
	case m.hostMaintenance.Action == local.HostMaintenance_REBOOT && (bootID == "" || bootID == host.BootId):
		return maintenanceOutcome(local.HostMaintenanceDecided_WAITING, "%s hasn't rebooted", host.Name)
	case m.policyOf(host.AgentId) != nil && (a == nil || !a.responds()):
		return maintenanceOutcome(local.HostMaintenanceDecided_WAITING, "the agent of %s isn't connected", host.Name)
	}
	return nil
}

// restoreAgent undoes the deactivation and the drain of the maintenance. It returns false while the agent is stopping its tasks.
func (m *Master) restoreAgent(ctx actors.Context, host *local.MaintainedHost) bool {
	switch p := m.latestPolicy(host.AgentId); {
	case p == nil || !p.deactivated || host.FormerState == local.MaintainedHost_DRAINED:
	case p.drain != nil && m.hostMaintenance.Action == local.HostMaintenance_UPGRADE: // An operator has drained it meanwhile.
	case !p.canReactivate():
		return false
	default:
		m.storePolicy(ctx, &mesos.AgentID{Value: &host.AgentId}, policy{deactivated: host.FormerState == local.MaintainedHost_DEACTIVATED}, actors.PID{})
	}
	return true
}

// mayBeDown reports whether the maintenance has allowed the host of an agent to go down.
func (m *Master) mayBeDown(a *agent) bool {
	host := m.hostMaintenance.Current()
	return host != nil && host.Phase == local.MaintainedHost_DOWN && host.AgentId == a.id
}

func (m *Master) storeHostMaintenance(ctx actors.Context, asker actors.PID, decision *maintenanceDecision) {
	stored := &local.SetHostMaintenance{Maintenance: m.hostMaintenance}
	m.store(ctx, &local.ApplyRegistryOperation_SetHostMaintenance{SetHostMaintenance: stored}, &storedHostMaintenance{stored, asker, decision})
}

// storedHostMaintenance publishes a maintenance and responds after it is durable.
type storedHostMaintenance struct {
	state    *local.SetHostMaintenance
	asker    actors.PID
	decision *maintenanceDecision // nil: no response is sent
}

func (s *storedHostMaintenance) stored(_ actors.Context, m *Master, changed bool) {
	if changed {
		m.fact(&local.MasterFact_HostMaintenance{HostMaintenance: s.state})
	}
	if s.decision != nil {
		m.tell(s.asker, s.decision)
	}
}

func (m *Master) recoverHostMaintenance(stored *local.HostMaintenance) {
	if m.hostMaintenance = stored; stored != nil {
		m.fact(&local.MasterFact_HostMaintenance{HostMaintenance: &local.SetHostMaintenance{Maintenance: stored}})
	}
}
