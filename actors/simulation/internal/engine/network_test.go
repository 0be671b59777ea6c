package engine

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/chronos"
	"github.com/troupe-project/troupe/actors/framework/marathon"
	chronospb "github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/wire"
)

const (
	checked = `"healthChecks": [{"protocol": "TCP", "port": 80, "intervalSeconds": 2, "timeoutSeconds": 1, "gracePeriodSeconds": 3600}]`
	spread  = `"constraints": [["hostname", "UNIQUE"]]`
)

func TestNamesInGroups(t *testing.T) {
	s := newScene(t, 2)
	for _, id := range []string{"/a/db", "/a/web", "/b/db", "/b/web", "/shop/api/web", "/top"} {
		s.run(id, 1, "", "")
	}
	s.run("/shop/db", 1, "", `"aliases": "Postgres,pg_1"`)
	s.run("/shop/front", 1, "", `"groups": "/shop,/proxy"`)
	s.run("/proxy/nginx", 1, "", "")
	s.run("/x/db", 1, "", `"groups": "backend"`)
	s.run("/x/web", 1, "", `"groups": "/x/backend"`)
	s.run("/y/web", 1, "", `"groups": "backend"`)

	jobs := s.addScheduler("chronos", func() framework.Scheduler { return chronos.New(chronos.Config{}) })
	s.pass(5 * time.Second)
	job := &chronospb.Job{
		Name: "backup", Command: "sleep 600", Schedule: "R1//PT1H", EnvironmentVariables: []*chronospb.Variable{{Name: "TROUPE_GROUP", Value: "/shop"}},
		Container: &chronospb.Container{Type: "MESOS", NetworkInfos: []*chronospb.NetworkInfo{{Name: routing.Name, Labels: []*chronospb.Parameter{
			{Key: routing.ServiceLabel, Value: "/shop/db"}, // A job can't pose as an instance.
		}}}},
	}
	ask[*chronospb.Refused](s, jobs.Node, frameworkName, &chronospb.PutJob{Job: proto.CloneOf(job)})
	job.Container.NetworkInfos[0].Labels = nil
	ask[*chronospb.Done](s, jobs.Node, frameworkName, &chronospb.PutJob{Job: job})
	s.pass(10 * time.Second)

	for _, c := range [][3]string{
		{"a_web", "db", "/a/db"}, {"b_web", "db", "/b/db"}, {"a_web", "db.b.marathon.vip.mesos", ""}, {"a_web", "db.a.marathon.vip.mesos", "/a/db"},
		{"shop_api_web", "db", "/shop/db"}, {"shop_db", "web", ""}, {"shop_db", "top", ""},
		{"shop_front", "postgres", "/shop/db"}, {"proxy_nginx", "front", "/shop/front"}, {"proxy_nginx", "db", ""},
		{"x_web", "db", "/x/db"}, {"y_web", "db", ""},
		{"ct:", "pg_1", "/shop/db"},
	} {
		if got := s.resolves(c[0], c[1]); got != c[2] {
			t.Errorf("%s resolves %s to %q, expected %q", c[0], c[1], got, c[2])
		}
	}
	if members := s.routerOf("/shop/db").table().MembersOf("/shop/db"); len(members) != 1 {
		t.Errorf("members of /shop/db: %v", members)
	}
	want := &pb.ServiceNames{Address: s.routerOf("/shop/db").virtual("/shop/db"), Names: []string{"db", "postgres", "pg_1", "db.shop.marathon.vip.mesos"}, Groups: []string{"/shop"}}
	if got := s.app("/shop/db").Names; !proto.Equal(got, want) {
		t.Errorf("names: %v, expected %v", got, want)
	}
}

// The release command of a new app reaches the apps of its group, but is not an instance.
func TestReleaseIsClient(t *testing.T) {
	s := newScene(t, 2)
	s.run("/shop/db", 1, "", "")
	s.put("/shop/web", `"release": {"cmd": "sleep 20"}`, "")
	s.pass(10 * time.Second)
	if h := s.routerOf("/shop/db"); s.resolves("shop_web", "db") != "/shop/db" || len(h.table().MembersOf("/shop/web")) > 0 {
		t.Errorf("during the release: %v", h.table().Snapshot())
	}
	s.awaitTargets("/shop/web", 1)
}

