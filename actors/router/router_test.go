package router

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/actortest"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/routing"
)

var agentPID, kernelPID = actors.PID{Name: "agent", Address: "host:1"}, actors.PID{Name: "kernel", Address: "host:1"}

// scene is a router on the first of three hosts, and the state of its kernel.
type scene struct {
	*actortest.Runtime
	classes map[string]uint32
	permits map[permit]bool
	targets map[string][]string
	hosts   []*routing.Host
	report  *routing.RouterReport
}

func newScene() *scene {
	router := New(&local.RouterConfig{AgentPid: agentPID.Text(), KernelPid: kernelPID.Text()})
	s := &scene{Runtime: actortest.New(actors.PID{Name: "router", Address: "host:1"}, router)}
	s.Start()
	s.Receive(kernelPID, &local.RouterChanged{Report: &routing.RouterReport{Mtu: 1280}})
	change := &routing.Change{Range: "10.212.0.0/14"}
	for n := range 3 {
		change.Hosts = append(change.Hosts, &routing.Host{AgentId: fmt.Sprint("a", n), Block: fmt.Sprintf("10.212.%d.0/24", n), PublicKey: []byte{byte(n)}})
	}
	s.apply(change)
	return s
}

func (s *scene) apply(change *routing.Change) actortest.Effects {
	return s.observe(s.Receive(agentPID, &local.ApplyTable{AgentId: "a0", Change: change}))
}

func (s *scene) observe(effects actortest.Effects) actortest.Effects {
	for _, changed := range actortest.SentOf[*local.RouterChanged](effects) {
		s.report = changed.Report
	}
	for _, change := range actortest.SentOf[*local.ChangeKernel](effects) {
		if change.All {
			s.classes, s.permits, s.targets = map[string]uint32{}, map[permit]bool{}, map[string][]string{}
		}
		if change.Tunnel != nil {
			s.hosts = change.Tunnel.Hosts
		}
		for _, c := range change.Classes {
			if s.classes[c.Address] = c.Class; c.Class == 0 {
				delete(s.classes, c.Address)
			}
		}
		for _, p := range change.Permits {
			if s.permits[permit{p.Client, p.Target}] = true; p.Removed {
				delete(s.permits, permit{p.Client, p.Target})
			}
		}
		for _, service := range change.Services {
			if s.targets[service.Address] = service.Targets; service.Removed {
				delete(s.targets, service.Address)
			}
		}
	}
	return effects
}

func member(host, n int, service string, groups ...string) *routing.Member {
	address := fmt.Sprintf("10.212.%d.%d", host, n)
	return &routing.Member{Address: address, AgentId: fmt.Sprint("a", host), Instance: address, Service: service, Groups: groups}
}

// app returns the change that adds a service with ready members.
func app(id string, number uint32, members ...*routing.Member) *routing.Change {
	group, name := id[:strings.LastIndex(id, "/")], id[strings.LastIndex(id, "/")+1:]
	change := &routing.Change{Members: members, Services: []*routing.Service{{Id: id, Number: number, Names: []string{name, name + "-alias"}, Groups: []string{group}}}}
	for _, m := range members {
		m.Service, m.Groups = id, []string{group}
		change.Endpoints = append(change.Endpoints, &routing.Endpoint{Instance: m.Instance, Service: id, Ready: true})
	}
	return change
}

// After any changes, the kernel permits exactly the connections of this host that the groups allow, and keeps nothing else.
func TestPermitsFollowGroups(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s, members := newScene(), map[string]*routing.Member{}
		groups := rapid.SliceOfN(rapid.SampledFrom([]string{"/", "/a", "/a/api", "/b"}), 0, 2)
		for range 20 {
			m := member(rapid.IntRange(0, 2).Draw(t, "host"), rapid.IntRange(2, 4).Draw(t, "address"), "", groups.Draw(t, "groups")...)
			if delete(members, m.Address); rapid.Bool().Draw(t, "removed") {
				s.apply(&routing.Change{RemovedMembers: []string{m.Address}})
			} else {
				members[m.Address] = m
				s.apply(&routing.Change{Members: []*routing.Member{m}})
			}
			needed := map[permit]bool{}
			for _, client := range members {
				for _, target := range members {
					p, reaches := permit{s.classes[client.Address], s.classes[target.Address]}, routing.Reaches(client.Groups, target.Groups)
					if s.permits[p] && !reaches {
						t.Fatalf("%v can reach %v", client, target)
					}
					if reaches && (client.AgentId == "a0" || target.AgentId == "a0") {
						needed[p] = true
					}
				}
			}
			if !maps.Equal(needed, s.permits) || len(s.classes) != len(members) {
				t.Fatalf("the kernel has %v and %v, want %v for %v", s.classes, s.permits, needed, members)
			}
		}
	})
}

