package protoactor

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-project/troupe/actors"
)

// proxy gives a plain sender a PID in Troupe's node, to which actors can reply, and which they can watch. It ends with
// that sender.
type proxy struct {
	link      *Link
	target    *actor.PID
	messenger actors.Messenger
	// expiry ends the proxy of a sender that can't be watched; nil for others.
	expiry *time.Timer
}

// patience is how long a sender that can't be watched can receive replies after its last request.
const patience = 10 * time.Minute

// plainKey identifies a plain actor. The address is empty for those of this system, whose own changes when remote starts.
type plainKey struct {
	address, id string
	request     uint32
}

func (l *Link) keyOf(pid *actor.PID) plainKey {
	const beforeRemote = "nonhost"
	if pid.Address == l.system.Address() || pid.Address == beforeRemote {
		return plainKey{id: pid.Id, request: pid.RequestId}
	}
	return plainKey{pid.Address, pid.Id, pid.RequestId}
}

// isFuture relies on the names that actor.NewFuture assigns. A future would take a watch for its result.
func isFuture(pid *actor.PID) bool { return strings.HasPrefix(pid.Id, "future$") }

var errClosed = errors.New("the actor that has provided the receiver's PID has stopped")

func (l *Link) proxyOf(sender *actor.PID) (*proxy, error) {
	p, created, err := l.findOrOpen(sender)
	if created && p.expiry == nil {
		l.sendSystem(sender, &actor.Watch{Watcher: l.guard})
	}
	return p, err
}

func (l *Link) findOrOpen(sender *actor.PID) (p *proxy, created bool, err error) {
	key := l.keyOf(sender)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return nil, false, errClosed
	}
	if known := l.proxies[key]; known != nil {
		if known.expiry != nil {
			known.expiry.Reset(patience)
		}
		return known, false, nil
	}
	p = &proxy{link: l, target: sender}
	name := fmt.Sprintf("%s/sender-%d", l.messenger.Self().Name, sequence.Add(1))
	if p.messenger, err = l.messenger.Open(name, p); err != nil {
		return nil, false, err
	}
	// A forwarded message can come from Messenger.Ask, which doesn't report its end either.
	if isFuture(sender) || strings.HasPrefix(sender.Address, addressPrefix) {
		p.expiry = time.AfterFunc(patience, p.expire)
	}
	l.proxies[key] = p
	return p, true, nil
}

// Receive implements actors.Adapter.
func (p *proxy) Receive(_ actors.Messenger, from actors.PID, msg actors.Message) {
	p.link.deliver(p.target, from, msg)
	if isFuture(p.target) {
		p.link.closeProxy(p.target)
	}
}

// expire keeps the proxy of a local future that still waits.
func (p *proxy) expire() {
	l := p.link
	if _, waits := l.system.ProcessRegistry.GetLocal(p.target.Id); !waits || l.keyOf(p.target).address != "" {
		l.closeProxy(p.target)
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.closed {
		p.expiry.Reset(patience)
	}
}

func (l *Link) closeProxy(target *actor.PID) {
	key := l.keyOf(target)
	l.mu.Lock()
	p := l.proxies[key]
	delete(l.proxies, key)
	l.mu.Unlock()
	if p != nil {
		l.release(p)
	}
}

func (l *Link) release(p *proxy) {
	if p.expiry != nil {
		p.expiry.Stop()
	} else {
		l.sendSystem(p.target, &actor.Unwatch{Watcher: l.guard})
	}
	p.messenger.Close()
}
