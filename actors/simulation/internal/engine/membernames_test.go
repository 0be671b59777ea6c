package engine

import (
	"slices"
	"testing"
	"time"

	"github.com/troupe-project/troupe/actors/framework/marathon"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

const twoMembers = `"members": 2, "instances": 2, "healthChecks": [{"protocol": "COMMAND", "command": {"value": "true"}}],
	"container": {"volumes": [{"containerPath": "data", "persistent": {"name": "db"}}]}`

// A member's name resolves while its host is down, although the master, Marathon and the client's router have lost their tables.
func TestMemberNameSurvivesFailover(t *testing.T) {
	s := newSceneWith(t, marathon.Config{Principal: "marathon", PublishReferences: true}, 2, withFaults)
	s.put("/shop/db", twoMembers, "")
	s.awaitTargets("/shop/db-0", 1)
	s.awaitTargets("/shop/db-1", 1)
	s.pass(10 * time.Second)
	client, container := s.Agents[0].routesTo("/shop/db-0")[0], s.Agents[0].routesTo("/shop/db-1")[0]
	h, lost := s.hostOf(client), s.hostOf(container)
	virtual := h.virtual("/shop/db-1")
	expect := func(address string, targets ...string) {
		t.Helper()
		got := ask[*local.NameResolved](s, h.Node, "router", &local.ResolveName{Client: client, Name: "db-1"}).Addresses
		if !slices.Equal(got, []string{address}) || !slices.Equal(h.router.routes[virtual], targets) {
			t.Errorf("db-1 means %v, and %s leads to %v; want %s and %v", got, virtual, h.router.routes[virtual], address, targets)
		}
	}
	expect(container, container)

	lost.Crash()
	s.pass(5 * time.Second)
	expect(virtual)
	s.marathon.Crash()
	s.Masters[0].Crash()
	h.Crash()
	h.router.actor, h.router.saved = nil, nil
	s.marathon.Restart()
	s.Masters[0].Restart()
	h.Restart()
	s.pass(40 * time.Second)
	expect(virtual)

	lost.Restart()
	s.awaitTargets("/shop/db-1", 1)
	s.pass(10 * time.Second)
	container = lost.table().MembersOn(lost.Machine.AgentID())[0].Address
	expect(container, container)

	deletion := &pb.AppChange{Kind: pb.AppChange_DELETE, App: &pb.App{Id: new("/shop/db")}}
	ask[*pb.AppsChanged](s, s.marathon.Node, frameworkName, &pb.ChangeApps{Force: true, Changes: []*pb.AppChange{deletion}})
	s.await("the removal of the names", time.Minute, func() bool { return len(h.table().Services) == 0 })
}

// One deployment replaces an app by a member with the same name.
func TestMemberTakesNameOfDeletedApp(t *testing.T) {
	s := newSceneWith(t, marathon.Config{Principal: "marathon", PublishReferences: true}, 2, withFaults)
	s.run("/shop/db-1", 1, `"cmd": "trap '' TERM; sleep infinity", "taskKillGracePeriodSeconds": 30`, "")
	change := s.definition("/shop/db", twoMembers, "")
	change.Changes = append(change.Changes, &pb.AppChange{Kind: pb.AppChange_DELETE, App: &pb.App{Id: new("/shop/db-1")}})
	ask[*pb.AppsChanged](s, s.marathon.Node, frameworkName, change)
	s.pass(2 * time.Minute)
	if h := s.routerOf("/shop/db-1"); h.table().Services["/shop/db-1"].GetHostname() != "db-1" || len(h.routesTo("/shop/db-1")) != 1 {
		t.Errorf("the services are %v, and the routes %v", h.table().Services, h.router.routes)
	}
}
