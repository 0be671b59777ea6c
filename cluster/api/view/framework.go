package view

import (
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/cluster/api/state"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/offers"
	"github.com/troupe-project/troupe/messages/references"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/rights"
)

// Framework is an immutable snapshot of a framework with all its objects.
type Framework struct {
	state.Framework
	Tasks, Unreachable, Completed []*Task
	Executors                     []*Executor
	Offers                        []*mesos.Offer
	States                        States
	// Disconnections contains the times at which it last lost its connection to this master, the latest last.
	Disconnections []time.Time
	node           *frameworkNode // contains the pages; nil if some tasks are hidden from the reader
}

// taskPages contains the encoded tasks of a framework by category.
type taskPages [3]pages[*Task]

// ID returns the framework's ID.
func (f *Framework) ID() string { return f.Fact.Framework.GetId().GetValue() }

// frameworkNode collects the data for a Framework.
type frameworkNode struct {
	id             string
	fact           *local.FrameworkChanged // nil while only tasks or offers of the framework are known
	used           resources.Resources
	tasks          taskIndex
	superseded     map[taskKey]int // see supersede
	states         States
	disconnections []time.Time // replaced, never modified
	agents         ordered.Set[string, *agentCount, byID]
	executors      ordered.Map[executorKey, *Executor]
	references     ordered.Map[string, *references.Group]
	sets           map[string]setNode
	offers         offerList
	pages          taskPages
	forms          *[forms]taskPages // for the v1 API; nil: not requested yet
}

// agentCount is the number of a framework's current and earlier tasks on an agent.
type agentCount struct {
	id string
	n  int32
}

type byID struct{}

func (byID) Of(count *agentCount) string { return count.id }

func (n *frameworkNode) isCompleted() bool { return n.fact != nil && n.fact.Completed }

func (n *frameworkNode) countAgent(id string, by int32) {
	count := n.agents.Get(id)
	if count == nil {
		count = &agentCount{id: id}
		n.agents.Put(count)
	}
	if count.n += by; count.n == 0 {
		n.agents.Delete(id)
	}
}

func (n *frameworkNode) summary() state.Framework {
	return state.Framework{Fact: n.fact, Used: n.used, Offered: n.offers.sum()}
}

// snapshot returns the framework. Its lists of tasks still contain nil elements.
func (n *frameworkNode) snapshot(agents offers.Described) *Framework {
	return &Framework{
		Framework:   n.summary(),
		Tasks:       n.tasks[local.TaskChanged_ACTIVE].Slots(),
		Unreachable: n.tasks[local.TaskChanged_UNREACHABLE].Slots(),
		Completed:   n.tasks[local.TaskChanged_COMPLETED].Slots(),
		Executors:   slices.Collect(n.executors.Read),
		Offers:      n.offers.values(agents),
		States:      n.states,
		node:        n,

		Disconnections: n.disconnections,
	}
}

func (f *Framework) closeHoles() {
	f.Tasks = slices.DeleteFunc(f.Tasks, isHole)
	f.Unreachable = slices.DeleteFunc(f.Unreachable, isHole)
	f.Completed = slices.DeleteFunc(f.Completed, isHole)
}

func isHole(task *Task) bool { return task == nil }

// frameworkNode returns or creates the node of a framework.
func (v *OfMaster) frameworkNode(id string) *frameworkNode {
	if node := v.findFramework(id); node != nil {
		return node
	}
	node := &frameworkNode{id: id}
	v.frameworks.Set(id, node)
	return node
}

func (v *OfMaster) findFramework(id string) *frameworkNode {
	if node := v.frameworks.Get(id); node != nil {
		return node
	}
	return v.completed.Get(id)
}

func (v *OfMaster) frameworkChanged(fact *local.FrameworkChanged) {
	v.frameworksVersion++
	node := v.frameworkNode(fact.Framework.GetId().GetValue())
	v.record(v.away, node.id, !fact.Connected && !fact.Completed)
	if node.fact.GetConnected() && !fact.Connected {
		const kept = 10
		node.disconnections = slices.Concat(node.disconnections[max(0, len(node.disconnections)+1-kept):], []time.Time{v.now()})
	}
	was := node.isCompleted()
	if was == fact.Completed {
		node.fact = fact
		return
	}
	// Agents count only tasks of frameworks that are not completed.
	v.tallyAll(node, -1)
	node.fact = fact
	v.tallyAll(node, +1)
	if fact.Completed {
		node.references, node.sets = ordered.Map[string, *references.Group]{}, nil
		v.frameworks.Delete(node.id)
		v.completed.Set(node.id, node)
	} else {
		v.completed.Delete(node.id)
		v.frameworks.Set(node.id, node)
	}
}