func TestInvalidNetworkLabels(t *testing.T) {
	s := newScene(t, 1)
	for labels, want := range map[string]string{ // any order: each is refused
		`"aliases": "my db"`: "invalid alias 'my db'", `"aliases": "db.shop.marathon.vip.mesos"`: "reserved", `"groups": "/sh op"`: "invalid group '/sh op'",
	} {
		if refused := ask[*pb.Refused](s, s.marathon.Node, frameworkName, s.definition("/db", "", labels)); !strings.Contains(refused.String(), want) {
			t.Errorf("%s: %v", labels, refused)
		}
	}
}

// The address of an app stays through a replacement, zero instances, and a restart of Marathon and the master.
func TestStableAddress(t *testing.T) {
	s := newScene(t, 3)
	s.runClients()
	s.run("/db", 3, `"instances": 3`, "")
	h := s.Agents[0]
	address, before := h.virtual("/db"), h.routesTo("/db")
	s.run("/db", 0, `"instances": 0`, "")
	s.marathon.Crash()
	s.Masters[0].Crash()
	s.marathon.Restart()
	s.Masters[0].Restart()
	s.pass(time.Minute)
	s.run("/db", 1, "", "")
	if h.virtual("/db") != address || slices.Contains(before, h.routesTo("/db")[0]) {
		t.Errorf("address %s with %v, after %s with %v", h.virtual("/db"), h.routesTo("/db"), address, before)
	}
	ask[*pb.AppsChanged](s, s.marathon.Node, frameworkName, &pb.ChangeApps{Changes: []*pb.AppChange{{App: &pb.App{Id: new("/db")}, Kind: pb.AppChange_DELETE}}})
	s.run("/new", 1, "", "")
	if h.virtual("/db") != "" || h.virtual("/new") == address {
		t.Errorf("after the deletion, /db has %q and /new %q", h.virtual("/db"), h.virtual("/new"))
	}
}

// Running instances get connections only while none is ready.
func TestReadyInstancesFirst(t *testing.T) {
	s := newScene(t, 2)
	s.runClients()
	s.unhealthy = func(string) bool { return true }
	s.run("/db", 3, `"instances": 3, `+checked, "")
	ready := s.app("/db").Tasks[1].GetId()
	s.unhealthy = func(task string) bool { return task != ready }
	s.await("a ready endpoint", time.Minute, func() bool { return s.app("/db").Healthy == 1 })
	s.pass(50 * time.Millisecond)
	for _, h := range s.Agents {
		if targets := h.routesTo("/db"); len(targets) != 1 || h.table().Members[targets[0]].Instance != ready {
			t.Errorf("%s routes to %v", h.Hostname, targets)
		}
	}
}

// During an update and a drain, every router always has a running target. The checker of the network verifies that an
// instance is withdrawn before its kill.
func TestUpdateAndDrainKeepTargets(t *testing.T) {
	s := newScene(t, 3)
	s.runClients()
	s.run("/web", 3, `"instances": 3, `+checked, "")
	replace := func(old []string) {
		t.Helper()
		s.await("the replacement", 20*time.Second, func() bool {
			members := (&networkChecker{cluster: s.Cluster}).members()
			for _, h := range s.Agents {
				if targets := h.routesTo("/web"); len(targets) == 0 || slices.ContainsFunc(targets, func(address string) bool { return members[address] == nil }) {
					t.Fatalf("%s routes to %v, but there are %v", h.Hostname, targets, members)
				}
			}
			return !slices.ContainsFunc(old, func(address string) bool { return members[address] != nil })
		})
		s.awaitTargets("/web", 3)
	}
	s.await("healthy instances", time.Minute, func() bool { return s.app("/web").Healthy == 3 })
	old := s.Agents[0].routesTo("/web")
	s.put("/web", `"instances": 3, "cmd": "echo 2; sleep infinity", `+checked, "")
	replace(old)

	old = s.Agents[0].routesTo("/web")[:1]
	ask[*local.CallAnswered](s, s.Leader(), "master", &local.HandleOperatorCall{Call: &masterv1.Call{
		Type: masterv1.Call_DRAIN_AGENT.Enum(), DrainAgent: &masterv1.Call_DrainAgent{AgentId: &mesos.AgentID{Value: new(s.hostOf(old[0]).Machine.AgentID())}},
	}})
	replace(old)
}

