package view

import (
	"cmp"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/troupe-project/troupe/cluster/api/state"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/rights"
)

// Agent is an immutable snapshot of a registered agent.
type Agent struct {
	state.Agent
	offered    []*local.RoleResources // Offered is their sum
	json, full fragment
}

// ID returns the agent's ID.
func (a *Agent) ID() string { return a.Fact.Agent.GetId().GetValue() }

func (a *Agent) encode() []byte {
	return a.json.get(func(dst []byte) []byte { return state.AppendAgent(dst, &a.Agent) })
}

func (a *Agent) keep(encoded *[]byte) { a.json.encoded.Store(encoded) }

func (a *Agent) encodeFull() []byte {
	return a.full.get(func(dst []byte) []byte { return state.AppendAgentFull(dst, &a.Agent) })
}

// agentNode collects the data for an Agent. It exists as long as the agent is registered or has tasks.
type agentNode struct {
	fact        *local.AgentChanged // nil while the agent is not registered
	total, used *resources.Resources
	tasks       *agentTasks           // nil if it has none
	record      atomic.Pointer[Agent] // nil if it has not been read since the last change
}

// agentTasks counts the tasks of an agent.
type agentTasks struct {
	states     States
	frameworks []frameworkCount // a few, in the order of their first task on the agent
}

// frameworkCount is the number of counted tasks of a framework.
type frameworkCount struct {
	id string
	n  int32
}

func (v *OfMaster) agentNode(id string) *agentNode {
	node := v.agents.Get(id)
	if node == nil {
		node = &agentNode{}
		v.agents.Set(id, node)
	}
	return node
}

// dropAgent removes the node of an agent without any data.
func (v *OfMaster) dropAgent(id string, node *agentNode) {
	if node.fact == nil && node.tasks == nil && node.used == nil {
		v.agents.Delete(id)
	}
}

// changed invalidates the cached snapshot.
func (n *agentNode) changed() { n.record.Store(nil) }

// read returns the current snapshot of the registered agent. It can be called concurrently while nobody changes the
// node, and all callers get the same snapshot.
func (n *agentNode) read(all offeredParcels) *Agent {
	offered := all[n.fact.Number]
	before := n.record.Load()
	if before != nil && slices.Equal(before.offered, offered) {
		return before
	}
	record := &Agent{
		Agent:   state.Agent{Fact: n.fact, Total: n.total.Value(), Used: n.used.Value(), Offered: sum(offered)},
		offered: offered,
	}
	if !n.record.CompareAndSwap(before, record) {
		return n.record.Load()
	}
	return record
}

// noTasks is used for agents without tasks.
var noTasks = &agentTasks{}

func (n *agentNode) counted() *agentTasks {
	if n.tasks == nil {
		return noTasks
	}
	return n.tasks
}

// countTasks changes the number of a framework's tasks in this state.
func (n *agentNode) countTasks(framework string, state mesos.TaskState, by int32) {
	if n.tasks == nil {
		n.tasks = &agentTasks{}
	}
	n.tasks.states.add(state, by)
	n.tasks.countFramework(framework, by)
	if n.tasks.states.isZero() && len(n.tasks.frameworks) == 0 {
		n.tasks = nil
	}
}

func (t *agentTasks) countFramework(id string, by int32) {
	at := slices.IndexFunc(t.frameworks, func(c frameworkCount) bool { return c.id == id })
	if at < 0 {
		t.frameworks = append(t.frameworks, frameworkCount{id, by})
		return
	}
	if t.frameworks[at].n += by; t.frameworks[at].n == 0 {
		t.frameworks = slices.Delete(t.frameworks, at, at+1)
	}
}

func (v *OfMaster) agentChanged(fact *local.AgentChanged) {
	id := fact.Agent.GetId().GetValue()
	node := v.agentNode(id)
	node.total = v.sums.Of(fact.Total)
	v.removeNumber(node)
	v.numbered[fact.Number] = fact.Offered
	v.offeredNow.Store(nil)
	node.fact = fact
	node.changed()
	v.recovering.Delete(id)
	delete(v.unreachable, id)
	v.record(v.away, id, !fact.Connected)
	v.record(v.impeded, id, fact.Impediment != "")
}

