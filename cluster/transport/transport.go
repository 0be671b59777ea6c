package transport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"maps"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/rs/zerolog"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/messages/version"
)

// Config configures how a node communicates with others.
type Config struct {
	// Bind is the host:port to listen on. Port 0 selects a free port. If Bind is empty, the node doesn't listen, and
	// communicates only over connections that it opens.
	Bind string
	// Advertise is the host:port at which other nodes reach this one. Default: the address that Bind resulted in.
	// Port 0 is replaced by the actual port.
	Advertise string
	// Kind is the kind of this node: "master", "agent", "framework", "tool".
	Kind string
	// Equals is the kind of nodes that don't obey each other. Their streams stay open when this node starts or stops
	// leading. Empty: there are none.
	Equals string
	// TLS encrypts all connections to the port. Nil: no encryption.
	TLS *TLS
	// Mesh makes this a node of a framework; optional.
	Mesh *Mesh
	// OnlyLeaders leaves all addresses other than those passed to Follow to a second transport of the node.
	OnlyLeaders bool
	// Unencrypted selects POST requests that are served without TLS nevertheless. Nil: none.
	Unencrypted func(*http.Request) bool
	// Limits limits the resources that peers can consume on the node.
	Limits Limits
	// Allow contains the rules for what peers may send. All other messages are rejected.
	Allow []Rule
	// Access defines which peers must authenticate, and contains this node's own credential. Nil: authentication
	// isn't required.
	Access *access.Wire
	// Admit is called with every message that Allow permits. It returns the message, or a replacement that also
	// contains the sender, for actors of this node. An error is a violation. Nil: all messages are delivered
	// unchanged.
	Admit func(from Peer, message proto.Message) (proto.Message, error)
	// Pace calls deliver when it is the peer's turn, in the order of the calls to Pace. An error is a violation. Nil:
	// messages are delivered immediately.
	Pace func(from Peer, deliver func()) error
	// Removed is called when a peer with a verified certificate refuses this node because its host was removed from the cluster; optional.
	Removed func(by Peer)
	// TooOld is called whenever a peer is refused because of its version; optional.
	TooOld func(Peer, *version.TooOldError)
	// Log receives the transport's log messages.
	Log zerolog.Logger
}

// Transport manages all streams of a node, and its port.
type Transport struct {
	config  Config
	limits  Limits
	log     zerolog.Logger
	dropped zerolog.Logger // for events that can occur with each message; it omits most of them then
	tls     *certificates
	address string
	port    *port // nil if the node doesn't listen
	start   time.Time
	ctx     context.Context // ends with Stop
	cancel  context.CancelFunc
	running sync.WaitGroup
	readers *readers

	// Set by Serve.
	system    *actor.ActorSystem
	self      Peer
	text      string
	hello     []byte // the first frame of every stream without authentication
	count     func(name string, n int64)
	linkMesos func(conn net.Conn, address string) (*Link, error) // nil: Mesos nodes aren't supported
	web       *http.Server

	stalled        atomic.Int64 // nanoseconds for which this process didn't run
	assembly       atomic.Int64 // bytes of partially received messages
	sent, received atomic.Int64 // messages not yet counted
	leads, obeyed  current
	rejected       atomic.Pointer[rejection]
	followed       atomic.Pointer[string]
	masters        atomic.Uint64 // see Announce
	breaks         chan struct{}

	agreeing sync.Mutex // see agree

	mu       sync.RWMutex
	sessions map[*session]struct{}
	byText   map[string]*session // by the peer's address and incarnation
	dialers  map[string]*dialer
	links    map[string]*Link // by the peer's address and incarnation
}

