package loadgen

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"runtime"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/live"
	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/detector"
	"github.com/troupe-project/troupe/cluster/election"
	"github.com/troupe-project/troupe/cluster/transport"
	"github.com/troupe-project/troupe/cluster/zookeeper"
	"github.com/troupe-project/troupe/isolation/checkpoint"
)

// Fleet describes the agents.
type Fleet struct {
	// Master is host:port, or zk://host:port,…/path. With the latter, each agent detects the leader and follows
	// changes.
	Master string
	Agents int
	// Credential authenticates the agents; optional.
	Credential *access.Credential

	// Complete selects complete agents instead of minimal ones. They need a single master.
	Complete bool
	// TaskDuration is the time after which their tasks finish; nil: package machine interprets the commands.
	TaskDuration *time.Duration

	// The remaining fields apply to minimal agents. A launched task is running immediately, and finishes when this is acknowledged.

	// Running and Completed are the numbers of tasks that each agent reports. If both are 0, agents register as new.
	Running, Completed int
	// Lasting means that launched tasks don't finish.
	Lasting bool
	// Frameworks is the number of frameworks to which the tasks belong.
	Frameworks int
	// WorkDir is the directory in which agents store task updates; empty: they aren't stored. All agents share one log,
	// because this machine has only one disk. Each update is synced before it is sent, together with all other updates
	// that are ready at that time.
	WorkDir string
}

// Files returns the number of files that the agents keep open, if there is a single master.
func (f Fleet) Files() int {
	if f.Complete {
		return 2 * f.Agents
	}
	return f.Agents
}

// atOnce is the maximum number of agents that register concurrently.
const atOnce = 256

var rules = []transport.Rule{{From: "master", To: []string{agentName}, Messages: []string{"troupe.wire.*"}}}

// patience is the timeout for admitting all agents, which is sufficient even on a busy machine.
const patience = 10 * time.Minute

// Join connects all agents, and returns how long it took until the master had admitted them. The agents run until the
// process exits.
func (f Fleet) Join(ctx context.Context) (time.Duration, error) {
	if f.Agents > 1<<24-2 {
		return 0, fmt.Errorf("%d agents exceed the number of loopback addresses", f.Agents)
	}
	// Create the nodes before the measurement, because this doesn't involve the master.
	common, err := f.share()
	if err != nil {
		return 0, err
	}
	slots := make(chan struct{}, atOnce)
	if f.Complete { // They spend most of that time in their random delay.
		slots = make(chan struct{}, 4*atOnce)
	}
	starts := make([]func() error, f.Agents)
	for i := range starts {
		if starts[i], err = f.prepare(i, common, func() { <-slots }); err != nil {
			return 0, fmt.Errorf("agent %d: %w", i, err)
		}
	}
	runtime.GC() // Otherwise, the garbage from creating the nodes could be collected during the measurement.
	return f.admit(ctx, slots, starts)
}

// admit starts all agents, each of which occupies a slot until it is admitted, and returns how long this takes.
func (f Fleet) admit(ctx context.Context, slots chan struct{}, starts []func() error) (time.Duration, error) {
	began := time.Now()
	ctx, cancel := context.WithTimeoutCause(ctx, patience, fmt.Errorf("not all of %d agents were admitted within %s", f.Agents, patience))
	defer cancel()
	for i := range f.Agents + cap(slots) { // When all slots are free again, all agents are admitted.
		select {
		case slots <- struct{}{}:
		case <-ctx.Done():
			return 0, context.Cause(ctx)
		}
		if i < f.Agents {
			if err := starts[i](); err != nil {
				return 0, fmt.Errorf("agent %d: %w", i, err)
			}
		}
	}
	return time.Since(began), nil
}

// shared contains what all agents of a fleet use.
type shared struct {
	source election.Source
	client *http.Client
	wire   *access.Wire
	store  *checkpoint.Store // for updates of minimal agents; nil: they aren't stored
	// api responds to the master's checks of the agents' addresses. Its port is 0 until the first agent listens.
	api  *http.Server
	port uint16
}

