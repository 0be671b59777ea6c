package view

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/api/internal/variables"
	"github.com/troupe-project/troupe/cluster/api/state"
	"github.com/troupe-project/troupe/cluster/internal/troublegroup"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/trouble"
)

// Readers with limited permissions get the same records as others, except for hidden ones. Responses are shared between
// readers with the same permissions (Answers).

// visible removes frameworks that a reader may not view, and hidden tasks, executors and values of the others.
func visible(all []*Framework, who rights.Set) []*Framework {
	if len(who) == 0 {
		return all
	}
	seen := make([]*Framework, 0, len(all))
	for _, framework := range all {
		if who.SeesFramework(framework.Fact.Framework) {
			seen = append(seen, framework.to(who))
		}
	}
	return seen
}

// to returns the framework as a reader may view it. If no tasks are hidden, it keeps its pages.
func (f *Framework) to(who rights.Set) *Framework {
	info, seen := f.Fact.Framework, *f
	for _, tasks := range []*[]*Task{&seen.Tasks, &seen.Unreachable, &seen.Completed} {
		if visible, all := visibleTasks(*tasks, info, who); !all {
			*tasks, seen.node = visible, nil
		}
	}
	seen.Executors = slices.DeleteFunc(slices.Clone(f.Executors), func(e *Executor) bool { return !who.SeesExecutor(e.Info, info) })
	if who.SeesOnlyGroups() {
		seen.Fact = factTo(who, f.Fact)
		if secrets.FrameworkGroup(info) == "" { // The offers to a service are for all groups.
			seen.Offers = nil
		}
		seen.Used, seen.Offered = who.Visible(f.Used), who.Visible(f.Offered)
	}
	if !who.SeesVariables(info) {
		for i, e := range seen.Executors {
			seen.Executors[i] = &Executor{Info: variables.Hide(e.Info), AgentID: e.AgentID, amount: e.amount}
		}
	}
	return &seen
}

// factTo returns the description of a service without the roles and the problems of other groups.
func factTo(who rights.Set, fact *local.FrameworkChanged) *local.FrameworkChanged {
	seen := proto.CloneOf(fact)
	seen.Framework, seen.OfferConstraints = who.VisibleInfo(seen.Framework), nil
	if secrets.FrameworkGroup(seen.Framework) != "" { // All of it belongs to one group.
		return seen
	}
	seen.Troubles = slices.DeleteFunc(seen.Troubles, func(one *trouble.Trouble) bool {
		one.Others = 0
		group := troublegroup.Of(one)
		return group == "" || who.Level(group) < rights.Viewer
	})
	return seen
}

// visibleTasks returns the tasks as a reader may view them. all is set if nothing is hidden; otherwise, nil elements are
// removed, too.
func visibleTasks(tasks []*Task, of *mesos.FrameworkInfo, who rights.Set) (seen []*Task, all bool) {
	if !slices.ContainsFunc(tasks, func(task *Task) bool { return task.to(who, of) != task }) {
		return tasks, true
	}
	for _, task := range tasks {
		if task = task.to(who, of); task != nil {
			seen = append(seen, task)
		}
	}
	return seen, false
}

// to returns the task as a reader may view it: the task itself if nothing is hidden, and nil if all of it is.
func (t *Task) to(who rights.Set, of *mesos.FrameworkInfo) *Task {
	if t == nil || !who.SeesTask(t.Task, of) {
		return nil
	}
	if seen := withVisibleValues(who, of, t.Task); seen != t.Task {
		return &Task{Task: seen, launched: t.launched, FailedBefore: t.FailedBefore}
	}
	return t
}

// withVisibleValues returns a message about a framework's task or executor, without the values of its variables if the
// reader may not view them.
func withVisibleValues[M proto.Message](who rights.Set, of *mesos.FrameworkInfo, message M) M {
	if who.SeesVariables(of) {
		return message
	}
	return variables.Hide(message)
}

// agentsTo returns the agents without resources of hidden roles. same is set if nothing is hidden.
func agentsTo(who rights.Set, agents []*Agent) (seen []*Agent, same bool) {
	if who.SeesAll(rights.ViewRole) {
		return agents, true
	}
	seen, same = make([]*Agent, len(agents)), true
	for i, agent := range agents {
		seen[i] = agent.to(who)
		same = same && seen[i] == agent
	}
	return seen, same
}

// to returns the agent as a reader may view it, or the agent itself if nothing is hidden.
func (a *Agent) to(who rights.Set) *Agent {
	hidden := resources.Not(who.SeesResource)
	if !a.Total.Any(hidden) && !a.Used.Any(hidden) && !a.Offered.Any(hidden) {
		return a
	}
	return &Agent{Agent: state.Agent{Fact: a.Fact, Total: a.Total, Used: a.Used, Offered: a.Offered, Who: who}}
}

// recoveringTo does the same for recovering agents.
func recoveringTo(who rights.Set, agents []*mesos.AgentInfo) []*mesos.AgentInfo {
	if who.SeesAll(rights.ViewRole) {
		return agents
	}
	seen := make([]*mesos.AgentInfo, len(agents))
	for i, info := range agents {
		seen[i] = InfoTo(who, info)
	}
	return seen
}

// InfoTo returns the info of an agent as a reader may view it.
func InfoTo(who rights.Set, info *mesos.AgentInfo) *mesos.AgentInfo {
	if who.SeesAll(rights.ViewRole) {
		return info
	}
	seen := proto.CloneOf(info)
	seen.Resources = who.VisibleProtos(info.Resources)
	return seen
}

// ShowsSandbox reports whether a reader may view a file of an agent, as far as the master knows the user of the
// sandbox. The agent makes the final decision.
func (v *OfMaster) ShowsSandbox(who rights.Set, virtual string) bool {
	if who.SeesAll(rights.AccessSandbox) {
		return true
	}
	parts := strings.Split(path.Clean(virtual), "/")
	after := func(name string) string {
		if at := slices.Index(parts, name); at >= 0 && at+1 < len(parts) {
			return parts[at+1]
		}
		return ""
	}
	v.mu.RLock()
	defer v.mu.RUnlock()
	node := v.findFramework(cmp.Or(after("frameworks"), after("framework")))
	return node != nil && node.fact != nil && who.MayFor(rights.AccessSandbox, node.executorOwner(cmp.Or(after("executors"), after("executor"))))
}

// executorOwner returns the owner of an executor, or of a command task.
func (n *frameworkNode) executorOwner(executor string) rights.Owner {
	for known := range n.executors.Read {
		if known.Info.GetExecutorId().GetValue() == executor {
			return rights.ExecutorOwner(known.Info, n.fact.Framework)
		}
	}
	for shelf := range n.tasks {
		for task := range n.tasks[shelf].Read {
			if ownerOf(task.Task) == executor {
				return rights.TaskOwner(task.Task, n.fact.Framework)
			}
		}
	}
	return rights.Owner{User: n.fact.Framework.GetUser(), Group: rights.GroupOf(executor, nil)}
}

// HasTasksIn reports whether a group or one of its subgroups has active tasks.
func (v *OfMaster) HasTasksIn(group string) bool {
	v.mu.RLock()
	defer v.mu.RUnlock()
	for node := range v.frameworks.Read {
		for task := range node.tasks[local.TaskChanged_ACTIVE].Read {
			if strings.HasPrefix(rights.GroupOf(task.TaskId.GetValue(), task.Labels)+"/", group+"/") {
				return true
			}
		}
	}
	return false
}
