package explain

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/trouble"
)

// maxHolders is the number of frameworks and roles that are named for a missing resource.
const maxHolders = 3

// demand is the request of one task that a framework hasn't launched yet.
type demand struct {
	role string
	need resources.Quantities
	// hosts contains the hosts on which the task may run; empty: it may run on any host.
	hosts []string
}

func (d demand) allows(host string) bool { return len(d.hosts) == 0 || slices.Contains(d.hosts, host) }

// explainDemand explains who has the resources that a task needs. It finds no holders if every agent is too small.
func (s *snapshot) explainDemand(d demand) *Explanation {
	e := &Explanation{About: "resources", ID: d.need.String(), Name: d.role}
	var large []*view.Agent
	free := 0
	for _, a := range s.agents {
		if condition(a) == nil && d.allows(hostOf(a)) && a.Total.ContainsQuantities(d.need) {
			if large = append(large, a); d.freeOn(a).ContainsQuantities(d.need) {
				free++
			}
		}
	}
	e.Summary = fmt.Sprintf("Active agents that are large enough: %d; with enough free resources: %d.", len(large), free)
	if len(large) == 0 {
		e.Reasons = s.smallHosts(d)
	}
	room := s.room(s.view.Roles(s.who))
	for _, q := range d.need {
		if limit := d.exceededLimit(room, q); limit != nil {
			e.Reasons = append(e.Reasons, limit)
		}
		if guarantee := d.obstructingGuarantee(room, q); guarantee != nil && free > 0 {
			e.Reasons = append(e.Reasons, guarantee)
		}
		if free == 0 {
			e.Reasons = append(e.Reasons, s.shortage(d, q, large)...)
		}
	}
	e.Reasons = append(e.Reasons, s.withheldAgents(d)...)
	return e
}

// smallHosts returns a reason for each host in d.hosts that would be too small even without other tasks.
func (s *snapshot) smallHosts(d demand) (reasons []*Reason) {
	for _, a := range s.agents {
		for _, q := range d.need {
			if total := a.Total.Scalar(q.Name); total < q.Amount && slices.Contains(d.hosts, hostOf(a)) {
				reason := because("too_small", "it needs %s:%v, and its host %s has only %v in total", q.Name, q.Amount.Float(), s.agentName(a.ID()), total.Float())
				reason.Agent, reason.Agents, reasons = a.ID(), 1, append(reasons, reason)
			}
		}
	}
	return reasons
}

// maxInactive limits the inactive agents in an explanation.
const maxInactive = 100

// withheldAgents returns a reason for each drained, deactivated or impeded agent, unless it is known to be too small. Its first
// value is the host name.
func (s *snapshot) withheldAgents(d demand) (reasons []*Reason) {
	add := func(id, host, state, lead string) {
		if len(reasons) < maxInactive && d.allows(host) && s.view.IsDeactivated(id) {
			reason := because("deactivated", "agent %s %s", Value{Text: s.label(host), Name: host}, state)
			reason.Agent, reason.Agents, reason.Advice = id, 1, lead+command("reactivate", s.argumentFor(id, host))
			reasons = append(reasons, reason)
		}
	}
	absent := func(id, host string) {
		add(id, host, "was drained or deactivated, and isn't connected", "To use it again, start its host, and run: ")
	}
	if s.who.SeesOnlyGroups() { // The states of hosts are not theirs to see.
		return nil
	}
	for _, a := range s.agents {
		switch {
		case len(reasons) == maxInactive || !d.allows(hostOf(a)) || !a.Total.ContainsQuantities(d.need):
		case !a.Fact.Deactivated && a.Fact.Connected && a.Fact.Impediment != "":
			problem, _ := trouble.Split(a.Fact.Impediment, hostOf(a))
			reason := because("agent_impeded", "agent %s can't launch tasks: %s", Value{Text: s.label(hostOf(a)), Name: hostOf(a)}, problem)
			reason.Agent, reason.Agents, reasons = a.ID(), 1, append(reasons, reason)
		case !a.Fact.Deactivated:
		case !a.Fact.Connected:
			absent(a.ID(), hostOf(a))
		case a.Fact.DrainInfo != nil:
			add(a.ID(), hostOf(a), "is drained and gets no tasks", "To use it again: ")
		default:
			add(a.ID(), hostOf(a), "is deactivated and gets no new tasks", "To use it again: ")
		}
	}
	for _, info := range s.recovering {
		absent(info.GetId().GetValue(), info.GetHostname())
	}
	for _, lost := range s.lost {
		absent(lost.AgentId.GetValue(), cmp.Or(lost.Hostname, lost.AgentId.GetValue()))
	}
	return reasons
}

