package allocator

import (
	"slices"

	"github.com/troupe-project/troupe/messages/resources"
)

// client is a framework in one of its roles. It receives offers, can suppress them, and refuses agents. It exists while
// the framework is subscribed to the role or holds resources in it.
type client struct {
	*claim
	// index is a small number, which is reused after the client is removed.
	index     int
	framework *framework
	role      *role

	subscribed, suppressed bool
	// active clients are in their role's line. clientRules contains the conditions.
	active bool

	// minimum contains sets of quantities, of which an offer must contain at least one; nil: no minimum. They are
	// stored by name, because frameworks can request any number of unknown resources.
	minimum []resources.Quantities
	// constraint contains the framework's offer constraints for this role; nil: none.
	constraint *constraint
	// portions contains what is left to offer, by agent ID; empty: no restriction. See portion.go.
	portions map[string]resources.Quantities
	// holdings is the number of agents on which the client holds resources, and filters the number of agents with a
	// filter of the client. They save unnecessary searches.
	holdings, filters int
	// remembered means that an agent may remember a refusal of the client. Refusals because of a filter can also be
	// remembered without it.
	remembered bool
}

// client returns or creates the framework's client for a role.
func (al *Allocator) client(f *framework, roleName string) *client {
	if c := f.client(roleName); c != nil {
		return c
	}
	r := al.role(roleName)
	c := &client{framework: f, role: r, minimum: al.minimum}
	c.claim = &claim{path: f.id, weight: 1, client: c}
	if n := len(al.freeIndices); n > 0 {
		c.index, al.freeIndices = al.freeIndices[n-1], al.freeIndices[:n-1]
		al.clients[c.index] = c
	} else {
		c.index = len(al.clients)
		al.clients = append(al.clients, c)
	}
	f.clients = append(f.clients, c)
	r.clients = append(r.clients, c)
	r.membersChanged(1)
	return c
}

// forgetClient removes the client if it is neither subscribed nor holds resources.
func (al *Allocator) forgetClient(c *client) {
	if c.subscribed || c.holdings > 0 {
		return
	}
	al.updateLine(c) // makes it inactive
	al.dropFiltersOf(c)
	al.forgetRefusalsOf(c)
	al.clients[c.index] = nil
	al.freeIndices = append(al.freeIndices, c.index)
	isClient := func(other *client) bool { return other == c }
	c.framework.clients = slices.DeleteFunc(c.framework.clients, isClient)
	c.role.clients = slices.DeleteFunc(c.role.clients, isClient)
	c.role.membersChanged(-1)
	al.forgetRole(c.role)
	if f := c.framework; !f.known && len(f.clients) == 0 {
		delete(al.frameworks, f.id)
	}
}

// updateLine adds the client to its line or removes it, according to its state.
func (al *Allocator) updateLine(c *client) {
	wants := stoppedBy(clientRules, al, &proposal{client: c}) == nil
	if wants == c.active {
		return
	}
	c.active = wants
	if wants {
		al.active.set(c.index)
		c.role.activeChanged(1)
		al.markAllDirty()
	} else {
		al.active.clear(c.index)
		c.role.activeChanged(-1)
	}
}

// forgetRefusalsOf removes the client's refusals from all agents.
func (al *Allocator) forgetRefusalsOf(c *client) {
	if !c.remembered && c.filters == 0 {
		return
	}
	c.remembered = false
	for _, a := range al.agents {
		a.refused.forget(c.index)
	}
	al.markAllDirty()
}
