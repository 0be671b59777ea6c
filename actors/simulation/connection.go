package simulation

import (
	"slices"
	"time"

	"github.com/troupe-project/troupe/messages/backoff"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/peers"
)

// dialer opens connections for one side of a link. It is used after the first message to an address without an
// incarnation.
type dialer struct {
	used     bool
	trying   bool
	failures int
	retry    int64 // earliest time of the next attempt
	waiting  []dialed
	bytes    int // of the waiting messages
}

// dialed is an item that waits for a connection.
type dialed struct {
	item
	incarnation uint64
}

const (
	greeting       = 5 * time.Second // maximum response time for a new connection
	firstBackoff   = 50 * time.Millisecond
	longestBackoff = 5 * time.Second
)

func (l *link) dial(side int, what dialed) {
	d := &l.dialers[side]
	if d.bytes+what.size > peers.MaxQueue {
		l.nodes[side].deadLetters++
		return
	}
	d.used, d.bytes = true, d.bytes+what.size
	d.waiting = append(d.waiting, what)
	if d.trying {
		return
	}
	d.trying = true
	life := l.nodes[side].incarnation
	begin := max(l.world.now, d.retry)
	roundTrip := l.weather[0].delay(l.world.dice) + l.weather[1].delay(l.world.dice)
	l.world.events.doAt(begin+roundTrip, func() { l.answer(side, life) })
}

// answer handles the result of a connection attempt after a round trip: a connection, a rejection, or nothing.
func (l *link) answer(side int, life uint64) {
	n, peer := l.nodes[side], l.nodes[1-side]
	if n.incarnation != life || !n.running {
		return
	}
	silent := l.blocked[0] || l.blocked[1] || !peer.powered || peer.frozen
	switch {
	case l.isMesh() && len(l.dialers[side].waiting) == 0: // The other side has connected.
		l.dialers[side].trying = false
	case n.frozen: // handles the answer when it thaws
		l.world.events.doAt(l.world.now+int64(time.Second), func() { l.answer(side, life) })
	case silent:
		l.world.events.doAt(l.world.now+int64(greeting), func() { l.giveUp(side, life, "no answer") })
	case !peer.running:
		l.giveUp(side, life, "connection refused")
	case l.refusal(side) != "":
		l.giveUp(side, life, l.refusal(side))
	default:
		l.connect(side)
	}
}

func (l *link) giveUp(side int, life uint64, reason string) {
	n := l.nodes[side]
	if n.incarnation != life || !n.running {
		return
	}
	d := &l.dialers[side]
	d.trying = false
	d.failures++
	delay := backoff.Nth(d.failures-1, firstBackoff, longestBackoff)
	d.retry = l.world.now + int64(delay)/2 + int64(l.world.dice.Float64()*float64(delay))
	reason = "can't connect to " + l.nodes[1-side].address + ": " + reason
	for _, what := range d.takeWaiting() {
		n.undeliverable(what.item, false, reason)
	}
}

func (d *dialer) takeWaiting() []dialed {
	waiting := d.waiting
	d.waiting, d.bytes = nil, 0
	return waiting
}

// Obey informs the node's network about a new leader before its actors are notified. Messages that have waited for a
// connection since before that leader's term are dropped, as in the real transport: the same master may have led
// before, and for example an agent's task list from that time lacks tasks launched by the leader in between.
func (n *Node) Obey(epoch uint64) {
	if epoch <= n.obeyed {
		return
	}
	n.obeyed = epoch
	for _, l := range n.links {
		if l.isMesh() {
			continue
		}
		d := &l.dialers[l.sideOf(n)]
		waiting := len(d.waiting)
		d.waiting = slices.DeleteFunc(d.waiting, func(what dialed) bool { return what.kind == letterItem })
		n.deadLetters += int64(waiting - len(d.waiting))
	}
}

// connect opens a connection between the current lives of both nodes. It replaces any existing connection.
func (l *link) connect(side int) {
	fresh := [2]*end{}
	for i, n := range l.nodes {
		fresh[i] = &end{link: l, side: i, life: n.incarnation, open: true, last: l.world.now}
	}
	fresh[0].peer, fresh[1].peer = fresh[1], fresh[0]
	for i, old := range l.ends {
		l.ends[i] = fresh[i]
		if old != nil {
			old.breakOff("replaced by a newer connection")
		}
	}
	d := &l.dialers[side]
	d.trying, d.failures, d.retry = false, 0, 0
	for _, what := range d.takeWaiting() {
		l.forward(fresh[side], what.incarnation, what.item, true)
	}
	if l.isMesh() {
		for _, what := range l.dialers[1-side].takeWaiting() {
			l.forward(fresh[1-side], what.incarnation, what.item, true)
		}
	}
}

// breakOff closes the connection on this side, notifies the affected actors, and notifies the other side if it is
// reachable.
func (e *end) breakOff(reason string) {
	if !e.open {
		return
	}
	e.open = false
	n := e.node()
	watches := e.watches
	e.watches, e.held, e.stalled = nil, nil, nil
	if n.running && n.incarnation == e.life {
		reason := "the connection to " + e.link.nodes[1-e.side].address + " is lost: " + reason
		for _, w := range watches {
			w.from.post(letter{msg: &local.NodeDisconnected{Pid: w.watched.Text(), Reason: reason}})
		}
	}
	if e.peer.open {
		e.send(item{kind: closeItem, reason: "closed by the peer"})
	}
}

