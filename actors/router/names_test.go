package router

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/troupe-project/troupe/actors/actortest"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/routing"
)

// model is a scene with the wanted table. Each of two groups has the member db-0, the app web, and an app whose ID is too long for DNS.
type model struct {
	*scene
	clients    []*routing.Member
	containers map[string]*routing.Member  // by address; nil after their end
	services   map[string]*routing.Service // by address
	silent     string                      // the agent whose host doesn't answer
}

// Containers start and end, members get other instances, hosts fall silent and the router restarts, in any order.
func TestNamesAndAddressesAfterAnyChanges(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := &model{containers: map[string]*routing.Member{}, services: map[string]*routing.Service{}}
		for n, group := range []string{"/a", "/a/api", "/b", "/c"} {
			m.clients = append(m.clients, member(0, 100+n, "", group))
		}
		for _, group := range []string{"/a", "/b"} {
			for _, s := range []*routing.Service{{Id: "db-0", Hostname: "db-0"}, {Id: "web", Names: []string{"web", "alias"}}, {Id: strings.Repeat("x", 64)}} {
				s.Id, s.Groups, s.Number = group+"/"+s.Id, []string{group}, uint32(257+len(m.services))
				m.services[fmt.Sprint("10.215.193.", s.Number-256)] = s
			}
		}
		m.restart(t)
		t.Repeat(map[string]func(*rapid.T){
			"start": m.start, "end": m.end, "assign": m.assign, "restart": m.restart,
			"silence": func(t *rapid.T) { m.silent = rapid.SampledFrom([]string{"", "a1", "a2"}).Draw(t, "agent") },
			"": func(t *rapid.T) {
				m.checkEnded(t)
				m.answerProbes()
				for _, client := range m.clients {
					m.checkMemberName(t, client)
					m.checkReverseNames(t, client)
				}
			},
		})
	})
}

func drawContainer(t *rapid.T) *routing.Member {
	return member(rapid.IntRange(0, 2).Draw(t, "host"), rapid.IntRange(2, 3).Draw(t, "address"), "", rapid.SampledFrom([]string{"/a", "/b"}).Draw(t, "group"))
}

func (m *model) start(t *rapid.T) {
	c := drawContainer(t)
	c.Names, c.Withdrawn = routing.MemberNames(rapid.SampledFrom([]string{"db-0", "web", "alias", "plain", ""}).Draw(t, "name")), rapid.Bool().Draw(t, "withdrawn")
	m.containers[c.Address] = c
	m.apply(&routing.Change{Members: []*routing.Member{c}})
}

func (m *model) end(t *rapid.T) {
	address := drawContainer(t).Address
	m.containers[address] = nil
	m.apply(&routing.Change{RemovedMembers: []string{address}})
}

// assign gives a member an instance, which need not have a container. All other containers with its name are then former copies.
func (m *model) assign(t *rapid.T) {
	address := rapid.SampledFrom([]string{"10.215.193.1", "10.215.193.4"}).Draw(t, "member")
	s := m.services[address]
	m.services[address] = &routing.Service{Id: s.Id, Number: s.Number, Groups: s.Groups, Hostname: s.Hostname, Instance: drawContainer(t).Instance}
	m.apply(&routing.Change{Services: []*routing.Service{m.services[address]}})
}

// restart gives a new router the table of a new master, which doesn't know the containers of a silent host.
func (m *model) restart(*rapid.T) {
	change := &routing.Change{Members: slices.Clone(m.clients), Services: slices.Collect(maps.Values(m.services))}
	for address, c := range m.containers {
		if c == nil || c.AgentId == m.silent {
			m.containers[address] = nil
		} else {
			change.Members = append(change.Members, c)
		}
	}
	m.scene = newScene()
	m.apply(change)
}

func (m *model) answerProbes() {
	for range maxMisses + 1 {
		m.observe(m.Advance(time.Second))
		for n := 1; n <= 2; n++ {
			if fmt.Sprint("a", n) != m.silent {
				m.observe(m.Receive(kernelPID, &local.ProbeAnswered{Address: fmt.Sprintf("10.212.%d.1", n), Large: true}))
			}
		}
	}
}

func (m *model) query(client *routing.Member, name, address string) *local.NameResolved {
	return actortest.SentOf[*local.NameResolved](m.Receive(kernelPID, &local.ResolveName{Client: client.Address, Name: name, Address: address}))[0]
}

// checkMemberName checks that a member's name means its container, or else a virtual address that refuses connections.
func (m *model) checkMemberName(t *rapid.T, client *routing.Member) {
	var want []string
	for virtual, s := range m.services {
		if s.Hostname == "" || !routing.Reaches(client.Groups, s.Groups) {
			continue
		}
		var targets []string
		want = []string{virtual}
		if c := m.containers[s.Instance]; slices.Contains(c.GetNames(), "db-0") && c.Groups[0] == s.Groups[0] && c.AgentId != m.silent {
			want, targets = []string{c.Address}, []string{c.Address}
		}
		if got, exists := m.targets[virtual]; !exists || !slices.Equal(got, targets) {
			t.Fatalf("the virtual address of %s leads to %v, want %v", s.Id, got, targets)
		}
	}
	if got := m.query(client, "DB-0.", "").Addresses; !slices.Equal(got, want) {
		t.Fatalf("db-0 means %v for %v, want %v", got, client.Groups, want)
	}
}

// checkReverseNames checks that exactly the reachable addresses have a name, that it leads back, and that it is the usual one if possible.
func (m *model) checkReverseNames(t *rapid.T, client *routing.Member) {
	check := func(address, usual string, groups []string) {
		leadsBack := func(name string) bool { return slices.Contains(m.query(client, name+".", "").Addresses, address) }
		name := m.query(client, "", address).Name
		if !routing.Reaches(client.Groups, groups) {
			if name != "" || leadsBack(strings.ReplaceAll(address, ".", "-")+".address.mesos") {
				t.Fatalf("%v learns of %s, with the reverse name %q", client.Groups, address, name)
			}
		} else if !leadsBack(name) || len(name) > 63 || len(usual) < 64 && leadsBack(usual) && name != usual {
			t.Fatalf("%s (%s) has the reverse name %q for %v", address, usual, name, client.Groups)
		}
	}
	for address, c := range m.containers {
		check(address, strings.Join(c.GetNames(), ""), c.GetGroups())
	}
	for address, s := range m.services {
		check(address, routing.FullName(s.Id), s.Groups)
		for _, name := range s.Names {
			if got := m.query(client, name, "").Addresses; routing.Reaches(client.Groups, s.Groups) && !slices.Equal(got, []string{address}) {
				t.Fatalf("%s means %v for %v, want %s", name, got, client.Groups, address)
			}
		}
	}
}

// checkEnded checks that the kernel has a class for exactly the running containers, and no route to others. It refuses repeated packets to
// addresses without a class; see TestEndedContainersRefuse.
func (m *model) checkEnded(t *rapid.T) {
	targets := slices.Concat(slices.Collect(maps.Values(m.targets))...)
	for address, c := range m.containers {
		if (c == nil) != (m.classes[address] == 0) || c == nil && slices.Contains(targets, address) {
			t.Fatalf("%s has the container %v and the class %d, and the targets are %v", address, c, m.classes[address], targets)
		}
	}
}
