package hosts

import (
	"testing"

	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
)

// A new server has the address of a host that is down. It gets neither that host's master nor its agent.
func TestMasterBelongsToItsRecord(t *testing.T) {
	l := &hostList{known: destinations{"10.0.0.2": {Destination: "root@web"}}, records: []*local.JoinedHost{
		{Name: "db", Hostname: "db", Address: "10.0.0.2", Joined: 1, Agent: &local.JoinedHost_Agent{Id: "S1"},
			Services: &local.JoinedHost_Services{Addresses: []string{"10.0.0.2:5050"}}},
		{Name: "web", Hostname: "web", Address: "10.0.0.2", Joined: 2, Agent: &local.JoinedHost_Agent{Id: "S2"}},
		{Name: "unseen", Hostname: "unseen", Address: "10.0.0.3", Joined: 1},
	}}
	l.addAgent(&masterv1.Response_GetAgents_Agent{AgentInfo: &mesos.AgentInfo{Id: &mesos.AgentID{Value: new("S2")}}})
	l.addAbsentAgent(absentAgent{ID: "S1", Hostname: "10.0.0.2"})
	for _, address := range []string{"10.0.0.2:5050", "10.0.0.3:5050", "10.0.0.4:5050"} {
		l.addMaster(&local.QuorumMember{Address: address})
	}
	if got := names(where(l.hosts, (*host).hasMaster)); got != "db, unseen, 10.0.0.4" {
		t.Fatalf("the masters are on %s", got)
	}
	if web, db := l.hosts[0], l.hosts[1]; db.agentID != "S1" || db.destination != "" || web.destination != "root@web" || db.in(l.hosts) != db {
		t.Errorf("got %+v and %+v", *web, *db)
	}
}
