package node

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/libprocess/libprocesstest"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/wire"
)

func oldAgentInfo(t *testing.T) *mesos.AgentInfo {
	t.Helper()
	list, err := resources.ParseList("cpus:4;mem:1024", "*")
	if err != nil {
		t.Fatal(err)
	}
	return &mesos.AgentInfo{Hostname: new("127.0.0.1"), Port: new(int32(5051)), Resources: list}
}

// A Mesos agent that has lost its master registers with this one, with its running tasks. It must keep its ID, because
// it would abandon its tasks with another one. The master must send no message that ends a task, although it knows
// neither the framework nor the task.
func TestMesosAgentKeepsTasks(t *testing.T) {
	master := startBrittleMaster(t, "", "127.0.0.1:0")
	a := libprocesstest.New(t, master.Address(), "slave(1)")
	info := oldAgentInfo(t)
	info.Id = &mesos.AgentID{Value: new("f0934378-fc3b-4dd3-b0d2-8723256001d1-S0")}
	framework := &mesos.FrameworkInfo{
		Id: &mesos.FrameworkID{Value: new("f0934378-fc3b-4dd3-b0d2-8723256001d1-0001")}, User: new("root"), Name: new("old"),
		Roles: []string{"*"}, Capabilities: []*mesos.FrameworkInfo_Capability{{Type: mesos.FrameworkInfo_Capability_MULTI_ROLE.Enum()}},
	}
	used, err := resources.ParseList("cpus:1;mem:128", "*")
	if err != nil {
		t.Fatal(err)
	}
	for _, resource := range used {
		resource.AllocationInfo = &mesos.Resource_AllocationInfo{Role: new("*")}
	}
	a.Tell("mesos.internal.ReregisterSlaveMessage", &wire.ReregisterAgent{
		Agent: info, Version: new("1.11.0"), Frameworks: []*mesos.FrameworkInfo{framework},
		AgentCapabilities: []*mesos.AgentInfo_Capability{{Type: mesos.AgentInfo_Capability_MULTI_ROLE.Enum()}},
		Tasks: []*mesos.Task{{
			Name: new("web"), TaskId: &mesos.TaskID{Value: new("web")}, FrameworkId: framework.Id, AgentId: info.Id,
			State: mesos.TaskState_TASK_RUNNING.Enum(), Resources: used,
		}},
	})
	taken, pinged := false, false
	for !taken || !pinged {
		switch m := a.Next(); m.Name {
		case "mesos.internal.SlaveReregisteredMessage":
			again := &wire.AgentReregistered{}
			if err := proto.Unmarshal(m.Body, again); err != nil {
				t.Fatal(err)
			}
			if again.AgentId.GetValue() != info.Id.GetValue() || len(again.Reconciliations) > 0 {
				t.Errorf("it was accepted as %v", again)
			}
			taken = true
		case "mesos.internal.PingSlaveMessage":
			pinged = true
			a.Say("slave-observer(1)", "mesos.internal.PongSlaveMessage", a.ID, nil)
		case "mesos.internal.UpdateFrameworkMessage":
		default:
			t.Fatalf("it received a %s: %q", m.Name, m.Body)
		}
	}

	// If only the master's connection breaks, the agent doesn't notice it. It registers again when a ping requests
	// this.
	a.Cut()
	<-a.Broken
	for {
		m, ping := a.Next(), &wire.PingAgent{}
		if m.Name == "mesos.internal.PingSlaveMessage" && proto.Unmarshal(m.Body, ping) == nil && !ping.GetConnected() {
			break
		}
	}
}

func TestMesosAgentAuthenticates(t *testing.T) {
	master := startGuardedMaster(t, kindAgent)
	a := libprocesstest.New(t, master.Address(), "slave(1)")
	register := &wire.RegisterAgent{Agent: oldAgentInfo(t), Version: new("1.11.0")}
	a.Tell("mesos.internal.RegisterSlaveMessage", register) // gets no response
	if verdict := a.Authenticate("marathon", "secret"); verdict != "AuthenticationCompletedMessage" {
		t.Fatal(verdict)
	}
	a.Tell("mesos.internal.RegisterSlaveMessage", register)
	for a.Next().Name != "mesos.internal.SlaveRegisteredMessage" { // a ping may arrive first
	}
}
