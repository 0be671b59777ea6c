package engine

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework/marathon"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/wire"
)

// projectSize is the number of instances of a project in a fleet, which has one instance on each host.
const projectSize = 10

// tableTraffic counts the changes that agents receive.
type tableTraffic struct {
	actors.Silence
	messages, bytes, hosts int
}

func (c *tableTraffic) Record(actors.Life) actors.Tape { return c }

func (c *tableTraffic) Received(_ actors.PID, _ actors.Timer, _ time.Time, msg actors.Message) {
	change, ok := msg.(*wire.ChangeTable)
	if !ok {
		return
	}
	if c.messages++; len(change.Change.Hosts) > 0 { // Their size would take most of the test's time.
		c.hosts += len(change.Change.Hosts)
	} else {
		c.bytes += proto.Size(change)
	}
}

// storeAtOnce is an empty store without delays. The simulated one combines no writes, so it would need minutes for 10,000 tasks.
func storeAtOnce(ctx actors.Context, msg actors.Message) {
	switch msg := msg.(type) {
	case *local.FetchEntries:
		ctx.Reply(&local.EntriesFetched{Correlation: msg.Correlation})
	case *local.StoreEntries:
		ctx.Reply(&local.EntriesStored{Correlation: msg.Correlation})
	}
}

// newFleet returns a cluster without the checkers and the port table, whose simulation takes quadratic time.
func newFleet(t *testing.T, hosts int, traffic *tableTraffic) *scene {
	s := newSceneWith(t, marathon.Config{}, 0, func(o *Options) {
		o.Network, o.Encode, o.Recorders = false, false, []actors.Recorder{traffic}
		o.MasterConfig = &local.MasterConfig{NetworkRange: "10.128.0.0/10"}
	})
	s.marathon.Crash()
	s.marathon.Substitute(storeKind, func(actors.Spec) actors.Spec { return actorOf(storeAtOnce) })
	s.marathon.Restart()
	s.Options.Network = true
	for i := range hosts {
		h := s.addAgent(i)
		h.Crash()
		h.Substitute(guardKind, func(actors.Spec) actors.Spec { return actorOf(func(actors.Context, actors.Message) {}) })
		h.Restart()
		s.Agents = append(s.Agents, h)
	}
	s.pass(10 * time.Second)
	return s
}

// deployProjects starts a version of the first projects, and waits until only that runs, with routes on all its hosts.
func (s *scene) deployProjects(projects, version int) {
	s.t.Helper()
	change := &pb.ChangeApps{}
	for n := range projects {
		fields := fmt.Sprintf(`"instances": %d, "cpus": %d, "cmd": "echo %d; sleep infinity", "upgradeStrategy": {"minimumHealthCapacity": 0.5}`,
			projectSize, CPUsOfAgent/2+1, version)
		change.Changes = append(change.Changes, s.definition(fmt.Sprintf("/project-%04d/web", n), fields, "").Changes...)
	}
	ask[*pb.AppsChanged](s, s.marathon.Node, frameworkName, change)
	for end := s.World.Now().Add(5 * time.Minute); s.hasDeployments() || s.unroutedHost() != nil; s.pass(2 * time.Second) {
		if s.World.Now().After(end) {
			s.t.Fatalf("version %d doesn't run; deployments: %t", version, s.hasDeployments())
		}
	}
}

func (s *scene) hasDeployments() bool {
	return len(ask[*pb.DeploymentsFound](s, s.marathon.Node, frameworkName, &pb.FindDeployments{}).Deployments) > 0
}

// unroutedHost returns a host that lacks an instance, or a route to another one of its project; nil if there is none.
func (s *scene) unroutedHost() *AgentHost {
	for _, h := range s.Agents {
		own := h.table().MembersOn(h.Machine.AgentID())
		if len(own) != 1 || len(h.routesTo(own[0].Service)) != projectSize {
			return h
		}
	}
	return nil
}

// measureFleet returns the traffic for the update of one project, and that of each router for a failover.
func measureFleet(t *testing.T, hosts int) (update, failover tableTraffic) {
	traffic := &tableTraffic{}
	s := newFleet(t, hosts, traffic)
	s.deployProjects(hosts/projectSize, 1)
	t.Logf("%d hosts, deployment: each router gets %d messages with %d hosts, and %d other bytes",
		hosts, traffic.messages/hosts, traffic.hosts/hosts, traffic.bytes/hosts)
	if i := slices.IndexFunc(s.Agents, func(h *AgentHost) bool {
		return len(h.table().Hosts) != hosts || len(h.table().Members) != projectSize || len(h.table().Services) != 1
	}); i >= 0 {
		table := s.Agents[i].table()
		t.Fatalf("a router has %d hosts, %d members and %d services", len(table.Hosts), len(table.Members), len(table.Services))
	}

	*traffic = tableTraffic{}
	s.deployProjects(1, 2)
	update, *traffic = *traffic, tableTraffic{}
	t.Logf("%d hosts, update of one project: all routers get %d messages with %d bytes", hosts, update.messages, update.bytes)

	s.Masters[0].Crash()
	s.Masters[0].Restart()
	for range 25 {
		if s.pass(time.Second); s.unroutedHost() != nil {
			t.Fatalf("%s has lost a route in the failover", s.unroutedHost().Hostname)
		}
	}
	failover = tableTraffic{messages: traffic.messages / hosts, bytes: traffic.bytes / hosts, hosts: traffic.hosts}
	t.Logf("%d hosts, failover: each router gets %d messages with %d bytes", hosts, failover.messages, failover.bytes)
	if failover.messages < 2 || failover.hosts > 0 {
		t.Errorf("the new master has sent %d messages with %d hosts", traffic.messages, traffic.hosts)
	}
	return update, failover
}

func compareFleets(t *testing.T, hosts int) {
	small, _ := measureFleet(t, 2*projectSize)
	large, failover := measureFleet(t, hosts)
	if 2*large.messages > 3*small.messages || 2*large.bytes > 3*small.bytes {
		t.Errorf("an update costs %+v in the large fleet, and %+v in the small one", large, small)
	}
	if failover.bytes > 20_000 {
		t.Errorf("a failover costs %d bytes for each router", failover.bytes)
	}
}

// The update of a project costs the same, however many other projects and hosts there are.
func TestHostPaysForItsOwnApps(t *testing.T) { compareFleets(t, 100) }

func TestTenThousandRouters(t *testing.T) {
	hosttest.Slow(t, "simulation")
	compareFleets(t, 10_000)
}