// The master pauses for 10 ms after Marathon has removed the endpoint, but not for the withdrawal that follows.
func TestWithdrawalSkipsThePause(t *testing.T) {
	s := newScene(t, 1)
	s.run("/web", 1, "", "")
	s.pass(time.Second)
	s.changes = nil
	s.put("/web", `"instances": 0`, "")
	s.pass(time.Second)
	if len(s.changes) < 2 || !s.changes[1].Confirm {
		t.Fatalf("changes %v", s.changes)
	}
	if waited := s.arrivals[s.changes[1].Number].Sub(s.arrivals[s.changes[0].Number]); waited > 7*time.Millisecond {
		t.Errorf("the withdrawal arrived after %v", waited)
	}
}

// A member doesn't wait for the pause after a change of services either, because its launch would wait too.
func TestMemberSkipsThePause(t *testing.T) {
	s := newScene(t, 1)
	s.run("/db", 1, "", "")
	shortest := time.Hour
	for n := range 30 { // In some rounds, the second service arrives just before the member of the first one.
		s.changes = nil
		s.World.Send(s.marathon.PID(frameworkName), s.definition(fmt.Sprint("/web-", n), "", ""))
		s.pass(time.Duration(n) * time.Millisecond)
		s.put(fmt.Sprint("/empty-", n), `"instances": 0`, "")
		s.pass(time.Second)
		at := slices.IndexFunc(s.changes, func(c *wire.ChangeTable) bool { return len(c.Change.Members) > 0 })
		shortest = min(shortest, s.arrivals[s.changes[at].Number].Sub(s.arrivals[s.changes[at-1].Number]))
	}
	if shortest > 7*time.Millisecond {
		t.Errorf("members arrived at least %v after the previous change", shortest)
	}
}

// A router that doesn't confirm delays a kill by two seconds.
func TestWithdrawalTimeout(t *testing.T) {
	s := newScene(t, 2, withFaults)
	s.runClients()
	s.run("/web", 1, "", "")
	h := s.hostOf(s.Agents[0].routesTo("/web")[0])
	s.other(h).Freeze()
	s.put("/web", `"instances": 0`, "")
	s.pass(routing.WithdrawalTimeout - 100*time.Millisecond)
	if len(h.Machine.Members()) != 2 || len(h.routesTo("/web")) != 0 {
		t.Fatalf("containers %v, routes %v", h.Machine.Members(), h.routesTo("/web"))
	}
	s.await("the kill", 300*time.Millisecond, func() bool { return len(h.Machine.Members()) == 1 })
}

// An instance that was replaced while its host was cut off gets no connection when the host returns.
func TestReplacedInstanceStaysOut(t *testing.T) {
	s := newScene(t, 2)
	s.run("/db", 1, `"cmd": "trap '' TERM; sleep infinity", "taskKillGracePeriodSeconds": 30`, "")
	old := s.routerOf("/db").routesTo("/db")[0]
	lost := s.hostOf(old)
	h := s.other(lost)
	for _, link := range s.linksToMasters(lost) {
		link.Part()
	}
	s.await("the replacement", 5*time.Minute, func() bool { return len(h.routesTo("/db")) == 1 && h.routesTo("/db")[0] != old })
	heal(s.linksToMasters(lost))
	s.await("the end of the old instance", 10*time.Minute, func() bool {
		if slices.Contains(h.routesTo("/db"), old) {
			t.Fatal("the old instance gets connections again")
		}
		return len(lost.Machine.Members()) == 0
	})
	if slices.Contains(lost.routesTo("/db"), old) {
		t.Errorf("the returned host routes to %v", lost.routesTo("/db"))
	}
}

