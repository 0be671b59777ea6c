package allocator

import (
	"math"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	quotav1 "github.com/troupe-project/troupe/messages/mesos/v1/quota"
	"github.com/troupe-project/troupe/messages/resources"
)

// role is a node in the tree of roles. It exists while it has a subscribed framework, held resources, a reservation, a
// weight, a quota, or a child.
type role struct {
	name     string
	parent   *role // nil for the root, whose name is empty
	children []*role
	// allocationInfo is shared by all messages with resources that are allocated to the role. It is never modified.
	allocationInfo *mesos.Resource_AllocationInfo

	// subtree is the role's claim among its siblings, and own the claim of its frameworks among its children.
	subtree, own *claim
	// roles contains the claims of the children and own, and frameworks those of the role's frameworks. Both contain
	// only active claims.
	roles, frameworks line
	// clients contains subscribed frameworks and those that hold resources in the role. active is the number of clients
	// in the subtree that want offers, and members the number of all.
	clients         []*client
	active, members int

	quota quota
	// charged contains the unreserved, not revocable scalars that the subtree holds, and reserved all that are reserved
	// to it on all agents. Their sum counts towards the quota.
	charged, reserved vector
}

func newRole(name string, parent *role) *role {
	r := &role{name: name, parent: parent, allocationInfo: &mesos.Resource_AllocationInfo{Role: &name}}
	r.subtree = &claim{path: name, weight: 1, role: r}
	r.own = &claim{path: name + "/.", weight: 1, role: r, own: true}
	return r
}

// role returns or creates the role with this name, and its parents.
func (al *Allocator) role(name string) *role {
	if r := al.roles[name]; r != nil {
		return r
	}
	parent := al.root
	if i := strings.LastIndexByte(name, '/'); i >= 0 {
		parent = al.role(name[:i])
	}
	r := newRole(name, parent)
	parent.children = append(parent.children, r)
	al.roles[name] = r
	return r
}

// forgetRole removes the role and its parents if they have no data.
func (al *Allocator) forgetRole(r *role) {
	for r != al.root && len(r.children) == 0 && len(r.clients) == 0 && !r.quota.isSet() &&
		r.subtree.weight == 1 && r.reserved.isZero() {
		delete(al.roles, r.name)
		parent := r.parent
		parent.children = slices.DeleteFunc(parent.children, func(child *role) bool { return child == r })
		parent.roles.stale = true
		r = parent
	}
}

// membersChanged adds n to the number of frameworks in the subtree. A role without frameworks loses its count of
// allocations.
func (r *role) membersChanged(n int) {
	for at := r; at != nil; at = at.parent {
		at.members += n
		if at.members == 0 {
			at.subtree.count = 0
		}
	}
	if len(r.clients) == 0 {
		r.own.count = 0
	}
}

// activeChanged adds n to the number of frameworks in the subtree that want offers.
func (r *role) activeChanged(n int) {
	r.frameworks.stale = true
	for at := r; at != nil; at = at.parent {
		at.active += n
		at.roles.stale = true
	}
}

// sharesChanged is called when the resources of the role's clients have changed.
func (r *role) sharesChanged() {
	r.frameworks.stale = true
	for at := r; at != nil; at = at.parent {
		at.roles.stale = true
	}
}

// rolesInOrder returns the claims of the children and own in their current order.
func (al *Allocator) rolesInOrder(r *role) []*claim {
	l := &r.roles
	switch {
	case !l.stale && l.totals == al.sorter.version && !al.randomRoles:
		return l.claims
	case l.stale:
		l.claims = l.claims[:0]
		for _, child := range r.children {
			if child.active > 0 {
				l.claims = append(l.claims, child.subtree)
			}
		}
		if slices.ContainsFunc(r.clients, func(c *client) bool { return c.active }) {
			l.claims = append(l.claims, r.own)
		}
	}
	al.orderLine(l, al.randomRoles)
	return l.claims
}

// frameworksInOrder returns the claims of the role's active frameworks in their current order.
func (al *Allocator) frameworksInOrder(r *role) []*claim {
	l := &r.frameworks
	switch {
	case !l.stale && l.totals == al.sorter.version && !al.randomFrameworks:
		return l.claims
	case l.stale:
		l.claims = l.claims[:0]
		for _, c := range r.clients {
			if c.active {
				l.claims = append(l.claims, c.claim)
			}
		}
	}
	al.orderLine(l, al.randomFrameworks)
	return l.claims
}

