// Package specs lists the actors of masters and agents, for nodes and for replays of their recordings.
package specs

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
	"github.com/troupe-project/troupe/actors/router"
	"github.com/troupe-project/troupe/actors/snapshotter"
)

// All returns the actors of masters and agents.
func All() map[actors.Kind]actors.Spec {
	kinds := Master()
	maps.Copy(kinds, Agent())
	kinds[router.Kind] = actors.SpecOf(actors.EndProcess, router.New) // It runs in its own process.
	return kinds
}

// Master returns the actors of a master. If the master or registrar panics, the node ends: a failover is better
// than a guessed state. The allocator restarts, and the master sends it the required state.
func Master() map[actors.Kind]actors.Spec {
	return map[actors.Kind]actors.Spec{
		"registrar": actors.SpecOf(actors.EndProcess, registrar.New),
		"allocator": actors.SpecOf(actors.Restart, allocator.New),
		master.Kind: actors.SpecOf(actors.EndProcess, master.New),
		// The alerter restarts with the state in the registry.
		alerter.Kind: actors.SpecOf(actors.Restart, alerter.New),
		// A restarted snapshotter would not know the running jobs. Its end also ends the term, and with it these jobs.
		snapshotter.Kind: actors.SpecOf(actors.StopActor, snapshotter.New),
		// A quorum member that panics restarts with the state on disk.
		quorum.Kind: actors.SpecOf(actors.Restart, quorum.New),
	}
}

// Agent returns the actors of an agent.
func Agent() map[actors.Kind]actors.Spec {
	kinds := map[actors.Kind]actors.Spec{"agent": actors.SpecOf(actors.EndProcess, agent.New)}
	executor.Register(func(kind actors.Kind, spec actors.Spec) { kinds[kind] = spec })
	return kinds
}
