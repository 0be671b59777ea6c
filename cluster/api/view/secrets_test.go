package view

import (
	"testing"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/wire"
)

// The agent of a revoked host is disconnected, but stays registered for some time.
func TestOnlyConnectedAgentsGetSecrets(t *testing.T) {
	v := NewOfMaster(time.Now)
	for _, connected := range []bool{true, false, true} {
		v.Receive(nil, actors.PID{}, &local.MasterViewChanged{Facts: []*local.MasterFact{{Fact: &local.MasterFact_Agent{Agent: &local.AgentChanged{
			Agent: &mesos.AgentInfo{Id: agentID("S")}, Connected: connected, SecretAccess: &wire.SecretAccess{TokenDigest: []byte("digest")},
		}}}}})
		if accepted := v.SecretToken("S") != nil; accepted != connected {
			t.Errorf("connected: %t, its token is accepted: %t", connected, accepted)
		}
	}
}

func TestArgumentsOfJobNameNoApp(t *testing.T) {
	task := &mesos.Task{Name: new("ChronosTask:backup"), TaskId: &mesos.TaskID{Value: new("ct:1:0:backup:--host=db.instance-1")}}
	if kind, id := definitionOf(task); kind != "job" || id != "backup" {
		t.Errorf("the task belongs to the %s %s, want the job backup", kind, id)
	}
}
