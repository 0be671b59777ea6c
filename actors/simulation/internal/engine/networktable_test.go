package engine

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/wire"
)

// A long series of changes costs 100 messages per second, however many routers there are. A revocation doesn't wait for that limit.
func TestTableChangesAreLimited(t *testing.T) {
	for _, routers := range []int{10, 30} {
		s := newScene(t, routers)
		s.run("/db", 1, "", "")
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
		s.await("the revocation", 20*time.Millisecond, func() bool { return h.table().Hosts[revoked.Machine.AgentID()] == nil })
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

func TestMissedTableChangeIsRepaired(t *testing.T) {
	s := newScene(t, 1)
	h, drops := s.Agents[0], false
	h.Crash()
	h.Substitute(agentKind, func(spec actors.Spec) actors.Spec {
		create := spec.New
		spec.New = func(config actors.Message) actors.Actor {
			actor := create(config)
			return actorFunc(func(ctx actors.Context, msg actors.Message) {
				if _, isChange := msg.(*wire.ChangeTable); !isChange || !drops {
					actor.Receive(ctx, msg)
				}
			})
		}
		return spec
	})
	h.Restart()
	s.run("/db", 1, "", "")
	drops = true
	s.put("/missed", `"instances": 0`, "")
	s.pass(time.Second)
	drops = false
	if s.run("/next", 1, "", ""); h.virtual("/missed") == "" {
		t.Errorf("table: %v", h.table().Snapshot())
	}
}
