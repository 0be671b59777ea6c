package libprocess

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/rs/zerolog"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cluster/transport"
	"github.com/troupe-project/troupe/messages/backoff"
	"github.com/troupe-project/troupe/messages/codec"
	v0 "github.com/troupe-project/troupe/messages/mesos/v0"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

// Config contains the settings of the server.
type Config struct {
	// Transport provides this node's actors, rules and address.
	Transport *transport.Transport
	// Access determines who must authenticate; nil: nobody.
	Access *access.Wire
	// AnyAddress allows peers to specify an address of another host than the one from which they connect.
	AnyAddress bool
	// Rejected is called for each message whose sender names an address of another host. It is optional.
	Rejected func(*AddressError)
	Log      zerolog.Logger
}

// role is the node's role towards its peers: master or agent.
type role interface {
	// ready reports whether the node's actor is running.
	ready() bool
	// receive handles a message.
	receive(by origin, e envelope, message proto.Message) error
}

// Server receives the messages of libprocess peers.
type Server struct {
	config  Config
	role    role
	address string
	// warnings is a rate-limited log for errors of peers, so that they can't fill the disk.
	warnings zerolog.Logger
	ctx      context.Context // canceled by Close
	cancel   context.CancelFunc
	running  sync.WaitGroup

	mu    sync.Mutex
	peers map[netip.AddrPort]*peer
	hosts map[netip.Addr]int // number of peers per host
}

