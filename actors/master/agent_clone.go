package master

import (
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/internal/volumes"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/wire"
)

// This file decides which of two machines with the same agent ID may register.

type refusedMachine struct {
	// since and at are the times of its first and last attempts.
	since, at time.Time
	// isClone means that it has run next to the registered agent, and has volumes whose age no record shows.
	isClone bool
	copies  []*wire.VolumeCopy
}

// refusedTimeout is how long a refused machine is reported. Its agent tries again at least once a minute.
const refusedTimeout = 2 * time.Minute

// refusesCopy reports whether a machine must not take over the ID of a registered agent. Of two copies of a disk, the one with the
// later volumes gets it. Otherwise, a connected agent keeps it. The clone of a whole host announces the address of the original.
func (m *Master) refusesCopy(ctx actors.Context, a *agent, msg *wire.ReregisterAgent, pid actors.PID) bool {
	report := msg.GetVolumes().GetVolumes()
	older, newer := isBehind(report, a.volumes), isBehind(a.volumes, report)
	responds := a.connected && a.health.missed == 0
	hasVolumes := len(report) > 0 || a.checkpointed.Any(resources.PersistentVolumes)
	isRestart := hostOf(a.pid) == hostOf(pid) && (a.pid == pid || !hasVolumes || !responds)
	if newer && !older || !m.isKnownClone(pid) && (isRestart || older == newer && !responds) {
		m.volumes.refused.Delete(pid)
		return false
	}
	// This is the copy of a machine, or the old connection is not yet known to be broken. The agent will retry.
	why := "the agent is still connected"
	if older {
		why = "its volumes are older than those of the agent"
	} else if !responds {
		why = "it is a clone of the agent"
	}
	ctx.Log().Warn().Str("agent", a.id).Str("at", pid.String()).Str("connected", a.pid.String()).Msg("ignoring reregistration from another machine, because " + why)
	m.noteRefusal(ctx, msg, pid, responds)
	return true
}

// noteRefusal remembers a refused machine with volumes. besideOriginal means that the registered agent responds.
func (m *Master) noteRefusal(ctx actors.Context, msg *wire.ReregisterAgent, pid actors.PID, besideOriginal bool) {
	machine := m.volumes.refused.Get(pid)
	if machine.since.IsZero() {
		machine.since = ctx.Now()
	}
	m.forgetRefusals(ctx)
	machine.at = ctx.Now()
	machine.copies = copiesOf(msg.GetAgent().GetId().GetValue(), hostOf(pid), resources.New(msg.GetCheckpointedResources()...), msg.GetVolumes().GetVolumes())
	// If the agent had only restarted or changed its address, its former life would have missed a ping by now.
	if besideOriginal && machine.at.Sub(machine.since) > 2*time.Duration(m.config.GetAgentPingTimeoutNanos()) {
		machine.isClone = slices.ContainsFunc(machine.copies, func(c *wire.VolumeCopy) bool { return c.Found == nil })
	}
	if len(machine.copies) > 0 {
		m.volumes.changes++
		m.volumes.refused.Set(pid, machine)
	}
}

// isKnownClone reports whether a machine must not replace its original even while that is missing, because tasks would start on
// older files. An operator overrides this by restarting its agent.
func (m *Master) isKnownClone(pid actors.PID) bool { return m.volumes.refused.Get(pid).isClone }

// forgetRefusals removes the machines that have stopped trying.
func (m *Master) forgetRefusals(ctx actors.Context) {
	for pid, machine := range m.volumes.refused.All() {
		if ctx.Now().Sub(machine.at).Abs() > refusedTimeout {
			m.volumes.refused.Delete(pid)
		}
	}
}

// isBehind reports whether a volume has a lower counter in one report than in another.
func isBehind(report, other []*wire.FoundVolume) bool {
	return slices.ContainsFunc(report, func(found *wire.FoundVolume) bool {
		return found.Record != nil && found.Record.Counter < volumes.Find(other, found.Id).GetRecord().GetCounter()
	})
}
