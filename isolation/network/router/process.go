package router

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"sync"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/network/internal/firewall"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/wire"
)

// settingsVariable is the environment variable that makes the program run as a router process.
const settingsVariable = "TROUPE_ROUTER"

// noSessionsVariable is set if no other host can have a session with a previous process.
const noSessionsVariable = "TROUPE_ROUTER_NO_SESSIONS"

// settings are those of Options. An agent that starts replaces a process with other ones.
type settings struct {
	Dir, KeyFile string
	Endpoint     netip.AddrPort
	NameServers  []string
	Transient    bool
	// MTU is the limit for the tunnel that the interface of Endpoint sets.
	MTU int
	// These only cause the replacement: the key, the mount namespace, and whether the module wireguard is loaded.
	PublicKey []byte
	Mounts    string
	HasModule bool
}

const (
	// repairInterval is the time between two checks of the kernel's state, and between attempts to change it.
	repairInterval = time.Second
	// restInterval applies instead while nothing is left to do, and nothing changes.
	restInterval = 30 * time.Second
)

var agentPID, kernelPID = actors.PID{Name: "agent", Address: "router:0"}, actors.PID{Name: "kernel", Address: "router:0"}

// process is the router process. It is the runtime of the actor, which gets one message at a time under mu.
type process struct {
	settings
	log zerolog.Logger
	// lock excludes a second process.
	lock *host.LockedDirectory
	// changed ends a rest. It receives a value after changes of the host's routes or the wanted state, and when the agent leaves.
	changed chan struct{}

	mu     sync.Mutex
	actor  actors.Actor
	kernel *kernel
	prober *prober
	timers actors.Timer
	// unsynchronized means that the actor has changed the wanted state since the last call of synchronize.
	unsynchronized bool
	// agent is nil while none is connected, which is the case since agentLeft.
	agent     *stream
	agentLeft time.Time
	// reported is the actor's last report, for the next agent.
	reported *local.RouterChanged
	memory   memory
}

// RunProcess never returns in a program that was started as a router process. Otherwise it does nothing.
func RunProcess(newActor func(*local.RouterConfig) actors.Actor) {
	text := os.Getenv(settingsVariable)
	if text == "" {
		return
	}
	p := &process{
		log: zerolog.New(os.Stderr).With().Timestamp().Logger(), agentLeft: time.Now().Add(joinTimeout), changed: make(chan struct{}, 1),
		actor: newActor(&local.RouterConfig{AgentPid: agentPID.Text(), KernelPid: kernelPID.Text()}),
	}
	listener, err := p.start(text)
	if err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
	unix.Dup3(unix.Stderr, unix.Stdout, 0) // The agent waits for the end of the output.
	go p.accept(listener)
	unwatched := watchRoutes(context.Background(), p.changed)
	for {
		time.Sleep(repairInterval)
		if isDone := p.repair(); isDone && unwatched == nil {
			select {
			case <-p.changed:
			case <-time.After(restInterval):
			}
		}
	}
}

func (p *process) endRest() {
	select {
	case p.changed <- struct{}{}:
	default:
	}
}

func (p *process) start(text string) (listener net.Listener, err error) {
	limitMemory()
	firewall.SetLog(p.log)
	if err := json.Unmarshal([]byte(text), &p.settings); err != nil {
		return nil, err
	}
	if p.lock, err = host.Lock(p.Dir); err != nil {
		return nil, err
	}
	if p.kernel, err = openKernel(p.settings, p.log); err != nil {
		return nil, err
	}
	if p.prober, err = startProber(p.kernel.space, p.deliver); err != nil {
		return nil, fmt.Errorf("open the socket for probes: %w", err)
	}
	p.kernel.tunnel.greet, p.kernel.tunnel.noSessions = p.prober.greet, os.Getenv(noSessionsVariable) != ""
	p.run(&local.Started{})
	p.run(&local.RouterChanged{Report: p.kernel.report()})
	os.Remove(p.Dir + socketFile)
	err = withSocketPath(p.Dir, func(path string) error {
		listener, err = net.Listen("unix", path)
		return err
	})
	return listener, err
}

// accept serves agents. A second connection waits for the end of the first one, or only serves to find this process.
func (p *process) accept(listener net.Listener) {
	for {
		connection, err := listener.Accept()
		if err != nil { // too many open files
			time.Sleep(repairInterval)
			continue
		}
		agent := newStream(connection)
		p.mu.Lock()
		p.agent = agent
		p.toAgent(p.reported)
		p.mu.Unlock()
		agent.receiveAll(func(msg actors.Message) { p.receive(msg, agent.reader.Buffered() > 0) })
		p.mu.Lock()
		p.agent, p.agentLeft = nil, time.Now()
		p.mu.Unlock()
		p.endRest()
	}
}

