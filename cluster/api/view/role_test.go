package view

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// A framework that has left a role is listed there as long as it has tasks in the role. With a whitelist, exactly its
// roles are shown, used or not.
func TestVisibleRoles(t *testing.T) {
	v := NewOfMaster(time.Now)
	tell := func(facts ...*local.MasterFact) {
		v.Receive(nil, actors.PID{}, &local.MasterViewChanged{Facts: facts})
	}
	expect := func(expected string) {
		t.Helper()
		var shown []string
		for _, role := range v.Roles(nil) {
			shown = append(shown, fmt.Sprint(role.Name, role.Frameworks))
		}
		if got := strings.Join(shown, " "); got != expected {
			t.Errorf("%s is shown, expected %s", got, expected)
		}
	}
	tell(
		&local.MasterFact{Fact: &local.MasterFact_Framework{Framework: &local.FrameworkChanged{Framework: &mesos.FrameworkInfo{
			Id: frameworkID("F"), Name: proto.String("n"), User: proto.String("u"), Roles: []string{"new"},
			Capabilities: []*mesos.FrameworkInfo_Capability{{Type: mesos.FrameworkInfo_Capability_MULTI_ROLE.Enum()}},
		}}}},
		&local.MasterFact{Fact: &local.MasterFact_Task{Task: &local.TaskChanged{Task: &mesos.Task{
			TaskId: &mesos.TaskID{Value: proto.String("t")}, FrameworkId: frameworkID("F"), AgentId: agentID("S"),
			State: mesos.TaskState_TASK_RUNNING.Enum(), Resources: cpus(1, "dev/old"),
		}}}},
	)
	expect("dev[] dev/old[F] new[F]")
	tell(&local.MasterFact{Fact: &local.MasterFact_Roles{Roles: &local.RolesChanged{Whitelist: []string{"*", "new", "ops/night"}}}})
	expect("*[] new[F] ops[] ops/night[]")
}
