package marathon

import (
	"cmp"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

// The role of an app is the framework's default role or that of its group, which is the name of the top-level group.
// The framework subscribes with all roles in use, and requests offers for a role only while one of its apps is waiting.

// role is a role with which the framework is subscribed.
type role struct {
	waiting    ordered.Map[string, bool] // apps that can use offers
	releases   int                       // number of reservations to remove
	volumes    int                       // number of named volumes to create or resize
	more       bool                      // more apps are waiting than at the last request for offers
	suppressed bool
	watched    bool // The inventory needs its offers.
	// silentChecks counts the checks for problems since the role's last offer or REVIVE.
	silentChecks int
	// ranks contains the waiting apps whose rank is not 0. ranked contains their IDs, highest rank first; nil after a change.
	ranks  ordered.Map[string, int32]
	ranked []string
	extras ordered.Map[string, *demand] // demands other than the queues of apps, by key
}

// rank orders the waiting apps by priority. Among equals, an app with everyAgent comes first, because it has no choice
// of agents.
func (a *app) rank() int32 { return 2*a.priority() + int32(values.CountTrue(a.coverage != nil)) }

func (r *role) enqueue(a *app) {
	r.waiting.Set(a.id(), true)
	r.setRank(a.id(), a.rank())
}

func (r *role) dequeue(id string) {
	r.waiting.Delete(id)
	r.setRank(id, 0)
}

func (r *role) setRank(id string, rank int32) {
	switch {
	case r.ranks.Get(id) == rank:
		return
	case rank == 0:
		r.ranks.Delete(id)
	default:
		r.ranks.Set(id, rank)
	}
	r.ranked = nil
}

// byRank iterates over the IDs of the waiting apps in the order in which they get offers. The loop may dequeue them.
func (r *role) byRank(yield func(id string) bool) {
	if r.ranked == nil && r.ranks.Len() > 0 {
		for id := range r.ranks.All() {
			r.ranked = append(r.ranked, id)
		}
		slices.SortStableFunc(r.ranked, func(a, b string) int { return cmp.Compare(r.ranks.Get(b), r.ranks.Get(a)) })
	}
	rest := r.ranked
	for ; len(rest) > 0 && r.ranks.Get(rest[0]) > 0; rest = rest[1:] {
		if !yield(rest[0]) {
			return
		}
	}
	for id := range r.waiting.All() {
		if !r.ranks.Has(id) && !yield(id) {
			return
		}
	}
	slices.Values(rest)(yield)
}

func (m *Marathon) hasWaitingApps() bool {
	for _, r := range m.roles.All() {
		if r.waiting.Len() > 0 {
			return true
		}
	}
	return false
}

// enforced reports whether new apps in a top-level group must have its role.
func (m *Marathon) enforced(group string, groups map[string]*pb.GroupRecord) bool {
	if record := groups["/"+group]; record != nil {
		return record.EnforceRole
	}
	return m.config.EnforceNewGroups && !m.hasGroup("/"+group)
}

// newRole returns the default role of an app.
func (m *Marathon) newRole(id string, groups map[string]*pb.GroupRecord) string {
	if group := definition.GroupRole(id); group != "" && m.enforced(group, groups) {
		return group
	}
	return m.config.Role
}

// checkRole rejects roles that are not allowed for an app's group. An existing role can be kept.
func (m *Marathon) checkRole(p *refusal.Problems, c definition.Change, groups map[string]*pb.GroupRecord, force bool) {
	group, a := definition.GroupRole(c.ID), c.After
	var possible []string
	if group == "" || !m.enforced(group, groups) {
		possible = append(possible, m.config.Role)
		if role := definition.VolumeRole(m.config.Role); definition.Resident(a) && role != m.config.Role {
			possible = append(possible, role)
		}
	}
	for _, other := range []string{group, c.Before.GetRole()} {
		if other != "" && !slices.Contains(possible, other) {
			possible = append(possible, other)
		}
	}
	if !slices.Contains(possible, a.GetRole()) {
		p.Add("/role", "got %s, expected one of: [%s]", a.GetRole(), strings.Join(possible, ", "))
	}
	if c.Before != nil && definition.Resident(a) && c.Before.GetRole() != a.GetRole() && !force {
		p.Add("/role", "instances with persistent volumes keep the role for which these are reserved; with '?force=true', only new instances get the new role")
	}
	at := "/acceptedResourceRoles"
	if definition.IsPod(a) {
		at = "/scheduling/placement/acceptedResourceRoles"
	}
	for _, accepted := range a.GetAcceptedResourceRoles() {
		if accepted != "*" && accepted != a.GetRole() {
			p.Add(at, "expected '*' or '%s', not '%s'", a.GetRole(), accepted)
		}
	}
	if definition.Resident(a) && a.GetRole() == "*" {
		p.Add("/role", "persistent volumes must be reserved for a role other than '*'; omit the role, or use that of the group")
	}
}

// offerRoles returns the roles whose offers a waiting app can use: its own, and those for which its volumes are
// reserved.
func (a *app) offerRoles() []string {
	roles := []string{a.current().GetRole()}
	for _, i := range a.instances {
		if i.awaitsVolumes() && !slices.Contains(roles, i.made.role) {
			roles = append(roles, i.made.role)
		}
	}
	return roles
}

// role returns a role by name. If necessary, it adds the role, which is subscribed at the end of this turn.
func (m *Marathon) role(name string) *role {
	if name == "" {
		name = m.config.Role
	}
	r := m.roles.Get(name)
	if r == nil {
		r = &role{}
		m.roles.Set(name, r)
		m.rolesChanged = true
	}
	return r
}

// offeredTo returns the role that received an offer; nil if it is not used any more.
func (m *Marathon) offeredTo(offer *mesos.Offer) *role {
	if name := offer.GetAllocationInfo().GetRole(); name != "" {
		return m.roles.Get(name)
	}
	return m.roles.Get(m.config.Role)
}

// await records the roles for which an app is waiting.
func (m *Marathon) await(id string) {
	var wanted []string
	a := m.apps.Get(id)
	if a != nil && a.queue.ready() {
		wanted = a.offerRoles()
	}
	for _, name := range wanted {
		r := m.role(name)
		r.more = r.more || !r.waiting.Has(id)
		r.enqueue(a)
	}
	for name, r := range m.roles.All() {
		if !slices.Contains(wanted, name) {
			r.dequeue(id)
		}
	}
}

// reviewRoles removes unused roles and reports changes to the master.
func (m *Marathon) reviewRoles(s *framework.Session) {
	if !m.rolesChanged {
		return
	}
	m.rolesChanged = false
	var names, suppressed []string
	for name, r := range m.roles.All() {
		switch {
		case name != m.config.Role && r.releases+r.volumes+r.extras.Len() == 0 && !m.usesRole(name):
			m.roles.Delete(name)
		case r.suppressed:
			suppressed = append(suppressed, name)
			fallthrough
		default:
			names = append(names, name)
		}
	}
	if !slices.Equal(names, m.partaking) {
		m.partaking = names
		s.TakePart(names, suppressed)
	}
}

// usesRole reports whether a definition or an instance has a role.
func (m *Marathon) usesRole(name string) bool {
	uses := func(a *app) bool {
		return a.definition().GetRole() == name || a.current().GetRole() == name ||
			slices.ContainsFunc(a.instances, func(i *instance) bool { return i.made.role == name })
	}
	for a := range m.apps.Below("/" + name) { // It is usually the role of this group.
		if uses(a) {
			return true
		}
	}
	return slices.ContainsFunc(m.apps, uses)
}

// wantOffers tells the master which roles need offers.
func (m *Marathon) wantOffers(s *framework.Session) {
	if s.FrameworkID() == nil {
		return
	}
	for id := range m.queued.All() {
		m.queued.Delete(id)
		m.await(id)
	}
	m.reviewRoles(s)
	for name, r := range m.roles.All() {
		if r.watched = m.inventory.needsOffers(name); r.watched && r.suppressed {
			r.more = true
		}
		waiting := r.watched || r.releases+r.volumes+r.extras.Len() > 0 || r.waiting.Len() > 0 || name == m.config.Role && m.localAgents.Len() > 0
		switch {
		case waiting && r.more: // Offers that were declined for other apps may suit this one.
			m.count("mesos.calls.revive.counter")
			s.Revive(name)
			r.silentChecks = 0
		case !waiting && !r.suppressed:
			m.count("mesos.calls.suppress.counter")
			s.Suppress(name)
		}
		r.more, r.suppressed = false, !waiting
	}
}

// checksPerRevive is the number of checks for problems, about a minute, after which a role without offers is revived again.
const checksPerRevive = 20

// reviveSilentRoles requests offers again for waiting apps that get none. An earlier SUPPRESS may have reached the master after the
// REVIVE.
func (m *Marathon) reviveSilentRoles() {
	for _, r := range m.roles.All() {
		if r.waiting.Len() > 0 {
			r.silentChecks++
			r.more = r.more || r.silentChecks >= checksPerRevive
		}
	}
}

// Refused is called for calls that the master rejected.
func (m *Marathon) Refused(s *framework.Session, call schedulerv1.Call_Type, _ string) {
	if call == schedulerv1.Call_UPDATE_FRAMEWORK {
		m.partaking = nil // It is unknown to the master.
	}
	m.lostCalls.Refused(s, call, &pb.AskDue{})
}

// askDue asks the master about active tasks, and tells it again which roles need offers.
func (m *Marathon) askDue(s *framework.Session) {
	m.lostCalls.Due()
	m.rolesChanged = true
	for _, r := range m.roles.All() {
		r.more, r.suppressed = true, false
	}
	s.Reconcile()
}