// A new master doesn't remove the parts that Marathon and an agent have not sent to it yet.
func TestFailoverKeepsRoutes(t *testing.T) {
	s := newScene(t, 3)
	s.run("/db", 3, `"instances": 3, `+spread, "")
	h := s.Agents[0]
	before := h.routesTo("/db")
	s.marathon.Crash()
	for _, link := range s.linksToMasters(s.Agents[1]) {
		link.Part()
	}
	s.Masters[0].Crash()
	s.Agents[2].Crash()
	s.Masters[0].Restart()
	s.Agents[2].Restart()
	s.changes = nil
	for range 500 {
		if s.pass(100 * time.Millisecond); !slices.Equal(h.routesTo("/db"), before) {
			t.Fatalf("routes %v, expected %v", h.routesTo("/db"), before)
		}
	}
	if !slices.ContainsFunc(s.changes, (*wire.ChangeTable).GetFirst) {
		t.Error("the new master has sent no table")
	}
}

// Commands wait for the first report of a router, instead of refusing apps.
func TestNetworkIsStarting(t *testing.T) {
	s := newScene(t, 1)
	s.World.Send(s.Agents[0].PID(AgentName), &local.RouterChanged{})
	s.pass(time.Second)
	if n := s.network(); !n.Starting || n.Unavailable != "" {
		t.Errorf("before the first report: %v", n)
	}
	s.World.Send(s.Agents[0].PID("router"), &local.RouterChanged{Report: &routing.RouterReport{Unavailable: "no nftables"}})
	s.pass(time.Second)
	if n := s.network(); n.Starting || !strings.Contains(n.Unavailable, "no nftables") {
		t.Errorf("after the report: %v", n)
	}
}

func TestRangeAvoidsRoutes(t *testing.T) {
	s := newScene(t, 2)
	s.report(s.Agents[0], func(r *routing.RouterReport) { r.Routes = []string{"10.0.0.0/8", "172.16.0.0/12"} })
	s.put("/db", "", "")
	s.pass(time.Minute)
	if n := s.network(); !strings.Contains(n.Unavailable, "set --network_range") || s.app("/db").Running != 0 {
		t.Fatalf("with all ranges in use: %v", n)
	}
	s.report(s.Agents[0], func(r *routing.RouterReport) { r.Routes = []string{"0.0.0.0/1", "128.0.0.0/1", "10.109.3.0/24"} })
	s.awaitTargets("/db", 1)
	if got := s.network().Range; got != routing.AutoRanges[1] {
		t.Errorf("range %s", got)
	}
}

// Another --network_range replaces the instances, whose addresses are in the old one.
func TestRangeChanges(t *testing.T) {
	s := newScene(t, 2, withFaults)
	s.run("/db", 2, `"instances": 2`, "")
	s.Options.MasterConfig.NetworkRange = "10.48.0.0/12"
	s.Masters[0].Crash()
	s.Masters[0].Restart()
	s.await("instances in the new range", 2*time.Minute, func() bool {
		h := s.routerOf("/db")
		return h != nil && len(h.router.routes["10.63.192.1"]) == 2 && len((&networkChecker{cluster: s.Cluster}).members()) == 2
	})
	if targets := s.routerOf("/db").routesTo("/db"); !strings.HasPrefix(targets[0], "10.48.") || !strings.HasPrefix(targets[1], "10.48.") {
		t.Errorf("targets %v", targets)
	}
}

// Running instances keep their addresses if the registry is restored from a backup that is older than the network.
func TestRestoreOfOlderRegistry(t *testing.T) {
	s := newScene(t, 3)
	s.report(s.Agents[0], func(r *routing.RouterReport) { r.Routes = routing.AutoRanges[:1] })
	s.run("/db", 3, `"instances": 3, `+spread, "")
	s.report(s.Agents[0], func(*routing.RouterReport) {})
	before := s.network()
	s.Masters[0].Crash()
	s.Cluster.Put("network", &routing.Allocation{})
	s.Masters[0].Restart()
	s.pass(2 * time.Minute)
	if after := s.network(); !proto.Equal(after.Table, before.Table) {
		t.Errorf("table %v, expected %v", after.Table, before.Table)
	}
}