// record stores since when something is the case for an agent or framework.
func (v *OfMaster) record(since map[string]time.Time, id string, is bool) {
	if !is {
		delete(since, id)
	} else if since[id].IsZero() {
		since[id] = v.now()
	}
}

// Away returns the time since which an agent or framework has been disconnected, according to this master; zero: it is
// connected.
func (v *OfMaster) Away(id string) time.Time {
	v.mu.RLock()
	defer v.mu.RUnlock()
	return v.away[id]
}

// Impeded returns the time since which an agent can't launch tasks, according to this master; zero: it can.
func (v *OfMaster) Impeded(id string) time.Time {
	v.mu.RLock()
	defer v.mu.RUnlock()
	return v.impeded[id]
}

// LostAgents returns the unreachable agents, beginning with the first that was lost.
func (v *OfMaster) LostAgents() []*local.AgentForgotten {
	v.mu.RLock()
	defer v.mu.RUnlock()
	return slices.SortedFunc(maps.Values(v.unreachable), func(a, b *local.AgentForgotten) int {
		return cmp.Or(cmp.Compare(a.UnreachableTime, b.UnreachableTime), cmp.Compare(a.AgentId.GetValue(), b.AgentId.GetValue()))
	})
}

// removeNumber removes the agent's previous number.
func (v *OfMaster) removeNumber(node *agentNode) {
	if node.fact != nil && v.numbered[node.fact.Number] == node.fact.Offered {
		delete(v.numbered, node.fact.Number)
		v.offeredNow.Store(nil)
	}
}

func (v *OfMaster) agentForgotten(fact *local.AgentForgotten) {
	id := fact.AgentId.GetValue()
	if lost := v.knownAgent(id); lost != nil && v.Lost != nil {
		v.Lost(lost)
	}
	if host := cmp.Or(v.knownAgent(id).GetHostname(), v.unreachable[id].GetHostname()); host != "" && fact.Reason == local.AgentForgotten_GONE {
		v.goneHosts = append(v.goneHosts[max(0, len(v.goneHosts)-mostGoneHosts):], host)
	}
	v.recovering.Delete(id)
	delete(v.away, id)
	delete(v.impeded, id)
	if fact.Reason == local.AgentForgotten_UNREACHABLE {
		v.unreachable[id] = fact
	} else {
		delete(v.unreachable, id)
	}
	if node := v.agents.Get(id); node != nil {
		v.removeNumber(node)
		node.fact, node.total = nil, nil
		node.changed()
		v.dropAgent(id, node)
	}
}

// mostGoneHosts limits the number of remembered hosts whose agents were marked as gone.
const mostGoneHosts = 1000

// WasMarkedGone reports whether an operator has marked the agent of a host as gone in this term, and the host has no other one.
func (v *OfMaster) WasMarkedGone(host string) bool {
	v.mu.RLock()
	defer v.mu.RUnlock()
	return slices.Contains(v.goneHosts, host) && !slices.ContainsFunc(v.registered(), func(a *Agent) bool { return a.Fact.Agent.GetHostname() == host })
}

// Agents returns the registered agents, as far as a reader may view them.
func (v *OfMaster) Agents(who rights.Set) []*Agent {
	v.mu.RLock()
	defer v.mu.RUnlock()
	seen, _ := agentsTo(who, v.registered())
	return seen
}

func (v *OfMaster) registered() []*Agent {
	list, offered := make([]*Agent, 0, v.agents.Len()), v.offered()
	for node := range v.agents.Read {
		if node.fact != nil {
			list = append(list, node.read(offered))
		}
	}
	return list
}

// AgentVersions returns the number of registered agents with the usual version of Troupe, and the versions of the others
// by ID.
func (v *OfMaster) AgentVersions(usual string) (count uint32, others map[string]string) {
	v.mu.RLock()
	defer v.mu.RUnlock()
	others = map[string]string{}
	for node := range v.agents.Read {
		switch {
		case node.fact == nil:
		case node.fact.TroupeVersion == usual:
			count++
		default:
			others[node.fact.GetAgent().GetId().GetValue()] = node.fact.TroupeVersion
		}
	}
	return count, others
}

