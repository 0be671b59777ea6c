package view

import (
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/api/state"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	quotav1 "github.com/troupe-project/troupe/messages/mesos/v1/quota"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/rights"
)

// DefaultWeight is the weight of roles without a configured one.
const DefaultWeight = 1.0

type quota struct {
	config     *quotav1.QuotaConfig
	guarantees resources.Quantities
	limits     resources.Limits
}

func (v *OfMaster) rolesChanged(fact *local.RolesChanged) {
	v.weights = map[string]float64{}
	for _, weight := range fact.Weights {
		v.weights[weight.GetRole()] = weight.GetWeight()
	}
	v.whitelist = fact.Whitelist
	v.quotas = map[string]quota{}
	for _, config := range fact.Quotas {
		// The master accepts only valid quantities. Invalid ones would be omitted.
		guarantees, _ := resources.QuantitiesFromScalars(config.Guarantees)
		limits, _ := resources.LimitsFromScalars(config.Limits)
		v.quotas[config.GetRole()] = quota{config, guarantees, limits}
	}
}

// Role is a role with the resources of its subtree.
type Role struct {
	Name       string
	Weight     float64
	Frameworks []string
	// Guarantee and Limit are the role's quota.
	Guarantee resources.Quantities
	Limit     resources.Limits
	// Allocated contains the resources of tasks and executors, Offered those in offers, and Reserved those reserved to
	// the role, whether used or not.
	Allocated, Offered, Reserved resources.Quantities
	// Consumed counts towards the quota: allocated resources, and reserved ones that are not allocated.
	Consumed resources.Quantities
}

// Roles returns all roles that have any data, or those on the whitelist, with their parents, sorted by name. Sums are
// computed on demand from frameworks and agents, which are few compared to tasks. Roles that the reader may not view
// are omitted.
func (v *OfMaster) Roles(who rights.Set) []*Role {
	v.mu.RLock()
	defer v.mu.RUnlock()
	known := roleSums{}
	for role := range v.weights {
		known.visit(role, nil)
	}
	for role := range v.quotas {
		known.visit(role, nil)
	}
	for framework := range v.frameworks.Read {
		known.addFramework(framework)
	}
	for _, agent := range v.registered() {
		known.addAgent(agent)
	}
	shown := known
	if len(v.whitelist) > 0 {
		shown = roleSums{}
		for _, role := range v.whitelist {
			known.visit(role, nil)
			shown.visit(role, nil)
		}
	}
	list := make([]*Role, 0, len(shown))
	for _, name := range slices.Sorted(maps.Keys(shown)) {
		if who.SeesRole(name) {
			list = append(list, known[name].role(name, v).to(who, v))
		}
	}
	return list
}

// roleSum collects the data of a role.
type roleSum struct {
	frameworks                         []string
	allocated, offered, reserved, idle []resources.Quantity
}

type roleSums map[string]*roleSum

// visit calls each, if not nil, for the role and its parents.
func (s roleSums) visit(role string, each func(*roleSum)) {
	for _, name := range append([]string{role}, resources.RoleAncestors(role)...) {
		if s[name] == nil {
			s[name] = &roleSum{}
		}
		if each != nil {
			each(s[name])
		}
	}
}

func (s roleSums) addFramework(node *frameworkNode) {
	if node.fact == nil {
		return
	}
	roles := node.fact.Framework.SubscribedRoles()
	for _, portion := range node.used.Allocations() {
		quantities := portion.Resources.Quantities()
		s.visit(portion.Role, func(sum *roleSum) { sum.allocated = append(sum.allocated, quantities...) })
		if !slices.Contains(roles, portion.Role) {
			// The framework has left the role, but still runs tasks there.
			roles = append(slices.Clip(roles), portion.Role)
		}
	}
	for _, role := range roles {
		s.visit(role, nil)
		s[role].frameworks = append(s[role].frameworks, node.id)
	}
	for _, portion := range node.offers.sum().Allocations() {
		quantities := portion.Resources.Quantities()
		s.visit(portion.Role, func(sum *roleSum) { sum.offered = append(sum.offered, quantities...) })
	}
}

func (s roleSums) addAgent(agent *Agent) {
	for _, portion := range agent.Total.Reservations() {
		total := portion.Resources.Quantities()
		used := agent.Used.Filter(resources.ReservedTo(portion.Role)).Quantities()
		s.visit(portion.Role, func(sum *roleSum) {
			sum.reserved = append(sum.reserved, total...)
			sum.idle = append(sum.idle, total.Subtract(used)...)
		})
	}
}

