package libprocess

import (
	"crypto/tls"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/transport"
	"github.com/troupe-project/troupe/messages/mesos/v0"
	"github.com/troupe-project/troupe/messages/wire"
)

// kindMaster is the transport's name for masters.
const kindMaster = "master"

// leader is a Mesos master that this agent has connected to. The agent's actor treats it like a Troupe master, because
// each message has the same encoding under another name.
type leader struct {
	agent *agent
	peer  *peer
	link  *transport.Link

	mu sync.Mutex
	// observer is the process that sent the last ping, to which responses are sent.
	observer string
	// asked counts the registrations since the last response.
	asked int
	proof proof
}

// connectMaster creates the peer and the link for a master on this connection.
func (a *agent) connectMaster(conn net.Conn, text string) (*transport.Link, error) {
	address, err := netip.ParseAddrPort(text)
	if err != nil {
		return nil, err
	}
	_, encrypted := conn.(*tls.Conn)
	if former := a.peerAt(address); former != nil {
		<-former.dialed
		former.end(errAnew)
	}
	a.mu.Lock()
	p := a.add(origin{host: address.Addr(), encrypted: encrypted}, address)
	a.mu.Unlock()
	p.conn = conn
	one := &leader{agent: a, peer: p}
	if one.link, err = a.config.Transport.LinkDialled(transport.Peer{Address: text, Kind: kindMaster}, one); err != nil {
		a.forget(p)
		return nil, err
	}
	p.members[masterName] = one
	close(p.dialed)
	go p.listen()
	a.config.Log.Info().Str("master", text).Msg("connected to a Mesos master")
	return one.link, nil
}

// hear handles a message from the master.
func (l *leader) hear(by origin, e envelope, message proto.Message) error {
	transport.Linked(by.ctx)
	switch message := message.(type) {
	case *v0.AuthenticationMechanismsMessage, *v0.AuthenticationStepMessage, *v0.AuthenticationCompletedMessage,
		*v0.AuthenticationFailedMessage, *v0.AuthenticationErrorMessage:
		return l.prove(e, message)
	case *wire.PingAgent:
		l.mu.Lock()
		l.observer = e.from.ID
		l.mu.Unlock()
	case *wire.AgentRegistered, *wire.AgentReregistered:
		l.mu.Lock()
		l.asked = 0
		l.mu.Unlock()
	case *wire.ShutdownAgent:
		l.mu.Lock()
		registers := l.asked > 0
		l.mu.Unlock()
		if registers {
			// This message is the response to a registration, not an operator's request, so the tasks continue.
			l.agent.Refused(fmt.Errorf("master %s rejected this agent: %s. Its tasks keep running, and an agent that is started here again recovers them",
				l.peer.address, message.GetMessage()))
			return nil
		}
	}
	return l.link.Deliver(l.agent.Actor.Name, masterName, message)
}

// Carry implements transport.Carrier.
func (l *leader) Carry(_ string, message proto.Message) {
	switch message := message.(type) {
	case *wire.PongAgent:
		l.mu.Lock()
		defer l.mu.Unlock()
		l.peer.send(agentName, l.observer, message)
	case *wire.RegisterAgent:
		fit := proto.CloneOf(message)
		fit.Agent, fit.CheckpointedResources, fit.HearsSchedulers = described(fit.Agent), older(fit.CheckpointedResources), nil
		fit.TroupeVersion, fit.SecretAccess, fit.NamedPorts, fit.LimitsConfinement = nil, nil, nil, nil
		l.register(fit)
	case *wire.ReregisterAgent:
		l.register(l.agent.sanitized(message))
	case *wire.UpdateAgent:
		fit := proto.CloneOf(message)
		fit.OversubscribedResources = older(fit.OversubscribedResources)
		fit.UpdateOversubscribedResources, fit.ResourceProviders = new(fit.GetUpdateOversubscribedResources()), &wire.UpdateAgent_ResourceProviders{}
		l.peer.send(agentName, masterName, fit)
	case *wire.ForwardStatusUpdate:
		l.peer.send(agentName, masterName, l.agent.acknowledgeable(message))
	default:
		l.peer.send(agentName, masterName, message)
	}
}

// Closed implements transport.Carrier.
func (l *leader) Closed(cause error) {
	l.peer.settle()
	l.peer.end(cause)
}

// lost implements member.
func (l *leader) lost(cause error) { l.link.Close(cause) }

// masterName is the name of the master's actor, as in Mesos.
const masterName = "master"

// master is the role of a master's node, whose peers are schedulers and agents.
type master struct {
	*Server
	authentications atomic.Uint64

	missing sync.Mutex
	lost    map[UPID]*lostScheduler
	// knownPeers are the subscribed schedulers; nil: they are not restored after a restart.
	knownPeers *knownPeers
}

// ForMaster creates the server of a master's node, whose transport must be listening. A single master saves its
// schedulers in file, and resume reconnects to those of the previous process. With several masters, file is empty,
// because schedulers detect the leader through ZooKeeper.
func ForMaster(config Config, file string) (server *Server, resume func()) {
	m := &master{Server: newServer(config), lost: map[UPID]*lostScheduler{}}
	m.role = m
	if file != "" {
		m.knownPeers = readKnownPeers(file, config.Log)
	}
	return m.Server, m.resume
}

func (s *master) ready() bool { return s.config.Transport.Has(masterName) }

func (s *master) receive(by origin, e envelope, message proto.Message) error {
	if e.to != masterName && !strings.HasPrefix(e.to, observers) {
		return s.handleAuthentication(by, e, message)
	}
	switch message := message.(type) {
	case *v0.AuthenticateMessage:
		return s.authenticate(by, e.from, message)
	case *v0.SubmitSchedulerRequest:
		p, err := s.reach(by, e.from.Address)
		if err == nil {
			p.send(masterName, e.from.ID, &v0.SubmitSchedulerResponse{Okay: new(false)})
		}
		return err
	}
	if done, err := s.fromSlave(by, e.from, message); done {
		return err
	}
	return s.hear(by, e.from, message)
}

// process is a scheduler or agent, which the master treats as an actor of another node.
type process struct {
	master *master
	peer   *peer
	id     string
	link   *transport.Link
}

// principalOf returns the principal of a process. It returns false if the process must authenticate and has not.
func (s *master) principalOf(p *peer, by origin, id, kind string) (principal string, admitted bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if principal = p.principals[id]; principal != "" || !s.config.Access.Demands(kind) {
		return principal, true
	}
	return by.certified, by.certified != ""
}

// join creates the link of a new process, and adds the process to its peer.
func (p *process) join(kind, principal string, self interface {
	member
	transport.Carrier
}) (err error) {
	peer := transport.Peer{Address: p.peer.address.String(), Kind: kind, Principal: principal}
	if p.link, err = p.master.config.Transport.Link(peer, self); err != nil {
		return err
	}
	if err = p.peer.join(p.id, self); err != nil {
		p.link.Close(err)
	}
	return err
}

// Closed implements transport.Carrier. The peer is disconnected, as when a Mesos master exits.
func (p *process) Closed(cause error) { p.peer.end(cause) }