// newServer creates a server without a role. The node's transport must be listening.
func newServer(config Config) *Server {
	config.Access = cmp.Or(config.Access, &access.Wire{})
	s := &Server{
		config: config, address: config.Transport.Address(), peers: map[netip.AddrPort]*peer{}, hosts: map[netip.Addr]int{},
		warnings: config.Log.Sample(&zerolog.BurstSampler{Burst: 20, Period: time.Minute}),
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// Before returns a handler that handles libprocess messages, and forwards all other requests to next.
func (s *Server) Before(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if IsMessage(r) {
			s.ServeHTTP(w, r)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// ServeHTTP receives a message. Peers ignore the response, which is only useful for debugging. A peer without a lasting connection
// opens a new one, sends its queued messages, and closes it immediately.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	r, finish := s.config.Transport.OneWay(r)
	defer finish()
	defer io.Copy(io.Discard, r.Body) // After a large unread body, the HTTP server would drop the following messages.
	e, err := readEnvelope(r)
	if err != nil {
		web.BadRequest("%v", err).Send(w)
		return
	}
	host, err := s.sender(r, e.from)
	if err != nil {
		s.warnings.Warn().Err(err).Msg("rejected a libprocess message")
		if mismatch, ok := errors.AsType[*AddressError](err); ok && s.config.Rejected != nil {
			s.config.Rejected(mismatch)
		}
		web.BadRequest("%v", err).Send(w)
		return
	}
	if !s.role.ready() {
		// This master doesn't lead. The peer will connect to the leader when it detects it.
		web.Empty(w, http.StatusAccepted)
		return
	}
	message := newMessage(e.name)
	if message == nil {
		web.Refuse(http.StatusNotFound, fmt.Sprintf("This node knows no message %.200q", e.name)).Send(w)
		return
	}
	if refusal := web.ReadBody(w, r, 0, func(body []byte) *web.Refusal {
		if message, err = decode(body, message); err != nil {
			return web.BadRequest("Failed to parse %s: %v", e.name, err)
		}
		return nil
	}); refusal != nil {
		refusal.Send(w)
		return
	}
	if err := s.role.receive(s.originOf(r, host), e, message); err != nil {
		s.warnings.Warn().Err(err).Stringer("from", e.from).Str("message", e.name).Msg("dropped a libprocess message")
		web.Refuse(http.StatusNotFound, err.Error()).Send(w)
		return
	}
	web.Empty(w, http.StatusAccepted)
}

// decode decodes the body into message, or into another type for messages that differ between versions.
func decode(body []byte, message proto.Message) (proto.Message, error) {
	err := codec.WireInRoom(body, message, func() error { return codec.UnmarshalWire(body, message) })
	if call, ok := message.(*v0.Call); ok && err == nil && call.GetType() != schedulerv1.Call_SUBSCRIBE {
		message = &schedulerv1.Call{} // Only SUBSCRIBE has fields that differ.
		err = codec.UnmarshalWire(body, message)
	}
	return message, err
}

// sender verifies that the sender's address belongs to the host from which the message came.
func (s *Server) sender(r *http.Request, from UPID) (netip.Addr, error) {
	client, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil {
		return netip.Addr{}, fmt.Errorf("connection from %q: %w", r.RemoteAddr, err)
	}
	host, named := client.Addr().Unmap(), from.Address.Addr()
	// A local program may use another address of this host. For example, Debian maps the hostname to 127.0.1.1.
	if s.config.AnyAddress || host == named || named.IsLoopback() && (host.IsLoopback() || host == addressOf(r)) {
		return host, nil
	}
	return host, &AddressError{from, host}
}

// AddressError means that the sender of a message names an address of another host than the one that it connects from.
type AddressError struct {
	Sender UPID
	Host   netip.Addr
}

func (e *AddressError) Error() string {
	return fmt.Sprintf("%s connects from %s; set LIBPROCESS_ADVERTISE_IP on its host, "+
		"or LIBPROCESS_REQUIRE_PEER_ADDRESS_IP_MATCH=false on this one", e.Sender, e.Host)
}

// addressOf returns this node's address of the request's connection.
func addressOf(r *http.Request) netip.Addr {
	if local, ok := r.Context().Value(http.LocalAddrContextKey).(net.Addr); ok {
		if own, err := netip.ParseAddrPort(local.String()); err == nil {
			return own.Addr().Unmap()
		}
	}
	return netip.Addr{}
}

// origin describes the connection of a message.
type origin struct {
	request   *http.Request
	ctx       context.Context
	host      netip.Addr
	encrypted bool
	// certified is the principal of a verified certificate.
	certified string
}

func (s *Server) originOf(r *http.Request, host netip.Addr) origin {
	return origin{request: r, ctx: r.Context(), host: host, encrypted: r.TLS != nil, certified: s.config.Access.Certified(r.TLS)}
}

// mostPeers is the maximum number of peers per host. Each requires a connection.
const mostPeers = 1000

// reach returns the peer with a listen address, and connects to it if it is new.
func (s *Server) reach(by origin, address netip.AddrPort) (*peer, error) {
	s.mu.Lock()
	p := s.peers[address]
	isNew := p == nil
	if isNew {
		if s.hosts[by.host] >= mostPeers {
			s.mu.Unlock()
			return nil, fmt.Errorf("%s already has %d peers", by.host, mostPeers)
		}
		p = s.add(by, address)
	}
	s.mu.Unlock()
	if isNew {
		p.connect(by.ctx)
	}
	<-p.dialed
	switch {
	case p.failure != nil:
		s.forget(p)
		return nil, fmt.Errorf("connect back to %s, as libprocess requires: %w", address, p.failure)
	case p.host != by.host:
		return nil, errors.New("another host has already connected with this address")
	}
	return p, nil
}

// add creates a new peer. The caller must hold the lock.
func (s *Server) add(by origin, address netip.AddrPort) *peer {
	p := &peer{
		server: s, address: address, host: by.host, encrypted: by.encrypted, dialed: make(chan struct{}),
		members: map[string]member{}, authentications: map[string]*authentication{}, principals: map[string]string{},
	}
	s.peers[address] = p
	s.hosts[by.host]++
	return p
}

// runTask runs work in a goroutine, unless the server is closed.
func (s *Server) runTask(work func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() == nil {
		s.running.Go(work)
	}
}

// Close closes the connections to all peers.
func (s *Server) Close() error {
	s.cancel()
	s.mu.Lock()
	peers := slices.Collect(maps.Values(s.peers))
	s.mu.Unlock()
	for _, p := range peers {
		if <-p.dialed; p.failure == nil {
			p.end(errLeaving)
		}
	}
	s.running.Wait()
	return nil
}

// peerAt returns the peer with an address, or nil.
func (s *Server) peerAt(address netip.AddrPort) *peer {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.peers[address]
}

// known returns the peer with an address if it connected from the same host, otherwise nil.
func (s *Server) known(by origin, address netip.AddrPort) *peer {
	if p := s.peerAt(address); p != nil && p.host == by.host {
		return p
	}
	return nil
}

// forget removes a peer.
func (s *Server) forget(p *peer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.peers[p.address] != p {
		return
	}
	delete(s.peers, p.address)
	if s.hosts[p.host]--; s.hosts[p.host] == 0 {
		delete(s.hosts, p.host)
	}
}

// Delays between attempts to reach a program, which double each time, and the number of attempts. They take
// seven minutes in total.
const firstPause, lastPause, attempts = time.Second, time.Minute, 13

// retry repeats an attempt until it succeeds, the connection is refused, or the server closes.
func (s *Server) retry(attempt func() error) (err error) {
	pause := firstPause
	for range attempts {
		if err = attempt(); err == nil || errors.Is(err, syscall.ECONNREFUSED) {
			return err
		}
		if !sleep.For(s.ctx, pause) {
			return err
		}
		pause = backoff.Next(pause, firstPause, lastPause)
	}
	return err
}
