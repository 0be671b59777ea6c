package view

import (
	"cmp"
	"math"
	"slices"
	"sync"

	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/cluster/api/state"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/rights"
)

// This file assembles the responses of older endpoints from cached fragments.

// StateBody returns the response of /state.
func (v *OfMaster) StateBody(who rights.Set, build state.Build, flags map[string]string) *web.Body {
	v.paging.Lock()
	defer v.paging.Unlock()
	v.mu.RLock()
	agents, recovering := v.registered(), v.recoveringInfos()
	unreachable := len(v.unreachable)
	frameworks, completed := snapshots(&v.frameworks, v.numbered), snapshots(&v.completed, v.numbered)
	v.mu.RUnlock()

	counts := state.AgentCounts{Unreachable: unreachable}
	for _, agent := range agents {
		if agent.Fact.Active {
			counts.Activated++
		} else {
			counts.Deactivated++
		}
	}
	frameworks, completed = visible(frameworks, who), visible(completed, who)
	encodeAhead(frameworks, completed)
	body := web.NewBody(state.MasterHead([]byte{'{'}, build, flagsTo(who, flags), v.Self(), counts))
	body.AppendText(`,"slaves":[`)
	if seen, same := agentsTo(who, agents); same {
		appendPages(body, v.agentPages.update(agents, joinFragments))
	} else {
		list(body, seen, (*Agent).encode)
	}
	body.Append(endAgents(recovering))
	frameworkLists(body, ",", frameworks, completed)
	body.AppendText(`,"orphan_tasks":[],"unregistered_frameworks":[]}`)
	return body
}

// flagsTo returns the flags, or nil if the reader may not view them.
func flagsTo(who rights.Set, flags map[string]string) map[string]string {
	switch {
	case !who.SeesAll(rights.ViewFlags):
		return nil
	case flags == nil:
		return map[string]string{}
	}
	return flags
}

// AgentsBody returns the response of /slaves, or only the agent with the given ID.
func (v *OfMaster) AgentsBody(who rights.Set, id string) *web.Body {
	other := func(one string) bool { return id != "" && id != one }
	return v.agentsBody(who, func(a *Agent) bool { return other(a.ID()) }, other)
}

// ImpededAgentsBody returns only registered agents that can't launch tasks.
func (v *OfMaster) ImpededAgentsBody(who rights.Set) *web.Body {
	return v.agentsBody(who, func(a *Agent) bool { return a.Fact.Impediment == "" }, func(string) bool { return false })
}

// agentsBody omits registered agents and the IDs of others for which the functions return true.
func (v *OfMaster) agentsBody(who rights.Set, omit func(*Agent) bool, omitOther func(id string) bool) *web.Body {
	v.mu.RLock()
	registered, recovering := v.registered(), v.recoveringInfos()
	v.mu.RUnlock()
	body := web.NewBody([]byte(`{"slaves":[`))
	seen, _ := agentsTo(who, slices.DeleteFunc(registered, omit))
	list(body, seen, (*Agent).encodeFull)
	tail := endAgents(slices.DeleteFunc(recovering, func(a *mesos.AgentInfo) bool { return omitOther(a.GetId().GetValue()) }))
	lost := slices.DeleteFunc(v.LostAgents(), func(a *local.AgentForgotten) bool { return omitOther(a.AgentId.GetValue()) })
	if len(lost) > 0 { // Mesos only returns their number, which doesn't identify the affected hosts.
		tail = state.List(tail, "lost_slaves", lost, state.AppendLostAgent)
	}
	body.Append(append(tail, '}'))
	return body
}

// FrameworksBody returns the response of /frameworks, or only the framework with the given ID.
func (v *OfMaster) FrameworksBody(who rights.Set, id string) *web.Body {
	v.paging.Lock()
	defer v.paging.Unlock()
	frameworks, completed := v.snapshots()
	if id != "" {
		other := func(f *Framework) bool { return f.ID() != id }
		frameworks, completed = slices.DeleteFunc(frameworks, other), slices.DeleteFunc(completed, other)
	}
	frameworks, completed = visible(frameworks, who), visible(completed, who)
	encodeAhead(frameworks, completed)
	body := web.NewBody([]byte{'{'})
	frameworkLists(body, "", frameworks, completed)
	body.AppendText(`,"unregistered_frameworks":[]}`)
	return body
}

// endAgents ends the list of agents, and adds the list of recovering ones.
func endAgents(recovering []*mesos.AgentInfo) []byte {
	return state.List([]byte("]"), "recovered_slaves", recovering, state.AppendRecoveringAgent)
}

