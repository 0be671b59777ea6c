// Package specs lists the actors of masters and agents, for replays of their recordings.
package specs

import (
	"maps"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/router"
	"github.com/troupe-project/troupe/actors/supervision"
)

// All returns the actors of masters and agents.
func All() map[actors.Kind]actors.Spec {
	kinds := supervision.Master()
	maps.Copy(kinds, supervision.Agent())
	kinds[router.Kind] = actors.SpecOf(actors.EndProcess, router.New) // It runs in its own process.
	return kinds
}
