package explain

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/text"
)

// agents explains why resources of the agents with this ID or hostname are idle.
func (h *Explainer) agents(ctx context.Context, s *snapshot, key string) ([]*Explanation, error) {
	var explanations []*Explanation
	for _, agent := range named(s.agents, key, (*view.Agent).ID, hostOf) {
		explanation, err := h.agent(ctx, s, agent)
		if err != nil {
			return nil, err
		}
		explanations = append(explanations, explanation)
	}
	if len(explanations) == 0 {
		if missing := s.missingAgent(key); missing != nil {
			s.explainDeactivation(missing)
			explanations = append(explanations, missing)
		}
	}
	return explanations, nil
}

// explainDeactivation adds to the explanation of an absent agent that its return alone doesn't make it usable. An agent that was replaced
// won't return.
func (s *snapshot) explainDeactivation(e *Explanation) {
	isReplaced := slices.ContainsFunc(s.lost, func(lost *local.AgentForgotten) bool { return lost.AgentId.GetValue() == e.ID && s.hasSuccessor(lost) })
	if s.view.IsDeactivated(e.ID) && !isReplaced {
		e.Because("deactivated", "it was drained or deactivated, so it gets no tasks after its return",
			"When it has returned, use `"+command("reactivate", s.argumentFor(e.ID, e.Name))+"`.")
	}
}

func hostOf(a *view.Agent) string { return a.Fact.Agent.GetHostname() }

func (h *Explainer) agent(ctx context.Context, s *snapshot, a *view.Agent) (*Explanation, error) {
	e := &Explanation{About: "agent", ID: a.ID(), Name: hostOf(a)}
	total := s.who.Visible(a.Total)
	idle := s.who.Visible(a.Total.Subtract(a.Used.Unallocate()).Subtract(a.Offered.Unallocate()))
	switch {
	case idle.IsEmpty():
		e.Summary, e.Values = sentence("Nothing is idle: all of %s is in use or offered.", amounts(total.String()))
	case idle.Equal(total):
		e.Summary, e.Values = sentence("All resources are idle: %s.", amounts(idle.String()))
	default:
		e.Summary, e.Values = sentence("Of %s, these resources are idle: %s.", amounts(total.String()), amounts(idle.String()))
	}
	held := s.heldDrain(a)
	if held != nil {
		e.Reasons = append(e.Reasons, held)
	}
	if reason := condition(a); reason != nil && (held == nil || !a.Fact.Connected) {
		if left := s.tasksOn(a); left > 0 && reason.Cause == "draining" {
			reason.Text, reason.Tasks = reason.Text+": waiting for "+count(left, "task"), left
		}
		e.Reasons = append(e.Reasons, reason)
	}
	if !a.Fact.Connected {
		s.explainDeactivation(e)
	}
	if h.MaxExecutors > 0 {
		if n := s.executorsOn(a); n >= h.MaxExecutors {
			e.Reasons = append(e.Reasons, because("max_executors", "it runs %s, and --max_executors_per_agent is %d", count(n, "executor"), h.MaxExecutors))
		}
	}
	if machine := s.machineOf(a); machine.GetUnavailability() != nil {
		begins := until(machine.GetUnavailability().GetStart().GetNanoseconds())
		e.Reasons = append(e.Reasons, because("maintenance", "maintenance of its machine is scheduled for %s", begins))
	}
	e.Reasons = append(e.Reasons, s.holders(a)...)
	if len(s.registered) == 0 {
		e.Reasons = append(e.Reasons, because("no_frameworks", "there are no frameworks to use it"))
	}
	answer, err := h.ask(ctx, &local.ExplainRefusals{AgentId: a.Fact.Agent.Id})
	if err != nil {
		return nil, err
	}
	if answer.GetRecovering() {
		e.Reasons = append(e.Reasons, because("recovering", "the master was elected recently, and makes no offers until most agents have re-registered"))
	} else if n := int(answer.GetOfferable()); n > 0 && !idle.IsEmpty() {
		reason := because("turn", "it can be offered to %s", count(n, "framework"))
		reason.Frameworks = n
		e.Reasons = append(e.Reasons, reason)
	}
	for _, group := range groupsOf(s.refusals(answer)) {
		if group.cause == "nothing_free" || group.cause == "agent_inactive" {
			continue // already in the summary or the agent's condition
		}
		e.Reasons = append(e.Reasons, s.refusers(group))
	}
	return e, nil
}

// refusals returns the refusals of the frameworks that the requester may view.
func (s *snapshot) refusals(answer *local.RefusalsExplained) []*local.Refusal {
	if s.who.SeesAll(rights.ViewFramework) {
		return answer.GetRefusals()
	}
	return slices.DeleteFunc(slices.Clone(answer.GetRefusals()), func(r *local.Refusal) bool {
		return !slices.ContainsFunc(s.registered, func(f *view.Framework) bool { return f.ID() == r.GetFrameworkId().GetValue() })
	})
}

// refusers describes the frameworks that don't get offers for an agent for one cause.
func (s *snapshot) refusers(g *group) *Reason {
	r, n := g.example, len(g.frameworks)
	reason := refused(r)
	if g.cause == "whitelist" {
		return reason // it is the same for all frameworks
	}
	id := r.GetFrameworkId().GetValue()
	name := Value{Text: id}
	for _, f := range s.registered {
		if f.ID() == id {
			name = frameworkName(f)
		}
	}
	reason.prepend("framework %s%s: ", name, others(n-1))
	reason.Frameworks, reason.Framework, reason.Role, reason.Until = n, id, r.GetRole(), until(g.untilNanos)
	return reason
}