func TestFailedHostsAreSkipped(t *testing.T) {
	s := newScene()
	s.apply(&routing.Change{Members: []*routing.Member{member(0, 2, "", "/shop")}})
	s.apply(app("/shop/db", 1, member(1, 2, ""), member(2, 2, "")))
	rounds := func(n int, answers ...*local.ProbeAnswered) {
		for range n {
			s.observe(s.Advance(time.Second))
			for _, answer := range answers {
				s.observe(s.Receive(kernelPID, answer))
			}
		}
	}
	expect := func(want string) {
		t.Helper()
		got := fmt.Sprint(s.targets["10.215.192.1"])
		for _, failed := range s.report.GetFailedProbes() {
			got += fmt.Sprint(" ", failed.AgentId, " only large: ", failed.OnlyLarge)
		}
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	first := &local.ProbeAnswered{Address: "10.212.1.1", Large: true}
	rounds(3, first)
	expect("[10.212.1.2 10.212.2.2]")
	rounds(1, first)
	expect("[10.212.1.2] a2 only large: false")
	rounds(1, first, &local.ProbeAnswered{Address: "10.212.2.1"})
	expect("[10.212.1.2 10.212.2.2]")
	rounds(4, first, &local.ProbeAnswered{Address: "10.212.2.1"})
	expect("[10.212.1.2 10.212.2.2] a2 only large: true")
	rounds(4)
	expect("[10.212.1.2 10.212.2.2] a1 only large: false a2 only large: false")
	s.apply(&routing.Change{RemovedMembers: []string{"10.212.0.2"}})
	rounds(1)
	expect("[10.212.1.2 10.212.2.2]")
}

// An instance is lost if it was given up and its host doesn't answer, in either order.
func TestLostMembers(t *testing.T) {
	s := newScene()
	s.apply(app("/shop/db", 1, member(0, 2, ""), member(1, 2, ""), member(1, 3, ""), member(1, 4, "")))
	expect := func(effects actortest.Effects, want ...string) {
		t.Helper()
		var lost []string
		for _, change := range actortest.SentOf[*local.ChangeKernel](effects) {
			lost = append(lost, change.LostMembers...)
		}
		if fmt.Sprint(lost) != fmt.Sprint(want) {
			t.Errorf("lost members: %v, want %v", lost, want)
		}
	}
	expect(s.apply(&routing.Change{RemovedEndpoints: []string{"10.212.1.2"}}))
	for range maxMisses {
		expect(s.Advance(time.Second))
	}
	expect(s.Advance(time.Second), "10.212.1.2")
	expect(s.apply(&routing.Change{RemovedEndpoints: []string{"10.212.1.3"}}), "10.212.1.2", "10.212.1.3")
}

// The connections of a removed member end, unless it may only have left the router's part of the table.
func TestOnlyRelatedMembersAreReset(t *testing.T) {
	s := newScene()
	s.apply(app("/shop/web", 1, member(0, 2, ""), member(1, 2, ""), member(1, 3, "")))
	for _, step := range [][2]string{{"10.212.1.2", "[10.212.1.2]"}, {"10.212.0.2", "[10.212.0.2]"}, {"10.212.1.3", "[]"}} {
		change := actortest.SentOf[*local.ChangeKernel](s.apply(&routing.Change{RemovedMembers: step[:1]}))[0]
		if fmt.Sprint(change.LostMembers) != step[1] {
			t.Errorf("the removal of %s resets %v", step[0], change.LostMembers)
		}
	}
}

// The change that admits the successor of a member also removes the former task, whose host may be unable to stop it.
func TestReplacedWriterIsCutOff(t *testing.T) {
	s := newScene()
	writer := func(host int, decision uint64) *routing.Change {
		m := member(host, 2, "", "/shop")
		m.Names, m.Volumes = []string{"db-1"}, []*routing.WrittenVolume{{Name: "/shop/db-1", Decision: decision}}
		return &routing.Change{Members: []*routing.Member{m}}
	}
	s.apply(&routing.Change{Members: []*routing.Member{member(0, 2, "", "/shop")}})
	s.apply(writer(1, 1))
	for _, change := range []*routing.Change{writer(2, 2), writer(1, 1)} { // Its agent returns.
		s.apply(change)
		resolved := actortest.SentOf[*local.NameResolved](s.Receive(kernelPID, &local.ResolveName{Client: "10.212.0.2", Name: "db-1."}))[0]
		if s.classes["10.212.1.2"] != 0 || s.classes["10.212.2.2"] == 0 || !slices.Equal(resolved.Addresses, []string{"10.212.2.2"}) {
			t.Errorf("the kernel admits %v, and the name means %v", s.classes, resolved.Addresses)
		}
	}
}

func TestNames(t *testing.T) {
	s := newScene()
	s.apply(app("/a/db", 1, member(0, 2, ""), member(1, 2, "")))
	s.apply(app("/b/db", 2))
	s.apply(&routing.Change{Members: []*routing.Member{member(0, 3, "", "/a/api"), member(0, 4, "", "/b"), member(0, 5, "", "/c")}})
	for _, row := range [][3]string{
		{"10.212.0.3", "DB.", "[10.215.192.1]"},
		{"10.212.0.3", "db-alias.", "[10.215.192.1]"},
		{"10.212.0.4", "db.", "[10.215.192.2]"},
		{"10.212.0.5", "db.", "foreign"},
		{"10.212.0.9", "db.", "foreign"},
		{"10.212.0.2", "db.", "[10.212.0.2]"},
		{"10.212.0.2", "db.a.marathon.vip.mesos.", "[10.215.192.1]"},
		{"10.212.0.2", "no.marathon.vip.mesos.", "[]"},
		{"10.212.0.3", "db.a.marathon.mesos.", "[10.212.0.2 10.212.1.2]"},
		{"10.212.0.4", "db.a.marathon.vip.mesos.", "[]"},
		{"10.212.0.4", "db.a.marathon.mesos.", "foreign"},
		{"10.212.0.3", "other.marathon.mesos.", "foreign"},
	} {
		resolved := actortest.SentOf[*local.NameResolved](s.Receive(kernelPID, &local.ResolveName{Client: row[0], Name: row[1]}))[0]
		got := fmt.Sprint(resolved.Addresses)
		if resolved.Foreign {
			got = "foreign"
		}
		if got != row[2] {
			t.Errorf("%s asks for %s: %s, want %s", row[0], row[1], got, row[2])
		}
	}
}

// Two projects have a service db in one network. The apps and jobs of each project reach their own.
func TestOwnServiceWinsItsName(t *testing.T) {
	s := newScene()
	for n, id := range []string{"/preview/db", "/shop/db"} {
		change := app(id, uint32(n+1))
		change.Services[0].Groups = []string{"/shared"}
		s.apply(change)
	}
	job := member(0, 4, "", "/shared")
	job.DefinitionGroup = "/shop"
	s.apply(&routing.Change{Members: []*routing.Member{
		member(0, 2, "/shop/web", "/shared"), member(0, 3, "/preview/web", "/shared"), job, member(0, 5, "/shop/other", "/shop"),
	}})
	for client, want := range map[string]string{
		"10.212.0.2": "[10.215.192.2]", "10.212.0.3": "[10.215.192.1]", "10.212.0.4": "[10.215.192.2]", "10.212.0.5": "[]",
	} {
		for _, name := range []string{"db.", "db-alias."} {
			resolved := actortest.SentOf[*local.NameResolved](s.Receive(kernelPID, &local.ResolveName{Client: client, Name: name}))[0]
			if got := fmt.Sprint(resolved.Addresses); got != want {
				t.Errorf("%s asks for %s: %s, want %s", client, name, got, want)
			}
		}
	}
}

func TestNamesOfMembers(t *testing.T) {
	s := newScene()
	named := func(n int, group string, names ...string) *routing.Member {
		m := member(0, n, "", group)
		m.Names = routing.MemberNames(names...)
		return m
	}
	s.apply(app("/a/db", 1))
	s.apply(&routing.Change{Members: []*routing.Member{
		named(2, "/a", "Host-2", "worker"), named(3, "/a", "host-3", "worker"), named(4, "/a/dev", "db", "worker"),
		named(5, "/b", "not a name", "leader.mesos"), named(6, "/a", "ended"),
	}})
	s.apply(&routing.Change{RemovedMembers: []string{"10.212.0.6"}})
	for _, row := range []struct{ client, name, address, want string }{
		{client: "10.212.0.3", name: "HOST-2.", want: "10.212.0.2"},
		{client: "10.212.0.4", name: "host-2.", want: "10.212.0.2"},
		{client: "10.212.0.5", name: "host-2.", want: "foreign"},
		{client: "10.212.0.3", name: "worker.", want: "10.212.0.2 10.212.0.3"},
		{client: "10.212.0.4", name: "worker.", want: "10.212.0.4"},
		{client: "10.212.0.4", name: "db.", want: "10.215.192.1"},
		{client: "10.212.0.5", name: "leader.mesos.", want: "foreign"},
		{client: "10.212.0.3", name: "ended.", want: "foreign"},
		{client: "10.212.0.3", address: "10.212.0.2", want: "host-2"},
		{client: "10.212.0.5", address: "10.212.0.2"},
		{client: "10.212.0.5", address: "10.212.0.5", want: "10-212-0-5.address.mesos"},
		{client: "10.212.0.3", address: "10.212.0.6"},
	} {
		resolved := actortest.SentOf[*local.NameResolved](s.Receive(kernelPID, &local.ResolveName{Client: row.client, Name: row.name, Address: row.address}))[0]
		got := strings.Join(resolved.Addresses, " ") + resolved.Name
		if resolved.Foreign {
			got = "foreign"
		}
		if got != row.want {
			t.Errorf("%+v: got %q", row, got)
		}
	}
}

func TestAddressPassesToAnotherService(t *testing.T) {
	s := newScene()
	s.apply(app("/shop/z", 1, member(1, 2, "")))
	replacement := app("/shop/a", 1, member(1, 3, ""))
	replacement.RemovedServices = []string{"/shop/z"}
	if s.apply(replacement); !slices.Equal(s.targets["10.215.192.1"], []string{"10.212.1.3"}) {
		t.Errorf("targets: %v", s.targets)
	}
}

func TestRemovedHostsAreNoPeers(t *testing.T) {
	s := newScene()
	if s.apply(&routing.Change{RemovedHosts: []string{"a1"}}); len(s.hosts) != 2 || s.hosts[1].Block != "10.212.2.0/24" {
		t.Errorf("peers: %v", s.hosts)
	}
	if s.apply(&routing.Change{RemovedHosts: []string{"a0"}}); len(s.hosts) != 0 {
		t.Errorf("peers of a removed host: %v", s.hosts)
	}
}

func TestChangeConcernsOnlyItsService(t *testing.T) {
	s := newScene()
	for n := range 200 {
		s.apply(app(fmt.Sprintf("/g%d/db", n), uint32(n+1), member(0, n+2, ""), member(1, n+2, "")))
	}
	change := actortest.SentOf[*local.ChangeKernel](s.apply(app("/g7/db", 8, member(2, 2, ""))))[0]
	if change.All || change.Tunnel != nil || len(change.Classes) != 1 || len(change.Permits) != 0 || len(change.Services) != 1 {
		t.Errorf("change: %v", change)
	}
}