// DeactivatedAgents returns the sorted IDs of the registered agents that an operator has deactivated or drained.
func (v *OfMaster) DeactivatedAgents() (ids []string) {
	v.mu.RLock()
	defer v.mu.RUnlock()
	for node := range v.agents.Read {
		if node.fact.GetDeactivated() {
			ids = append(ids, node.fact.GetAgent().GetId().GetValue())
		}
	}
	slices.Sort(ids)
	return ids
}

// AgentPID returns the address of a registered agent, or "".
func (v *OfMaster) AgentPID(id string) string { return v.agentFact(id).GetPid() }

// AgentInfo returns the info of a registered agent, or nil.
func (v *OfMaster) AgentInfo(id string) *mesos.AgentInfo { return v.agentFact(id).GetAgent() }

func (v *OfMaster) agentFact(id string) *local.AgentChanged {
	v.mu.RLock()
	defer v.mu.RUnlock()
	if node := v.agents.Get(id); node != nil {
		return node.fact
	}
	return nil
}

// knownAgent returns the info of a registered or recovering agent, or nil. The caller must hold the lock.
func (v *OfMaster) knownAgent(id string) *mesos.AgentInfo {
	if node := v.agents.Get(id); node != nil && node.fact != nil {
		return node.fact.Agent
	}
	return v.recovering.Get(id).GetAgent()
}

// RecoveringAgents returns the agents in the registry that have not re-registered yet.
func (v *OfMaster) RecoveringAgents(who rights.Set) []*mesos.AgentInfo {
	v.mu.RLock()
	defer v.mu.RUnlock()
	return recoveringTo(who, v.recoveringInfos())
}

// AwaitsMesosAgent reports whether the agent with this ID is a Mesos agent that has not re-registered yet.
func (v *OfMaster) AwaitsMesosAgent(id string) bool {
	v.mu.RLock()
	defer v.mu.RUnlock()
	return v.recovering.Get(id).GetLibprocess()
}

// IsDeactivated reports whether a registered, recovering or unreachable agent is deactivated, which includes a drain.
func (v *OfMaster) IsDeactivated(id string) bool {
	registered := v.agentFact(id)
	v.mu.RLock()
	defer v.mu.RUnlock()
	return registered.GetDeactivated() || v.recovering.Get(id).GetDeactivated() || v.unreachable[id].GetDeactivated()
}

func (v *OfMaster) recoveringInfos() []*mesos.AgentInfo {
	list := make([]*mesos.AgentInfo, 0, v.recovering.Len())
	for fact := range v.recovering.Read {
		list = append(list, fact.Agent)
	}
	return list
}

// Executor is an executor with its agent, as known to the master.
type Executor struct {
	Info    *mesos.ExecutorInfo
	AgentID string
	amount  *resources.Resources
}

type executorKey struct{ agent, executor string }

func (v *OfMaster) executorAdded(fact *local.ExecutorAdded) {
	info := fact.Executor
	framework := v.frameworkNode(info.GetFrameworkId().GetValue())
	executor := &Executor{Info: info, AgentID: fact.AgentId.GetValue(), amount: v.sums.Of(info.GetResources())}
	key := executorKey{executor.AgentID, info.GetExecutorId().GetValue()}
	if old := framework.executors.Get(key); old != nil {
		v.release(framework, key.agent, old.amount)
	}
	framework.executors.Set(key, executor)
	v.addUsage(framework, key.agent, executor.amount)
}

func (v *OfMaster) executorRemoved(fact *local.ExecutorRemoved) {
	framework := v.findFramework(fact.FrameworkId.GetValue())
	if framework == nil {
		return
	}
	key := executorKey{fact.AgentId.GetValue(), fact.ExecutorId.GetValue()}
	if executor := framework.executors.Get(key); executor != nil {
		framework.executors.Delete(key)
		v.release(framework, key.agent, executor.amount)
	}
	v.dropFramework(framework)
}

// IsMesos reports whether the agent is one of Apache Mesos.
func (a *Agent) IsMesos() bool { return a.Fact.GetTroupeVersion() == "" }
