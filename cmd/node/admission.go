package node

import (
	"context"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/transport"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/wire"
)

// admit returns a function that applies the access rules to messages of other nodes. It shows launched tasks to the
// master's hooks, as the HTTP API does.
func (n *Node) admit(guard *access.Wire) func(from transport.Peer, message proto.Message) (proto.Message, error) {
	admitted := admitted(guard)
	return func(from transport.Peer, message proto.Message) (proto.Message, error) {
		said, err := admitted(from, message)
		if call, ok := message.(*schedulerv1.Call); ok && err == nil {
			n.front.current.Load().Launching(context.Background(), call)
		}
		if update, ok := message.(*wire.UpdateRouter); ok {
			update.Certificate = certificateOf(from.Certificate)
		}
		if consulted, ok := message.(*wire.ConsultMember); ok && err == nil {
			if q, ok := n.front.agreement.(*ownQuorum); ok {
				said = q.admit(from, consulted)
			}
		}
		return said, err
	}
}

// admitted returns a function that checks the sender's permissions. It adds the principal to calls of authenticated
// frameworks.
func admitted(guard *access.Wire) func(from transport.Peer, message proto.Message) (proto.Message, error) {
	if guard == nil {
		return func(_ transport.Peer, message proto.Message) (proto.Message, error) { return message, nil }
	}
	may := func(from transport.Peer, group access.Group, name string) error {
		if !guard.Allows(from.Principal, group, name) {
			return fmt.Errorf("principal %q has no permission for %s", from.Principal, name)
		}
		return nil
	}
	proven := func(from transport.Peer, call *schedulerv1.Call) (proto.Message, error) {
		name := call.GetType().String()
		if err := may(from, access.SchedulerCalls, name); err != nil {
			return nil, err
		}
		rights := guard.Rights(from.Principal, access.SchedulerCalls, name)
		if from.Principal == "" && len(rights) == 0 {
			return call, nil
		}
		return &local.HandleSchedulerCall{Call: call, Principal: from.Principal, Rights: rights, FromActor: true}, nil
	}
	return func(from transport.Peer, message proto.Message) (proto.Message, error) {
		switch message := message.(type) {
		case *wire.RegisterAgent, *wire.ReregisterAgent:
			return message, may(from, access.Messages, string(proto.MessageName(message)))
		case *schedulerv1.Call:
			return proven(from, message)
		case *wire.Resubscribe:
			said, err := proven(from, message.GetCall())
			if known, ok := said.(*local.HandleSchedulerCall); ok {
				known.Returns = true
				return known, err
			}
			return message, err
		case *wire.ReportTroubles:
			if from.Principal != "" {
				return &local.HandleSchedulerCall{Report: message, Principal: from.Principal, FromActor: true}, nil
			}
		case *wire.RunTask:
			message.Forbidden = forbidden(guard, message.GetFramework(), message.GetTask())
		case *wire.RunTaskGroup:
			message.Forbidden = forbidden(guard, message.GetFramework(), message.GetTaskGroup().GetTasks()...)
		case *local.DeclineOffers:
			if from.Principal != "" {
				return &local.HandleSchedulerCall{Decline: message, Principal: from.Principal, FromActor: true}, nil
			}
		}
		return message, nil
	}
}

// pace returns a function that applies the rate limits to messages of frameworks; nil: there are no limits.
func pace(guard *access.Wire) func(from transport.Peer, deliver func()) error {
	if guard == nil || guard.RateLimits == nil {
		return nil
	}
	return func(from transport.Peer, deliver func()) error {
		if from.Kind == kindFramework {
			return guard.RateLimits.Do(from.Principal, deliver)
		}
		deliver()
		return nil
	}
}

// forbidden returns why the agent's own rules prevent a framework from running tasks; nil: they allow it.
func forbidden(guard *access.Wire, framework *mesos.FrameworkInfo, tasks ...*mesos.TaskInfo) *string {
	may := guard.Rights(framework.GetPrincipal(), access.SchedulerCalls, schedulerv1.Call_ACCEPT.String())
	for _, task := range tasks {
		if err := may.Runs(task, framework); err != nil {
			return new("The agent rejected it. " + err.Error())
		}
	}
	return nil
}
