package simulation

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors"
)

// Node contains the actors with a common address. It can run, freeze, crash and restart.
type Node struct {
	// Fields needed in every turn of its actors: see shell.
	world       *World
	address     string
	incarnation uint64
	offset      time.Duration
	running     bool
	powered     bool // without power, the machine doesn't even reject connections
	frozen      bool
	actors      map[string]*shell
	obeyed      uint64           // epoch of the last leader known to this life
	routes      map[string]*link // by remote address
	injections  []*injection

	kinds    map[actors.Kind]actors.Spec
	boot     func(*Node)
	onEnd    func(reason string)
	dice     *actors.Dice // for IDs
	lives    int
	roots    []*shell
	parked   []*shell // have waiting messages when the node thaws
	links    []*link  // in the order of their first use
	counters map[string]int64

	membership *Membership // nil unless this is a node of a framework
	processes  []*Node     // the nodes of the executors on this machine

	mayPanic    []actors.Kind
	deadLetters int64
}

// AddNode adds a node with the address host:port and starts its first life, without actors: see Spawn and Boot. The
// kinds are the types of actors that it supports. It panics if the address is in use.
func (w *World) AddNode(address string, kinds map[actors.Kind]actors.Spec) *Node {
	if w.nodes[address] != nil {
		panic(fmt.Sprintf("simulation: duplicate node address %s", address))
	}
	if kinds == nil {
		kinds = map[actors.Kind]actors.Spec{}
	}
	n := &Node{
		world:    w,
		address:  address,
		kinds:    maps.Clone(kinds),
		dice:     w.Dice("ids at " + address),
		routes:   map[string]*link{},
		counters: map[string]int64{},
	}
	w.nodes[address] = n
	w.order = append(w.order, n)
	n.begin()
	return n
}

// Node returns the node with that address, or nil.
func (w *World) Node(address string) *Node { return w.nodes[address] }

// Nodes returns all nodes in the order in which they were added.
func (w *World) Nodes() []*Node { return slices.Clone(w.order) }

// Boot sets the function that starts each life of the node, and calls it for the current one. The function spawns the
// node's actors. It must create addresses with an incarnation again each time.
func (n *Node) Boot(boot func(n *Node)) {
	n.boot = boot
	if n.running {
		boot(n)
	}
}

// OnEnd sets a function that is called with the reason when an actor has ended the node, by a panic with the policy
// EndProcess or by End. Like an init system, it can restart the node. Without this function, the node stays down.
func (n *Node) OnEnd(do func(reason string)) { n.onEnd = do }

// Spawn starts an actor without a parent. Like Context.Spawn, it panics if the kind or name is invalid. It also panics
// if the node is down.
func (n *Node) Spawn(name string, kind actors.Kind, config actors.Message) actors.PID {
	if !n.running {
		panic(fmt.Sprintf("simulation: spawn %s: the node %s is down", name, n.address))
	}
	s, err := n.newShell(nil, name, kind, config)
	if err != nil {
		panic(err)
	}
	n.roots = append(n.roots, s)
	s.wake()
	return s.pid
}

// AddKind adds a kind of actor to the node. It panics if the kind already exists.
func (n *Node) AddKind(kind actors.Kind, spec actors.Spec) {
	if _, exists := n.kinds[kind]; exists {
		panic(fmt.Sprintf("simulation: kind %q of %s was already added", kind, n.address))
	}
	n.kinds[kind] = spec
}

// ErrUnknownKind is returned by Spawn for a kind that the node doesn't support.
var ErrUnknownKind = errors.New("unknown kind of actor")

// specOf returns the spec for a child of parent, which is nil for an actor without a parent.
func (n *Node) specOf(parent *shell, kind actors.Kind) (actors.Spec, bool) {
	for ; parent != nil; parent = parent.parent {
		if spec, ok := parent.spec.Children[kind]; ok {
			return spec, true
		}
	}
	spec, ok := n.kinds[kind]
	return spec, ok
}