func (v *OfMaster) tallyAll(node *frameworkNode, n int32) {
	for i := range node.tasks {
		for task := range node.tasks[i].Read {
			v.tally(node, task.Task, n)
		}
	}
}

func (v *OfMaster) frameworkForgotten(fact *local.FrameworkForgotten) {
	id := fact.FrameworkId.GetValue()
	node := v.findFramework(id)
	if node == nil {
		return
	}
	v.frameworksVersion++
	v.tallyAll(node, -1)
	for shelf := range node.tasks {
		for task := range node.tasks[shelf].Read {
			v.release(node, task.AgentId.GetValue(), v.holding(task.Task, local.TaskChanged_Shelf(shelf)))
		}
	}
	for executor := range node.executors.Read {
		v.release(node, executor.AgentID, executor.amount)
	}
	for _, b := range slices.Clone(node.offers.batches) {
		v.endOffers(b, nil)
	}
	v.frameworks.Delete(id)
	v.completed.Delete(id)
	delete(v.away, id)
}

// FrameworkInfo returns the info of a registered framework, or nil.
func (v *OfMaster) FrameworkInfo(id string) *mesos.FrameworkInfo {
	v.mu.RLock()
	defer v.mu.RUnlock()
	if node := v.frameworks.Get(id); node != nil {
		return node.fact.GetFramework()
	}
	return nil
}

// ConnectedFrameworks returns the registered frameworks with a connection.
func (v *OfMaster) ConnectedFrameworks() (connected []*local.FrameworkChanged) {
	v.mu.RLock()
	defer v.mu.RUnlock()
	for node := range v.frameworks.Read {
		if node.fact.GetConnected() {
			connected = append(connected, node.fact)
		}
	}
	return connected
}

// RegisteredFrameworks is like ConnectedFrameworks, but includes those that are expected to return.
func (v *OfMaster) RegisteredFrameworks() (registered []*local.FrameworkChanged) {
	v.mu.RLock()
	defer v.mu.RUnlock()
	for node := range v.frameworks.Read {
		if node.fact != nil {
			registered = append(registered, node.fact)
		}
	}
	return registered
}

// Frameworks returns all frameworks that a reader may view, with their tasks.
func (v *OfMaster) Frameworks(who rights.Set) (registered, completed []*Framework) {
	registered, completed = v.snapshots()
	registered, completed = visible(registered, who), visible(completed, who)
	for _, frameworks := range [][]*Framework{registered, completed} {
		for _, framework := range frameworks {
			framework.closeHoles()
		}
	}
	return registered, completed
}

// snapshots returns all frameworks. Their lists of tasks still contain nil elements.
func (v *OfMaster) snapshots() (registered, completed []*Framework) {
	v.mu.RLock()
	defer v.mu.RUnlock()
	return snapshots(&v.frameworks, v.numbered), snapshots(&v.completed, v.numbered)
}

func snapshots(nodes *ordered.Map[string, *frameworkNode], agents offers.Described) []*Framework {
	list := make([]*Framework, 0, nodes.Len())
	for node := range nodes.Read {
		if node.fact != nil {
			list = append(list, node.snapshot(agents))
		}
	}
	return list
}

// This file writes about twenty gauges for each framework. With thousands of frameworks, they are most of the metrics.

// gaugeName is the last part of a gauge's name, after the framework.
type gaugeName struct {
	text string
	json string // with the closing quote and the colon
}

func nameGauge(text string) gaugeName {
	return gaugeName{text, string(append(codec.AppendText(nil, text)[1:], ':'))}
}

// published caches the sorted names of frameworks, which rarely change.
type published struct {
	mu         sync.Mutex // must be locked before the mutex of the view
	version    uint64     // of the frameworks from which it was created
	frameworks []publishedFramework
}

// publishedFramework contains the data of a framework that its metrics include.
type publishedFramework struct {
	node   *frameworkNode
	prefix string      // Prefix of its gauges' names. No prefix is the beginning of another one.
	roles  []roleGauge // sorted by name
}

type roleGauge struct {
	name       gaugeName
	suppressed bool
}

