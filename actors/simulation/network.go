package simulation

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/internal/watches"
	"github.com/troupe-project/troupe/messages/local"
)

// Weather describes the current behavior of a link.
type Weather struct {
	// Latency is the minimum transmission time of a message. Jitter is the average additional time, which can be up to
	// three times as long.
	Latency, Jitter time.Duration
	// Lose is the probability that a single message is lost on an open connection.
	Lose float64
	// Duplicate is the probability that a message arrives a second time, within ten times Jitter.
	Duplicate float64
	// Reorder is the probability that a message is delayed by up to ten times Jitter without delaying later ones. It
	// may arrive after its connection has ended.
	Reorder float64
}

func (w Weather) withDefaults() Weather {
	if w.Latency == 0 && w.Jitter == 0 {
		w.Latency, w.Jitter = 100*time.Microsecond, 300*time.Microsecond
	}
	return w
}

// link connects two nodes for the whole simulation. It can have several connections one after the other.
type link struct {
	world   *World
	nodes   [2]*Node
	ends    [2]*end    // both sides of the current or last connection
	blocked [2]bool    // whether messages from nodes[i] are blocked
	weather [2]Weather // for messages from nodes[i]
	dialers [2]dialer
}

// end is one side of a connection.
type end struct {
	link    *link
	side    int
	life    uint64 // life of the node on this side
	peer    *end
	open    bool // as known to this side
	last    int64
	cut     int64   // later arrivals are lost; 0 if there is no limit
	stalled []item  // items that wait because the link is blocked or the node is frozen
	deaf    uint64  // counts how often the other side stopped responding
	watches []item  // watches of local actors on remote ones
	held    []item  // watches of remote actors on local ones
	backlog backlog // only between the nodes of a framework
}

// item is data sent over a connection.
type item struct {
	kind    itemKind
	from    *shell // the sender; for a watch, the watcher
	to      string
	msg     actors.Message
	watched actors.PID // address used in the request
	stray   bool       // arrives even after the connection has ended
	reason  string
	size    int // of a message between the nodes of a framework
}

type itemKind uint8

const (
	letterItem itemKind = iota
	watchItem
	unwatchItem
	endedItem // the answer to a watch
	closeItem
)

func (n *Node) linkTo(peer *Node) *link {
	l := n.routes[peer.address]
	if l == nil {
		l = &link{world: n.world, weather: [2]Weather{n.world.options.Link, n.world.options.Link}, nodes: [2]*Node{n, peer}}
		n.routes[peer.address], peer.routes[n.address] = l, l
		n.links, peer.links = append(n.links, l), append(peer.links, l)
	}
	return l
}

func (l *link) sideOf(n *Node) int {
	if l.nodes[0] == n {
		return 0
	}
	return 1
}

// endOf returns the node's side of the current or last connection; nil before the first one.
func (l *link) endOf(n *Node) *end { return l.ends[l.sideOf(n)] }

func (e *end) node() *Node { return e.link.nodes[e.side] }

// transmit sends an item to another node, or to another life of this one.
func (n *Node) transmit(to actors.PID, it item) {
	l := n.routes[to.Address]
	if l == nil {
		peer := n.world.nodes[to.Address]
		switch peer {
		case nil:
			n.undeliverable(it, false, "there is no such node")
			return
		case n:
			n.undeliverable(it, true, "the node has been restarted")
			return
		}
		l = n.linkTo(peer)
	}
	switch {
	case it.kind != letterItem:
	case l.isMesh():
		if !it.prepare() {
			n.deadLetters++
			return
		}
	case n.world.options.Encode:
		it.msg = recode(it.msg)
	}
	side := l.sideOf(n)
	e := l.ends[side]
	if e == nil || !e.open {
		if to.Incarnation == 0 || l.dialers[side].used || l.isMesh() {
			l.dial(side, dialed{item: it, incarnation: to.Incarnation})
			return
		}
		n.undeliverable(it, false, "not connected")
		return
	}
	l.forward(e, to.Incarnation, it, l.dialers[side].used && !l.isMesh())
}

// forward sends an item over an open connection, unless it is meant for another life of the other node. isLatest means
// that the connected life is known to have replaced all others.
func (l *link) forward(e *end, incarnation uint64, it item, isLatest bool) {
	if incarnation != 0 && incarnation != e.peer.life {
		e.node().undeliverable(it, isLatest, "the node has been restarted")
		return
	}
	switch it.kind {
	case letterItem:
		switch {
		case !l.isMesh():
			e.sendLetter(it)
		case e.overflows(it.size):
			e.node().deadLetters++
			e.breakOff("queue is full because the peer is too slow")
		default:
			e.sendLetter(it)
			e.noteSent(it.size)
		}
		return
	case watchItem:
		e.watches = append(without(e.watches, it), it)
	case unwatchItem:
		e.watches = without(e.watches, it)
	}
	e.send(it)
}

