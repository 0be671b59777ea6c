package libprocess

import (
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v0"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	executorv1 "github.com/troupe-project/troupe/messages/mesos/v1/executor"
	"github.com/troupe-project/troupe/messages/wire"
)

// agentName is the name of the agent's process in Mesos, which executors receive in MESOS_SLAVE_PID.
const agentName = "slave(1)"

// agent is the role of an agent's node, whose peers are executors, and masters that the node has connected to.
type agent struct {
	*Server
	AgentConfig
	opened     atomic.Uint64
	knownPeers *knownPeers
}

// AgentConfig contains the settings for an agent's node.
type AgentConfig struct {
	Messenger actors.Messenger
	// Actor is the PID of the agent's actor.
	Actor actors.PID
	// NoExecutors rejects executors.
	NoExecutors bool
	// Verify returns an error unless a message comes from the executor that it names; nil: all do.
	Verify func(r *http.Request, framework, executor string) error
	// File is the path of the file in which running executors are saved.
	File string
	// Waiting contains executors that a Mesos agent left running, which this agent takes over. Keys are their
	// addresses, and values the ID of that agent.
	Waiting map[string]string
	// Refused is called with the reason when a master rejects this agent. The agent doesn't obey the master, because
	// that would stop all its tasks.
	Refused func(cause error)
}

// ForAgent creates the server of an agent's node, whose transport must be listening. The agent's actor calls reconnect
// when it recovers the executors of the previous process.
func ForAgent(config Config, own AgentConfig) (server *Server, reconnect func()) {
	a := &agent{Server: newServer(config), AgentConfig: own, knownPeers: readKnownPeers(own.File, config.Log)}
	a.role = a
	for text, former := range own.Waiting { // any order: entries are independent
		who, err := ParseUPID(text)
		if err != nil {
			config.Log.Error().Err(err).Msg("failed to call an executor of a Mesos agent")
			continue
		}
		a.knownPeers.add(who, knownPeer{who.Address.Addr(), true, former})
	}
	config.Transport.LinkMesosNodes(a.connectMaster)
	return a.Server, func() {
		for who, one := range a.knownPeers.list() { // any order: entries are independent
			a.runTask(func() { a.callBack(who, one) })
		}
	}
}

func (a *agent) ready() bool { return a.config.Transport.Has(a.Actor.Name) }

func (a *agent) receive(by origin, e envelope, message proto.Message) error {
	if one, is := a.peerAt(e.from.Address).find(masterName).(*leader); is && !isOfExecutor(message) {
		return one.hear(by, e, message)
	}
	if e.to != agentName {
		return fmt.Errorf("no process %q on this agent", e.to)
	}
	if said, ok := message.(*wire.FrameworkMessage); ok {
		// The message can come from anybody, so the agent compares the sender with the framework's scheduler.
		a.Messenger.Send(a.Actor, &local.HandleFrameworkMessage{Scheduler: e.from.String(), Message: said})
		return nil
	}
	if a.NoExecutors {
		return errors.New("this agent does not accept executors on libmesos, because they have no tokens")
	}
	switch message := message.(type) {
	case *v0.RegisterExecutorMessage:
		return a.subscribe(by, e.from, &executorv1.Call{
			FrameworkId: message.FrameworkId, ExecutorId: message.ExecutorId, Subscribe: &executorv1.Call_Subscribe{},
		}, false)
	case *v0.ReregisterExecutorMessage:
		return a.subscribe(by, e.from, &executorv1.Call{
			FrameworkId: message.FrameworkId, ExecutorId: message.ExecutorId,
			Subscribe: &executorv1.Call_Subscribe{UnacknowledgedTasks: message.Tasks, UnacknowledgedUpdates: updatesOf(message)},
		}, true)
	}
	one, is := a.known(by, e.from.Address).find(e.from.ID).(*executor)
	if !is {
		return fmt.Errorf("executor %s is not registered", e.from)
	}
	if err := a.verify(by, one.subscription); err != nil {
		return err
	}
	switch message := message.(type) {
	case *wire.ForwardStatusUpdate:
		return one.call(&executorv1.Call{Type: executorv1.Call_UPDATE.Enum(), Update: &executorv1.Call_Update{Status: statusOf(message.Update)}})
	case *wire.ExecutorMessage:
		return one.call(&executorv1.Call{Type: executorv1.Call_MESSAGE.Enum(), Message: &executorv1.Call_Message{Data: message.Data}})
	}
	return fmt.Errorf("agent does not accept %s messages", mesosName(message))
}

// verify returns an error unless a message comes from the executor of a subscription.
func (a *agent) verify(by origin, subscription *executorv1.Call) error {
	if a.Verify == nil {
		return nil
	}
	return a.Verify(by.request, subscription.GetFrameworkId().GetValue(), subscription.GetExecutorId().GetValue())
}

// IsFromExecutor reports whether a request is one of the messages that executors send to their agent.
func IsFromExecutor(r *http.Request) bool {
	e, err := readEnvelope(r)
	if err != nil || !IsMessage(r) || e.to != agentName {
		return false
	}
	return isOfExecutor(newMessage(e.name))
}

func isOfExecutor(message proto.Message) bool {
	switch message.(type) {
	case *v0.RegisterExecutorMessage, *v0.ReregisterExecutorMessage, *wire.ForwardStatusUpdate, *wire.ExecutorMessage:
		return true
	}
	return false
}

func updatesOf(message *v0.ReregisterExecutorMessage) (updates []*executorv1.Call_Update) {
	for _, update := range message.Updates {
		updates = append(updates, &executorv1.Call_Update{Status: statusOf(update)})
	}
	return updates
}

// statusOf returns the complete status. Drivers before 0.26 set some of its fields only in the update.
func statusOf(update *wire.StatusUpdate) *mesos.TaskStatus {
	status := update.Status
	if len(status.Uuid) == 0 {
		status.Uuid = update.Uuid
	}
	if status.Timestamp == nil {
		status.Timestamp = update.Timestamp
	}
	if status.Source == nil {
		status.Source = mesos.TaskStatus_SOURCE_EXECUTOR.Enum()
	}
	return status
}