func (al *Allocator) orderLine(l *line, random bool) {
	if random {
		al.sorter.shuffle(l, al.dice)
	} else {
		al.sorter.order(l)
	}
}

// trackReserved updates the reserved resources when an agent is added (n is 1) or removed (-1).
func (al *Allocator) trackReserved(total *bundle, n int64) {
	for _, part := range total.traits().reserved {
		r := al.role(part.role)
		for at := r; at != nil; at = at.parent {
			at.reserved.addTimes(part.scalars, n)
		}
		al.forgetRole(r)
	}
}

// updateWeights sets weights of roles. They apply from the next run on. It doesn't start one.
func (al *Allocator) updateWeights(ctx actors.Context, weights []*mesos.WeightInfo) {
	for _, info := range weights {
		name, weight := info.GetRole(), info.GetWeight()
		if err := resources.ValidateRole(name); err != nil {
			al.refuse(ctx, "weight", err.Error())
			continue
		}
		if !(weight > 0 && weight <= math.MaxFloat64) {
			al.refuse(ctx, "weight", "the weight of role "+name+" is not a positive number")
			continue
		}
		r := al.role(name)
		r.subtree.weight = weight
		r.parent.roles.stale = true
		al.forgetRole(r)
	}
}

// quota contains the guarantee and limits of a top-level role.
type quota struct {
	guarantees vector
	// limits contains limits by kind. Other kinds are unlimited.
	limits []limit
}

type limit struct {
	kind   int
	amount int64
}

func (q *quota) isSet() bool { return len(q.guarantees) > 0 || len(q.limits) > 0 }

// updateQuotas sets quotas, which apply from the next run on. It doesn't start one.
func (al *Allocator) updateQuotas(ctx actors.Context, configs []*quotav1.QuotaConfig) {
	for _, config := range configs {
		q, err := al.readQuota(config)
		if err != nil {
			al.refuse(ctx, "quota", err.Error())
			continue
		}
		r := al.role(config.GetRole())
		r.quota = q
		al.listQuota(r)
		al.forgetRole(r)
	}
	// Changed quotas may allow allocations that were prevented before, so the next run considers these agents again.
	// Remembered refusals don't depend on quotas and remain valid.
	al.quotasChanged = true
}

func (al *Allocator) readQuota(config *quotav1.QuotaConfig) (quota, error) {
	var q quota
	if err := resources.ValidateRole(config.GetRole()); err != nil {
		return q, err
	}
	guarantees, err := resources.QuantitiesFromScalars(config.GetGuarantees())
	if err != nil {
		return q, err
	}
	limits, err := resources.LimitsFromScalars(config.GetLimits())
	if err != nil {
		return q, err
	}
	q.guarantees = al.kinds.vector(guarantees)
	for _, l := range limits {
		q.limits = append(q.limits, limit{kind: al.kinds.number(l.Name), amount: int64(l.Amount)})
	}
	return q, nil
}

// listQuota updates the list of roles with a quota, ordered by the time of their first one.
func (al *Allocator) listQuota(r *role) {
	if !r.quota.isSet() {
		al.quotaRoles = slices.DeleteFunc(al.quotaRoles, func(other *role) bool { return other == r })
	} else if !slices.Contains(al.quotaRoles, r) {
		al.quotaRoles = append(al.quotaRoles, r)
	}
}

// consumed returns the amount that counts towards the role's quota: unreserved resources that are offered or allocated
// to its subtree, and all resources that are reserved to it.
func (r *role) consumed(kind int) int64 { return r.charged.at(kind) + r.reserved.at(kind) }

// unmet returns the amount that is missing from the role's guarantee.
func (r *role) unmet(kind int) int64 {
	return max(0, r.quota.guarantees.at(kind)-r.consumed(kind))
}

func (r *role) lacksGuarantee() bool {
	for k := range r.quota.guarantees {
		if r.unmet(k) > 0 {
			return true
		}
	}
	return false
}

// addUnmet adds n times the missing amounts of the role's guarantee to sum.
func (r *role) addUnmet(sum *vector, n int64) {
	for k := range r.quota.guarantees {
		for len(*sum) <= k {
			*sum = append(*sum, 0)
		}
		(*sum)[k] += n * r.unmet(k)
	}
}

