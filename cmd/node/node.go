// Package node assembles the parts of Troupe into a master, an agent, or a whole cluster that a process runs. It is the
// public API for Go programs that run these. Programs that run only a framework use cmd/driver, which links neither
// agent nor containerizer.
//
//	cluster, err := node.StartCluster(ctx, node.MasterOptions{}, []node.AgentOptions{node.DefaultAgent(workDir)})
//	finished, err := cluster.Master.SpawnFramework("mine", node.FrameworkOptions{Info: info}, scheduler)
//
// A node consists of a live runtime, a transport on one port, and its actors and adapters. This package makes no
// decisions: cmd/troupe handles flags, and actors decide.
package node

import (
	"context"
	"errors"
	"net"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/live"
	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api"
	"github.com/troupe-project/troupe/cluster/api/metrics"
	"github.com/troupe-project/troupe/cluster/api/state"
	"github.com/troupe-project/troupe/cluster/transport"
	"github.com/troupe-project/troupe/cmd/internal/observer"
)

// stopTimeout is the time limit for a graceful stop.
const stopTimeout = 5 * time.Second

// Place contains the addresses on which a node listens and which it advertises.
type Place struct {
	// Bind is the ip:port to listen on; port 0: any free port.
	Bind string
	// IP and Port are the advertised address; port 0: the bound port. Hostname is for display.
	IP       string
	Port     uint16
	Hostname string
	// BehindNAT means that a router translates IP to an address of this host. If the host can't connect to IP, it gets a local
	// route for it.
	BehindNAT bool
	// Candidates are the host's addresses if none of them could be selected as IP; they are reported as a problem.
	Candidates []string
	// TLS applies to all connections on the port; nil: unencrypted.
	TLS *transport.TLS
	// Wire configures which nodes must authenticate, and provides the credentials of this node; nil: no authentication.
	Wire *access.Wire

	// unencrypted selects requests that need no TLS; see transport.Config.
	unencrypted func(*http.Request) bool
}

// anyPort reports whether the system chose the port, and may choose another one next time.
func (p Place) anyPort() bool {
	_, bound, _ := net.SplitHostPort(p.Bind)
	return p.Port == 0 && bound == "0"
}

// API configures the HTTP API and the information that it provides about the process.
type API struct {
	Flags map[string]string
	// Unused contains flags in Flags that have no effect, with the reasons.
	Unused map[string]string
	Build  state.Build
	// LogFile is served as the daemon's log; empty: there is none.
	LogFile string
	// Access restricts access to all endpoints; nil: there are no restrictions.
	Access *access.Guard
	// MissingAuthentication names the flags whose absence lets any client run commands. On loopback, that is no problem.
	MissingAuthentication []string
	// Graphite configures the server to which metrics are sent. Its Snapshot and Log are filled in. Without an address,
	// no metrics are sent.
	Graphite metrics.Graphite
}

// Node is a running master or agent.
type Node struct {
	runtime   *live.Node
	observer  *observer.Observer
	transport *transport.Transport
	timers    *metrics.MasterTimers // of a master; nil otherwise
	// ended is closed when the node has ended. reason is the cause.
	ended  chan struct{}
	reason error
	ending sync.Once
	front  *front // of a master; nil otherwise
	// endMainActor ends the node's main actor and waits for it; nil: the actor needs no notification.
	endMainActor func(ctx context.Context)
	stop         sync.Once
	// stopping: the node is being stopped, and its parts that end are not errors.
	stopping atomic.Bool
	inject   injection

	tooOld tooOldPeers

	mu      sync.Mutex // several frameworks may be spawned concurrently
	closers []func() error
	serving []func() // functions that end external access to actors
}

// listen opens the node's port, and creates the runtime with its address and an optional recording. Requests are served
// only after a call of serve.
func listen(place Place, kind string, rules []transport.Rule, recording Recording, api API, log zerolog.Logger) (*Node, error) {
	n := &Node{ended: make(chan struct{})}
	var limits transport.Limits
	var late func(actors.Message, time.Duration)
	var equals string
	if kind == kindMaster {
		equals = kindMaster
		limits.Connections = allowConnections(log)
		n.timers = metrics.NewMasterTimers()
		late = timerDelays(n.timers)
	}
	var removed func(transport.Peer)
	if kind == kindAgent {
		removed = n.hostRemoved
	}
	wire, err := transport.Listen(transport.Config{
		Bind: place.Bind, Advertise: net.JoinHostPort(place.IP, strconv.Itoa(int(place.Port))),
		Kind: kind, Equals: equals, TLS: place.TLS, Limits: limits, Allow: rules, Access: place.Wire, Admit: n.admit(place.Wire), Pace: pace(place.Wire), Log: log,
		Unencrypted: place.unencrypted, Removed: removed, TooOld: n.tooOld.add,
	})
	if err != nil {
		return nil, err
	}
	n.transport = wire
	recorder, err := n.record(recording, api, log)
	if err != nil {
		wire.Stop(context.Background())
		return nil, err
	}
	n.runtime = live.NewNode(live.Config{
		Address: wire.Address(), Log: log, Recorder: recorder, Late: late,
		OnEndProcess: func(reason string) { n.end(errors.New(reason)) },
	})
	n.observer = observer.New(n.runtime, n.traceOptions(api, log))
	return n, nil
}

