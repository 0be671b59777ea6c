package balancer

import (
	"net"
	"time"
)

const (
	// shutdownTimeout is how long a balancer that stops accepts connections while it waits for long requests. The requests
	// that it has accepted by then get lastTimeout.
	shutdownTimeout, lastTimeout = 10 * time.Second, 2 * time.Second
	// longRequest is the age from which new connections don't wait for a request to end.
	longRequest = 500 * time.Millisecond
	// reuseTimeout is how long a connection is expected to send another request, whose response then closes it safely.
	reuseTimeout  = 250 * time.Millisecond
	drainInterval = 10 * time.Millisecond
)

// drain waits until no connection is in use, and closes the listeners. The next balancer can only start afterwards, so
// this one keeps accepting connections while a long request delays the end. Otherwise, they wait for the next one.
func (s *Server) drain(clients *connections, listeners ...*net.TCPListener) {
	handedOver := s.HandOver != nil && s.HandOver()
	for end := time.Now().Add(shutdownTimeout); time.Now().Before(end); time.Sleep(drainInterval) {
		used, longest := clients.usage(time.Now())
		if !used {
			break
		}
		for _, listener := range listeners {
			switch {
			case longest > longRequest:
				listener.SetDeadline(time.Time{})
			case handedOver:
				listener.SetDeadline(time.Now())
			default: // Clients try another host only if they can't connect.
				listener.Close()
			}
		}
	}
	for _, listener := range listeners {
		listener.Close()
	}
	// Shutdown drops each request that arrives after its start, and clients don't repeat the first one of a connection.
	for time.Sleep(drainInterval); clients.awaitsFirstRequest(time.Now()); {
		time.Sleep(drainInterval)
	}
}

// abort ends all connections so that their clients notice incomplete responses.
func (a *connections) abort() {
	a.openMu.Lock()
	defer a.openMu.Unlock()
	deadline := time.Now().Add(longRequest)
	for c := range a.open {
		c.abort(deadline)
	}
}

// usage reports whether a connection has or expects a request, and for how long the oldest one has been in use.
func (a *connections) usage(now time.Time) (used bool, longest time.Duration) {
	a.openMu.Lock()
	defer a.openMu.Unlock()
	for c := range a.open {
		if since := c.activeSince.Load(); since != 0 {
			used, longest = true, max(longest, now.Sub(time.Unix(0, since)))
		} else if idle := c.idleTime(now); idle < reuseTimeout || c.isNew(now) {
			used, longest = true, max(longest, idle)
		}
	}
	return used, longest
}

func (a *connections) awaitsFirstRequest(now time.Time) bool {
	a.openMu.Lock()
	defer a.openMu.Unlock()
	for c := range a.open {
		if c.isNew(now) {
			return true
		}
	}
	return false
}

// idleTime is very long for a connection that isn't idle.
func (c *clientConnection) idleTime(now time.Time) time.Duration {
	return now.Sub(time.Unix(0, c.idleSince.Load()))
}

// isNew reports whether the first request can still be expected.
func (c *clientConnection) isNew(now time.Time) bool {
	return !c.isUsed.Load() && c.idleTime(now) < firstRequestTimeout
}
