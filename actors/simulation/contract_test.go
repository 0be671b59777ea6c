package simulation_test

import (
	"testing"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/internal/contract"
	"github.com/troupe-project/troupe/actors/simulation"
)

func TestContract(t *testing.T) {
	contract.OneActor(t, contractWorld)
	contract.SeveralActors(t, contractWorld)
}

func contractWorld(t *testing.T, kinds map[actors.Kind]actors.Spec, play func(contract.World)) {
	w := simulation.New(simulation.Options{Seed: 1, AllowPanics: true})
	play(simulatedWorld{t, w, w.AddNode("10.0.0.1:5050", kinds)})
}

type simulatedWorld struct {
	t *testing.T
	w *simulation.World
	n *simulation.Node
}

func (w simulatedWorld) Spawn(name string, kind actors.Kind) actors.PID {
	return w.n.Spawn(name, kind, nil)
}

func (w simulatedWorld) Send(to actors.PID, msg actors.Message) { w.w.Send(to, msg) }

func (w simulatedWorld) Pass(d time.Duration) { run(w.t, w.w, d) }
