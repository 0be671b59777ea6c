package protoactor

import (
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/live"
	"github.com/troupe-project/troupe/messages/local"
)

// stopTimeout limits the wait for a plain actor that hangs or panics while it stops.
const stopTimeout = 10 * time.Second

// adapter represents one plain actor in Troupe's tree.
type adapter struct {
	bridge *Bridge
	link   *Link
	props  func() *actor.Props
	guard  *guard // nil before the start
}

var _ live.Draining = (*adapter)(nil)

// Receive implements actors.Adapter.
func (a *adapter) Receive(messenger actors.Messenger, from actors.PID, msg actors.Message) {
	if !from.IsZero() {
		a.link.deliver(a.link.root, from, msg)
		return
	}
	switch msg := msg.(type) {
	case *local.Started:
		a.start(messenger.(live.Child))
	case *local.ActorTerminated:
		a.link.notifyWatchers(msg.Pid, actor.TerminatedReason_Stopped)
	case *local.NodeDisconnected:
		a.link.notifyWatchers(msg.Pid, actor.TerminatedReason_AddressTerminated)
	}
}

// start panics if the actor can't be spawned, so that the policy applies.
func (a *adapter) start(messenger live.Child) {
	a.link.messenger = messenger
	a.bridge.links.Store(a.link.address, a.link)
	props := *a.props()
	props.Configure(actor.WithGuardian(nil)) // protoactor permits a guardian only for actors without a parent
	g := &guard{link: a.link, props: &props, spawned: make(chan any, 1), ended: make(chan struct{})}
	keepName := func(next actor.SpawnFunc) actor.SpawnFunc {
		return func(system *actor.ActorSystem, _ string, props *actor.Props, parent actor.SpawnerContext) (*actor.PID, error) {
			return next(system, messenger.Self().Name, props, parent)
		}
	}
	guardProps := actor.PropsFromProducer(func() actor.Actor { return g }, actor.WithSpawnMiddleware(keepName))
	pid := a.link.system.Root.SpawnPrefix(guardProps, "troupe-guard")
	if cause := <-g.spawned; cause != nil {
		a.link.system.Root.Stop(pid)
		panic(fmt.Errorf("spawn %s in its actor system: %v", messenger.Self().Name, cause))
	}
	a.guard = g
}

// Drain implements live.Draining. The guard ends the adapter when the actor has stopped.
func (a *adapter) Drain() { a.link.system.Root.Poison(a.link.root) }

// Close stops the actor, and waits for its end.
func (a *adapter) Close() error {
	defer a.bridge.links.Delete(a.link.address)
	defer a.link.close()
	if a.guard == nil {
		return nil
	}
	root := a.link.system.Root
	defer root.Stop(a.link.guard)
	root.Stop(a.link.root) // The stop of a parent doesn't reach the routees of a router.
	select {
	case <-a.guard.ended:
		return nil
	case <-time.After(stopTimeout):
		return fmt.Errorf("actor %s hasn't stopped after %v", a.link.root.Id, stopTimeout)
	}
}

// guard is the parent of the plain actor in its system.
type guard struct {
	link    *Link
	props   *actor.Props
	spawned chan any      // receives nil, or the reason why the actor doesn't run
	ended   chan struct{} // closed when the actor has stopped
}

// Receive implements actor.Actor.
func (g *guard) Receive(ctx actor.Context) {
	switch message := ctx.Message().(type) {
	case *actor.Started:
		g.spawn(ctx)
	case *actor.Terminated:
		g.terminated(message.Who)
	case actor.SystemMessage, actor.AutoReceiveMessage:
	default:
		ctx.Forward(g.link.PID(g.link.messenger.Parent()))
	}
}

func (g *guard) spawn(ctx actor.Context) {
	defer func() { g.spawned <- recover() }()
	g.link.guard, g.link.root = ctx.Self(), ctx.ActorSystem().NewLocalPID(g.link.messenger.Self().Name)
	ctx.Spawn(g.props)
}

func (g *guard) terminated(who *actor.PID) {
	if g.link.keyOf(who) != g.link.keyOf(g.link.root) {
		g.link.closeProxy(who)
		return
	}
	select {
	case <-g.ended: // A router can report its end twice.
	default:
		close(g.ended)
		g.link.messenger.Close()
	}
}

// HandleFailure implements actor.SupervisorStrategy.
func (g *guard) HandleFailure(_ *actor.ActorSystem, parent actor.Supervisor, child *actor.PID, _ *actor.RestartStatistics, reason, _ any) {
	g.link.messenger.Supervise(reason, func() { parent.RestartChildren(child) })
}
