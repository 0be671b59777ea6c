// Package supervision declares the supervision trees of masters and agents, and contains the supervisor of a term. Production,
// simulations and replays all register their kinds from here.
//
//	for kind, spec := range supervision.Master() {
//		node.Register(kind, spec)
//	}
//	node.Spawn(supervision.Term, supervision.Term, &local.TermConfig{…}) // after each election
//
// An actor restarts if others can provide its state. Otherwise the process exits, and the next one reads the durable state.
package supervision

import (
	"maps"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/agent"
	"github.com/troupe-project/troupe/actors/alerter"
	"github.com/troupe-project/troupe/actors/allocator"
	"github.com/troupe-project/troupe/actors/executor"
	"github.com/troupe-project/troupe/actors/master"
	"github.com/troupe-project/troupe/actors/quorum"
	"github.com/troupe-project/troupe/actors/registrar"
	"github.com/troupe-project/troupe/actors/snapshotter"
	"github.com/troupe-project/troupe/messages/local"
)

// Term is the kind of a term's supervisor, and its name in a node. Its config is a local.TermConfig.
const Term = "term"

const (
	registrarKind = "registrar"
	allocatorKind = "allocator"
)

// masterTree lists the children of a term in the order in which they start. Each is named after its kind.
func masterTree() []branch {
	return []branch{
		{kind: quorum.Kind, spec: actors.SpecOf(actors.Restart, quorum.New)},
		{kind: Term, spec: actors.SpecOf(actors.EndProcess, newTerm), children: []branch{
			{kind: registrarKind, spec: actors.SpecOf(actors.EndProcess, registrar.New), config: registrarConfig, essential: true},
			{kind: allocatorKind, spec: actors.SpecOf(actors.Restart, allocator.New), config: allocatorConfig, essential: true},
			{kind: master.Kind, spec: actors.SpecOf(actors.EndProcess, master.New), config: masterConfig, essential: true},
			{kind: alerter.Kind, spec: actors.SpecOf(actors.RestartWithBackoff, alerter.New), config: alerterConfig},
			{kind: snapshotter.Kind, spec: actors.SpecOf(actors.RestartWithBackoff, snapshotter.New), config: snapshotterConfig},
		}},
	}
}

// agentTree has the executors that an agent spawns for command tasks and for task groups.
func agentTree() []branch {
	return []branch{
		{kind: "agent", spec: actors.SpecOf(actors.EndProcess, agent.New), children: []branch{
			{kind: agent.CommandExecutor, spec: actors.SpecOf(actors.Restart, executor.NewCommand)},
			{kind: agent.DefaultExecutor, spec: actors.SpecOf(actors.Restart, executor.NewDefault)},
		}},
	}
}

// branch is a kind of actor with the kinds that it supervises.
type branch struct {
	kind     actors.Kind
	spec     actors.Spec
	children []branch

	// config returns the config of a term's child; nil if this term has no such child.
	config func(actors.Context, *local.TermConfig) actors.Message
	// essential means that the term ends when this child stops.
	essential bool
}

// Master returns the kinds of actors in a master's node.
func Master() map[actors.Kind]actors.Spec { return kindsOf(masterTree()) }

// Agent returns the kinds of actors in an agent's node.
func Agent() map[actors.Kind]actors.Spec { return kindsOf(agentTree()) }

func kindsOf(tree []branch) map[actors.Kind]actors.Spec {
	kinds := map[actors.Kind]actors.Spec{}
	for _, b := range tree {
		kinds[b.kind] = b.spec
		maps.Copy(kinds, kindsOf(b.children))
	}
	return kinds
}