func publish(node *frameworkNode) publishedFramework {
	info := node.fact.Framework
	// Slashes are escaped, because they separate the parts of the name.
	p := publishedFramework{node: node, prefix: strings.ReplaceAll(url.QueryEscape(info.GetName()), "+", "%20") + "/" + node.id + "/"}
	for _, role := range info.SubscribedRoles() {
		p.roles = append(p.roles, roleGauge{nameGauge("roles/" + role + "/suppressed"), slices.Contains(node.fact.SuppressedRoles, role)})
	}
	slices.SortFunc(p.roles, func(a, b roleGauge) int { return strings.Compare(a.name.text, b.name.text) })
	return p
}

// publishedFrameworks returns all registered and completed frameworks, sorted by prefix. The list is immutable.
func (v *OfMaster) publishedFrameworks() []publishedFramework {
	p := &v.published
	p.mu.Lock()
	defer p.mu.Unlock()
	v.mu.RLock()
	defer v.mu.RUnlock()
	if p.version == v.frameworksVersion {
		return p.frameworks
	}
	p.frameworks = make([]publishedFramework, 0, v.frameworks.Len()+v.completed.Len())
	for _, nodes := range []*ordered.Map[string, *frameworkNode]{&v.frameworks, &v.completed} {
		for node := range nodes.Read {
			if node.fact != nil {
				p.frameworks = append(p.frameworks, publish(node))
			}
		}
	}
	slices.SortFunc(p.frameworks, func(a, b publishedFramework) int { return strings.Compare(a.prefix, b.prefix) })
	p.version = v.frameworksVersion
	return p.frameworks
}

// EachFramework calls f with the gauges of every registered or completed framework, such as
// "spark%20job/<id>/tasks/active/task_running".
func (v *OfMaster) EachFramework(counts Activity, f func(name string, value int)) {
	frameworks := v.publishedFrameworks()
	v.mu.RLock()
	defer v.mu.RUnlock()
	for _, one := range frameworks {
		one.gauges(counts[one.node.id], func(name *gaugeName, value int) { f(one.prefix+name.text, value) })
	}
}

// FrameworkGauges writes the same gauges, sorted by name, as fields of a JSON object with a comma before each. All
// names get the prefix.
func (v *OfMaster) FrameworkGauges(out *web.Output, counts Activity, prefix string) {
	const few = 16 // frameworks per lock, so that the view isn't blocked while the client reads
	for frameworks := range slices.Chunk(v.publishedFrameworks(), few) {
		out.Append(func(dst []byte) []byte {
			v.mu.RLock()
			defer v.mu.RUnlock()
			for i := range frameworks {
				dst = frameworks[i].appendGauges(dst, counts, prefix)
			}
			return dst
		})
	}
}

func (p *publishedFramework) appendGauges(dst []byte, counts Activity, prefix string) []byte {
	var space [256]byte
	begin := codec.AppendText(append(space[:0], ','), prefix+p.prefix)
	begin = begin[:len(begin)-1] // the name continues
	p.gauges(counts[p.node.id], func(name *gaugeName, value int) {
		dst = append(append(dst, begin...), name.json...)
		dst = codec.AppendDouble(dst, float64(value))
	})
	return dst
}

// activeStates are the active states for which metrics exist, sorted by name.
var activeStates = [...]mesos.TaskState{
	mesos.TaskState_TASK_KILLING, mesos.TaskState_TASK_RUNNING, mesos.TaskState_TASK_STAGING,
	mesos.TaskState_TASK_STARTING, mesos.TaskState_TASK_UNKNOWN, mesos.TaskState_TASK_UNREACHABLE,
}

var activeNames = func() (names [len(activeStates)]gaugeName) {
	for i, state := range activeStates {
		names[i] = nameGauge("tasks/active/" + strings.ToLower(state.String()))
	}
	return names
}()

var subscribedName = nameGauge("subscribed")

// gauges calls f in the order of the names.
func (p *publishedFramework) gauges(counts *local.FrameworkCounted, f func(name *gaugeName, value int)) {
	flag := func(name *gaugeName, is bool) {
		if is {
			f(name, 1)
		} else {
			f(name, 0)
		}
	}
	eachCount(counts, f)
	for i := range p.roles {
		flag(&p.roles[i].name, p.roles[i].suppressed)
	}
	flag(&subscribedName, p.node.fact.Connected)
	for i, state := range activeStates {
		f(&activeNames[i], p.node.states.Get(state))
	}
	eachEnd(counts, f)
}
