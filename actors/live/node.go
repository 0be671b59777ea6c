package live

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	cmap "github.com/orcaman/concurrent-map"
	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/actors"
)

// Config configures a node.
type Config struct {
	// Address is the host:port under which other nodes reach this one. The port is 0 if the node doesn't listen.
	Address string
	// Incarnation distinguishes runs of nodes with the same address. Zero means a random one.
	Incarnation uint64
	// Log receives the messages of actors and of the runtime.
	Log zerolog.Logger
	// Recorder records the messages and effects of all actors. Without one, recording has no cost.
	Recorder actors.Recorder
	// OnEndProcess is called when an actor with the policy EndProcess has panicked. By default, the process exits with
	// status 70 (EX_SOFTWARE). If the function returns, the actor has ended as with StopActor.
	OnEndProcess func(reason string)
	// Late, if set, receives the delay with which each timer message is handled.
	Late func(msg actors.Message, by time.Duration)
}

// Node is a member of a cluster. It contains actors, adapters and counters with a common address.
type Node struct {
	tap atomic.Pointer[Tap] // Each turn reads it, so it is far from the fields that change.

	config   Config
	self     actors.PID // without a name
	text     string     // the address in the format of protoactor's PIDs
	system   *actor.ActorSystem
	shutdown func()    // shuts down the system, once
	counters sync.Map  // *atomic.Int64 by name
	start    time.Time // mailboxes use times relative to this one

	mu        sync.Mutex
	kinds     map[actors.Kind]actors.Spec
	shells    map[string]*shell
	roots     []*shell // actors without a parent, in spawn order
	adapters  map[*adapter]struct{}
	restarts  map[actors.Kind]Restart
	diversion Diversion
	messenger actors.Messenger
	asked     atomic.Uint64 // number of questions
}

// NewNode creates a node without actors.
func NewNode(config Config) *Node {
	if config.Incarnation == 0 {
		config.Incarnation = randomIncarnation()
	}
	if config.OnEndProcess == nil {
		config.OnEndProcess = func(string) { os.Exit(70) }
	}
	n := &Node{
		config: config,
		self:   actors.PID{Address: config.Address, Incarnation: config.Incarnation},
		start:  time.Now(),
		kinds:  map[actors.Kind]actors.Spec{},
		shells: map[string]*shell{},

		adapters: map[*adapter]struct{}{},
		restarts: map[actors.Kind]Restart{},
	}
	n.text = addressText(n.self)
	n.system = newSystem(config.Log)
	n.shutdown = sync.OnceFunc(n.system.Shutdown)
	n.system.ProcessRegistry.Address = n.text
	n.system.EventStream.Subscribe(n.countDeadLetter)
	messenger, err := n.Open("outside", silent{})
	if err != nil {
		panic(err) // the registry is empty, so all names are available
	}
	n.messenger = messenger
	return n
}

func randomIncarnation() uint64 {
	var b [8]byte
	for {
		rand.Read(b[:]) // according to its documentation, it never fails
		if n := binary.BigEndian.Uint64(b[:]); n != 0 {
			return n
		}
	}
}

// newSystem creates the actor system. It suppresses protoactor's messages below Warn, which contain complete messages
// and possibly secrets.
func newSystem(log zerolog.Logger) *actor.ActorSystem {
	logger := slog.New(zerolog.NewSlogHandler(log.Level(max(log.GetLevel(), zerolog.WarnLevel))))
	system := actor.NewActorSystem(
		actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return logger }),
		// The throttle keeps a goroutine for one interval after a dead letter. The length of the interval doesn't
		// matter.
		actor.WithDeadLetterThrottleInterval(time.Millisecond),
	)
	// Use an empty registry, since other nodes must not access protoactor's own entries ("deadletter", "eventstream").
	registry := &actor.SliceMap{LocalPIDs: make([]cmap.ConcurrentMap, 32)}
	for i := range registry.LocalPIDs {
		registry.LocalPIDs[i] = cmap.New()
	}
	system.ProcessRegistry.LocalPIDs = registry
	return system
}