// wantedConnections is the number of connections that a master tries to allow: 50,000 agents and other clients.
const wantedConnections = 60_000

// allowConnections raises the limit of connections if necessary, and logs the result.
func allowConnections(log zerolog.Logger) int {
	allowed := transport.AllowConnections(wantedConnections)
	event := log.Info()
	if allowed < wantedConnections {
		event = log.Warn().Str("more", "increase the limit of open files: ulimit -n, or LimitNOFILE= in systemd")
	}
	event.Int("connections", allowed).Msg("maximum number of connections for agents, frameworks and other clients")
	return allowed
}

// serve starts to serve requests on the port.
func (n *Node) serve(handler http.Handler) error {
	server := api.Server(handler)
	// Event streams don't end by themselves: a graceful stop would wait for them until its timeout.
	serving, cancel := context.WithCancel(context.Background())
	server.BaseContext = func(net.Listener) context.Context { return serving }
	server.RegisterOnShutdown(cancel)
	rememberVerification(server)
	return n.transport.Serve(n.runtime.System(), server, n.runtime.Count)
}

// open starts an adapter whose panic ends the node, and returns its PID in the format of configs.
func (n *Node) open(name string, adapter actors.Adapter) (string, error) {
	messenger, _, err := open(n.runtime, n.inject, name, adapter, n.end)
	if err != nil {
		return "", err
	}
	return messenger.Self().Text(), nil
}

// end makes Wait return. Only the first reason counts.
func (n *Node) end(reason error) {
	if reason != nil && n.stopping.Load() {
		return
	}
	n.ending.Do(func() {
		n.reason = reason
		close(n.ended)
	})
}

// Address returns the advertised host:port.
func (n *Node) Address() string { return n.transport.Address() }

// hostPort returns the parts of the advertised address.
func (n *Node) hostPort() (host string, port uint16) {
	host, text, _ := net.SplitHostPort(n.Address())
	number, _ := strconv.ParseUint(text, 10, 16) // can't fail: the transport has validated the address
	return host, uint16(number)
}

// Runtime returns the runtime of the node's actors, for example to spawn a framework in a master's node.
func (n *Node) Runtime() *live.Node { return n.runtime }

// Wait returns nil when ctx ends. If the node ends first, it returns the cause, which is nil after a regular end, as by
// Stop.
func (n *Node) Wait(ctx context.Context) error {
	select {
	case <-n.ended:
		return n.reason
	case <-ctx.Done():
		return nil
	}
}

// failure returns the cause with which the node has ended; nil while it runs, and after a regular end.
func (n *Node) failure() error {
	select {
	case <-n.ended:
		return n.reason
	default:
		return nil
	}
}

// Stop stops the node gracefully: sent messages are delivered, and promised writes are on disk.
func (n *Node) Stop() {
	n.stop.Do(func() {
		n.stopping.Store(true)
		ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
		defer cancel()
		if n.endMainActor != nil {
			n.endMainActor(ctx)
		}
		n.transport.Stop(ctx)
		n.mu.Lock()
		serving := n.serving
		n.mu.Unlock()
		for _, end := range serving {
			end()
		}
		stop(n.runtime)
		n.mu.Lock()
		defer n.mu.Unlock()
		for _, closer := range n.closers {
			closer()
		}
		n.end(nil)
	})
}

// beforeStop registers a function that a stop calls before the actors end.
func (n *Node) beforeStop(end func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.serving = append(n.serving, end)
}

// atStop registers a function that a stop calls after the last actor has ended, in the order of registration.
func (n *Node) atStop(closer func() error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.closers = append(n.closers, closer)
}

func stop(runtime *live.Node) {
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	runtime.Stop(ctx)
}
