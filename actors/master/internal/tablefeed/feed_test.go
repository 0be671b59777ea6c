package tablefeed

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/troupe-project/troupe/messages/routing"
)

var testRange = netip.MustParsePrefix(routing.AutoRanges[0])

const testHosts = 3

func host(n int) *routing.Host {
	return &routing.Host{AgentId: fmt.Sprint("a", n), Block: routing.Block(testRange, n).String()}
}

func member(on, n int, service string, groups ...string) *routing.Member {
	address := routing.MemberAddress(routing.Block(testRange, on), n).String()
	return &routing.Member{Address: address, AgentId: host(on).AgentId, Instance: address, Service: service, Groups: groups}
}

// partOf returns what a router in these groups must have.
func partOf(table *routing.Table, groups []string) *routing.Change {
	isRelated := func(other []string) bool { return routing.Reaches(groups, other) || routing.Reaches(other, groups) }
	lacks := func(service string) bool {
		return !isRelated(table.Services[service].GetGroups()) &&
			!slices.ContainsFunc(table.MembersOf(service), func(m *routing.Member) bool { return isRelated(m.Groups) })
	}
	part := table.Snapshot()
	part.Members = slices.DeleteFunc(part.Members, func(m *routing.Member) bool { return !isRelated(m.Groups) })
	part.Services = slices.DeleteFunc(part.Services, func(s *routing.Service) bool { return lacks(s.Id) })
	part.Endpoints = slices.DeleteFunc(part.Endpoints, func(e *routing.Endpoint) bool { return lacks(e.Service) })
	if len(table.Services) > 0 {
		part.HasServices = new(true)
	}
	return part
}

var someGroups = rapid.SliceOfN(rapid.SampledFrom([]string{"/", "/a", "/a/api", "/a/db", "/b"}), 1, 2)

func drawChange(t *rapid.T, table *routing.Table) *routing.Change {
	on, service := rapid.IntRange(0, testHosts-1).Draw(t, "host"), rapid.SampledFrom([]string{"/x", "/y"}).Draw(t, "service")
	m := member(on, rapid.IntRange(0, 1).Draw(t, "address"), service, someGroups.Draw(t, "groups")...)
	return rapid.SampledFrom([]*routing.Change{
		{Hosts: []*routing.Host{host(on)}, Members: []*routing.Member{m}},
		{Services: []*routing.Service{{Id: service, Groups: m.Groups}}},
		{Endpoints: []*routing.Endpoint{{Instance: m.Instance, Service: service, Ready: !table.Endpoints[m.Instance].GetReady()}}},
		{RemovedMembers: []string{m.Address}},
		{RemovedServices: []string{service}},
		{RemovedEndpoints: []string{m.Instance}},
		{RemovedHosts: []string{m.AgentId}},
		{AllMembersOf: []string{m.AgentId}},
		{AllServices: true},
	}).Draw(t, "change")
}

// After any changes of the table and of its groups, a router has exactly its part, and one of 0.4.0 the whole table.
func TestRoutersHaveTheirParts(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var feed Feed
		var source, partial, whole routing.Table
		var unsent routing.Pending
		change := func(next *routing.Change) { unsent.Add(next, source.Apply(next)) }
		change(&routing.Change{Range: testRange.String(), AllServices: true})
		feed.Publish(unsent.Take(&source))
		var groups []string
		feed.Subscribe("partial", groups)
		feed.SubscribeToAll("whole")
		partial.Apply(feed.Snapshot("partial", true))
		whole.Apply(feed.Snapshot("whole", true))
		for range 40 {
			change(drawChange(t, &source))
			switch rapid.IntRange(0, 5).Draw(t, "step") {
			case 0:
				continue
			case 1:
				groups = someGroups.Draw(t, "groups of the router")
				partial.Apply(feed.Subscribe("partial", groups))
			case 2:
				partial = routing.Table{}
				partial.Apply(feed.Snapshot("partial", true))
			}
			parts := feed.Publish(unsent.Take(&source))
			if partial.Apply(parts["partial"]); !proto.Equal(partial.Snapshot(), partOf(&source, groups)) {
				t.Fatalf("a router in %v has %v, want %v", groups, partial.Snapshot(), partOf(&source, groups))
			}
			if whole.Apply(parts["whole"]); !proto.Equal(whole.Snapshot(), source.Snapshot()) {
				t.Fatalf("an earlier router has %v, want %v", whole.Snapshot(), source.Snapshot())
			}
		}
	})
}

// A new master removes an entry only when its source has reported without it.
func TestFailoverKeepsUnreportedEntries(t *testing.T) {
	hosts := []*routing.Host{host(0), host(1), host(2)}
	for _, isPartial := range []bool{true, false} {
		var feed Feed
		var router routing.Table
		router.Apply(&routing.Change{
			Range: testRange.String(), Hosts: hosts, Services: []*routing.Service{{Id: "/a/db", Groups: []string{"/a"}}},
			Members: []*routing.Member{member(0, 0, "", "/a"), member(1, 0, "", "/a"), member(2, 0, "", "/a"), member(2, 1, "", "/a")},
		})
		expect := func(change *routing.Change, want string) {
			t.Helper()
			if touched := router.Apply(change); fmt.Sprint(touched.Members, touched.Services) != want {
				t.Errorf("partial: %t: %v changes %v, want %s", isPartial, change, touched, want)
			}
		}
		feed.Publish(&routing.Change{Range: testRange.String(), Hosts: hosts, AllMembersOf: []string{"a0"}})
		if feed.Subscribe("a0", []string{"/a"}); !isPartial {
			feed.SubscribeToAll("a0")
		}
		expect(feed.Snapshot("a0", false), "[10.108.0.2] []")
		expect(feed.Publish(&routing.Change{AllMembersOf: []string{"a2"}, Members: []*routing.Member{member(2, 1, "", "/a")}})["a0"], "[10.108.2.2] []")
		expect(feed.Publish(&routing.Change{AllServices: true})["a0"], "[] [/a/db]")
	}
}
