package engine

import (
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/simulation"
	"github.com/troupe-project/troupe/actors/simulation/coordination"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/simulation"
)

// store is the storage of a framework, such as a disk or a service. It processes one request at a time, with a delay.
// When the process dies, unwritten changes are lost. Written changes remain, even if the response was never received.
type store struct {
	host     *FrameworkHost
	dice     *actors.Dice
	requests coordination.Requests
	// refused means that a change was rejected. Later changes depend on it, so they are rejected as well.
	refused bool
}

// Receive implements actors.Actor.
func (s *store) Receive(ctx actors.Context, msg actors.Message) {
	switch msg.(type) {
	case *local.Started:
		s.dice = actors.NewDice(ctx.NewID())
	case *local.FetchEntries, *local.StoreEntries:
		s.requests.Add(ctx, msg, s.half)
	case *pb.RegistryAnswerDue:
		s.requests.Due(ctx, s.half, s.do)
	}
}

// half returns half of the duration of a request.
func (s *store) half() time.Duration {
	return time.Duration(1+s.dice.Intn(10))*time.Millisecond + s.host.disk.Stalls/2
}

func (s *store) do(request actors.Message) (answer actors.Message) {
	change, changes := request.(*local.StoreEntries)
	if !changes {
		return &local.EntriesFetched{Correlation: request.(*local.FetchEntries).GetCorrelation(), Entries: local.SortedEntries(s.host.Entries)}
	}
	s.refused = s.refused || s.host.disk.StoresFail > 0 && s.dice.Float64() < s.host.disk.StoresFail
	if s.refused {
		return &local.EntriesStored{Correlation: change.GetCorrelation(), Error: "no space left on device"}
	}
	s.host.Entries.Apply(change)
	return &local.EntriesStored{Correlation: change.GetCorrelation()}
}

// keeperKind ends its node when a required actor terminates or reports that it has ended, like cmd/node.
const keeperKind actors.Kind = "keeper"

type keeper struct {
	node *simulation.Node
	part actors.PID // the watched actor; zero if the required actor reports its end itself
}

// keeperSpec returns the spec for keepers that watch the actor named part; "" if they watch none.
func keeperSpec(node func() *simulation.Node, part string) actors.Spec {
	return actors.Spec{New: func(actors.Message) actors.Actor {
		k := &keeper{node: node()}
		if part != "" {
			k.part = k.node.PID(part)
		}
		return k
	}}
}

// Receive implements actors.Actor.
func (k *keeper) Receive(ctx actors.Context, msg actors.Message) {
	switch msg := msg.(type) {
	case *local.Started:
		if !k.part.IsZero() {
			ctx.Watch(k.part)
		}
	case *local.ActorTerminated:
		k.node.End(msg.GetPid() + " has ended " + msg.GetReason())
	case *local.AgentEnded:
		k.node.End(msg.GetReason())
	}
}