func TestFullBlock(t *testing.T) {
	s := newScene(t, 2)
	s.report(s.Agents[1], func(r *routing.RouterReport) { r.Unavailable = "the kernel has no nftables" })
	s.put("/web", `"instances": 260`, "")
	s.pass(time.Minute)
	queue := ask[*pb.QueueFound](s, s.marathon.Node, frameworkName, &pb.FindQueue{}).Items
	if web := s.app("/web"); web.Running != routing.MaxMembers || web.LastFailure != nil || len(queue) != 1 || !strings.Contains(queue[0].String(), "NoRouter") {
		t.Fatalf("%d instances, failure %v, queue %v", web.Running, web.LastFailure, queue)
	}
	if text := s.network().String(); !strings.Contains(text, "all its 253 addresses are in use") || !strings.Contains(text, "can't run a router: the kernel has no nftables") {
		t.Errorf("agents: %v", s.network().Agents)
	}
	s.report(s.Agents[1], func(*routing.RouterReport) {})
	s.awaitTargets("/web", 260)

	// A further instance is a small change, however large the table is.
	s.changes = nil
	s.run("/web", 261, `"instances": 261`, "")
	for _, change := range s.changes {
		if size := proto.Size(change); size > 300 {
			t.Errorf("a change has %d bytes", size)
		}
	}
}

// An idle Marathon rarely asks for the agents that accept members. A task doesn't wait for its next request.
func TestIdleMembership(t *testing.T) {
	s := newScene(t, 2)
	s.run("/db", 1, spread, "")
	free := s.other(s.hostOf(s.routerOf("/db").routesTo("/db")[0]))
	s.report(free, func(r *routing.RouterReport) { r.Unavailable = "the kernel has no nftables" })
	s.pass(20 * time.Second)
	s.joins = 0
	if s.pass(time.Minute); s.joins > 4 {
		t.Errorf("%d requests in a minute", s.joins)
	}
	s.joins = 0
	s.await("the next request", time.Minute, func() bool { return s.joins > 0 })
	s.report(free, func(*routing.RouterReport) {})
	s.put("/db", `"instances": 2, `+spread, "")
	s.await("an instance on the second agent", 5*time.Second, func() bool { return s.app("/db").Running >= 2 })
}

// A revoked host stays out of the table although its agent remains connected, until it authenticates again.
func TestRevokedHost(t *testing.T) {
	s := newScene(t, 2)
	s.run("/db", 2, `"instances": 2, `+spread, "")
	h, revoked := s.Agents[0], s.Agents[1]
	id := revoked.Machine.AgentID()
	block := h.table().Hosts.Get(id).Block
	ask[*local.CallAnswered](s, s.Leader(), "master", &local.CloseTunnel{Hostname: revoked.Hostname})
	s.report(revoked, func(r *routing.RouterReport) { r.PublicKey[0]++ })
	if h.table().Hosts.Get(id) != nil || len(h.routesTo("/db")) != 1 {
		t.Fatalf("hosts %v, routes %v", h.table().Hosts, h.routesTo("/db"))
	}
	revoked.Crash()
	s.Masters[0].Crash()
	s.Masters[0].Restart()
	if s.pass(40 * time.Second); h.table().Hosts.Get(id) != nil {
		t.Fatal("the host is back after a failover")
	}
	revoked.Restart()
	if s.awaitTargets("/db", 2); h.table().Hosts.Get(id).GetBlock() != block {
		t.Errorf("host %v, expected the block %s", h.table().Hosts.Get(id), block)
	}
}