// died closes a node's side of the connection without notifying anyone. It returns the other side; nil if the
// connection was already closed.
func (l *link) died(n *Node) *end {
	l.dialers[l.sideOf(n)] = dialer{}
	e := l.endOf(n)
	if e == nil || !e.open {
		return nil
	}
	e.open, e.watches, e.held, e.stalled = false, nil, nil, nil
	return e.peer
}

// processDied notifies the other side. The last messages may be lost because they were still in the memory of the
// process.
func (l *link) processDied(n *Node) {
	peer := l.died(n)
	if peer == nil || !peer.open {
		return
	}
	now := l.world.now
	if peer.last > now {
		peer.cut = now + int64(l.world.dice.Float64()*float64(peer.last-now)) + 1
	}
	peer.peer.send(item{kind: closeItem, reason: "closed by the peer"})
}

// machineDied leaves the other side with a connection that receives nothing.
func (l *link) machineDied(n *Node) { l.fellSilent(l.died(n)) }

// hears reports whether this side can receive anything.
func (e *end) hears() bool {
	peer := e.link.nodes[1-e.side]
	return peer.powered && !peer.frozen && peer.running && peer.incarnation == e.peer.life && !e.link.blocked[1-e.side]
}

// fellSilent closes a connection that has received nothing for too long. If the node is frozen, the check is repeated
// when it thaws, since a suspended process doesn't detect timeouts.
func (l *link) fellSilent(e *end) {
	if e == nil || !e.open || e.hears() {
		return
	}
	e.deaf++
	spell := e.deaf
	at := l.world.now + int64(silence) + int64(l.world.dice.Float64()*float64(silenceBeat))
	l.world.events.doAt(at, func() {
		if e.open && e.deaf == spell && !e.hears() && !e.node().frozen {
			e.breakOff("no messages from the peer")
		}
	})
}

// flush processes waiting items if possible.
func (l *link) flush(e *end) {
	if e == nil || l.blocked[1-e.side] || e.node().frozen {
		return
	}
	stalled := e.stalled
	e.stalled = nil
	e.deaf++
	for _, it := range stalled {
		e.arrive(it)
	}
}

// Link controls the connection between two nodes.
type Link struct {
	*link
	from int // index of the first named node
}

// Links returns the links that the node has used, in the order of their first use, and then those from its executors to other
// machines. The node or its executor is always the first named node.
func (n *Node) Links() []Link {
	links := make([]Link, 0, len(n.links))
	for _, l := range n.links {
		links = append(links, Link{l, l.sideOf(n)})
	}
	for _, process := range n.processes {
		for _, l := range process.links {
			if side := l.sideOf(process); l.isMesh() && l.nodes[1-side].membership.Host != n {
				links = append(links, Link{l, side})
			}
		}
	}
	return links
}

// Link returns the link between two nodes.
func (w *World) Link(a, b *Node) Link {
	l := a.linkTo(b)
	return Link{l, l.sideOf(a)}
}

// SetWeather changes the behavior of the link in both directions.
func (l Link) SetWeather(weather Weather) {
	weather = weather.withDefaults()
	l.weather = [2]Weather{weather, weather}
}

// SetWeatherTo changes the behavior of the link from the first node to the second.
func (l Link) SetWeatherTo(weather Weather) { l.weather[l.from] = weather.withDefaults() }

// Block blocks messages from the first node to the second. The other direction is not affected. Blocked messages wait,
// since TCP would repeat them. If the second node receives nothing for too long, it closes the connection.
func (l Link) Block() { l.block(l.from) }

// Part blocks both directions.
func (l Link) Part() {
	l.block(0)
	l.block(1)
}

// Heal unblocks both directions.
func (l Link) Heal() {
	l.world.betweenTurns(func() {
		l.blocked = [2]bool{}
		for _, e := range l.ends {
			l.flush(e)
			l.fellSilent(e) // The other machine may have lost power in the meantime.
		}
	})
}

// Cut breaks the connection, if there is one, like a firewall that loses its state. Both sides are notified
// immediately, and messages in transit are lost. The nodes may connect again.
func (l Link) Cut() {
	l.world.betweenTurns(func() {
		for _, e := range l.ends {
			if e != nil {
				e.breakOff("reset")
			}
		}
	})
}

// Connected reports whether both sides have the same open connection.
func (l Link) Connected() bool {
	e := l.ends[0]
	return e != nil && e.open && e.peer.open
}

// Nodes returns the two nodes in the order in which they were named.
func (l Link) Nodes() (a, b *Node) { return l.nodes[l.from], l.nodes[1-l.from] }

func (l *link) block(side int) {
	l.world.betweenTurns(func() {
		if !l.blocked[side] {
			l.blocked[side] = true
			l.fellSilent(l.ends[1-side])
		}
	})
}

// Reverse returns the same link with the nodes in reverse order.
func (l Link) Reverse() Link { return Link{l.link, 1 - l.from} }
