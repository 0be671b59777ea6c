package node

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/alerter"
	"github.com/troupe-project/troupe/actors/master"
	"github.com/troupe-project/troupe/actors/snapshotter"
	"github.com/troupe-project/troupe/cluster/election"
	"github.com/troupe-project/troupe/cluster/registry"
	"github.com/troupe-project/troupe/messages/alerts"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/snapshots"
)

// term is the time in which a master's node leads: from the takeover of the registry to the end of its actors. A single
// master has one term, which lasts as long as the node; a master in an election can have many.
type term struct {
	node    *Node
	started []actors.PID
	closers []func() error
	// over receives the reason why one of the term's actors has ended.
	over  chan error
	ended atomic.Bool
}

// beginTerm starts the actors of a leading master.
func (n *Node) beginTerm(ctx context.Context, options MasterOptions, info *mesos.MasterInfo, now election.Status) (*term, error) {
	t := &term{node: n, over: make(chan error, 1)}
	n.transport.LeadCluster(now.Cluster, now.Epoch)
	if err := t.begin(ctx, options, info, now.Epoch); err != nil {
		t.end()
		return nil, err
	}
	return t, nil
}

func (t *term) begin(ctx context.Context, options MasterOptions, info *mesos.MasterInfo, epoch uint64) error {
	runtime := t.node.runtime
	store, closeStore, err := t.node.openRegistry(ctx, options, epoch)
	if err != nil {
		return err
	}
	t.closers = append(t.closers, closeStore)
	registrarConfig := proto.CloneOf(options.Registrar)
	if registrarConfig.StorePid, err = t.open("registry-store", registry.NewAdapter(t.node.front.hosts.reading(t, t.node.front.timedStore(store)))); err != nil {
		return err
	}
	viewPID, err := t.node.front.lead(t)
	if err != nil {
		return err
	}
	masterPID := runtime.PID(masterName)
	registrarPID, err := t.spawn(registrarName, "registrar", registrarConfig)
	if err != nil {
		return err
	}
	allocatorConfig := proto.CloneOf(options.Allocator)
	allocatorConfig.MasterPid = masterPID.Text()
	allocatorPID, err := t.spawn(allocatorName, "allocator", allocatorConfig)
	if err != nil {
		return err
	}
	config := proto.CloneOf(options.Master)
	config.Info, config.Cluster = info, options.Flags["cluster"]
	config.AllocatorPid, config.RegistrarPid, config.ViewPid = allocatorPID.Text(), registrarPID.Text(), viewPID
	if _, err := t.spawn(masterName, master.Kind, config); err != nil {
		return err
	}
	t.followServers(masterPID)
	senderPID, err := t.open("alert-sender", t.node.front.current.Load().AlertSender())
	if err != nil {
		return err
	}
	if _, err := t.spawn(alerter.Kind, alerter.Kind, &alerts.AlerterConfig{RegistrarPid: registrarPID.Text(), SenderPid: senderPID}); err != nil {
		return err
	}
	runnerPID, err := t.open("snapshot-runner", t.node.front.current.Load().SnapshotRunner())
	if err != nil {
		return err
	}
	if _, err := t.spawn(snapshotter.Kind, snapshotter.Kind, &snapshots.SnapshotterConfig{RegistrarPid: registrarPID.Text(), RunnerPid: runnerPID}); err != nil {
		return err
	}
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
	return messenger.Self().Text(), nil
}

// spawn starts an actor whose end also ends the term.
func (t *term) spawn(name string, kind actors.Kind, config actors.Message) (actors.PID, error) {
	pid, err := t.node.runtime.Spawn(name, kind, config)
	if err != nil {
		return pid, err
	}
	t.started = append(t.started, pid)
	messenger, err := t.node.runtime.Open("keeper-of-"+name, endHandler(t.fail))
	if err != nil {
		return pid, err
	}
	t.closers = append(t.closers, func() error { messenger.Close(); return nil })
	messenger.Watch(pid)
	return pid, nil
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
	for _, pid := range slices.Backward(t.started) {
		t.node.runtime.StopActor(ctx, pid)
	}
	t.node.transport.Lead(0)
	for _, closer := range slices.Backward(t.closers) {
		closer()
	}
	t.closers, t.started = nil, nil
}

// openRegistry opens the configured registry: in memory, in a file if this is the only master, or that of the
// agreement.
func (n *Node) openRegistry(ctx context.Context, options MasterOptions, epoch uint64) (registry.Store, func() error, error) {
	switch {
	case options.WorkDir == "":
		return registry.NewMemory(), func() error { return nil }, nil
	case n.front.agreement == nil:
		file, err := registry.OpenFile(options.WorkDir)
		if err != nil {
			return nil, nil, err
		}
		return file, file.Close, nil
	}
	return n.front.agreement.openRegistry(ctx, options, epoch)
}