func (s *roleSum) role(name string, v *OfMaster) *Role {
	weight, found := v.weights[name]
	if !found {
		weight = DefaultWeight
	}
	allocated := resources.NewQuantities(s.allocated...)
	return &Role{
		Name:       name,
		Weight:     weight,
		Frameworks: s.frameworks,
		Guarantee:  v.quotas[name].guarantees,
		Limit:      v.quotas[name].limits,
		Allocated:  allocated,
		Offered:    resources.NewQuantities(s.offered...),
		Reserved:   resources.NewQuantities(s.reserved...),
		Consumed:   allocated.Add(resources.NewQuantities(s.idle...)),
	}
}

// to omits the role's quota and frameworks if the reader may not view them. The caller must hold the lock of the view.
func (r *Role) to(who rights.Set, v *OfMaster) *Role {
	if !who.MayRole(rights.GetQuota, r.Name) {
		r.Guarantee, r.Limit, r.Consumed = nil, nil, nil
	}
	if !who.SeesAll(rights.ViewFramework) {
		r.Frameworks = slices.DeleteFunc(r.Frameworks, func(id string) bool {
			node := v.frameworks.Get(id)
			return node == nil || !who.SeesFramework(node.fact.Framework)
		})
	}
	return r
}

// RolesBody returns the response of /roles.
func (v *OfMaster) RolesBody(who rights.Set) *web.Body {
	dst := []byte(`{`)
	dst = state.List(dst, "roles", v.Roles(who), appendRole)
	return web.NewBody(append(dst, '}'))
}

func appendRole(dst []byte, r *Role) []byte {
	dst = append(dst, '{')
	dst = state.Text(dst, "name", r.Name)
	dst = state.Double(dst, "weight", r.Weight)
	dst = append(state.Field(dst, "quota"), '{')
	dst = state.Text(dst, "role", r.Name)
	dst = state.Quantities(dst, "guarantee", r.Guarantee)
	dst = state.Quantities(dst, "limit", r.Limit)
	dst = state.Quantities(dst, "consumed", r.Consumed)
	dst = append(dst, '}')
	dst = state.Quantities(dst, "resources", r.Allocated.Add(r.Offered))
	dst = state.Quantities(dst, "allocated", r.Allocated)
	dst = state.Quantities(dst, "offered", r.Offered)
	dst = state.Quantities(dst, "reserved", r.Reserved)
	dst = state.Texts(dst, "frameworks", r.Frameworks, func(id string) string { return id })
	return append(dst, '}')
}

// Weights returns the configured weights that a reader may view, sorted by role.
func (v *OfMaster) Weights(who rights.Set) []*mesos.WeightInfo {
	v.mu.RLock()
	defer v.mu.RUnlock()
	list := make([]*mesos.WeightInfo, 0, len(v.weights))
	for _, role := range slices.Sorted(maps.Keys(v.weights)) {
		if weight := v.weights[role]; who.SeesRole(role) {
			list = append(list, &mesos.WeightInfo{Role: &role, Weight: &weight})
		}
	}
	return list
}

// WeightsBody returns the response of GET /weights.
func (v *OfMaster) WeightsBody(who rights.Set) *web.Body {
	dst := []byte{'['}
	for _, weight := range v.Weights(who) {
		dst = codec.AppendJSON(state.Separate(dst), weight)
	}
	return web.NewBody(append(dst, ']'))
}

// QuotaStatus returns the configured quotas that a reader may view, sorted by role, in the current format and in the
// older one without limits.
func (v *OfMaster) QuotaStatus(who rights.Set) *quotav1.QuotaStatus {
	v.mu.RLock()
	defer v.mu.RUnlock()
	status := &quotav1.QuotaStatus{}
	for _, role := range slices.Sorted(maps.Keys(v.quotas)) {
		if !who.MayRole(rights.GetQuota, role) {
			continue
		}
		quota := v.quotas[role]
		status.Configs = append(status.Configs, quota.config)
		info := &quotav1.QuotaInfo{Role: quota.config.Role}
		for _, q := range quota.guarantees {
			info.Guarantee = append(info.Guarantee, &mesos.Resource{
				Name: &q.Name, Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: proto.Float64(q.Amount.Float())},
			})
		}
		// lint:ignore SA1019 for older clients that don't support limits
		status.Infos = append(status.Infos, info)
	}
	return status
}