// Listen opens the port. Connections wait until Serve is called. Listen fails if the address can't be bound or the
// certificates are invalid.
func Listen(config Config) (*Transport, error) {
	tls, err := config.TLS.load(config.Log)
	if config.Mesh != nil {
		config = config.forMesh()
		tls, err = meshCertificates()
	}
	if err != nil {
		return nil, err
	}
	if tls != nil && tls.Now().server == nil {
		return nil, fmt.Errorf("TLS requires a certificate and key")
	}
	config.Access = cmp.Or(config.Access, &access.Wire{})
	t := &Transport{
		config: config, limits: config.Limits.withDefaults(), log: config.Log, tls: tls, start: time.Now(),
		dropped:  config.Log.Sample(&zerolog.BurstSampler{Burst: 10, Period: 10 * time.Second}),
		address:  config.Advertise,
		sessions: map[*session]struct{}{},
		byText:   map[string]*session{},
		dialers:  map[string]*dialer{},
		links:    map[string]*Link{},
		breaks:   make(chan struct{}, 1),
	}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	t.readers = newReaders(t.ctx)
	if config.Bind == "" {
		return t, nil
	}
	listener, err := net.Listen("tcp", config.Bind)
	if err != nil {
		return nil, fmt.Errorf("listen on %s: %w", config.Bind, err)
	}
	if t.address, err = advertised(config.Advertise, listener.Addr()); err != nil {
		listener.Close()
		return nil, err
	}
	t.port = newPort(listener, t.limits, tls, t.note)
	t.port.unencrypted = config.Unencrypted
	return t, nil
}

func advertised(configured string, bound net.Addr) (string, error) {
	if tcp, ok := bound.(*net.TCPAddr); configured == "" && ok && tcp.IP.IsUnspecified() {
		return "", fmt.Errorf("listening on all addresses (%s) requires an address to advertise", bound)
	}
	if configured == "" {
		return bound.String(), nil
	}
	host, port, err := net.SplitHostPort(configured)
	if err != nil {
		return "", fmt.Errorf("advertise %q: %w", configured, err)
	}
	if port == "0" {
		_, port, _ = net.SplitHostPort(bound.String())
	}
	return net.JoinHostPort(host, port), nil
}

// Address returns the host:port at which other nodes reach this one. The node's actor system must use it.
func (t *Transport) Address() string { return t.address }

// Serve connects the actor system to the transport and starts to serve the port. The web server handles HTTP requests
// with the limits that the caller has set; if it is nil, all requests get status 404. The system's address must
// consist of Address and an incarnation, as created by live.Node. count receives changes of counters and may be nil.
// Serve returns immediately. Call it before spawning actors that communicate with other nodes, because the actor
// system doesn't support adding a resolver while it is in use.
func (t *Transport) Serve(system *actor.ActorSystem, web *http.Server, count func(name string, n int64)) error {
	address, incarnation, ok := splitAddress(system.Address())
	if !ok || incarnation == 0 {
		return fmt.Errorf("serve: the actor system's address %q has no incarnation", system.Address())
	}
	if count == nil {
		count = func(string, int64) {}
	}
	t.system, t.count = system, count
	t.self = Peer{Address: address, Incarnation: incarnation, Kind: t.config.Kind}
	t.text = t.self.text()
	var err error
	if t.hello, err = t.greeting(""); err != nil {
		return fmt.Errorf("serve: %w", err)
	}
	system.ProcessRegistry.RegisterAddressResolver(t.resolve)
	t.running.Go(t.pulse)
	if web == nil {
		web = &http.Server{Handler: http.NotFoundHandler(), ReadHeaderTimeout: t.limits.Greeting}
	}
	if t.port != nil {
		t.servePort(web)
	}
	return nil
}

func (t *Transport) servePort(web *http.Server) {
	t.web = web
	listenTo(web)
	web.Handler = t.port.requireTLS(web.Handler)
	t.web.ErrorLog = log.New(t.log, "", 0)
	t.running.Go(t.port.serve)
	t.running.Go(t.serveFrames)
	t.running.Go(func() { t.web.Serve(t.port.web) })
}

// Stop shuts down gracefully. It accepts no new connections, waits until queued messages are sent and acknowledged
// and HTTP requests are answered, and then closes everything. If ctx ends earlier, it closes everything immediately
// and returns an error.
func (t *Transport) Stop(ctx context.Context) error {
	var errs []error
	if t.port != nil {
		t.port.listener.Close()
	}
	if err := t.drain(ctx); err != nil {
		errs = append(errs, err)
	}
	t.mu.Lock()
	t.cancel()
	t.mu.Unlock()
	for _, d := range t.allDialers() {
		<-d.settled() // prevents new attempts to connect
	}
	if t.web != nil {
		if err := t.web.Shutdown(ctx); err != nil {
			errs = append(errs, fmt.Errorf("stop: HTTP: %w", err), t.web.Close())
		}
		t.port.web.Close()
		t.port.frames.Close()
	}
	for _, s := range t.list() {
		s.fail(errClosed)
	}
	t.closeLinks(errClosed)
	t.running.Wait()
	return errors.Join(errs...)
}

