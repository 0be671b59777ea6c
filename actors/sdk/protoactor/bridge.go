// Package protoactor runs existing actors of github.com/asynkron/protoactor-go as children of a scheduler or an executor.
//
//	bridge := protoactor.NewBridge(actor.NewActorSystem())
//	program.Adapters = map[actors.Kind]sdk.Adapter{
//		"shop.ledger": {New: bridge.Adapter(actor.PropsFromProducer(newLedger)), StandIn: newFakeLedger},
//	}
//
//	ledger := s.Spawn("ledger", "shop.ledger", nil)
//	s.Send(ledger, &Book{Cents: 100})
//
// The actor has the name of the Spawn in its own system, too. Other actors of that system can therefore use it, and so
// can clients of protoactor's remote. The policy of the adapter supervises it, and it keeps its mailbox in a restart.
//
// Troupe's actors appear as PIDs that support Send, Request, futures, Watch and routers. A plain actor gets them as Sender, or from
// Link.PID. Its Parent passes messages on to the actor that has spawned it.
//
// Only protobuf messages cross the bridge. They are copied, so plain actors may modify them. Headers are dropped.
package protoactor

import (
	"slices"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-project/troupe/actors"
)

// Bridge connects an actor system with Troupe's actors.
type Bridge struct {
	system *actor.ActorSystem
	links  sync.Map // *Link by address
}

// NewBridge returns a bridge for a new or existing system. Call it before that system communicates through remote.
func NewBridge(system *actor.ActorSystem) *Bridge {
	b := &Bridge{system: system}
	// The resolver of remote accepts every address, so this one must come first.
	registry := system.ProcessRegistry
	registry.RemoteHandlers = slices.Insert(registry.RemoteHandlers, 0, b.resolve)
	return b
}

// System returns the actor system in which the adapters run.
func (b *Bridge) System() *actor.ActorSystem { return b.system }

// Adapter returns the function for sdk.Adapter.New that runs an actor with these props.
func (b *Bridge) Adapter(props *actor.Props) func(config actors.Message) actors.Adapter {
	return b.AdapterOf(func(*Link, actors.Message) *actor.Props { return props })
}

// AdapterOf is like Adapter for props that depend on the message that is passed to Spawn.
func (b *Bridge) AdapterOf(props func(link *Link, config actors.Message) *actor.Props) func(config actors.Message) actors.Adapter {
	return func(config actors.Message) actors.Adapter {
		link := &Link{
			system:   b.system,
			address:  addressPrefix + strconv.FormatUint(sequence.Add(1), 10),
			proxies:  map[plainKey]*proxy{},
			watchers: map[actors.PID]*actor.PIDSet{},
		}
		return &adapter{bridge: b, link: link, props: func() *actor.Props { return props(link, clone(config)) }}
	}
}

// addressPrefix begins the address of each link, under which plain actors see Troupe's.
const addressPrefix = "troupe/"

// sequence numbers links and proxies, so that no address is used twice.
var sequence atomic.Uint64

// resolve is called by protoactor for the addresses of other systems.
func (b *Bridge) resolve(pid *actor.PID) (actor.Process, bool) {
	link, ok := b.links.Load(pid.Address)
	if !ok {
		return nil, false
	}
	target, err := actors.ParsePID(pid.Id)
	return troupeActor{link.(*Link), target}, err == nil
}