// ShrinkRegistries saves the 2.9 MB that protoactor allocates for each actor system, a third of the memory of a short
// command. It changes a global variable of protoactor's maps, which breaks all existing systems. Only a program that
// has none may call it, at the beginning of main.
func ShrinkRegistries() { cmap.SHARD_COUNT = 1 }

// Register registers a kind for Spawn. Registering a kind twice causes a panic.
func (n *Node) Register(kind actors.Kind, spec actors.Spec) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if _, exists := n.kinds[kind]; exists {
		panic(fmt.Sprintf("live: kind %q is registered twice", kind))
	}
	n.kinds[kind] = spec
}

// Spawn starts an actor without a parent. It fails with ErrNameTaken, ErrUnknownKind, or ErrInvalidPID if the name is
// empty.
func (n *Node) Spawn(name string, kind actors.Kind, config actors.Message) (actors.PID, error) {
	s, err := n.newShell(name, kind, config)
	if err != nil {
		return actors.PID{}, err
	}
	return n.spawn(s)
}

// SpawnAs is like Spawn, but with a separate spec for this actor. The kind doesn't need to be registered, and other
// actors of the kind can have different specs.
func (n *Node) SpawnAs(name string, kind actors.Kind, spec actors.Spec, config actors.Message) (actors.PID, error) {
	s, err := newShell(n, name, kind, spec, config)
	if err != nil {
		return actors.PID{}, err
	}
	return n.spawn(s)
}

func (n *Node) spawn(s *shell) (actors.PID, error) {
	if err := n.enter(s); err != nil {
		return actors.PID{}, err
	}
	s.start(n.system.Root.Copy().WithGuardian(supervision))
	return s.self.pid, nil
}

// ErrUnknownKind is returned by Spawn for a kind that is not registered.
var ErrUnknownKind = errors.New("unknown kind of actor")

func (n *Node) newShell(name string, kind actors.Kind, config actors.Message) (*shell, error) {
	n.mu.Lock()
	spec, ok := n.kinds[kind]
	n.mu.Unlock()
	if !ok {
		return nil, fmt.Errorf("spawn %s: %w %q", name, ErrUnknownKind, kind)
	}
	return newShell(n, name, kind, spec, config)
}

// Messenger returns a messenger for code that is neither an actor nor an adapter. Messages to its address are dropped.
func (n *Node) Messenger() actors.Messenger { return n.messenger }

// PID returns the address for that name on this node, whether or not the actor exists.
func (n *Node) PID(name string) actors.PID {
	return actors.PID{Name: name, Address: n.self.Address, Incarnation: n.self.Incarnation}
}

// System returns the underlying protoactor system, for use by the transport.
func (n *Node) System() *actor.ActorSystem { return n.system }

// Stop ends all actors, children before their parents and otherwise in reverse spawn order, and then closes all
// adapters. It returns when everything has ended. If the context ends earlier, the error lists what is still running.
func (n *Node) Stop(ctx context.Context) error {
	n.mu.Lock()
	roots := slices.Clone(n.roots)
	n.mu.Unlock()
	for _, s := range slices.Backward(roots) {
		if err := n.stop(ctx, s); err != nil {
			return err
		}
	}
	n.mu.Lock()
	adapters := slices.Collect(maps.Keys(n.adapters))
	n.mu.Unlock()
	for _, a := range adapters {
		a.Close()
	}
	for _, a := range adapters {
		select {
		case <-a.done:
		case <-ctx.Done():
			return fmt.Errorf("stop %s: %w", a.self.pid, ctx.Err())
		}
	}
	n.shutdown()
	return nil
}

// StopActor ends an actor and its children, and returns when they have ended. It returns no error if the actor doesn't
// exist.
func (n *Node) StopActor(ctx context.Context, pid actors.PID) error {
	s := n.find(pid.Name)
	if s == nil || s.self.pid != pid {
		return nil
	}
	return n.stop(ctx, s)
}

