package master

import (
	"fmt"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/internal/volumes"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/trouble"
	"github.com/troupe-project/troupe/messages/wire"
)

// This file decides which of two machines with the same agent ID may register. A machine that keeps running next to the registered
// one is a clone. Its agent remembers this decision until it restarts or is admitted, so the decision survives a failover and a
// restore of the masters. Only this master remembers it for an agent of Apache Mesos.

type refusedMachine struct {
	agentID string
	// since and at are the times of its first and last attempts.
	since, at time.Time
	isClone   bool
	copies    []*wire.VolumeCopy
	// isReported means that the machine is among the troubles of the agent whose ID it has.
	isReported bool
}

// refusedTimeout is how long a refused machine is reported. Its agent tries again at least once a minute.
const refusedTimeout = 2 * time.Minute

// refusesCopy reports whether a machine must not have its agent ID at present. Its agent will retry.
func (m *Master) refusesCopy(ctx actors.Context, msg *wire.ReregisterAgent, pid actors.PID) bool {
	id, machine := msg.GetAgent().GetId().GetValue(), m.volumes.refused.Get(pid)
	machine.agentID, machine.isClone = id, machine.isClone || msg.GetIsClone()
	why := m.copyRefusal(msg, pid, machine.isClone)
	if why == "" {
		m.volumes.refused.Delete(pid)
		return false
	}
	ctx.Log().Warn().Str("agent", id).Str("at", pid.String()).Msg("ignoring reregistration from another machine, because " + why)
	if machine.at, machine.copies = ctx.Now(), reportedCopies(msg, pid); machine.since.IsZero() {
		machine.since = machine.at
	}
	// If the agent had only restarted or changed its address, its former life would have missed a ping by now.
	if a := m.agents.Get(id); a != nil && a.responds() && machine.at.Sub(machine.since) > 2*time.Duration(m.config.GetAgentPingTimeoutNanos()) {
		machine.isClone = true
	}
	if machine.isClone && !msg.GetIsClone() {
		refuseClone(ctx, pid, msg.GetTroupeVersion())
	}
	m.volumes.refused.Set(pid, machine)
	m.forgetRefusals(ctx)
	if len(machine.copies) > 0 {
		m.volumes.changes++
	}
	return true
}

// copyRefusal returns why a machine can't have its agent ID; empty if it can. Of two copies of a disk, the one with the later
// volumes gets it. Otherwise, a connected agent keeps it. The clone of a whole host announces the address of the original.
func (m *Master) copyRefusal(msg *wire.ReregisterAgent, pid actors.PID, isClone bool) string {
	id, report := msg.GetAgent().GetId().GetValue(), msg.GetVolumes().GetVolumes()
	a := m.agents.Get(id)
	if a == nil {
		// A clone replaces an unreachable original only if records show the age of all its volumes.
		if isClone && (m.recovering.Has(id) || slices.ContainsFunc(reportedCopies(msg, pid), func(c *wire.VolumeCopy) bool { return c.Found == nil })) {
			return "it is a clone of a missing agent"
		}
		return ""
	}
	older, newer := isBehind(report, a.volumes), isBehind(a.volumes, report)
	hasVolumes := len(report) > 0 || a.checkpointed.Any(resources.PersistentVolumes)
	switch {
	case a.pid == pid, newer && !older:
		return ""
	case isClone:
		return "it is a clone of the agent at " + a.pid.String()
	case hostOf(a.pid) == hostOf(pid) && (!hasVolumes || !a.responds()), older == newer && !a.responds():
		return ""
	case older:
		return "its volumes are older than those of the agent at " + a.pid.String()
	}
	return "the agent is still connected at " + a.pid.String() // Or the connection is not yet known to be broken.
}

func (a *agent) responds() bool { return a.connected && a.health.missed == 0 }

func reportedCopies(msg *wire.ReregisterAgent, pid actors.PID) []*wire.VolumeCopy {
	return copiesOf(msg.GetAgent().GetId().GetValue(), hostOf(pid), resources.New(msg.GetCheckpointedResources()...), msg.GetVolumes().GetVolumes())
}

// refuseClone notifies an agent that another machine has its ID, unless it is one of Apache Mesos.
func refuseClone(ctx actors.Context, pid actors.PID, troupeVersion string) {
	if troupeVersion != "" {
		ctx.Send(pid, &wire.CloneRefused{})
	}
}

// forgetRefusals removes the machines that have stopped trying.
func (m *Master) forgetRefusals(ctx actors.Context) {
	m.reportClones(ctx)
	for pid, machine := range m.volumes.refused.All() {
		if !machine.isTrying(ctx.Now()) {
			m.volumes.refused.Delete(pid)
		}
	}
}

func (r refusedMachine) isTrying(now time.Time) bool { return now.Sub(r.at).Abs() <= refusedTimeout }

// reportClones reports each clone until it stops trying, or a new agent registers at its address.
func (m *Master) reportClones(ctx actors.Context) {
	for pid, machine := range m.volumes.refused.All() {
		successor := m.agentsByAddress.Get(withoutIncarnation(pid))
		isReplaced := successor != nil && successor.registeredTime.After(machine.at)
		if isDue := machine.isClone && machine.isTrying(ctx.Now()) && !isReplaced; isDue != machine.isReported {
			machine.isReported = isDue
			m.volumes.refused.Set(pid, machine)
			if a := m.agents.Get(machine.agentID); a != nil {
				m.changedAgent(a)
			}
		}
	}
}

// troublesOf returns the problems that an agent has reported, and one for each of its clones.
func (m *Master) troublesOf(a *agent) []*trouble.Trouble {
	all := slices.Clip(a.troubles)
	for pid, machine := range m.volumes.refused.All() {
		if machine.agentID == a.id && machine.isReported {
			all = append(all, &trouble.Trouble{
				Kind: "agent_cloned", Since: seconds(machine.since), Step: reason.Do(reason.ListAgents),
				Text: fmt.Sprintf("the machine at %s gets no tasks: it has the ID of this agent at %s, %s", hostOf(pid), hostOf(a.pid), volumes.CloneAdvice),
			})
		}
	}
	return all
}

// isBehind reports whether a volume has a lower counter in one report than in another.
func isBehind(report, other []*wire.FoundVolume) bool {
	return slices.ContainsFunc(report, func(found *wire.FoundVolume) bool {
		return found.Record != nil && found.Record.Counter < volumes.Find(other, found.Id).GetRecord().GetCounter()
	})
}
