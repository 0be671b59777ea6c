package libprocess

import (
	"fmt"
	"slices"
	"sync/atomic"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/transport"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/wire"
)

const (
	// kindAgent is the transport's name for agents.
	kindAgent = "agent"
	// observers is the prefix of the Mesos processes that ping agents and receive the responses. This master has one.
	observers = "slave-observer("
	observer  = observers + "1)"
)

// slave is a Mesos agent. The master treats it like a Troupe agent, because each message has the same encoding under
// another name.
type slave struct {
	process
	// operates means that the agent supports single operations, as since Mesos 1.5.
	operates atomic.Bool
}

// fromSlave handles a message of an agent. ok is false if the sender is not an agent.
func (s *master) fromSlave(by origin, from UPID, message proto.Message) (ok bool, err error) {
	var one *slave
	switch message := message.(type) {
	case interface {
		GetAgentCapabilities() []*mesos.AgentInfo_Capability
	}: // (re-)registration
		if one, err = s.slaveOf(by, from); err != nil {
			return true, err
		}
		one.operates.Store(slices.ContainsFunc(message.GetAgentCapabilities(), func(c *mesos.AgentInfo_Capability) bool {
			return c.GetType() == mesos.AgentInfo_Capability_RESOURCE_PROVIDER
		}))
	default:
		if one, ok = s.known(by, from.Address).find(from.ID).(*slave); !ok {
			return false, nil
		}
	}
	transport.Linked(by.ctx)
	return true, one.link.Deliver(masterName, from.ID, message)
}

// slaveOf returns or creates the agent at an address.
func (s *master) slaveOf(by origin, from UPID) (*slave, error) {
	p, err := s.reach(by, from.Address)
	if err != nil {
		return nil, err
	}
	principal, admitted := s.principalOf(p, by, from.ID, kindAgent)
	if !admitted {
		return nil, fmt.Errorf("agent %s is not authenticated, but this master requires agents to authenticate", from)
	}
	one, _ := p.find(from.ID).(*slave)
	if one != nil {
		if one.link.Peer().Principal == principal {
			return one, nil
		}
		one.link.Close(errAnew)
	}
	one = &slave{process: process{master: s, peer: p, id: from.ID}}
	return one, one.join(kindAgent, principal, one)
}

// Carry implements transport.Carrier.
func (s *slave) Carry(_ string, message proto.Message) {
	from := masterName
	if _, operation := message.(*wire.ApplyOperation); operation && !s.operates.Load() {
		// The agent would ignore the message, and the master would assume that the operation succeeded. A ping with
		// connected=false makes the agent report its actual resources.
		message = &wire.PingAgent{Connected: new(false)}
	}
	if shutdown, is := message.(*wire.ShutdownAgent); is {
		message = &wire.ShutdownAgent{Message: shutdown.Message} // Mesos has no other field.
	}
	if _, ping := message.(*wire.PingAgent); ping {
		from = observer
	}
	s.peer.send(from, s.id, message)
}

// lost implements member. The agent may still be running without noticing the disconnection. A ping with
// connected=false makes it re-register.
func (s *slave) lost(cause error) {
	s.link.Close(cause)
	by := origin{ctx: s.master.ctx, host: s.peer.host, encrypted: s.peer.encrypted}
	s.master.runTask(func() {
		_ = s.master.retry(func() error { // The agent may have been stopped.
			p, err := s.master.reach(by, s.peer.address)
			if err == nil {
				p.send(observer, s.id, &wire.PingAgent{Connected: new(false)})
			}
			return err
		})
	})
}
