package view

import (
	"net/netip"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	allocatorv1 "github.com/troupe-project/troupe/messages/mesos/v1/allocator"
	maintenancev1 "github.com/troupe-project/troupe/messages/mesos/v1/maintenance"
	"github.com/troupe-project/troupe/messages/rights"
)

func (v *OfMaster) maintained() *local.MaintenanceChanged {
	v.mu.RLock()
	defer v.mu.RUnlock()
	return v.maintenance
}

// Schedule returns the maintenance schedule. It is empty if the reader may not view it.
func (v *OfMaster) Schedule(who rights.Set) *maintenancev1.Schedule {
	if schedules := v.maintained().Schedules; len(schedules) > 0 && who.SeesAll(rights.GetMaintenanceSchedule) {
		return schedules[0]
	}
	return &maintenancev1.Schedule{}
}

// Machines returns the machines that are scheduled or down, if the reader may view the maintenance status.
func (v *OfMaster) Machines(who rights.Set) []*mesos.MachineInfo {
	if !who.SeesAll(rights.GetMaintenanceStatus) {
		return nil
	}
	return v.maintained().Machines
}

// MaintenanceStatus returns the draining machines, with the responses of frameworks, and the machines that are down.
func (v *OfMaster) MaintenanceStatus(who rights.Set) *maintenancev1.ClusterStatus {
	status := &maintenancev1.ClusterStatus{}
	if !who.SeesAll(rights.GetMaintenanceStatus) {
		return status
	}
	answers := map[mesos.MachineName][]*allocatorv1.InverseOfferStatus{}
	for _, agent := range v.Agents(nil) {
		if len(agent.Fact.InverseOffers) > 0 {
			answers[agent.machine()] = append(answers[agent.machine()], v.ofPresent(agent.Fact.InverseOffers)...)
		}
	}
	for _, machine := range v.maintained().Machines {
		switch machine.GetMode() {
		case mesos.MachineInfo_DRAINING:
			status.DrainingMachines = append(status.DrainingMachines, &maintenancev1.ClusterStatus_DrainingMachine{
				Id: machine.Id, Statuses: answers[machine.Id.Name()],
			})
		case mesos.MachineInfo_DOWN:
			status.DownMachines = append(status.DownMachines, machine.Id)
		}
	}
	return status
}

// ofPresent removes the responses of frameworks that no longer exist.
func (v *OfMaster) ofPresent(answers []*allocatorv1.InverseOfferStatus) (present []*allocatorv1.InverseOfferStatus) {
	v.mu.RLock()
	defer v.mu.RUnlock()
	for _, answer := range answers {
		if f := v.findFramework(answer.GetFrameworkId().GetValue()); f != nil && f.fact != nil && !f.fact.Completed {
			present = append(present, answer)
		}
	}
	return present
}

// machine returns the machine on which the agent runs.
func (a *Agent) machine() mesos.MachineName {
	pid, _ := actors.ParsePID(a.Fact.Pid)
	at, _ := netip.ParseAddrPort(pid.Address) // With an invalid address, the name matches no machine.
	return mesos.NameMachine(a.Fact.Agent.GetHostname(), at.Addr().String())
}

// IsOn reports whether the agent runs on the machine.
func (a *Agent) IsOn(machine *mesos.MachineID) bool { return a.machine() == machine.Name() }

// HostMaintenance returns the maintenance of `troupe host` that is in progress; nil if there is none, or the reader may not view it.
func (v *OfMaster) HostMaintenance(who rights.Set) *local.HostMaintenance {
	if !who.SeesAll(rights.GetMaintenanceStatus) {
		return nil
	}
	v.mu.RLock()
	defer v.mu.RUnlock()
	return v.hostMaintenance
}
