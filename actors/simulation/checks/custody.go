package checks

import (
	"slices"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/offers"
)

// Custody checks that a master's resources are always in one place (actors/master, doc.go): offered, used by a task or
// executor, or available to the allocator.
//
// For each framework on every agent, it tracks two amounts: the resources that the framework holds according to the
// messages between master and allocator, and those that it holds according to the changes sent to the view. They must
// be equal after every turn. Otherwise, resources would never be offered again, or would be offered twice. New offers
// must also fit into the agent's free resources.
type Custody struct {
	verdict
	measure *measure
}

// NewCustody creates the checker.
func NewCustody() *Custody {
	return &Custody{verdict: verdict{name: "custody"}, measure: newMeasure(false)}
}

func (c *Custody) newListener(life actors.Life, at *turn) listener {
	if _, ok := life.Config.(*local.MasterConfig); !ok {
		return nil
	}
	return &custodyTape{
		Custody: c, baseListener: baseListener{turn: at}, agents: newAgentIndex[kept](),
		tasks: map[taskOnAgent]use{}, executors: map[executorOnAgent]use{},
	}
}

type taskOnAgent struct{ framework, task, agent string }
type executorOnAgent struct{ framework, executor, agent string }

// use is an object that holds resources. The zero value holds none.
type use struct {
	at        *kept
	framework string
	amount    *amount
}

// kept contains the data for one agent.
type kept struct {
	agent string
	// listed: the allocator knows the agent. Otherwise its amounts are not tracked.
	listed bool
	number uint32
	total  *amount
	// held is the total for all frameworks. These fields are adjacent because with ten thousand agents, few are in the
	// CPU cache.
	held    *amount
	holders []holder
	// touched in the current turn.
	touched bool
}

// holder is one framework on one agent.
type holder struct {
	framework    string
	booked, used *amount
}

type custodyTape struct {
	*Custody
	baseListener
	agents    agentIndex[kept]
	open      openOffers[use]
	tasks     map[taskOnAgent]use
	executors map[executorOnAgent]use
	touched   []*kept
}

func (t *custodyTape) agent(id *mesos.AgentID) *kept { return t.agentNamed(id.GetValue()) }

func (t *custodyTape) agentNamed(id string) *kept {
	k := t.agents.named[id]
	if k == nil {
		k = &kept{agent: id, total: noAmount, held: noAmount}
		t.agents.named[id] = k
	}
	return k
}

// touch returns a holder that the current turn changes. It is valid until the next call.
func (t *custodyTape) touch(k *kept, framework string) *holder {
	t.look(k)
	for i := range k.holders {
		if k.holders[i].framework == framework {
			return &k.holders[i]
		}
	}
	k.holders = append(k.holders, holder{framework, noAmount, noAmount})
	return &k.holders[len(k.holders)-1]
}

// book records that the allocator gives resources to a framework (plus) or receives them back (minus).
func (t *custodyTape) book(k *kept, framework *mesos.FrameworkID, change func(a, b *amount) *amount, list []*mesos.Resource) {
	h := t.touch(k, framework.GetValue())
	h.booked = change(h.booked, t.measure.of(list))
}

// look marks an agent to be checked at the end of the turn.
func (t *custodyTape) look(k *kept) {
	if !k.touched {
		k.touched = true
		t.touched = append(t.touched, k)
	}
}

func (t *custodyTape) Received(msg actors.Message) {
	allocated, ok := msg.(*local.ResourcesAllocated)
	if !ok {
		return
	}
	for _, a := range allocated.GetAllocations() {
		for number, o := range offers.Parcels(a.GetAllotment()) {
			if k := t.agents.at(number); k != nil {
				t.book(k, a.GetFrameworkId(), (*amount).plus, o.GetResources())
			}
		}
	}
}

func (t *custodyTape) Sent(msg actors.Message) {
	switch msg := msg.(type) {
	case *local.RecoverResources:
		t.book(t.agent(msg.GetAgentId()), msg.GetFrameworkId(), (*amount).minus, msg.GetResources())
	case *local.RecoverOffers:
		for number, o := range offers.Parcels(msg.GetAllotment()) {
			k := t.agents.at(number)
			if k == nil {
				t.fail(t.now, t.self, "returns offers of the agent with number %d, which the allocator doesn't know", number)
				return
			}
			t.book(k, msg.GetFrameworkId(), (*amount).minus, o.GetResources())
		}
	case *local.ApplyConversion:
		h := t.touch(t.agent(msg.GetAgentId()), msg.GetFrameworkId().GetValue())
		h.booked = h.booked.minus(t.measure.of(msg.GetConsumed())).plus(t.measure.of(msg.GetConverted()))
	case *local.AddAgent:
		t.list(msg)
	case *local.RemoveAgent:
		t.unlist(t.agent(msg.GetAgentId()))
	case *local.RecoverAllocator:
		for _, k := range t.agents.named {
			t.unlist(k)
		}
	case *local.MasterViewChanged:
		for _, fact := range msg.GetFacts() {
			t.learn(fact)
		}
	}
}