// toAgent doesn't wait long for an agent that hangs, because DNS would wait too. The agent then connects again.
func (p *process) toAgent(msg actors.Message) {
	if p.agent != nil {
		p.agent.send(msg, time.Second)
	}
}

// deliver handles a message of the agent, a timer or a probe.
func (p *process) deliver(msg actors.Message) { p.receive(msg, false) }

// receive is like deliver. If more messages have arrived, the last one writes the changes of the table in one transaction.
func (p *process) receive(msg actors.Message, hasMore bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if attach, ok := msg.(*local.AttachContainers); ok {
		p.kernel.setAttachments(attach.Attachments)
		p.synchronize()
		p.endRest()
		p.toAgent(&local.ContainersAttached{Correlation: attach.Correlation, Errors: p.kernel.attachmentErrors()})
		return
	}
	if _, ok := msg.(*local.ProbesDue); ok {
		p.run(p.kernel.reportTraffic())
	}
	if p.run(msg); p.unsynchronized && !hasMore {
		p.synchronize()
	}
}

// run passes a message to the actor and carries out its effects. It returns the reply, if there is one.
func (p *process) run(msg actors.Message) actors.Message {
	t := &turn{process: p}
	p.actor.Receive(t, msg)
	for _, sent := range t.toAgent {
		if report, ok := sent.(*local.RouterChanged); ok {
			p.reported = report
		}
		p.toAgent(sent)
	}
	for _, sent := range t.toKernel {
		switch sent := sent.(type) {
		case *local.ChangeKernel:
			p.kernel.change(sent)
			p.unsynchronized, p.memory.lastChange = true, time.Now()
			p.endRest()
		case *local.ProbeHosts:
			go p.prober.probe(sent, p.kernel.mtu)
		case *wire.ProbePort:
			go func() { p.deliver(probePort(p.kernel.space, sent)) }()
		}
	}
	return t.reply
}

// synchronize brings the kernel to the wanted state, and tells the actor the result.
func (p *process) synchronize() {
	p.unsynchronized = false
	if applied := p.kernel.synchronize(); applied != 0 {
		p.run(&local.TableApplied{Correlation: applied})
	}
	// Until the process has a table, a query would get a wrong answer. An unanswered one is repeated.
	if p.kernel.isConfigured() {
		p.kernel.serveNames(p.resolve)
	}
	p.run(&local.RouterChanged{Report: p.kernel.report()})
}

func (p *process) resolve(query *local.ResolveName) *local.NameResolved {
	p.mu.Lock()
	defer p.mu.Unlock()
	resolved, _ := p.run(query).(*local.NameResolved)
	if client, ok := parseAddress(query.Client); ok && resolved.Foreign && p.kernel.filter.isInternal(client) {
		return &local.NameResolved{}
	}
	return resolved
}

// repair retries failed changes, restores what other programs have removed, and ends a process that is no longer needed.
// It reports whether nothing is left to do until the next change.
func (p *process) repair() (isDone bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	_, err := os.Stat(p.Dir + socketFile)
	isLost := errors.Is(err, os.ErrNotExist) // No agent can find this process.
	if (isLost || p.Transient && p.agent == nil && time.Since(p.agentLeft) > repairInterval) && !p.kernel.hasContainers() {
		if err := removeNamespace(p.Dir); err != nil {
			p.log.Error().Err(err).Msg("failed to remove the router")
		}
		os.Exit(0)
	}
	if isLost {
		p.log.Fatal().Msg("the socket was removed")
	}
	isConnected := p.kernel.checkUplink()
	p.kernel.deleteDisconnected()
	p.synchronize()
	isReleased := p.memory.release()
	return isConnected && isReleased && p.agent != nil && p.kernel.problem == "" && len(p.kernel.disconnected.overdue)+len(p.kernel.disconnected.recent) == 0
}

// turn is the context of the actor. It lacks the methods that the actor doesn't use.
type turn struct {
	actors.Context
	process           *process
	toAgent, toKernel []actors.Message
	reply             actors.Message
}

func (t *turn) Send(to actors.PID, msg actors.Message) {
	if to == agentPID {
		t.toAgent = append(t.toAgent, msg)
	} else {
		t.toKernel = append(t.toKernel, msg)
	}
}

func (t *turn) Reply(msg actors.Message) { t.reply = msg }

func (t *turn) After(delay time.Duration, msg actors.Message) actors.Timer {
	time.AfterFunc(delay, func() { t.process.deliver(msg) })
	t.process.timers++
	return t.process.timers
}

func (t *turn) Log() *zerolog.Logger { return &t.process.log }
