package node

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/supervision"
	"github.com/troupe-project/troupe/cluster/election"
	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// term is the time in which a master's node leads: from the takeover of the registry to the end of its actors. A single
// master has one term, which lasts as long as the node; a master in an election can have many. The node provides the adapters
// and the fencing; the actors belong to the supervisor in actors/supervision.
type term struct {
	node *Node
	// supervisor is zero until it is spawned. The first value in began is the result of its start. stopped is closed at its end.
	supervisor actors.PID
	began      chan error
	stopped    chan struct{}
	closers    []func() error
	// over receives the reason why one of the term's actors or adapters has ended.
	over  chan error
	ended atomic.Bool
}

// beginTerm starts the actors of a leading master.
func (n *Node) beginTerm(ctx context.Context, options MasterOptions, info *mesos.MasterInfo, now election.Status) (*term, error) {
	t := &term{node: n, began: make(chan error, 2), stopped: make(chan struct{}), over: make(chan error, 1)}
	n.transport.Lead(now.Cluster, now.Epoch)
	if n.front.agreement == nil {
		n.transport.Announce(true, nil)
	}
	if err := t.begin(ctx, options, info, now.Epoch); err != nil {
		t.end()
		return nil, err
	}
	return t, nil
}

func (t *term) begin(ctx context.Context, options MasterOptions, info *mesos.MasterInfo, epoch uint64) error {
	front := t.node.front
	store, closeStore, err := t.node.openRegistry(ctx, options, epoch)
	if err != nil {
		return err
	}
	t.closers = append(t.closers, closeStore)
	config := &local.TermConfig{Registrar: options.Registrar, Allocator: options.Allocator, Master: proto.CloneOf(options.Master)}
	config.Master.Info, config.Master.Cluster = info, options.Flags["cluster"]
	if config.StorePid, err = t.open("registry-store", statestore.NewAdapter(front.hosts.reading(t, front.timedStore(store)))); err != nil {
		return err
	}
	if config.ViewPid, err = front.lead(t); err != nil {
		return err
	}
	if config.AlertSenderPid, err = t.open("alert-sender", front.current.Load().AlertSender()); err != nil {
		return err
	}
	if config.SnapshotRunnerPid, err = t.open("snapshot-runner", front.current.Load().SnapshotRunner()); err != nil {
		return err
	}
	if err := t.spawn(config); err != nil {
		return err
	}
	masterPID := t.node.runtime.PID(masterName)
	t.followServers(masterPID)
	if options.Whitelist != "" {
		return t.watchWhitelist(options.Whitelist, masterPID, options.Log)
	}
	return nil
}

// open starts an adapter that ends with the term, and returns its PID in the format of configs.
func (t *term) open(name string, adapter actors.Adapter) (string, error) {
	messenger, watch, err := open(t.node.runtime, t.node.inject, name, adapter, t.fail)
	if err != nil {
		return "", err
	}
	t.closers = append(t.closers, func() error { watch.Close(); messenger.Close(); return nil })
	if closer, is := adapter.(interface{ EndTerm() }); is {
		t.closers = append(t.closers, func() error { closer.EndTerm(); return nil })
	}
	return messenger.Self().Text(), nil
}

// spawn starts the supervisor, and returns when its children can receive messages.
func (t *term) spawn(config *local.TermConfig) error {
	owner, err := t.node.runtime.Open("keeper-of-"+supervision.Term, t)
	if err != nil {
		return err
	}
	t.closers = append(t.closers, func() error { owner.Close(); return nil })
	config.OwnerPid = owner.Self().Text()
	if t.supervisor, err = t.node.runtime.Spawn(supervision.Term, supervision.Term, config); err != nil {
		return err
	}
	owner.Watch(t.supervisor)
	return <-t.began
}

// Receive implements actors.Adapter for the messages of the supervisor.
func (t *term) Receive(_ actors.Messenger, _ actors.PID, msg actors.Message) {
	switch msg := msg.(type) {
	case *local.TermBegan:
		t.began <- nil
	case *local.TermEnded:
		if msg.Cause != nil {
			t.fail(stopReason(msg.Cause))
		}
	case *local.ActorTerminated:
		t.began <- stopReason(msg)
		t.fail(stopReason(msg))
		close(t.stopped)
	}
}

// askRegistrar is the way to the registrar for the caches of secrets and grants. The registrar of a later term has the same
// name, and a slow request must not write behind the caches of that term. t is nil between terms.
func (t *term) askRegistrar(ctx context.Context, request actors.Message) (actors.Message, error) {
	if t == nil || t.ended.Load() {
		return nil, errors.New("the master's term has ended")
	}
	runtime := t.node.runtime
	return runtime.Messenger().Ask(ctx, runtime.PID(registrarName), request)
}

// fail makes the term's owner end it. Only the first reason counts.
func (t *term) fail(reason error) {
	select {
	case t.over <- reason:
	default:
	}
}

// end stops everything that the term started, in reverse order. After it returns, this node makes no more decisions.
func (t *term) end() {
	t.ended.Store(true)
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	if !t.supervisor.IsZero() {
		t.node.runtime.Messenger().Send(t.supervisor, &local.EndTerm{})
		select {
		case <-t.stopped:
		case <-ctx.Done(): // A child is stuck in a turn. The others must not wait for it.
			t.node.runtime.StopActor(ctx, t.supervisor)
		}
	}
	t.node.transport.Lead("", 0)
	for _, closer := range slices.Backward(t.closers) {
		closer()
	}
	t.closers = nil
}

// openRegistry opens the configured registry: in memory, in a file if this is the only master, or that of the
// agreement.
func (n *Node) openRegistry(ctx context.Context, options MasterOptions, epoch uint64) (statestore.Store, func() error, error) {
	switch {
	case options.WorkDir == "":
		return statestore.NewMemory(), func() error { return nil }, nil
	case n.front.agreement == nil:
		file, err := statestore.OpenFile(options.WorkDir)
		if err != nil {
			return nil, nil, err
		}
		return file, file.Close, nil
	}
	return n.front.agreement.openRegistry(ctx, options, epoch)
}
