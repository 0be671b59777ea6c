package node

import (
	"context"
	"errors"
	"sync"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/sdk"
	"github.com/troupe-project/troupe/cmd/driver"
	"github.com/troupe-project/troupe/messages/local"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

// FrameworkOptions configures how a framework connects to its master.
type FrameworkOptions = driver.Options

// RunFramework is driver.Run for programs that also run masters and agents; programs that run only a framework are
// smaller with driver.Run. It reports a failed framework in FrameworkFinished.Failed instead of an error.
func RunFramework(ctx context.Context, options FrameworkOptions, scheduler framework.Scheduler) (*local.FrameworkFinished, error) {
	if options.HTTP != nil {
		options.Wire = "" // HTTP has always taken precedence here.
	}
	message, err := driver.Run(ctx, options, scheduler)
	if failure, failed := errors.AsType[*driver.Failure](err); failed {
		return &local.FrameworkFinished{Failed: true, Message: failure.Reason}, nil
	}
	if err != nil {
		return nil, err
	}
	return &local.FrameworkFinished{Message: message}, nil
}

// SpawnFramework runs a framework as an actor in the node of a master, where calls and events go directly from one
// mailbox to another. The actor's name must be new on the node. The options specify no master (Wire and HTTP are
// empty). The channel delivers the framework's result when it finishes. If the node stops first, the framework is not
// torn down, and a framework of the next node with the same StateDir continues it.
func (n *Node) SpawnFramework(name string, options FrameworkOptions, scheduler framework.Scheduler) (<-chan *local.FrameworkFinished, error) {
	return n.SpawnProgram(name, options, sdk.Program{Scheduler: func() framework.Scheduler { return scheduler }})
}

// SpawnProgram is like SpawnFramework for the scheduler of a program and its children. Their names must also be new on the
// node. A child with the policy EndProcess ends the master if it panics.
func (n *Node) SpawnProgram(name string, options FrameworkOptions, program sdk.Program) (<-chan *local.FrameworkFinished, error) {
	master, began, err := n.masterFor(name)
	if err != nil {
		return nil, err
	}
	if serve := options.Serve; serve != nil {
		options.Serve = func(messenger actors.Messenger, framework actors.PID) (func(), error) {
			stop, err := serve(messenger, framework)
			if err != nil {
				return nil, err
			}
			stop = sync.OnceFunc(stop)
			n.beforeStop(stop)
			return stop, nil
		}
	}
	finished, closeStore, err := driver.SpawnProgram(n.runtime, name, master, options, program)
	began(err)
	if err != nil {
		return nil, err
	}
	n.atStop(closeStore)
	return finished, nil
}

// hooked is a proxy between the master and a framework in its node, if there are hooks. It shows launched tasks to the
// hooks before the master receives and records them, as for frameworks on other nodes. Both sides take the proxy for
// the other side.
type hooked struct {
	master, framework actors.PID
	launching         func(context.Context, *schedulerv1.Call)
	watched           bool // reports whether the proxy watches the master
}

// Receive implements actors.Adapter.
func (h *hooked) Receive(messenger actors.Messenger, from actors.PID, msg actors.Message) {
	if ended, ok := msg.(*local.ActorTerminated); ok {
		if ended.Pid == h.framework.Text() {
			messenger.Close() // this notifies the master
			return
		}
		h.watched = false
		messenger.Send(h.framework, &local.NodeDisconnected{Pid: messenger.Self().Text(), Reason: ended.Reason})
		return
	}
	if from.Name == h.master.Name {
		messenger.Send(h.framework, msg)
		return
	}
	if !h.watched {
		h.watched = true
		messenger.Watch(h.master)
	}
	if call, ok := msg.(*schedulerv1.Call); ok && call.GetType() == schedulerv1.Call_ACCEPT {
		changed := proto.CloneOf(call) // the framework's recording contains the original
		h.launching(context.Background(), changed)
		msg = changed
	}
	messenger.Send(h.master, msg)
}

// masterFor returns the PID that a framework of this name in the master's node uses as its master. The caller must call
// began when the framework runs or failed to start.
func (n *Node) masterFor(name string) (master actors.PID, began func(error), err error) {
	master = n.runtime.PID(masterName)
	if len(n.front.options.Hooks) == 0 {
		return master, func(error) {}, nil
	}
	between := &hooked{master: master, framework: n.runtime.PID(name), launching: func(ctx context.Context, call *schedulerv1.Call) {
		n.front.current.Load().Launching(ctx, call)
	}}
	messenger, err := n.runtime.Open(name+"-hooks", between)
	if err != nil {
		return actors.PID{}, nil, err
	}
	return messenger.Self(), func(err error) {
		if err != nil {
			messenger.Close()
			return
		}
		messenger.Watch(between.framework)
	}, nil
}
