package explain

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/secrets"
)

// frameworks explains why the frameworks with this ID or name get no offers. It considers completed frameworks only
// if no registered one matches.
func (h *Explainer) frameworks(ctx context.Context, s *snapshot, key string) ([]*Explanation, error) {
	id := (*view.Framework).ID
	found := named(s.registered, key, id, nameOfFramework)
	if len(found) == 0 {
		found = named(s.completed, key, id, nameOfFramework)
		found = found[max(0, len(found)-1):]
	}
	var explanations []*Explanation
	for _, framework := range found {
		if s.who.SeesOnlyGroups() && !secrets.IsConfined(framework.Fact.Framework.Labels) { // The reasons name the roles of other groups.
			continue
		}
		explanation, err := h.framework(ctx, s, framework)
		if err != nil {
			return nil, err
		}
		explanations = append(explanations, explanation)
	}
	return explanations, nil
}

func nameOfFramework(f *view.Framework) string { return f.Fact.Framework.GetName() }

func (h *Explainer) framework(ctx context.Context, s *snapshot, f *view.Framework) (*Explanation, error) {
	e := &Explanation{About: "framework", ID: f.ID(), Name: nameOfFramework(f)}
	if f.Fact.Completed {
		e.Summary = "The framework was removed and gets no offers."
		e.Reasons = []*Reason{because("ended", "the framework was removed at %s", moment(f.Fact.UnregisteredTime))}
		return e, nil
	}
	answer, err := h.ask(ctx, &local.ExplainRefusals{FrameworkId: f.Fact.Framework.Id})
	if err != nil {
		return nil, err
	}
	e.Summary = "It has no offers at the moment."
	if n := len(f.Offers); n > 0 {
		e.Summary = "It has " + count(n, "offer") + " now."
		reason := because("offered", "the framework has not answered %s yet", count(n, "offer"))
		reason.Agents, reason.Agent = n, f.Offers[0].GetAgentId().GetValue()
		e.Reasons = append(e.Reasons, reason)
	}
	if answer.GetRecovering() {
		e.Reasons = append(e.Reasons, because("recovering", "the master was elected recently, and makes no offers until most agents have re-registered"))
	} else if n := int(answer.GetOfferable()); n > 0 {
		reason := because("turn", "it can be offered %s", count(n, "agent"))
		reason.Agents = n
		e.Reasons = append(e.Reasons, reason)
	}
	if cause := causeOfEnd(f); cause != "" && s.hasNamesake(f) {
		e.Reasons = append(e.Reasons, because("framework_ended", "%s", replacedAdvice(f)))
	} else if cause != "" {
		e.Reasons = append(e.Reasons, because("framework_ended", "%s", cause))
	}
	if len(f.Fact.Framework.SubscribedRoles()) == 0 {
		e.Reasons = append(e.Reasons, because("no_roles", "the framework has not subscribed to any role"))
	}
	needs, explained := s.needs(f, s.view.Now())
	e.Reasons = append(e.Reasons, needs...)
	wants := false // whether the framework wants offers
	for _, group := range groupsOf(answer.GetRefusals()) {
		switch group.cause {
		case explained:
			continue
		case "nothing_free":
			e.Reasons = append(e.Reasons, s.busy(f, group)...)
		case "reserved":
			if !hasOffersFor(f, group.example) { // Otherwise, the reservations are only what its own offers have left.
				e.Reasons = append(e.Reasons, s.refusal(group))
			}
		case "agent_inactive":
			e.Reasons = append(e.Reasons, s.inactiveAgents(group)...)
		default:
			e.Reasons = append(e.Reasons, s.refusal(group))
		}
		wants = wants || !slices.Contains([]string{"inactive", "suppressed", "unsubscribed"}, group.cause)
	}
	if wants && secrets.FrameworkGroup(f.Fact.Framework) != "" { // Its users may not see the top-level role, whose quota they share.
		if limit := s.room(s.view.Roles(nil)).limitInTheWay(f, ""); limit != "" {
			e.Reasons = append(e.Reasons, because("quota", "%s", limit))
		}
	}
	if wants && !s.who.SeesOnlyGroups() { // It names the roles of reservations.
		e.Reasons = append(e.Reasons, s.taken(f)...)
	}
	if wants || len(s.agents) == 0 {
		e.Reasons = append(e.Reasons, s.missingAgents()...)
	}
	return e, nil
}

// hasOffersFor reports whether the offers of a framework account for the agents of a refusal, which names only the first one.
func hasOffersFor(f *view.Framework, r *local.Refusal) bool {
	agents := map[string]bool{}
	for _, offer := range f.Offers {
		agents[offer.GetAgentId().GetValue()] = true
	}
	return agents[r.GetAgentId().GetValue()] && len(agents) >= int(r.GetAgents())
}