func (n *Node) newShell(parent *shell, name string, kind actors.Kind, config actors.Message) (*shell, error) {
	if err := actors.ValidateName(name); err != nil {
		return nil, fmt.Errorf("spawn: %w", err)
	}
	spec, ok := n.specOf(parent, kind)
	if !ok {
		return nil, fmt.Errorf("spawn %s: %w %q", name, ErrUnknownKind, kind)
	}
	if spec.New == nil {
		err := fmt.Errorf("spawn %s: the adapter %q has no stand-in for the simulation; set its StandIn", name, kind)
		n.world.Fail(err)
		return nil, err
	}
	if former := n.actors[name]; former != nil {
		if parent == nil || former.parent != parent || !former.stopping {
			return nil, fmt.Errorf("spawn %s: %w", name, actors.ErrNameTaken)
		}
		former.end()
	}
	s := &shell{world: n.world, node: n, pid: n.PID(name), kind: kind, spec: spec, config: config, tape: actors.Silence{}}
	n.actors[name] = s
	return s, nil
}

func (n *Node) forget(s *shell) {
	delete(n.actors, s.pid.Name)
	list := &n.roots
	if s.parent != nil {
		list = &s.parent.children
	}
	*list = slices.DeleteFunc(*list, func(other *shell) bool { return other == s })
}

// World returns the world of the node.
func (n *Node) World() *World { return n.world }

// Address returns the node's host:port.
func (n *Node) Address() string { return n.address }

// Incarnation returns the incarnation of the current life, or of the last one if the node is down.
func (n *Node) Incarnation() uint64 { return n.incarnation }

// PID returns the address for that name in the node's current life, whether or not the actor exists.
func (n *Node) PID(name string) actors.PID {
	return actors.PID{Name: name, Address: n.address, Incarnation: n.incarnation}
}

// Running reports whether the node is running. A frozen node counts as running.
func (n *Node) Running() bool { return n.running }

// Frozen reports whether the node is suspended.
func (n *Node) Frozen() bool { return n.frozen }

// Lives returns the number of lives so far.
func (n *Node) Lives() int { return n.lives }

// Now returns the time of the node's clock.
func (n *Node) Now() time.Time { return n.world.Now().Add(n.offset) }

// SetClock sets the difference between the node's clock and the true time. Timers are not affected, as on a real
// operating system.
func (n *Node) SetClock(offset time.Duration) { n.offset = offset }

// Actor returns the actor with that name, or nil if it isn't running. Access its state only between turns.
func (n *Node) Actor(name string) actors.Actor {
	if s := n.actors[name]; s != nil {
		return s.core
	}
	return nil
}

// Counters returns the counters of the node's actors for all lives, and "dead_letters".
func (n *Node) Counters() map[string]int64 {
	counters := maps.Clone(n.counters)
	counters["dead_letters"] = n.deadLetters
	return counters
}

func (n *Node) isHere(pid actors.PID) bool {
	return pid.Address == n.address && pid.Incarnation == n.incarnation
}

// full adds the current incarnation to a local address without one.
func (n *Node) full(pid actors.PID) actors.PID {
	if pid.Incarnation == 0 && pid.Address == n.address {
		pid.Incarnation = n.incarnation
	}
	return pid
}

// find returns the actor with that complete address if it is running in the current life.
func (n *Node) find(pid actors.PID) *shell {
	if !n.isHere(pid) {
		return nil
	}
	return n.actors[pid.Name]
}

// send delivers a message to an address.
func (n *Node) send(from *shell, to actors.PID, msg actors.Message) {
	switch {
	case to.Address == "": // messages without a receiver, from actors without a view
		n.deadLetters++
	case to.Address != n.address || to.Incarnation != 0 && to.Incarnation != n.incarnation:
		n.transmit(to, item{kind: letterItem, from: from, to: to.Name, msg: msg})
	default:
		n.deliver(from, to.Name, msg)
	}
}

// deliver puts a message into the mailbox of a local actor.
func (n *Node) deliver(from *shell, name string, msg actors.Message) {
	if s := n.actors[name]; s != nil {
		s.post(letter{from: from, msg: msg})
	} else {
		n.deadLetters++
	}
}

// Substitute replaces the node's actors of a kind from its next life on. For example, a test can wrap a production
// actor to add an error that must be detected. It panics if the node doesn't have the kind.
func (n *Node) Substitute(kind actors.Kind, substitute func(actors.Spec) actors.Spec) {
	spec, ok := n.kinds[kind]
	if !ok {
		panic(fmt.Sprintf("simulation: substitute %q: %s has no such kind", kind, n.address))
	}
	n.kinds[kind] = substitute(spec)
}

// Has reports whether the node supports actors of the kind.
func (n *Node) Has(kind actors.Kind) bool {
	_, ok := n.kinds[kind]
	return ok
}
