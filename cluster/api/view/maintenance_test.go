package view

import (
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	allocatorv1 "github.com/troupe-project/troupe/messages/mesos/v1/allocator"
)

// The maintenance status contains the responses of existing frameworks for each draining machine.
func TestMaintenanceStatusHasResponses(t *testing.T) {
	answer := func(framework string) *allocatorv1.InverseOfferStatus {
		return &allocatorv1.InverseOfferStatus{Status: allocatorv1.InverseOfferStatus_ACCEPT.Enum(), FrameworkId: frameworkID(framework), Timestamp: &mesos.TimeInfo{Nanoseconds: proto.Int64(1)}}
	}
	framework := func(id string, completed bool) *local.MasterFact {
		return &local.MasterFact{Fact: &local.MasterFact_Framework{Framework: &local.FrameworkChanged{
			Framework: &mesos.FrameworkInfo{Id: frameworkID(id)}, Completed: completed,
		}}}
	}
	machine := func(host, ip string) *mesos.MachineInfo {
		return &mesos.MachineInfo{Id: &mesos.MachineID{Hostname: &host, Ip: &ip}, Mode: mesos.MachineInfo_DRAINING.Enum()}
	}
	v := NewOfMaster(time.Now)
	v.Receive(nil, actors.PID{}, &local.MasterViewChanged{Facts: []*local.MasterFact{
		framework("here", false), framework("ended", true),
		{Fact: &local.MasterFact_Agent{Agent: &local.AgentChanged{
			Agent: &mesos.AgentInfo{Id: agentID("S"), Hostname: proto.String("Host")}, Pid: "agent(1)@10.0.0.1:5051",
			InverseOffers: []*allocatorv1.InverseOfferStatus{answer("here"), answer("ended")},
		}}},
		{Fact: &local.MasterFact_Maintenance{Maintenance: &local.MaintenanceChanged{
			Machines: []*mesos.MachineInfo{machine("host", "10.0.0.1"), machine("host", "10.0.0.2")},
		}}},
	}})
	draining := v.MaintenanceStatus(nil).GetDrainingMachines()
	if len(draining) != 2 || len(draining[0].GetStatuses()) != 1 || !proto.Equal(draining[0].GetStatuses()[0], answer("here")) || len(draining[1].GetStatuses()) != 0 {
		t.Errorf("draining are %v", draining)
	}
}
