package engine

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/master"
	"github.com/troupe-project/troupe/actors/router"
	"github.com/troupe-project/troupe/actors/simulation"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/wire"
)

// A long series of changes costs 100 messages per second, however many routers there are. A revocation doesn't wait for that limit.
func TestTableChangesAreLimited(t *testing.T) {
	for _, routers := range []int{10, 30} {
		s := newScene(t, routers)
		s.runClients()
		added := 0
		addService := func() {
			added++
			s.World.Send(s.marathon.PID(frameworkName), s.definition(fmt.Sprint("/app-", added), `"instances": 0`, ""))
			s.pass(20 * time.Millisecond)
		}
		for range 3 {
			s.changes = nil
			for range 50 {
				addService()
			}
		}
		if len(s.changes) > 100+routers {
			t.Errorf("%d messages in a second for %d routers", len(s.changes), routers)
		}
		for s.changes = nil; len(s.changes) == 0; { // The next wait has just begun.
			addService()
		}
		h, revoked := s.Agents[0], s.Agents[1]
		ask[*local.CallAnswered](s, s.Leader(), "master", &local.CloseTunnel{Hostname: revoked.Hostname})
		s.await("the revocation", 20*time.Millisecond, func() bool { return h.table().Hosts.Get(revoked.Machine.AgentID()) == nil })
		addService()
		s.await("all services", time.Second, func() bool { return len(h.table().Services) == added+1 })
	}
}

// After a failover, only a router that has missed a change of the hosts receives them.
func TestFailoverOmitsKnownHosts(t *testing.T) {
	s := newScene(t, 4)
	s.run("/db", 1, "", "")
	away, revoked := s.Agents[0], s.Agents[1]
	for _, link := range s.linksToMasters(away) {
		link.Part()
	}
	ask[*local.CallAnswered](s, s.Leader(), "master", &local.CloseTunnel{Hostname: revoked.Hostname})
	s.pass(time.Second)
	revoked.Crash()
	s.Masters[0].Crash()
	s.Masters[0].Restart()
	s.changes = nil
	s.pass(40 * time.Second)
	if !slices.ContainsFunc(s.changes, (*wire.ChangeTable).GetFirst) || slices.ContainsFunc(s.changes, func(c *wire.ChangeTable) bool { return len(c.Change.Hosts) > 0 }) {
		t.Errorf("changes: %v", s.changes)
	}
	if len(away.table().Hosts) != 4 {
		t.Fatalf("the absent router has the hosts %v", away.table().Hosts)
	}
	heal(s.linksToMasters(away))
	s.await("the current hosts", 2*time.Minute, func() bool { return len(away.table().Hosts) == 3 })
}

// intercept restarts a node. Its actors of a kind then receive only the messages that pass a function.
func intercept(n *simulation.Node, kind actors.Kind, passes func(actors.Message) bool) {
	n.Crash()
	n.Substitute(kind, func(spec actors.Spec) actors.Spec {
		create := spec.New
		spec.New = func(config actors.Message) actors.Actor {
			actor := create(config)
			return actorFunc(func(ctx actors.Context, msg actors.Message) {
				if passes(msg) {
					actor.Receive(ctx, msg)
				}
			})
		}
		return spec
	})
	n.Restart()
}

// on returns the field that places an app on a host.
func on(h *AgentHost) string { return `"constraints": [["hostname", "IS", "` + h.Hostname + `"]]` }