// frameworkLists appends the two lists of frameworks. `before` separates them from the previous field. The caller must
// hold the lock of the pages.
func frameworkLists(body *web.Body, before string, frameworks, completed []*Framework) {
	body.AppendText(before + `"frameworks":[`)
	for i, framework := range frameworks {
		appendFramework(body, framework, i == 0)
	}
	body.AppendText(`],"completed_frameworks":[`)
	for i, framework := range completed {
		appendFramework(body, framework, i == 0)
	}
	body.AppendText("]")
}

func appendFramework(body *web.Body, f *Framework, first bool) {
	head := []byte(",{")
	if first {
		head = head[1:]
	}
	body.Append(append(state.FrameworkHead(head, &f.Framework), `,"tasks":[`...))
	f.appendTasks(body, local.TaskChanged_ACTIVE, f.Tasks)
	body.AppendText(`],"unreachable_tasks":[`)
	f.appendTasks(body, local.TaskChanged_UNREACHABLE, f.Unreachable)
	body.AppendText(`],"completed_tasks":[`)
	f.appendTasks(body, local.TaskChanged_COMPLETED, f.Completed)
	tail := []byte(`]`)
	tail = state.List(tail, "offers", f.Offers, state.AppendOffer)
	tail = state.List(tail, "executors", f.Executors, func(dst []byte, e *Executor) []byte {
		return state.AppendExecutor(dst, e.Info, e.AgentID)
	})
	body.Append(append(state.FrameworkTail(tail, &f.Framework), '}'))
}

func (f *Framework) appendTasks(body *web.Body, shelf local.TaskChanged_Shelf, tasks []*Task) {
	if f.node == nil { // some of its tasks are hidden from this reader
		list(body, slices.DeleteFunc(tasks, isHole), (*Task).encode)
		return
	}
	appendPages(body, f.node.pages[shelf].update(tasks, joinFragments))
}

// aheadMinimum is the number of tasks without a fragment from which encoding them in parallel is faster.
const aheadMinimum = 1000

// encodeAhead encodes missing fragments on all cores, because the first reader of a large cluster would otherwise wait
// for a second.
func encodeAhead(lists ...[]*Framework) {
	var missing []*Task
	for _, frameworks := range lists {
		for _, f := range frameworks {
			for _, tasks := range [][]*Task{f.Tasks, f.Unreachable, f.Completed} {
				for _, task := range tasks {
					if task != nil && !task.json.made() {
						missing = append(missing, task)
					}
				}
			}
		}
	}
	if len(missing) < aheadMinimum {
		return
	}
	onAllCores(missing, func(task *Task) { task.encode() })
}

// list appends fragments, each of which begins with a comma, and removes the first comma.
func list[E any](body *web.Body, items []E, encode func(E) []byte) {
	for i, item := range items {
		encoded := encode(item)
		if i == 0 {
			encoded = encoded[1:]
		}
		body.Append(encoded)
	}
}

// appendPages appends a list and removes the first comma.
func appendPages[R comparable](body *web.Body, list pages[R]) {
	first := 1
	for _, page := range list {
		if len(page.encoded) > 0 {
			body.Append(page.encoded[first:])
			first = 0
		}
	}
}

// TaskSelection contains the query parameters of /tasks.
type TaskSelection struct {
	// Limit and Offset are applied after sorting.
	Limit, Offset int
	// Ascending sorts the oldest tasks first.
	Ascending bool
	// FrameworkID and TaskID select tasks; optional.
	FrameworkID, TaskID string
}

// TasksBody returns the response of /tasks, which contains tasks of all categories, sorted by their first status.
func (v *OfMaster) TasksBody(who rights.Set, selection TaskSelection) *web.Body {
	tasks := v.tasks(who, selection.FrameworkID, func(id string) bool { return selection.TaskID == "" || selection.TaskID == id })
	sortByFirst(tasks, selection.Ascending)
	tasks = tasks[min(selection.Offset, len(tasks)):]
	tasks = tasks[:min(selection.Limit, len(tasks))]
	body := web.NewBody([]byte(`{"tasks":[`))
	body.Grow(len(tasks) + 1)
	list(body, tasks, (*Task).encode)
	body.AppendText("]}")
	return body
}

// sortByFirst sorts tasks by the time of their first status. Tasks without a status count as the oldest. The sort is
// stable. The times are copied first, because the tasks are spread over memory and there may be a hundred thousand.
func sortByFirst(tasks []*Task, ascending bool) {
	type entry struct {
		time  float64
		place int
	}
	entries := make([]entry, len(tasks))
	for i, task := range tasks {
		time, known := task.FirstTimestamp()
		if !known {
			time = math.Inf(-1)
		}
		if !ascending {
			time = -time
		}
		entries[i] = entry{time, i}
	}
	slices.SortFunc(entries, func(a, b entry) int { return cmp.Or(cmp.Compare(a.time, b.time), a.place-b.place) })
	before := slices.Clone(tasks)
	for i, entry := range entries {
		tasks[i] = before[entry.place]
	}
}

