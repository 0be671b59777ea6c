package master

import (
	"github.com/troupe-project/troupe/actors"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/observation"
	"github.com/troupe-project/troupe/messages/typed"
	"github.com/troupe-project/troupe/messages/wire"
)

// relayObservation passes a request of the API to a scheduler or an executor. If that is disconnected, the request times out.
func (m *Master) relayObservation(ctx actors.Context, request *observation.Request) {
	f := m.frameworks.Get(request.FrameworkId)
	data, err := typed.Pack(request)
	if f == nil || err != nil {
		return
	}
	agentID, executorID := &mesos.AgentID{Value: new(request.AgentId)}, &mesos.ExecutorID{Value: new(request.ExecutorId)}
	if request.ExecutorId == "" {
		message := &schedulerv1.Event_Message{AgentId: agentID, ExecutorId: executorID, Data: data}
		m.send(f, &schedulerv1.Event{Type: schedulerv1.Event_MESSAGE.Enum(), Message: message})
	} else if a := m.agents.Get(request.AgentId); a != nil && a.connected {
		ctx.Send(a.pid, &wire.FrameworkMessage{AgentId: agentID, FrameworkId: f.frameworkID, ExecutorId: executorID, Data: data})
	}
}

// takeObservation reports whether the data of a MESSAGE is meant for the master, and passes it to the API. Only the process that has
// received a request knows its exchange.
func takeObservation(ctx actors.Context, data []byte) bool {
	if !observation.Is(data) {
		return false
	}
	if part, err := typed.Unpack[*observation.Part](data); err == nil {
		receiver := ctx.Self()
		receiver.Name = observation.Receiver(part.Exchange)
		ctx.Send(receiver, part)
	}
	return true
}
