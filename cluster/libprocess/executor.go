package libprocess

import (
	"fmt"
	"net/http"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/transport"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v0"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	executorv1 "github.com/troupe-project/troupe/messages/mesos/v1/executor"
	"github.com/troupe-project/troupe/messages/wire"
)

// executor is a libmesos executor. The agent's actor treats it like one that uses HTTP, and this adapter replaces its
// event stream.
type executor struct {
	agent     *agent
	peer      *peer
	id        string
	messenger actors.Messenger
	// subscription is the executor's first call. again is set if it had registered before the agent restarted.
	subscription *executorv1.Call
	again        bool

	mu     sync.Mutex
	joined *executorv1.Event_Subscribed // nil before the subscription succeeds
}

// subscribe subscribes an executor to the agent.
func (a *agent) subscribe(by origin, from UPID, call *executorv1.Call, again bool) error {
	if err := a.verify(by, call); err != nil {
		return err
	}
	p, err := a.reach(by, from.Address)
	if err != nil {
		return err
	}
	former, _ := p.find(from.ID).(*executor)
	call.Type = executorv1.Call_SUBSCRIBE.Enum()
	one := &executor{agent: a, peer: p, id: from.ID, subscription: call, again: again}
	if one.messenger, err = a.Messenger.Open(fmt.Sprintf("libmesos-executor-%d", a.opened.Add(1)), one); err != nil {
		return err
	}
	if err := p.join(from.ID, one); err != nil {
		one.messenger.Close()
		return err
	}
	transport.Linked(by.ctx)
	one.subscribe()
	if former != nil {
		former.messenger.Close()
	}
	return nil
}

func (e *executor) subscribe() {
	e.messenger.Send(e.agent.Actor, &local.HandleExecutorCall{Call: e.subscription, StreamPid: e.messenger.Self().Text()})
}

// call forwards a call of the executor.
func (e *executor) call(call *executorv1.Call) error {
	call.FrameworkId, call.ExecutorId = e.subscription.FrameworkId, e.subscription.ExecutorId
	if status := call.GetUpdate().GetStatus(); status != nil && status.ExecutorId == nil {
		status.ExecutorId = call.ExecutorId
	}
	e.messenger.Send(e.agent.Actor, &local.HandleExecutorCall{Call: call})
	return nil
}

// Receive implements actors.Adapter.
func (e *executor) Receive(_ actors.Messenger, _ actors.PID, msg actors.Message) {
	defer func() {
		if cause := recover(); cause != nil {
			go e.peer.end(errPanicked) // otherwise the executor would wait for this message forever
			panic(cause)
		}
	}()
	switch msg := msg.(type) {
	case *local.CallAnswered:
		e.answered(msg)
	case *executorv1.Event:
		if message := e.messageOf(msg); message != nil {
			e.peer.send(agentName, e.id, message)
		}
	case *local.CloseStream:
		e.messenger.Close()
	}
}

// answered handles the agent actor's response to a call.
func (e *executor) answered(answer *local.CallAnswered) {
	e.mu.Lock()
	subscribing := e.joined == nil
	e.mu.Unlock()
	switch {
	case answer.Status < http.StatusBadRequest:
	case subscribing && answer.Status == http.StatusServiceUnavailable:
		time.AfterFunc(recoveryPause, e.subscribe) // the agent has not finished its recovery
	case subscribing:
		// The executor is unknown: its container is about to be destroyed, or was already given up.
		e.agent.config.Log.Warn().Str("process", e.id).Stringer("address", e.peer.address).Str("reason", answer.Message).
			Msg("shutting down an unknown libmesos executor")
		e.peer.send(agentName, e.id, &wire.ShutdownExecutor{})
		e.messenger.Close()
	default:
		e.agent.config.Log.Warn().Str("process", e.id).Stringer("address", e.peer.address).Str("reason", answer.Message).
			Msg("agent rejected a call of a libmesos executor")
	}
}

// messageOf converts an event to a message for the executor. Heartbeats don't exist in this protocol, and only the
// built-in executor runs task groups.
func (e *executor) messageOf(event *executorv1.Event) proto.Message {
	framework, executor := e.subscription.FrameworkId, e.subscription.ExecutorId
	e.mu.Lock()
	defer e.mu.Unlock()
	switch event.GetType() {
	case executorv1.Event_SUBSCRIBED:
		e.joined = event.GetSubscribed()
		return e.registered()
	case executorv1.Event_LAUNCH:
		return &wire.RunTask{Framework: e.joined.GetFrameworkInfo(), Task: event.GetLaunch().GetTask(), Pid: new("")}
	case executorv1.Event_KILL:
		return &wire.KillTask{FrameworkId: framework, TaskId: event.GetKill().GetTaskId(), KillPolicy: event.GetKill().GetKillPolicy()}
	case executorv1.Event_ACKNOWLEDGED:
		acknowledged := event.GetAcknowledged()
		return &wire.AcknowledgeStatusUpdate{AgentId: e.agentID(), FrameworkId: framework, TaskId: acknowledged.GetTaskId(), Uuid: acknowledged.GetUuid()}
	case executorv1.Event_MESSAGE:
		return &wire.FrameworkMessage{AgentId: e.agentID(), FrameworkId: framework, ExecutorId: executor, Data: event.GetMessage().GetData()}
	case executorv1.Event_SHUTDOWN:
		return &wire.ShutdownExecutor{}
	}
	return nil
}

func (e *executor) agentID() *mesos.AgentID { return e.joined.GetAgentInfo().GetId() }

// registered returns the response to the executor's registration. The caller must hold the lock.
func (e *executor) registered() proto.Message {
	if e.joined.GetFrameworkInfo().GetCheckpoint() {
		e.agent.knownPeers.add(UPID{e.id, e.peer.address}, e.knownPeer())
		e.agent.knownPeers.store()
	}
	if e.again {
		return &v0.ExecutorReregisteredMessage{AgentId: e.agentID(), AgentInfo: e.joined.AgentInfo}
	}
	return &v0.ExecutorRegisteredMessage{
		ExecutorInfo: e.joined.ExecutorInfo, FrameworkId: e.subscription.FrameworkId, FrameworkInfo: e.joined.FrameworkInfo,
		AgentId: e.agentID(), AgentInfo: e.joined.AgentInfo,
	}
}

// knownPeer returns the data to save. The caller must hold the lock.
func (e *executor) knownPeer() knownPeer {
	return knownPeer{e.peer.host, e.peer.encrypted, e.agentID().GetValue()}
}

// lost implements member. The executor may still be running without noticing the disconnection, so it must be asked to
// register again.
func (e *executor) lost(error) {
	e.messenger.Close()
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.joined != nil {
		one := e.knownPeer()
		e.agent.runTask(func() { e.agent.callBack(UPID{e.id, e.peer.address}, one) })
	}
}