// freeOn returns the unused resources of an agent that the role may use, including offered ones.
func (d demand) freeOn(a *view.Agent) resources.Resources {
	return a.Total.Subtract(a.Used.Unallocate()).Filter(resources.AllocatableTo(d.role))
}

// exceededLimit returns nil unless the quota of the demand's role leaves less of a resource than it needs.
func (d demand) exceededLimit(r room, need resources.Quantity) *Reason {
	for _, role := range r.roles {
		for _, limit := range role.Limit {
			if resources.InSubtree(d.role, role.Name) && limit.Name == need.Name && limit.Amount-role.Consumed.Get(need.Name) < need.Amount {
				reason := because("quota", "it needs %s:%v, and %s", need.Name, need.Amount.Float(), describeLimit(role, limit))
				reason.Role = role.Name
				return reason
			}
		}
	}
	return nil
}

// obstructingGuarantee returns nil unless the guarantees of other roles leave less of a resource than the demand needs.
func (d demand) obstructingGuarantee(r room, need resources.Quantity) *Reason {
	text, left := r.unusedGuarantees(need.Name, func(role string) bool { return resources.InSubtree(d.role, role) })
	if text == "" || left >= need.Amount {
		return nil
	}
	return because("quota", "%s", text)
}

// shortage describes the uses and the reservations of a resource, if some of the agents have too little of it left.
func (s *snapshot) shortage(d demand, need resources.Quantity, agents []*view.Agent) (reasons []*Reason) {
	var inUse, reserved int
	var roles []string
	for _, a := range agents {
		switch unused := a.Total.Subtract(a.Used.Unallocate()); {
		case unused.Scalar(need.Name) < need.Amount:
			inUse++
		case d.freeOn(a).Scalar(need.Name) < need.Amount:
			reserved++
			for r := range s.who.Visible(unused).Filter(resources.Not(resources.AllocatableTo(d.role))).All() {
				if r.Name() == need.Name && len(roles) < maxHolders && !slices.Contains(roles, r.ReservationRole()) {
					roles = append(roles, r.ReservationRole())
				}
			}
		}
	}
	add := func(cause string, agents int, why string, holders []string) {
		if len(holders) > 0 {
			why += ": " + strings.Join(holders, ", ")
		}
		reason := because(cause, "it needs %s:%v, which on %s would fit without %s", need.Name, need.Amount.Float(), count(agents, "agent"), why)
		reason.Agents, reasons = agents, append(reasons, reason)
	}
	if inUse > 0 {
		add("in_use", inUse, "the running tasks", s.largestUsers(need.Name))
	}
	if reserved > 0 {
		add("reserved", reserved, "the reservations of other roles", roles)
	}
	return reasons
}

// largestUsers describes the frameworks and roles that use the most of a resource in the cluster.
func (s *snapshot) largestUsers(name string) (descriptions []string) {
	if s.who.SeesOnlyGroups() { // The visible part could be the smallest one.
		return nil
	}
	type use struct {
		framework, role string
		amount          resources.Milli
	}
	var uses []use
	for _, f := range s.registered {
		byRole := map[string]resources.Milli{}
		for r := range f.Used.All() {
			if r.Name() == name {
				byRole[r.AllocationRole()] += r.Quantity()
			}
		}
		for role, amount := range byRole {
			uses = append(uses, use{nameOfFramework(f), role, amount})
		}
	}
	slices.SortFunc(uses, func(a, b use) int {
		return cmp.Or(cmp.Compare(b.amount, a.amount), cmp.Compare(a.framework, b.framework), cmp.Compare(a.role, b.role))
	})
	for _, u := range uses[:min(len(uses), maxHolders)] {
		descriptions = append(descriptions, fmt.Sprintf("framework %s uses %v in role %s", u.framework, u.amount.Float(), u.role))
	}
	return descriptions
}