// A router has a group from before the launch of its first container until soon after the end of its last one.
func TestRouterHasGroupsOfItsHost(t *testing.T) {
	s := newScene(t, 2)
	h, hasName := s.Agents[0], false
	intercept(h.Node, router.Kind, func(msg actors.Message) bool {
		if apply, ok := msg.(*local.ApplyTable); ok && len(apply.Change.Members) > 0 && apply.Change.Members[0].Service == "/shop/web" {
			hasName = hasName || h.table().CountOn(apply.AgentId) == 0 && len(h.routesTo("/shop/db")) == 1
		}
		return true
	})
	s.run("/shop/db", 1, on(s.Agents[1]), "")
	s.run("/blog/db", 1, on(s.Agents[1]), "")
	isEmpty := func() bool { return len(h.table().Services)+len(h.table().Members)+len(h.table().Endpoints) == 0 }
	if !isEmpty() || !h.table().HasServices || len(h.table().Hosts) != 2 {
		t.Errorf("a host without containers has %v", h.table().Snapshot())
	}
	if s.run("/shop/web", 1, on(h), ""); !hasName || h.virtual("/blog/db") != "" {
		t.Errorf("route before the launch: %t; table: %v", hasName, h.table().Snapshot())
	}
	s.put("/shop/web", `"instances": 0`, "")
	s.await("the removal of the group", time.Minute, isEmpty)
}

// A router that doesn't respond delays no kill in another group.
func TestWithdrawalIgnoresOtherGroups(t *testing.T) {
	s := newScene(t, 2)
	h := s.Agents[0]
	s.run("/shop/web", 1, on(h), "")
	s.run("/blog/web", 1, on(s.Agents[1]), "")
	s.Agents[1].Freeze()
	s.put("/shop/web", `"instances": 0`, "")
	s.await("the kill", routing.WithdrawalTimeout/2, func() bool { return len(h.Machine.Members()) == 0 })
}

// The confirmation of a later withdrawal doesn't release one that still waits for a router.
func TestWithdrawalsAreConfirmedInOrder(t *testing.T) {
	s := newScene(t, 2, withFaults)
	h := s.Agents[0]
	s.run("/shop/db", 1, on(h), "")
	s.run("/blog/db", 1, on(h), "")
	s.run("/shop/web", 1, on(s.Agents[1]), "")
	s.Agents[1].Freeze()
	for _, id := range []string{"/shop/db", "/blog/db"} {
		s.put(id, `"instances": 0`, "")
		s.pass(routing.WithdrawalTimeout / 3)
	}
	if !h.isRelated([]string{"/shop"}) {
		t.Error("/shop/db was killed while a router may still use it")
	}
}

// An agent of 0.4.0 gets the whole table, but no block of a range that it can't use.
func TestEarlierAgents(t *testing.T) {
	for network, hosts := range map[string]int{routing.Auto: 2, "10.128.0.0/10": 1} { // any order: each has its own cluster
		s := newScene(t, 2, func(o *Options) { o.MasterConfig.NetworkRange = network })
		h := s.Agents[0]
		intercept(s.Masters[0], master.Kind, func(msg actors.Message) bool {
			if update, ok := msg.(*wire.UpdateRouter); ok && update.AgentId == h.Machine.AgentID() {
				update.Partial = false
			}
			return true
		})
		s.run("/shop/db", 1, on(s.Agents[1]), "")
		shown := s.network()
		if isRefused := strings.Contains(shown.String(), "supports only a /14"); len(shown.Table.Hosts) != hosts || isRefused != (hosts == 1) {
			t.Errorf("%s: %v", network, shown)
		} else if !isRefused && !proto.Equal(h.table().Snapshot(), shown.Table) {
			t.Errorf("the earlier agent has %v, expected %v", h.table().Snapshot(), shown.Table)
		}
	}
}

func TestMissedTableChangeIsRepaired(t *testing.T) {
	s := newScene(t, 1)
	h, drops := s.Agents[0], false
	intercept(h.Node, agentKind, func(msg actors.Message) bool {
		_, isChange := msg.(*wire.ChangeTable)
		return !isChange || !drops
	})
	s.run("/db", 1, "", "")
	drops = true
	s.put("/missed", `"instances": 0`, "")
	s.pass(time.Second)
	drops = false
	if s.run("/next", 1, "", ""); h.virtual("/missed") == "" {
		t.Errorf("table: %v", h.table().Snapshot())
	}
}