func (f Fleet) share() (s *shared, err error) {
	s = &shared{client: &http.Client{Transport: &http.Transport{}}, api: &http.Server{Handler: agentAPI(), ReadHeaderTimeout: time.Minute}}
	if f.queriesMasters() { // Each agent keeps its own connection for these requests, as real agents do.
		s.client.Transport = &http.Transport{MaxIdleConnsPerHost: f.Agents}
	}
	if f.Credential != nil {
		s.wire = &access.Wire{Own: access.NewProver(*f.Credential)}
	}
	if f.WorkDir != "" {
		if s.store, err = checkpoint.Open(f.WorkDir, zerolog.Nop()); err != nil {
			return nil, err
		}
	}
	s.source, err = election.ParseSource(f.Master, election.SourceOptions{ManyClients: true, Client: s.client})
	return s, err
}

func agentAPI() http.Handler {
	routes := http.NewServeMux()
	routes.HandleFunc("/health", func(http.ResponseWriter, *http.Request) {})
	routes.HandleFunc("/image-volumes", func(w http.ResponseWriter, _ *http.Request) { w.Write([]byte("{}")) }) // Images declare none.
	return routes
}

// queriesMasters reports whether the agents must detect the leader.
func (f Fleet) queriesMasters() bool {
	return strings.HasPrefix(f.Master, zookeeper.Scheme) || strings.Contains(f.Master, ",")
}

// address returns the host:port of the i-th agent. Each agent has a separate loopback address, because the master distinguishes
// agents by their addresses. All have the port of the first one, so that the master's checks reach no other program. Further
// minimal agents don't listen, to save files.
func (s *shared) address(i int, listens bool) (string, error) {
	n := i + 2
	address := fmt.Sprintf("127.%d.%d.%d:%d", n>>16, n>>8&255, n&255, s.port)
	if !listens {
		return address, nil
	}
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return "", err
	}
	go s.api.Serve(listener)
	s.port = netip.MustParseAddrPort(listener.Addr().String()).Port()
	return listener.Addr().String(), nil
}

// prepare creates the node of the i-th agent, and returns the function that starts its actors.
func (f Fleet) prepare(i int, common *shared, admitted func()) (start func() error, err error) {
	address, err := common.address(i, f.Complete || i == 0)
	if err != nil {
		return nil, err
	}
	link, err := transport.Listen(transport.Config{Advertise: address, Kind: "agent", Allow: rules, Access: common.wire, Log: zerolog.Nop()})
	if err != nil {
		return nil, err
	}
	node := live.NewNode(live.Config{Address: link.Address(), Log: zerolog.Nop(), OnEndProcess: func(reason string) {
		fmt.Fprintf(os.Stderr, "simulated agent %d: %s\n", i, reason)
		os.Exit(1)
	}})
	if err := link.Serve(node.System(), nil, nil); err != nil {
		return nil, err
	}
	follow := func() { detector.Follow(node.Messenger(), link, common.source, node.PID(agentName), zerolog.Nop()) }
	if f.Complete {
		spawn := f.prepareComplete(node, i, common.client, admitted)
		return func() error {
			defer follow()
			return spawn()
		}, nil
	}
	one := &agent{fleet: f, number: i, admitted: admitted, master: actors.PID{Name: "master", Address: f.Master}}
	if f.queriesMasters() {
		one.master, one.follow = actors.PID{}, follow
	}
	if common.store != nil {
		disk, err := node.Open("checkpoint", checkpoint.NewAdapter(common.store))
		if err != nil {
			return nil, err
		}
		one.tasks.checkpoint = disk.Self()
	}
	node.Register("agent", actors.Spec{New: func(actors.Message) actors.Actor { return one }})
	return func() error {
		_, err := node.Spawn(agentName, "agent", nil)
		return err
	}, nil
}