// top returns the top-level role of this role, which can have a quota.
func (r *role) top() *role {
	for r.parent.parent != nil {
		r = r.parent
	}
	return r
}

// limitingRole returns the role whose limits apply to the offers of a client.
func (c *client) limitingRole() *role {
	if c.framework.capabilities.inGroup {
		return c.role.top()
	}
	return c.role
}

// requiredHeadroom returns the resources that must remain free for all guarantees.
func (al *Allocator) requiredHeadroom() vector {
	var required vector
	for _, r := range al.quotaRoles {
		r.addUnmet(&required, 1)
	}
	return required
}

// withinLimits reports whether the role may be allocated additional resources.
func (r *role) withinLimits(charged vector) bool {
	for _, l := range r.quota.limits {
		if n := charged.at(l.kind); n > 0 && n > l.amount-r.consumed(l.kind) {
			return false
		}
	}
	return true
}

// withinSurplus reports whether resources can be allocated without those that guarantees need.
func (al *Allocator) withinSurplus(required, charged vector) bool {
	for k, n := range charged {
		if n > 0 && n > al.headroom.at(k)-required.at(k) {
			return false
		}
	}
	return true
}

// isCharged selects resources that count towards a quota when they are allocated.
func isCharged(r *resources.Resource) bool {
	return resources.Scalars(r) && resources.Unreserved(r) && resources.NonRevocable(r) && resources.NonShared(r)
}

// keepQuota reduces the offer to the role's limits, and to what the guarantees of others leave. Reserved, revocable and
// non-scalar resources are always included, because they don't count towards guarantees.
func (al *Allocator) keepQuota(p *proposal) {
	r := p.client.limitingRole()
	if p.guaranteed {
		al.keepToGuarantee(p)
		return
	}
	charged, required := p.offer.charged(), p.required
	if r != p.client.role {
		required = slices.Clone(required)
		r.addUnmet(&required, -1)
	}
	if r.withinLimits(charged) && (len(required) == 0 || al.withinSurplus(required, charged)) {
		return
	}
	scalars := al.shrink(r, required, p.offer.all.Filter(isCharged), nil)
	p.offer = al.bundles.of(p.offer.all.Filter(resources.Not(isCharged)).Add(scalars))
	p.narrowed = true
}

// shrink reduces unreserved scalars to what the role's limits allow in addition to the promised ones, and to what no
// guarantee needs.
func (al *Allocator) shrink(r *role, required vector, scalars resources.Resources, promised vector) resources.Resources {
	if len(r.quota.limits) > 0 {
		list := make([]resources.Quantity, 0, len(r.quota.limits))
		for _, l := range r.quota.limits {
			room := l.amount - r.consumed(l.kind) - promised.at(l.kind)
			list = append(list, resources.Quantity{Name: al.kinds.names[l.kind], Amount: resources.Milli(room)})
		}
		scalars = scalars.ShrinkToLimits(resources.NewLimits(list...))
	}
	if len(required) > 0 {
		surplus := slices.Clone(al.headroom)
		surplus.subtract(required)
		scalars = scalars.Shrink(al.kinds.quantities(surplus))
	}
	return scalars
}

// keepToGuarantee reduces an offer of the first stage to the resources that are missing from the role's guarantee, with
// enough others to make the offer useful. These are always offered, and more if limits and the guarantees of others
// allow it. If the agent has none of the missing resources, nothing is offered.
func (al *Allocator) keepToGuarantee(p *proposal) {
	r := p.client.role
	var promised, more vector
	some := false
	for k, n := range p.offer.charged() {
		part := min(n, r.unmet(k))
		some = some || part > 0
		promised, more = append(promised, part), append(more, n-part)
	}
	if !some {
		p.offer, p.narrowed = nothing, true
		return
	}
	if r.withinLimits(p.offer.charged()) && al.withinSurplus(p.required, more) {
		return
	}
	scalars := p.offer.all.Filter(isCharged)
	// Resources that can't be divided may be omitted, so the result can be less than promised.
	kept := scalars.Shrink(al.kinds.quantities(promised))
	rest := al.shrink(r, p.required, scalars.Subtract(kept), al.kinds.vector(kept.ScalarQuantities()))
	p.offer, p.narrowed = al.bundles.of(p.offer.all.Filter(resources.Not(isCharged)).Add(kept).Add(rest)), true
	if kept.IsEmpty() {
		p.offer = nothing
	}
}
