package simulation

import (
	"time"

	"github.com/troupe-project/troupe/actors"
)

// begin starts a life without actors.
func (n *Node) begin() {
	n.lives++
	n.incarnation = max(n.world.dice.Uint64(), 1)
	n.running, n.powered, n.frozen = true, true, false
	n.obeyed = 0
	n.actors = map[string]*shell{}
}

// Crash kills the node's process. Its actors end immediately. The operating system closes its connections, so other
// nodes are notified immediately, but the last messages may be lost. During a turn, the crash is delayed until its end.
// The node then stays down.
func (n *Node) Crash() { n.crash(true, (*link).processDied) }

// PowerOff crashes the entire machine, with its executors. Other nodes are not notified, and detect this within fifteen seconds.
func (n *Node) PowerOff() {
	n.crash(false, (*link).machineDied)
	for _, process := range n.processes {
		process.PowerOff()
	}
}

func (n *Node) crash(powered bool, disconnect func(*link, *Node)) {
	n.world.betweenTurns(func() {
		if n.running {
			n.die()
			n.powered = powered
			for _, l := range n.links {
				disconnect(l, n)
			}
		}
	})
}

// End is a crash caused by the node itself, because it has finished or must not continue. OnEnd receives the reason.
func (n *Node) End(reason string) {
	n.world.betweenTurns(func() {
		if !n.running {
			return
		}
		n.Crash()
		if n.onEnd != nil {
			n.onEnd(reason)
		}
	})
}

func (n *Node) die() {
	n.running, n.frozen = false, false
	for _, s := range n.roots {
		s.die()
	}
	n.actors, n.roots, n.parked = nil, nil, nil
}

// die ends the actor and its children in a crash.
func (s *shell) die() {
	for _, child := range s.children {
		child.die()
	}
	s.tape.Ended()
	s.tape, s.children, s.watchers, s.watching = actors.Silence{}, nil, nil, nil
	s.life++
	s.vanish()
}

// Restart starts a new life with the function passed to Boot. A running node crashes first.
func (n *Node) Restart() {
	n.world.betweenTurns(func() {
		n.Crash()
		n.begin()
		if n.boot != nil {
			n.boot(n)
		}
	})
}

// Freeze suspends the node, like SIGSTOP or a hypervisor: nothing happens on it until Thaw, its connections remain
// open, and messages to it wait. Other nodes close their connections after twelve to fifteen seconds.
func (n *Node) Freeze() {
	n.world.betweenTurns(func() {
		if !n.running || n.frozen {
			return
		}
		n.frozen = true
		for _, l := range n.links {
			l.fellSilent(l.ends[1-l.sideOf(n)])
		}
	})
}

// Thaw continues a frozen node.
func (n *Node) Thaw() {
	n.world.betweenTurns(func() {
		if !n.frozen {
			return
		}
		n.frozen = false
		for _, s := range n.parked {
			n.world.ready.add(s)
		}
		n.parked = nil
		for _, l := range n.links {
			l.flush(l.endOf(n))
			l.fellSilent(l.endOf(n)) // the other side may still be unable to send
		}
	})
}

// A silent connection is detected after this time plus up to half a heartbeat interval: see cluster/transport.
const (
	silence     = 12 * time.Second
	silenceBeat = 3 * time.Second
)