func recode(msg actors.Message) actors.Message {
	data, err := proto.Marshal(msg)
	if err != nil {
		panic(err) // messages never contain invalid UTF-8
	}
	again := msg.ProtoReflect().New().Interface()
	if err := proto.Unmarshal(data, again); err != nil {
		panic(err)
	}
	return again
}

// undeliverable handles an item that can't be sent: a message becomes a dead letter, and a watch is answered. gone
// means that the actor has ended, not only that it is unreachable.
func (n *Node) undeliverable(it item, gone bool, reason string) {
	switch it.kind {
	case letterItem:
		n.deadLetters++
	case watchItem:
		var notice actors.Message = &local.NodeDisconnected{Pid: it.watched.Text(), Reason: reason}
		if gone {
			notice = &local.ActorTerminated{Pid: it.watched.Text(), Reason: reason}
		}
		it.from.post(letter{msg: notice})
	}
}

// send sends an item other than a message. It is not affected by single losses, since it belongs to the connection.
func (e *end) send(it item) {
	w := e.link.world
	e.peer.expect(w.now+e.link.weather[e.side].delay(w.dice), event{kind: itemArrival, rare: &rare{item: it}})
}

// sendLetter sends a message.
func (e *end) sendLetter(it item) {
	w, weather, peer := e.link.world, &e.link.weather[e.side], e.peer
	if weather.Lose > 0 && w.dice.Float64() < weather.Lose {
		return
	}
	if weather.Duplicate > 0 && w.dice.Float64() < weather.Duplicate {
		peer.expectStray(it)
	}
	if weather.Reorder > 0 && w.dice.Float64() < weather.Reorder {
		peer.expectStray(it)
		return
	}
	at := w.now + weather.delay(w.dice)
	if to := peer.node().actors[it.to]; to != nil { // the usual case needs less memory
		peer.expect(at, event{kind: letterArrival, who: it.from, to: to, msg: it.msg})
	} else {
		peer.expect(at, event{kind: itemArrival, rare: &rare{item: it}})
	}
}

// delay returns a random delay, which is usually short and sometimes long.
func (w *Weather) delay(dice *actors.Dice) int64 {
	u := dice.Float64()
	return int64(w.Latency) + int64(3*u*u*float64(w.Jitter))
}

// expect schedules an arrival after everything that was sent earlier.
func (e *end) expect(at int64, what event) {
	e.last = max(e.last, at)
	what.end = e
	e.link.world.events.add(e.last, what)
}

// expectStray schedules the independent arrival of a delayed message.
func (e *end) expectStray(it item) {
	w, weather := e.link.world, &e.link.weather[1-e.side]
	at := w.now + int64(weather.Latency) + int64(w.dice.Float64()*10*float64(weather.Jitter))
	it.stray = true
	w.events.add(at, event{kind: itemArrival, end: e, rare: &rare{item: it}})
}

// arriveLetter handles the arrival of a message for a known actor.
func (e *end) arriveLetter(from, to *shell, msg actors.Message) {
	n := to.node
	if e.open && !to.ended && !n.frozen && !e.link.blocked[1-e.side] && e.cut == 0 {
		to.post(letter{from: from, msg: msg})
		return
	}
	e.arrive(item{kind: letterItem, from: from, to: to.pid.Name, msg: msg})
}

// arrive handles the arrival of an item.
func (e *end) arrive(it item) {
	n := e.node()
	switch {
	case n.incarnation != e.life || !n.running:
	case e.link.blocked[1-e.side] || n.frozen:
		e.stalled = append(e.stalled, it)
	case it.stray:
		n.deliver(it.from, it.to, it.msg)
	case !e.open:
	case e.cut != 0 && e.link.world.now > e.cut && it.kind != closeItem:
	default:
		e.accept(it)
	}
}

// accept processes an item.
func (e *end) accept(it item) {
	n := e.node()
	switch it.kind {
	case letterItem:
		n.deliver(it.from, it.to, it.msg)
	case watchItem:
		if n.actors[it.to] == nil {
			e.send(item{kind: endedItem, from: it.from, watched: it.watched, reason: watches.NoSuchActor})
			return
		}
		e.held = append(without(e.held, it), it)
	case unwatchItem:
		e.held = without(e.held, it)
	case endedItem:
		e.watches = without(e.watches, it)
		it.from.post(letter{msg: &local.ActorTerminated{Pid: it.watched.Text(), Crashed: it.msg != nil, Reason: it.reason}})
	case closeItem:
		e.breakOff(it.reason)
	}
}

// without removes an equal watch, since a repeated request is still the same watch.
func without(watches []item, it item) []item {
	return slices.DeleteFunc(watches, func(w item) bool { return w.from == it.from && w.watched == it.watched })
}

// tellEnded answers the remote watches on a local actor.
func (e *end) tellEnded(s *shell) {
	kept := e.held[:0]
	for _, w := range e.held {
		if w.to != s.pid.Name {
			kept = append(kept, w)
			continue
		}
		ended := item{kind: endedItem, from: w.from, watched: w.watched, reason: s.crash}
		if s.crashed {
			ended.msg = &local.ActorTerminated{}
		}
		e.send(ended)
	}
	e.held = kept
}
