package live_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/internal/contract"
	"github.com/troupe-project/troupe/actors/live"
)

func TestContract(t *testing.T) {
	contract.OneActor(t, contractWorld)
	contract.SeveralActors(t, contractWorld)
}

// contractWorld is a live node with a simulated clock that advances when all goroutines are idle.
func contractWorld(t *testing.T, kinds map[actors.Kind]actors.Spec, play func(contract.World)) {
	inBubble(t, func(t *testing.T) {
		n := newNode(t)
		for kind, spec := range kinds {
			n.Register(kind, spec)
		}
		world := liveWorld{t, n}
		play(world)
		world.Pass(time.Second) // protoactor counts dead letters for some time, and the test must wait for all goroutines
	})
}

type liveWorld struct {
	t *testing.T
	n *live.Node
}

func (w liveWorld) Spawn(name string, kind actors.Kind) actors.PID {
	pid, err := w.n.Spawn(name, kind, nil)
	if err != nil {
		w.t.Fatal(err)
	}
	return pid
}

func (w liveWorld) Send(to actors.PID, msg actors.Message) { w.n.Messenger().Send(to, msg) }

func (w liveWorld) Pass(d time.Duration) {
	if d > 0 {
		<-time.After(d)
	}
	synctest.Wait()
}
