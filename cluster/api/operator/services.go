package operator

import (
	"net"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/trouble"
)

// Services records the services that users of the cluster need and that are neither frameworks nor tasks: DNS servers,
// which subscribe with calls.ServiceHeader, and the instances of schedulers.
type Services struct {
	mu    sync.Mutex
	known trouble.Services
}

// follow records a subscriber until the returned function is called.
func (s *Services) follow(r *http.Request) (leave func()) {
	name := r.Header.Get(calls.ServiceHeader)
	if s == nil || !s.came(name) {
		return func() {}
	}
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.known.Left(name, time.Now())
	}
}

func (s *Services) came(name string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.known.Came(name)
}

// InstanceService precedes the framework's name in the name of an instance.
const InstanceService = "instance "

// instanceSilence is the time without messages after which an instance of a framework counts as missing.
const instanceSilence = 10 * time.Second

// Registered records that an instance of a framework is running, or that it leaves.
func (s *Services) Registered(msg *local.RegisterInstance) {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	name := InstanceService + msg.Framework + " " + net.JoinHostPort(msg.GetInstance().GetHostname(), strconv.Itoa(int(msg.GetInstance().GetPort())))
	if msg.Leaves {
		s.known.Stopped(name)
		return
	}
	s.known.Seen(name, time.Now().Add(instanceSilence))
	s.known.SetVersion(name, msg.Version)
}

// Update changes the known services while no other call does.
func (s *Services) Update(change func(*trouble.Services)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&s.known)
}

// All returns all known services. Since is only set for missing ones.
func (s *Services) All() []trouble.Missing {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.known.All(time.Now())
}

// Expect adds services that a former leader knew.
func (s *Services) Expect(all []trouble.Missing, from time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.known.Expect(all, from)
}
