package checks

import (
	"fmt"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// Drains checks that a master finishes draining an agent only after all tasks there have ended, regardless of how long
// they take.
//
// It uses the agent's own state. Tasks that the master counts as lost are ignored: those of frameworks that have ended,
// and those of frameworks without checkpointing. A decision counts when it is stored: a former leader may still make one from its
// outdated state, but it can't store it.
type Drains struct {
	verdict
	roster *roster
}

func newDrains(r *roster) *Drains { return &Drains{verdict{name: "drains"}, r} }

func (d *Drains) newListener(life actors.Life, at *turn) listener {
	if _, ok := life.Config.(*local.MasterConfig); !ok {
		return nil
	}
	return &drainTape{
		Drains: d, baseListener: baseListener{turn: at}, draining: map[string]bool{}, keeps: map[string]bool{},
		done: map[uint64]string{}, premature: map[uint64]string{},
	}
}

// drainTape monitors the drains of one master.
type drainTape struct {
	*Drains
	baseListener
	draining map[string]bool // agents
	keeps    map[string]bool // existing frameworks with checkpointing
	byHand   bool            // this turn handles an operator's request
	// done contains the agents whose drain ended in this turn, and premature the violations of earlier turns. The keys are the
	// correlations of the registry operations.
	done, premature map[uint64]string
}

func (t *drainTape) Received(msg actors.Message) {
	_, t.byHand = msg.(*local.HandleOperatorCall)
	if applied, ok := msg.(*local.RegistryOperationApplied); ok && applied.GetError() == "" {
		if violation := t.premature[applied.GetCorrelation()]; violation != "" {
			t.fail(t.now, t.self, "%s", violation)
		}
	}
}

func (t *drainTape) Sent(msg actors.Message) {
	switch msg := msg.(type) {
	case *local.MasterViewChanged:
		for _, fact := range msg.GetFacts() {
			switch fact := fact.GetFact().(type) {
			case *local.MasterFact_Agent:
				t.draining[fact.Agent.GetAgent().GetId().GetValue()] = fact.Agent.GetDrainInfo().GetState() == mesos.DrainState_DRAINING
			case *local.MasterFact_Framework:
				f := fact.Framework
				t.keeps[f.GetFramework().GetId().GetValue()] = f.GetFramework().GetCheckpoint() && !f.GetCompleted()
			}
		}
	case *local.ApplyRegistryOperation:
		switch op := msg.GetOperation().(type) {
		case *local.ApplyRegistryOperation_SetDrain:
			if op.SetDrain.GetDrainInfo().GetState() == mesos.DrainState_DRAINED {
				t.done[msg.GetCorrelation()] = op.SetDrain.GetAgentId().GetValue()
			}
		case *local.ApplyRegistryOperation_MarkGone:
			if id := op.MarkGone.GetAgentId().GetValue(); t.draining[id] && !t.byHand {
				t.done[msg.GetCorrelation()] = id
			}
		}
	}
}

// TurnEnded checks whether the agents are still running tasks. By now, all other changes of this turn are known.
func (t *drainTape) TurnEnded() {
	for correlation, agent := range t.done { // any order: each has its own entry
		for _, a := range t.roster.agents {
			if a.id != agent {
				continue
			}
			for key, task := range a.tasks { // any order: one is sufficient
				if task.isActive() && t.keeps[key.framework] {
					t.premature[correlation] = fmt.Sprintf("agent %s counts as drained, but task %s of framework %s is %v there",
						agent, key.task, key.framework, task.state)
				}
			}
		}
	}
	clear(t.done)
}