func (t *Transport) drain(ctx context.Context) error {
	for _, d := range t.allDialers() {
		select {
		case <-d.settled():
		case <-ctx.Done():
			return fmt.Errorf("stop: still connecting to %s: %w", d.address, ctx.Err())
		}
	}
	var waits []<-chan struct{}
	for _, s := range t.list() {
		waits = append(waits, s.drain())
	}
	for i, drained := range waits {
		select {
		case <-drained:
		case <-ctx.Done():
			return fmt.Errorf("stop: up to %d peers have not acknowledged everything: %w", len(waits)-i, ctx.Err())
		}
	}
	return nil
}

func (t *Transport) allDialers() []*dialer {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return slices.Collect(maps.Values(t.dialers))
}

// Gauges reports the number of connections for each purpose, and the limit.
func (t *Transport) Gauges(add func(name string, value float64)) {
	if t.port != nil {
		t.port.connections.gauges(add)
	}
}

// Room returns how many more agents, frameworks or clients can connect, and the limit for all.
func (t *Transport) Room() (left, limit int) {
	if t.port == nil {
		return 0, 0
	}
	return t.port.connections.room()
}

// Peers returns the nodes with an open stream.
func (t *Transport) Peers() []Peer {
	var peers []Peer
	for _, s := range t.list() {
		peers = append(peers, s.peer)
	}
	return peers
}

// Silent returns the addresses of peers that have sent nothing for longer than least, and since when. Running peers
// send a frame every third of Limits.Silence.
func (t *Transport) Silent(least time.Duration) map[string]time.Time {
	silent, now := map[string]time.Time{}, t.now()
	for _, s := range t.list() {
		if quiet := time.Duration(now - s.heard.Load()); quiet > least {
			silent[s.peer.Address] = time.Now().Add(-quiet)
		}
	}
	return silent
}

func (t *Transport) list() []*session {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return slices.Collect(maps.Keys(t.sessions))
}

// enter registers a session. It replaces an earlier session with the same incarnation of the node, which must have
// ended even if this node hasn't noticed. Two sessions may coexist only if two daemons have both dialled. enter fails if the
// earlier session belongs to another principal, so that an unauthenticated peer can't replace an authenticated one.
func (t *Transport) enter(s *session) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	old := t.byText[s.peer.text()]
	if old != nil && old.dialed == s.dialed && old.peer.Principal != s.peer.Principal {
		return errImpostor
	}
	t.count("transport/streams_opened", 1)
	t.sessions[s] = struct{}{}
	if old != nil && old.dialed != s.dialed && t.config.Mesh == nil {
		return nil
	}
	if old != nil {
		old.fail(errReplaced)
	}
	t.byText[s.peer.text()] = s
	return nil
}

// removeSession removes a session.
func (t *Transport) removeSession(s *session) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.sessions, s)
	if t.byText[s.peer.text()] == s {
		delete(t.byText, s.peer.text())
	}
}

// routeTo returns the stream or link to an incarnation of a node, or nil. Addresses without an incarnation require a
// dialer, because peers can advertise any address.
func (t *Transport) routeTo(text string) route {
	t.mu.RLock()
	defer t.mu.RUnlock()
	if s := t.byText[text]; s != nil {
		return s
	}
	if l := t.links[text]; l != nil {
		return l
	}
	return nil
}

// dialerFor returns the dialer for an address. With create, it creates a missing one if the address can be dialled.
func (t *Transport) dialerFor(address string, create bool) *dialer {
	t.mu.Lock()
	defer t.mu.Unlock()
	d := t.dialers[address]
	if d == nil && create && listens(address) {
		d = &dialer{t: t, address: address}
		t.dialers[address] = d
	}
	return d
}

