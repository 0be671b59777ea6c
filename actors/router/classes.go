package router

import (
	"maps"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/routing"
)

// classes reduces the rule for groups to two lookups per connection. Members with the same groups form a class, and the
// kernel has the pairs of classes that may connect. A new member of an existing class is thus one new entry.
type classes struct {
	all ordered.Map[uint32, *class]
	// numbers contains the number of each class by its groups; see classKey.
	numbers map[string]uint32
	last    uint32
	// onThisHost contains the classes with members on this host. Each permit has at least one of them.
	onThisHost ordered.Map[uint32, bool]
	permits    map[permit]bool
	members    map[string]membership // by address
}

type class struct {
	groups []string
	// hosts contains the number of members by agent ID.
	hosts map[string]int
	// permits is the number of permits that name this class.
	permits int
}

type permit struct{ client, target uint32 }

type membership struct {
	class   uint32
	agentID string
}

func newClasses() classes {
	return classes{numbers: map[string]uint32{}, permits: map[permit]bool{}, members: map[string]membership{}}
}

func classKey(groups []string) string { return strings.Join(slices.Sorted(slices.Values(groups)), ",") }

// update adds the effects of a changed member to a change. member is nil if it was removed.
func (c *classes) update(change *local.ChangeKernel, address string, member *routing.Member, self string) {
	before, after := c.members[address], membership{}
	if delete(c.members, address); member != nil {
		after = membership{c.numberOf(member.Groups), member.AgentId}
		c.members[address] = after
	}
	if before == after {
		return
	}
	change.Classes = append(change.Classes, &local.AddressClass{Address: address, Class: after.class})
	c.count(change, after, 1, self)
	c.count(change, before, -1, self)
}

// numberOf returns the number of a class, which it creates if necessary.
func (c *classes) numberOf(groups []string) uint32 {
	key := classKey(groups)
	if c.numbers[key] == 0 {
		c.last++
		c.numbers[key] = c.last
		c.all.Set(c.last, &class{groups: groups, hosts: map[string]int{}})
	}
	return c.numbers[key]
}

// count adds or removes a member. Permits change only with the first and last member of a class, in all or on this host.
func (c *classes) count(change *local.ChangeKernel, m membership, difference int, self string) {
	changed := c.all.Get(m.class)
	if changed == nil {
		return
	}
	isNew := len(changed.hosts) == 0
	if changed.hosts[m.agentID] += difference; changed.hosts[m.agentID] == 0 {
		delete(changed.hosts, m.agentID)
	}
	switch isHere := changed.hosts[self] > 0; {
	case isHere != c.onThisHost.Has(m.class):
		if c.onThisHost.Delete(m.class); isHere {
			c.onThisHost.Set(m.class, true)
		}
		for other := range c.all.All() {
			c.updatePermits(change, m.class, other)
		}
	case isNew || len(changed.hosts) == 0:
		for other := range c.onThisHost.All() {
			c.updatePermits(change, m.class, other)
		}
	}
	if len(changed.hosts) == 0 {
		c.all.Delete(m.class)
		delete(c.numbers, classKey(changed.groups))
	}
}

// updatePermits adds or removes the permits between two classes, in both directions.
func (c *classes) updatePermits(change *local.ChangeKernel, a, b uint32) {
	for _, p := range []permit{{a, b}, {b, a}} {
		client, target := c.all.Get(p.client), c.all.Get(p.target)
		wanted := (c.onThisHost.Has(a) || c.onThisHost.Has(b)) && len(client.hosts) > 0 && len(target.hosts) > 0 &&
			routing.Reaches(client.groups, target.groups)
		if wanted == c.permits[p] {
			continue
		}
		difference := -1
		if delete(c.permits, p); wanted {
			c.permits[p], difference = true, 1
		}
		client.permits += difference
		target.permits += difference
		change.Permits = append(change.Permits, &local.ClassPermit{Client: p.client, Target: p.target, Removed: !wanted})
	}
}

// isRelated reports whether a member can exchange packets with those of this host.
func (c *classes) isRelated(address string) bool {
	one := c.all.Get(c.members[address].class)
	return one != nil && one.permits > 0
}

// relatedHosts returns the sorted IDs of the agents whose members can exchange packets with those of this host.
func (c *classes) relatedHosts() []string {
	related := map[string]int{}
	for one := range c.all.Values() {
		if one.permits > 0 {
			maps.Copy(related, one.hosts)
		}
	}
	return slices.Sorted(maps.Keys(related))
}