// tasks returns the selected tasks that a reader may view, of one framework or of all if framework is empty. It reads
// each task once.
func (v *OfMaster) tasks(who rights.Set, framework string, selects func(id string) bool) []*Task {
	v.mu.RLock()
	defer v.mu.RUnlock()
	var found []*Task
	for _, nodes := range []*ordered.Map[string, *frameworkNode]{&v.frameworks, &v.completed} {
		for node := range nodes.Read {
			if node.fact == nil || framework != "" && framework != node.id || !who.SeesFramework(node.fact.Framework) {
				continue
			}
			for shelf := range node.tasks {
				for task := range node.tasks[shelf].Read {
					if !selects(task.TaskId.GetValue()) {
						continue
					}
					if task = task.to(who, node.fact.Framework); task != nil {
						found = append(found, task)
					}
				}
			}
		}
	}
	return found
}

// SummaryBody returns the response of /state-summary. It is encoded while holding the lock, because its counts change
// with every task. This takes some milliseconds for ten thousand agents.
func (v *OfMaster) SummaryBody(who rights.Set, cluster string) *web.Body {
	v.mu.RLock()
	defer v.mu.RUnlock()
	dst := state.Text([]byte{'{'}, "hostname", v.Self().Master.GetHostname())
	if cluster != "" {
		dst = state.Text(dst, "cluster", cluster)
	}
	body := web.NewBody(append(state.Field(dst, "slaves"), '['))
	offered, counted := v.offered(), v.countedTo(who)
	registered := slices.DeleteFunc(slices.Collect(v.agents.Read), func(node *agentNode) bool { return node.fact == nil })
	appendPages(body, new(pages[*agentNode]).update(registered, func(page []*agentNode) []byte {
		return join(page, func(dst []byte, node *agentNode) []byte {
			agent := node.read(offered).to(who).encode()
			tasks := counted.on(node)
			dst = tasks.states.fields(append(dst, agent[:len(agent)-1]...))
			dst = state.Texts(dst, "framework_ids", tasks.frameworks, func(c frameworkCount) string { return c.id })
			return append(dst, '}')
		})
	}))
	body.AppendText(`],"frameworks":[`)
	seen := slices.DeleteFunc(slices.Collect(v.frameworks.Read), func(node *frameworkNode) bool {
		return node.fact == nil || !who.SeesFramework(node.fact.Framework)
	})
	appendPages(body, new(pages[*frameworkNode]).update(seen, func(page []*frameworkNode) []byte {
		return join(page, func(dst []byte, node *frameworkNode) []byte { return appendSummary(dst, node, counted.of(node)) })
	}))
	body.AppendText("]}")
	return body
}

// appendSummary appends a comma and a framework.
func appendSummary(dst []byte, node, counted *frameworkNode) []byte {
	summary := node.summary()
	dst = state.FrameworkSummary(append(dst, ",{"...), &summary)
	dst = counted.states.fields(dst)
	dst = append(state.Field(dst, "slave_ids"), '[')
	for agent := range counted.agents.Read {
		dst = codec.AppendText(state.Separate(dst), agent.id)
	}
	return append(dst, ']', '}')
}

// Answers caches responses. Readers with the same permissions share one. The zero value is ready to use.
type Answers struct {
	mu     sync.Mutex
	latest map[string]*Latest // by the key of the permissions
}

// answersLimit is the maximum number of cached responses with different permissions. Above it, all are forgotten. They
// share most of their memory.
const answersLimit = 16

// For returns the cache for readers with these permissions.
func (a *Answers) For(who rights.Set) *Latest {
	key := who.Key()
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.latest[key] == nil {
		if a.latest == nil || len(a.latest) >= answersLimit {
			a.latest = map[string]*Latest{}
		}
		a.latest[key] = &Latest{}
	}
	return a.latest[key]
}

// Latest is a response that readers share until the view changes. While one reader creates it, others wait for it, as
// in Mesos. A response is never older than the request. The zero value is ready to use.
type Latest struct {
	mu      sync.Mutex
	version uint64
	body    *web.Body
}

// Get returns the response, and whether it was cached. It must depend only on the view.
func (l *Latest) Get(view *OfMaster, make func() *web.Body) (body *web.Body, hit bool) {
	asked := view.Version()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.body != nil && l.version >= asked {
		return l.body, true
	}
	l.version = view.Version() // read first, because the response may include later changes
	l.body = make()
	return l.body, false
}