// now returns the time in nanoseconds for which this process has run. It excludes the time when the machine was
// stopped or overloaded, because this node couldn't receive anything then, and its peers weren't silent.
func (t *Transport) now() int64 { return t.clock() - t.stalled.Load() }

// nowAfter returns now after a pause that began at last. If the pause took longer than intended, by more than the
// tolerance, the process didn't run for the additional time.
func (t *Transport) nowAfter(last int64, pause, tolerance time.Duration) int64 {
	now := t.now()
	if late := now - last - int64(pause); late > int64(tolerance) {
		t.stalled.Add(late)
		now -= late
	}
	return now
}

// clock returns the elapsed time in nanoseconds, including the time when this process didn't run. Peers expect
// keepalives by this clock.
func (t *Transport) clock() int64 { return int64(time.Since(t.start)) }

// beatsAtOnce is the maximum number of simultaneous heartbeats, unless a round is too short to be divided into so
// many parts. Thousands of simultaneous heartbeats would make as many goroutines runnable, and everything else on the
// node, including its actors, would wait for them for a tenth of a second.
const beatsAtOnce = 50

// pulse sends the heartbeats of all sessions from a single goroutine. Each round visits every session.
func (t *Transport) pulse() {
	round := t.limits.Silence / 12
	last := t.now()
	timer := time.NewTimer(round) // Shared, because some processes contain ten thousand nodes.
	defer timer.Stop()
	for {
		sessions := t.list()
		parts := len(sessions)/beatsAtOnce + 1
		interval := max(round/time.Duration(parts), time.Millisecond)
		for part := range parts {
			timer.Reset(interval)
			select {
			case <-timer.C:
			case <-t.ctx.Done():
				t.countMessages()
				return
			}
			now := t.nowAfter(last, interval, round)
			last = now
			for _, s := range sessions[len(sessions)*part/parts : len(sessions)*(part+1)/parts] {
				s.beat(now, t.limits.Silence/3)
			}
		}
		t.countMessages()
		if t.config.Mesh != nil {
			t.forgetIdleDialers()
		}
		if t.port != nil {
			for _, idle := range t.port.connections.overdue(time.Now()) {
				idle.Close()
			}
			t.port.refusals.tell(t.log, time.Now())
			t.port.garbage.tell(t.log, time.Now())
		}
	}
}

// note counts an event caused by an unknown client, and logs it. After Stop it does nothing, because then this node
// itself closes connections.
func (t *Transport) note(what *repeatedWarning, client net.Addr, detail string) {
	if t.ctx.Err() != nil {
		return
	}
	t.count(what.counter, 1)
	what.add(client, detail)
	what.tell(t.log, time.Now())
}

// countMessages updates the counters. Counting each message individually would cost more than sending it.
func (t *Transport) countMessages() {
	t.count("transport/messages_sent", t.sent.Swap(0))
	t.count("transport/messages_received", t.received.Swap(0))
}

// Breaks returns a channel that receives a value after a stream broke. Only one goroutine may receive from it.
func (t *Transport) Breaks() <-chan struct{} { return t.breaks }

// broken counts and logs the end of a session.
func (t *Transport) broken(s *session, cause error, lost uint64) {
	if t.ctx.Err() != nil {
		return // This node is shutting down.
	}
	select {
	case t.breaks <- struct{}{}:
	default: // The previous value hasn't been received yet.
	}
	t.count("transport/streams_broken", 1)
	t.count("transport/messages_lost", int64(lost))
	level := zerolog.InfoLevel
	if t.config.Mesh != nil && (errors.Is(cause, errOverflow) || errors.Is(cause, errSilent)) { // Programs log only warnings by default.
		level = zerolog.WarnLevel
	}
	t.log.WithLevel(level).Str("peer", s.peer.text()).Str("kind", s.peer.Kind).Err(cause).Uint64("unacknowledged", lost).
		Msg("lost the stream to a node")
}

// violated counts and logs a protocol violation, which no Troupe node commits.
func (t *Transport) violated(who string, cause error) {
	t.count("transport/violations", 1)
	t.log.Warn().Str("peer", who).Err(cause).Msg("closing the stream of a node that violated the protocol")
}