// Without the flag, or with a CNI network of that name, tasks are launched as before, and nothing is stored or routed.
func TestOrdinaryNetworkNamedTroupe(t *testing.T) {
	for name, prepare := range map[string]func(*scene){ // any order: each has its own cluster
		"no flag": func(s *scene) {
			s.Options.Network = false
			s.Masters[0].Crash()
			s.Masters[0].Restart()
			s.pass(time.Minute)
		},
		"CNI": func(s *scene) { s.report(s.Agents[0], func(r *routing.RouterReport) { r.Cni = true }) },
	} {
		s := newScene(t, 2, func(o *Options) { o.MasterConfig = nil })
		prepare(s)
		s.put("/db", `"instances": 2, `+spread, "")
		s.pass(time.Minute)
		registry := ask[*local.RegistryShown](s, s.Leader(), "registrar", &local.ShowRegistry{}).Registry
		if db := s.app("/db"); db.Running != 2 || db.Names != nil || len(s.changes) > 0 || registry.Network != nil || len(s.Agents[1].Machine.Members()) > 0 {
			t.Errorf("%s: %v, %d changes, stored %v", name, db, len(s.changes), registry.Network)
		}
	}
}

func TestWhoMayJoin(t *testing.T) {
	s := newScene(t, 1, func(o *Options) { o.MasterConfig.ServicePrincipals = []string{"marathon", "second"} })
	s.run("/db", 1, "", "")
	for _, name := range []string{"stranger", "second"} { // The second one may not replace the services.
		other := s.addScheduler(name, func() framework.Scheduler { return marathon.New(marathon.Config{}) })
		s.pass(5 * time.Second)
		ask[*pb.AppsChanged](s, other.Node, frameworkName, s.definition("/intruder", "", ""))
		s.pass(time.Minute)
		if h := s.Agents[0]; len(h.Machine.Members()) != 1 || len(h.routesTo("/db")) != 1 || h.virtual("/intruder") != "" {
			t.Errorf("with %s: %v", name, h.table().Snapshot())
		}
	}
}

// plainScheduler launches two named tasks on the network with its first offer, and kills the second one at once.
type plainScheduler struct{ statuses map[string]*mesos.TaskStatus }

func (p *plainScheduler) Offers(s *framework.Session, offers []*mesos.Offer) {
	var tasks []*mesos.TaskInfo
	for _, name := range []string{"kept", "killed"} {
		task := framework.Command(name, "sleep infinity", "cpus:0.1;mem:32")
		task.Container = &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum(), NetworkInfos: []*mesos.NetworkInfo{{Name: new(routing.Name)}}}
		task.Discovery = &mesos.DiscoveryInfo{Visibility: mesos.DiscoveryInfo_FRAMEWORK.Enum(), Name: &name}
		tasks = append(tasks, task)
	}
	s.Suppress()
	s.Launch(offers[0], tasks...)
	s.Kill("killed")
	s.Decline(offers[1:]...)
}

func (p *plainScheduler) Update(_ *framework.Session, status *mesos.TaskStatus) {
	p.statuses[status.GetTaskId().GetValue()] = status
}

func (s *scene) runPlainScheduler() map[string]*mesos.TaskStatus {
	p := &plainScheduler{map[string]*mesos.TaskStatus{}}
	s.addScheduler("plain", func() framework.Scheduler { return p })
	s.pass(20 * time.Second)
	return p.statuses
}

// The framework's credential is unlimited, so it need not be a service.
func TestFirstTaskStartsNetwork(t *testing.T) {
	s := newScene(t, 2, func(o *Options) { o.MasterConfig.ServicePrincipals = []string{"marathon"} })
	statuses := s.runPlainScheduler()
	if statuses["kept"].GetState() != mesos.TaskState_TASK_RUNNING || statuses["killed"].GetState() != mesos.TaskState_TASK_KILLED {
		t.Fatal(statuses)
	}
	h := s.hostOf(s.network().Table.Members[0].Address)
	if table := h.table(); len(table.Members) != 1 || len(table.ResolveMembers([]string{"/"}, "kept")) != 1 {
		t.Errorf("the table of %s: %v", h.Hostname, table.Snapshot())
	}
}