// list starts tracking an agent that was added to the allocator.
func (t *custodyTape) list(msg *local.AddAgent) {
	k := t.agent(msg.GetAgent().GetId())
	k.listed, k.number = true, msg.GetNumber()
	t.agents.setNumber(k.number, k)
	k.total = t.measure.of(msg.GetTotal())
	for _, used := range msg.GetUsed() {
		t.book(k, used.GetFrameworkId(), (*amount).plus, used.GetResources())
	}
	t.look(k)
}

// unlist stops tracking an agent that was removed from the allocator, which releases all its resources.
func (t *custodyTape) unlist(k *kept) {
	if k.listed {
		t.agents.setNumber(k.number, nil)
	}
	k.listed = false
	for i := range k.holders {
		k.holders[i].booked = noAmount
	}
}

func (t *custodyTape) ended(fact *local.OffersEnded) {
	batch, places := t.open.ended(fact)
	for _, place := range places {
		t.release(batch.notes[place])
	}
}

func (t *custodyTape) learn(fact *local.MasterFact) {
	switch fact := fact.GetFact().(type) {
	case *local.MasterFact_OffersMade:
		batch := t.open.made(fact.OffersMade, t.now)
		for place := range batch.Agents {
			batch.notes[place] = t.offered(fact.OffersMade, place)
		}
	case *local.MasterFact_LotDivided:
		t.open.divided(fact.LotDivided)
	case *local.MasterFact_OffersEnded:
		t.ended(fact.OffersEnded)
	case *local.MasterFact_Task:
		t.task(fact.Task)
	case *local.MasterFact_ExecutorAdded:
		e := fact.ExecutorAdded
		key := executorOnAgent{e.GetExecutor().GetFrameworkId().GetValue(), e.GetExecutor().GetExecutorId().GetValue(), e.GetAgentId().GetValue()}
		t.release(t.executors[key])
		t.executors[key] = t.hold(t.agentNamed(key.agent), key.framework, t.measure.of(e.GetExecutor().GetResources()))
	case *local.MasterFact_ExecutorRemoved:
		e := fact.ExecutorRemoved
		key := executorOnAgent{e.GetFrameworkId().GetValue(), e.GetExecutorId().GetValue(), e.GetAgentId().GetValue()}
		t.release(t.executors[key])
		delete(t.executors, key)
	case *local.MasterFact_Agent:
		t.agent(fact.Agent.GetAgent().GetId()).total = t.measure.of(fact.Agent.GetTotal())
	}
}

func (t *custodyTape) offered(batch *offers.Batch, place int) use {
	k, what := t.agents.at(batch.Agents[place]), t.measure.of(offers.Parcel(batch, place).GetResources())
	if k == nil {
		t.fail(t.now, t.self, "offer %s is for an agent that the allocator doesn't know", offers.ID(batch, place))
		return use{}
	}
	if over := t.measure.excess(k.total, k.held, what); over != "" {
		t.fail(t.now, t.self, "offer %s to framework %s contains %s on agent %s",
			offers.ID(batch, place), batch.FrameworkId.GetValue(), over, k.agent)
	}
	return t.hold(k, batch.FrameworkId.GetValue(), what)
}

// task records whether a task holds resources, which is the case while it is active and may be running.
func (t *custodyTape) task(changed *local.TaskChanged) {
	task := changed.GetTask()
	key := taskOnAgent{task.GetFrameworkId().GetValue(), task.GetTaskId().GetValue(), task.GetAgentId().GetValue()}
	state := task.GetState()
	holds := changed.GetShelf() == local.TaskChanged_ACTIVE && !state.IsTerminal() && state != mesos.TaskState_TASK_UNREACHABLE
	before, held := t.tasks[key]
	switch {
	case holds && !held:
		t.tasks[key] = t.hold(t.agentNamed(key.agent), key.framework, t.measure.of(task.GetResources()))
	case held && !holds:
		t.release(before)
		delete(t.tasks, key)
	}
}

func (t *custodyTape) hold(k *kept, framework string, what *amount) use {
	h := t.touch(k, framework)
	h.used = h.used.plus(what)
	k.held = k.held.plus(what)
	return use{k, framework, what}
}

func (t *custodyTape) release(u use) {
	if u.amount == nil || len(u.amount.parts) == 0 {
		return // Its holder may have been removed.
	}
	h := t.touch(u.at, u.framework)
	h.used, u.at.held = h.used.minus(u.amount), u.at.held.minus(u.amount)
}

// TurnEnded compares the amounts of all changed agents, and removes frameworks without resources.
func (t *custodyTape) TurnEnded() {
	for _, k := range t.touched {
		k.touched = false
		for i := len(k.holders) - 1; i >= 0; i-- {
			h := &k.holders[i]
			if k.listed && !h.booked.equal(h.used) {
				t.fail(t.now, t.self, "framework %s uses or is offered %s on agent %s, but the allocator counts %s",
					h.framework, t.measure.format(h.used), k.agent, t.measure.format(h.booked))
			}
			if len(h.booked.parts) == 0 && len(h.used.parts) == 0 {
				k.holders = slices.Delete(k.holders, i, i+1)
			}
		}
	}
	t.touched = t.touched[:0]
}
