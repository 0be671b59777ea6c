package master

import (
	"testing"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/actortest"
)

// pingStarter adds agents to the rounds of a master when it starts.
type pingStarter struct {
	master *Master
	agents int
}

func (p pingStarter) Receive(ctx actors.Context, _ actors.Message) {
	for range p.agents {
		p.master.startPinging(ctx, &agent{pid: pidOf("agent")})
	}
}

// The pings of a small cluster share few wake-ups, and those of a large one are spread over the whole round.
func TestPingBatches(t *testing.T) {
	for _, test := range []struct{ agents, parts, largest int }{{25, 8, 4}, {100, 8, 13}, {10_000, 128, 96}} {
		m, parts, largest := newWorldMaster(), 0, 0
		actortest.New(pidOf("master"), pingStarter{m, test.agents}).Start()
		for _, part := range m.pings.parts {
			parts, largest = parts+min(len(part), 1), max(largest, len(part))
		}
		if parts != test.parts || largest != test.largest {
			t.Errorf("got %d parts of up to %d agents, want %+v", parts, largest, test)
		}
	}
}