// holders returns the frameworks with unanswered offers of the agent's resources.
func (s *snapshot) holders(a *view.Agent) (reasons []*Reason) {
	if a.Offered.IsEmpty() {
		return nil
	}
	for _, f := range s.registered {
		for _, offer := range f.Offers {
			if offer.GetAgentId().GetValue() != a.ID() {
				continue
			}
			if len(reasons) > 0 {
				reasons[0].Frameworks++
				break
			}
			reason := because("held", "framework %s has not answered an offer of %s yet", frameworkName(f), amounts(s.who.Visible(a.Offered).String()))
			reason.Frameworks, reason.Framework = 1, f.ID()
			reasons = append(reasons, reason)
			break
		}
	}
	return reasons
}

// condition returns why the agent isn't offered to any framework, or nil if its state is normal.
func condition(a *view.Agent) *Reason {
	switch {
	case !a.Fact.Connected:
		return because("agent_disconnected", "the agent is disconnected")
	case a.Fact.DrainInfo.GetState() == mesos.DrainState_DRAINED:
		return because("draining", "the agent is drained")
	case a.Fact.DrainInfo != nil:
		return because("draining", "the agent is being drained")
	case a.Fact.Deactivated:
		return because("deactivated", "an operator has deactivated the agent")
	case a.Fact.Impediment != "":
		return because("agent_impeded", "the agent can't launch tasks: %s", a.Fact.Impediment)
	}
	return nil
}

// missingAgent explains why an agent isn't registered. It returns nil if the agent is unknown.
func (s *snapshot) missingAgent(key string) *Explanation {
	e := &Explanation{About: "agent", ID: key, Summary: "The agent is not registered, so its resources are not offered."}
	for _, info := range s.recovering {
		if info.GetId().GetValue() == key || strings.EqualFold(info.GetHostname(), key) {
			e.ID, e.Name = info.GetId().GetValue(), info.GetHostname()
			e.Reasons = []*Reason{because("unreachable", "it has not re-registered since this master was elected")}
			return e
		}
	}
	for _, machine := range s.machines {
		if machine.GetMode() == mesos.MachineInfo_DOWN && strings.EqualFold(machine.GetId().GetHostname(), key) {
			e.ID, e.Name = "", machine.GetId().GetHostname()
			e.Reasons = []*Reason{because("down", "its machine is down for maintenance")}
			return e
		}
	}
	for _, lost := range s.lost {
		if lost.AgentId.GetValue() != key && !strings.EqualFold(lost.Hostname, key) {
			continue
		}
		e.ID, e.Name = lost.AgentId.GetValue(), lost.Hostname
		reason := because("unreachable", "the master can't reach it")
		if lost.UnreachableTime > 0 {
			reason.Text += " since " + moment(lost.UnreachableTime)
		}
		suffering := s.tasksByAgent(func(f *view.Framework) []*view.Task { return f.Unreachable })[e.ID]
		if suffering != nil {
			reason.Text += "; it was running " + strings.Join(suffering.names, ", ") + others(suffering.tasks-len(suffering.names))
			reason.Tasks = suffering.tasks
		}
		if s.hasSuccessor(lost) {
			reason.Advice = "Its host has registered with another ID. If that agent replaces this one, give up its tasks and persistent volumes with " +
				"`troupe drain --mark_gone " + text.ShellLine(e.ID) + "`."
		}
		e.Reasons = []*Reason{reason}
		return e
	}
	return nil
}

// hasSuccessor reports whether an agent has registered from the host of a lost one since the loss. This happens if the
// host was installed again, or if the agent was killed before it had stored its ID.
func (s *snapshot) hasSuccessor(lost *local.AgentForgotten) bool {
	if s.newestOnHost == nil {
		s.newestOnHost = map[string]float64{}
		for _, a := range s.agents {
			s.newestOnHost[hostOf(a)] = max(s.newestOnHost[hostOf(a)], a.Fact.RegisteredTime)
		}
	}
	return s.newestOnHost[lost.Hostname] > lost.UnreachableTime
}

// machineOf returns the agent's machine with its scheduled maintenance, or nil if none is scheduled.
func (s *snapshot) machineOf(a *view.Agent) *mesos.MachineInfo {
	for _, machine := range s.machines {
		if a.IsOn(machine.GetId()) {
			return machine
		}
	}
	return nil
}

func machineName(id *mesos.MachineID) string { return cmp.Or(id.GetHostname(), id.GetIp()) }

// tasksOn returns the number of the agent's tasks that haven't terminated.
func (s *snapshot) tasksOn(a *view.Agent) (n int) {
	for _, f := range s.registered {
		for _, task := range f.Tasks {
			if task.GetAgentId().GetValue() == a.ID() && !task.GetState().IsTerminal() {
				n++
			}
		}
	}
	return n
}

// executorsOn returns the number of the agent's executors, including those of command tasks.
func (s *snapshot) executorsOn(a *view.Agent) (n int) {
	for _, f := range s.registered {
		for _, executor := range f.Executors {
			if executor.AgentID == a.ID() {
				n++
			}
		}
		for _, task := range f.Tasks {
			if task.GetAgentId().GetValue() == a.ID() && task.GetExecutorId().GetValue() == "" && !task.GetState().IsTerminal() {
				n++
			}
		}
	}
	return n
}
