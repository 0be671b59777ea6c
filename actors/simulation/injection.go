package simulation

import (
	"slices"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/internal/panics"
)

// injection is a panic that hasn't occurred yet.
type injection struct {
	kind  actors.Kind
	steps int
}

// InjectPanic makes an actor of the kind panic after the node's actors of that kind have taken this number of steps. A step is
// the sending of a message or the end of a turn, so the panic can interrupt a turn. It is supervised, and doesn't end the simulation.
// The returned function withdraws the panic, and reports whether it has occurred.
func (n *Node) InjectPanic(kind actors.Kind, steps int) (withdraw func() (occurred bool)) {
	injected := &injection{kind, steps}
	n.injections = append(n.injections, injected)
	return func() bool {
		n.injections = slices.DeleteFunc(n.injections, func(other *injection) bool { return other == injected })
		return injected.steps < 0
	}
}

// step panics if an injected panic is due.
func (s *shell) step() {
	for _, injected := range s.node.injections {
		if injected.kind != s.kind {
			continue
		}
		if injected.steps--; injected.steps == -1 {
			panic(panics.Injected)
		}
	}
}
