// Package portfeed connects the actor of an agent to the readers of the port table: the guard of its containers, and its policy on
// outgoing requests. It keeps the agent's part of the table, and subscribes to the parts that these readers request.
//
//	feed := portfeed.New(sendToAgent)
//	guard := network.NewGuard(network.GuardOptions{Report: feed.Report, TableChanged: feed.Changed()})
//
// Open the feed as the adapter for AgentConfig.guard_pid.
package portfeed

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/porttable"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/wire"
)

var errNoMaster = errors.New("the agent is not registered with a master")

// Feed is an actors.Adapter. Its methods can be called concurrently.
type Feed struct {
	// Former must be set before the agent starts.
	Former Former

	toAgent func(actors.Message)
	changed chan struct{}

	mu     sync.Mutex
	sent   *local.HostChanged
	source local.PortSourceChanged_Source
	// table is outdated unless isCurrent is set. version counts the received messages.
	table     porttable.Table
	isCurrent bool
	version   uint64
	// received is closed and replaced after each message.
	received chan struct{}
}

// New returns a feed without a table.
func New(toAgent func(actors.Message)) *Feed {
	return &Feed{toAgent: toAgent, changed: make(chan struct{}, 1), sent: &local.HostChanged{}, received: make(chan struct{})}
}

// Receive implements actors.Adapter.
func (f *Feed) Receive(_ actors.Messenger, _ actors.PID, msg actors.Message) {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch msg := msg.(type) {
	case *local.PortSourceChanged:
		f.source, f.isCurrent = msg.Source, false
	case *wire.ChangePorts:
		f.table.Receive(msg)
		f.isCurrent = true
	default:
		return
	}
	f.version++
	close(f.received)
	f.received = make(chan struct{})
	f.notify()
}

// Changed returns the channel for network.GuardOptions.TableChanged.
func (f *Feed) Changed() <-chan struct{} { return f.changed }

func (f *Feed) notify() {
	select {
	case f.changed <- struct{}{}:
	default:
	}
}

// Report implements network.GuardOptions.Report. It waits only for groups that the table doesn't have yet. With a master of
// Apache Mesos, there is no table.
func (f *Feed) Report(ctx context.Context, report routing.PortReport) (*routing.PortTable, error) {
	host, subscription := porttable.ReportOf(report)
	f.mu.Lock()
	// Stay subscribed to the hosts. They rarely change, and a new subscription would transfer thousands.
	if subscription == nil && f.sent.Subscription != nil {
		subscription = &routing.PortSubscription{}
	}
	f.send(&local.HostChanged{Report: host, Subscription: subscription})
	f.mu.Unlock()

	var table *routing.PortTable
	_, err := f.read(ctx, func() bool {
		isComplete := f.isCurrent && f.table.Has(subscription.GetGroups())
		if report.NeedsTable && isComplete && report.Version != f.version {
			table = f.table.ForFilters(f.version)
		}
		return isComplete || !report.NeedsTable
	})
	return table, err
}

// Daemons returns the host:port of all masters and agents.
func (f *Feed) Daemons(ctx context.Context) (addresses []string, err error) {
	isFormer, err := f.read(ctx, func() bool {
		if f.source == local.PortSourceChanged_MESSAGES && f.sent.Subscription == nil {
			f.send(&local.HostChanged{Report: f.sent.Report, Subscription: &routing.PortSubscription{}})
		}
		if !f.isCurrent || f.table.Servers == nil {
			return false
		}
		addresses = slices.Clone(f.table.Servers.Masters)
		for _, host := range f.table.Hosts {
			if host.Endpoint != "" {
				addresses = append(addresses, host.Endpoint)
			}
		}
		return true
	})
	if isFormer {
		return f.Former.daemons(ctx)
	}
	return addresses, err
}

// send passes a message to the agent, unless it equals the last one. The caller must hold f.mu.
func (f *Feed) send(msg *local.HostChanged) {
	if !proto.Equal(msg, f.sent) {
		f.sent = msg
		f.toAgent(msg)
	}
}

// read calls try until it succeeds: immediately, and after each message. It holds f.mu during each call. isFormer means that the
// master sends no table.
func (f *Feed) read(ctx context.Context, try func() bool) (isFormer bool, err error) {
	for {
		f.mu.Lock()
		source, received := f.source, f.received
		succeeded := source != local.PortSourceChanged_HTTP && try()
		f.mu.Unlock()
		switch {
		case succeeded || source == local.PortSourceChanged_HTTP:
			return !succeeded, nil
		case source == local.PortSourceChanged_NONE:
			return false, errNoMaster
		}
		select {
		case <-received:
		case <-ctx.Done():
			return false, fmt.Errorf("wait for the port table: %w", context.Cause(ctx))
		}
	}
}