// refusal describes the agents that aren't offered to a framework for one cause.
func (s *snapshot) refusal(g *group) *Reason {
	r := g.example
	reason := refused(r)
	switch {
	case r.GetCause() == "inactive" || r.GetCause() == "suppressed" || r.GetCause() == "unsubscribed":
	case r.GetAgents() > 1:
		reason.prepend("%s, such as %s: ", count(int(r.GetAgents()), "agent"), s.agentName(r.GetAgentId().GetValue()))
	default:
		reason.prepend("agent %s: ", s.agentName(r.GetAgentId().GetValue()))
	}
	if r.GetRole() != "*" || len(g.roles) > 1 {
		reason.prepend("role %s%s: ", r.GetRole(), others(len(g.roles)-1))
	}
	reason.Role, reason.Agent, reason.Agents = r.GetRole(), r.GetAgentId().GetValue(), int(r.GetAgents())
	if reason.Until = until(g.untilNanos); !strings.Contains(reason.Text, reason.Until) {
		reason.Text += "; the last offer filter expires at " + reason.Until
	}
	return reason
}

// busy describes agents without free resources. Unanswered offers of other frameworks are a separate reason, because
// users can do something about them.
func (s *snapshot) busy(f *view.Framework, g *group) (reasons []*Reason) {
	held, most, offers := map[string]bool{}, (*view.Framework)(nil), 0
	for _, other := range s.registered {
		if other.ID() == f.ID() {
			for _, offer := range other.Offers {
				held[offer.GetAgentId().GetValue()] = true
			}
			continue
		}
		if len(other.Offers) > offers {
			most, offers = other, len(other.Offers)
		}
	}
	own := len(held)
	if most != nil {
		for _, offer := range most.Offers {
			held[offer.GetAgentId().GetValue()] = true
		}
		reason := because("held", "other frameworks have unanswered offers, most of them %s with %s", frameworkName(most), count(offers, "offer"))
		reason.Frameworks, reason.Framework = 1, most.ID()
		reason.Agents, reason.Agent = len(held)-own, most.Offers[0].GetAgentId().GetValue()
		reasons = append(reasons, reason)
	}
	if left := int(g.example.GetAgents()) - len(held); left > 0 {
		reason := because("nothing_free", "%s: all resources are in use or offered", count(left, "agent"))
		reason.Agents = left
		reasons = append(reasons, reason)
	}
	return reasons
}

// inactiveAgents describes why agents aren't offered to any framework.
func (s *snapshot) inactiveAgents(g *group) (reasons []*Reason) {
	byCause := map[string]*Reason{}
	for _, a := range s.agents {
		reason := condition(a)
		if reason == nil {
			continue
		}
		if before := byCause[reason.Cause]; before != nil {
			before.Agents++
			continue
		}
		reason.Agents, reason.Agent = 1, a.ID()
		byCause[reason.Cause] = reason
		reasons = append(reasons, reason)
	}
	for _, reason := range reasons {
		reason.prepend("agent %s%s: ", s.agentName(reason.Agent), others(reason.Agents-1))
	}
	if len(reasons) == 0 { // the agents have just become active
		return []*Reason{s.refusal(g)}
	}
	return reasons
}

// missingAgents returns the reasons why agents aren't registered.
func (s *snapshot) missingAgents() (reasons []*Reason) {
	if len(s.agents) == 0 {
		reasons = append(reasons, because("no_agents", "no agent is registered"))
	}
	if n := len(s.lost); n > 0 {
		reason := because("unreachable", "the master can't reach %s", count(n, "agent"))
		reason.Agents = n
		reasons = append(reasons, reason)
	}
	down, example := 0, ""
	for _, machine := range s.machines {
		if machine.GetMode() == mesos.MachineInfo_DOWN {
			down, example = down+1, machineName(machine.GetId())
		}
	}
	if down > 0 {
		reasons = append(reasons, because("down", "machine %s%s: down for maintenance", example, others(down-1)))
	}
	return reasons
}

// group summarizes the refusals with the same cause.
type group struct {
	cause string
	// example is the refusal that affects the most agents.
	example           *local.Refusal
	roles, frameworks map[string]bool
	untilNanos        int64
}

func groupsOf(refusals []*local.Refusal) (groups []*group) {
	byCause := map[string]*group{}
	for _, r := range refusals {
		g := byCause[r.GetCause()]
		if g == nil {
			g = &group{cause: r.GetCause(), example: r, roles: map[string]bool{}, frameworks: map[string]bool{}}
			byCause[r.GetCause()] = g
			groups = append(groups, g)
		}
		if r.GetAgents() > g.example.GetAgents() {
			g.example = r
		}
		g.roles[r.GetRole()], g.frameworks[r.GetFrameworkId().GetValue()] = true, true
		g.untilNanos = max(g.untilNanos, r.GetUntilNanos())
	}
	if len(groups) > 1 { // resources used under a role that the framework has left don't affect offers
		groups = slices.DeleteFunc(groups, func(g *group) bool { return g.cause == "unsubscribed" })
	}
	return groups
}

func until(nanos int64) string {
	if nanos == 0 {
		return ""
	}
	return time.Unix(0, nanos).UTC().Format(time.RFC3339)
}

// moment formats a time of the view, in seconds since 1970.
func moment(seconds float64) string { return until(int64(seconds * 1e9)) }