func (n *Node) stop(ctx context.Context, s *shell) error {
	s.stop()
	select {
	case <-s.done:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("stop %s: %w", s.self.pid, ctx.Err())
	}
}

// find returns the actor with that name, or nil.
func (n *Node) find(name string) *shell {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.shells[name]
}

// enter gives an actor its name. If a stopped sibling still has the name, the actor takes it over, and starts when that
// sibling has ended.
func (n *Node) enter(s *shell) error {
	name, id := s.self.pid.Name, s.self.proto.Id
	n.mu.Lock()
	defer n.mu.Unlock()
	if s.parent == nil {
		s.mailbox.diversion = n.diversion
	}
	former := n.shells[name]
	if former != nil && s.parent != nil && former.parent == s.parent && former.dismissed.Load() {
		former.successor, s.mailbox.held = s, true
		n.system.ProcessRegistry.LocalPIDs.GetBucket(id).Set(id, process{s})
		former.unnamed.Store(true)
	} else if _, absent := n.system.ProcessRegistry.Add(process{s}, id); !absent {
		return fmt.Errorf("spawn %s: %w", name, actors.ErrNameTaken)
	}
	n.shells[name] = s
	if s.parent == nil {
		n.roots = append(n.roots, s)
	}
	return nil
}

// leave frees the name of an actor that has ended, or starts the successor that has it.
func (n *Node) leave(s *shell) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if s.parent == nil {
		n.roots = slices.DeleteFunc(n.roots, func(other *shell) bool { return other == s })
	}
	if s.successor != nil {
		s.successor.mailbox.release()
		s.successor = nil
		return
	}
	delete(n.shells, s.self.pid.Name)
	n.system.ProcessRegistry.Remove(s.self.proto)
	s.unnamed.Store(true)
}

// endProcess executes the policy EndProcess.
func (n *Node) endProcess(self actors.PID, reason string) {
	n.config.Log.Error().Str("actor", self.Name).Str("reason", reason).
		Msg("an invariant is violated; exiting, because a failover is safer than continuing with an unknown state")
	n.config.OnEndProcess(reason)
}

// silent is the adapter behind Node.Messenger.
type silent struct{}

func (silent) Receive(actors.Messenger, actors.PID, actors.Message) {}

// deadLetters counts messages to actors that no longer exist.
const deadLetters = "dead_letters"

func (n *Node) counter(name string) *atomic.Int64 {
	found, ok := n.counters.Load(name)
	if !ok {
		found, _ = n.counters.LoadOrStore(name, new(atomic.Int64))
	}
	return found.(*atomic.Int64)
}

// Counters returns the values of all counters of the node.
func (n *Node) Counters() map[string]int64 {
	all := map[string]int64{}
	n.counters.Range(func(name, count any) bool {
		all[name.(string)] = count.(*atomic.Int64).Load()
		return true
	})
	return all
}

// Count increments a counter. Use it outside of actors.
func (n *Node) Count(name string, by int64) { n.counter(name).Add(by) }

// countDeadLetter counts messages that protoactor could not deliver. Watches don't count, since they are answered.
func (n *Node) countDeadLetter(event any) {
	letter, ok := event.(*actor.DeadLetterEvent)
	if !ok {
		return
	}
	if mail, ok := letter.Message.(*envelope); ok {
		n.countUndeliverable(letter.PID, mail.msg)
	} else if _, system := letter.Message.(actor.SystemMessage); !system {
		n.countUndeliverable(letter.PID, letter.Message)
	}
}

// countUndeliverable counts an undeliverable message. It doesn't log the contents, which may include secrets.
func (n *Node) countUndeliverable(to *actor.PID, msg any) {
	n.Count(deadLetters, 1)
	if e := n.config.Log.Debug(); e.Enabled() {
		e.Str("to", to.GetId()).Str("address", to.GetAddress()).Type("type", msg).Msg("dead letter")
	}
}
