package node

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"time"

	"github.com/rs/zerolog"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/supervision"
	"github.com/troupe-project/troupe/cluster/api/metrics"
	"github.com/troupe-project/troupe/cluster/election"
	"github.com/troupe-project/troupe/cluster/hooks"
	"github.com/troupe-project/troupe/cluster/libprocess"
	"github.com/troupe-project/troupe/cluster/openid"
	"github.com/troupe-project/troupe/cluster/quorum"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// MasterOptions configures a master. PIDs and addresses in the configs are filled in.
type MasterOptions struct {
	Place
	API
	Master    *local.MasterConfig
	Allocator *local.AllocatorConfig
	Registrar *local.RegistrarConfig
	// WorkDir is the directory of the registry. With an Election, the registry is in ZooKeeper instead. Empty: the
	// registry is kept in memory, even with an Election.
	WorkDir string
	// DailyBackups is the number of daily backups that are kept in WorkDir; 0: none are written.
	DailyBackups uint32
	// ImageDiskReserve is the number of bytes that pushed images leave free on the disk of WorkDir.
	ImageDiskReserve int64
	// ImageGroupLimit is the size of the pushed images of a top-level group in bytes; 0: unlimited.
	ImageGroupLimit int64
	// Election elects the leader of several masters in ZooKeeper. Without Election and Quorum, this is the only master.
	Election *Election
	// Quorum elects the leader with a built-in quorum, instead of an Election.
	Quorum    *Quorum
	Recording Recording
	// Whitelist is a file with one hostname per line; empty: none.
	Whitelist string
	// Hooks process launched tasks, and are notified of lost agents.
	Hooks hooks.List
	// MaxSubscribers is the maximum number of concurrent subscribers to the cluster's events.
	MaxSubscribers uint32
	// Provider authenticates users of the HTTP API; nil: there are only credentials.
	Provider *openid.Provider
	// ServicePrincipals are the principals of frameworks whose APIs are available in the master's.
	ServicePrincipals []string
	// SecretKeys protect the stored secrets.
	SecretKeys SecretKeys
	// AnyPeerAddress allows schedulers on libmesos to specify an address of another host than the one from which they
	// connect. The master then connects to that address.
	AnyPeerAddress bool
	// Join handles requests of hosts that join the cluster, at invitation.Path; nil: there are none.
	Join http.Handler
	Log  zerolog.Logger

	inject injection
}

// StartMaster starts a master: its port immediately, and its supervised actors immediately or whenever it is elected.
// If an actor ends permanently, the node ends; with an election, it becomes a standby and a candidate again instead.
func StartMaster(ctx context.Context, options MasterOptions) (*Node, error) {
	options, err := options.complete()
	if err != nil {
		return nil, fmt.Errorf("master options: %w", err)
	}
	n, err := listen(options.Place, kindMaster, masterRules, options.Recording, options.API, options.Log)
	if err != nil {
		return nil, err
	}
	if err := n.startMaster(ctx, options); err != nil {
		n.Stop()
		return nil, err
	}
	return n, nil
}

func (n *Node) startMaster(ctx context.Context, options MasterOptions) error {
	info := n.masterInfo(options)
	n.inject = options.inject
	n.inject.register(n.runtime, timed(supervision.Master(), n.timers))
	toAgents, err := agentAccess(options.Place)
	if err != nil {
		return err
	}
	n.front = &front{node: n, began: time.Now(), options: options, timers: n.timers, toAgents: toAgents}
	if n.front.agreement, err = agree(options); err != nil {
		return err
	}
	n.front.followGrants()
	n.front.openImages()
	backups := n.front.dailyBackups()
	n.front.monitor = n.monitor(nil, append(n.front.finders(), backups.find, n.front.images.Troubles)...)
	if options.DailyBackups > 0 && options.WorkDir != "" {
		n.background(func(ctx context.Context) { n.front.keepDailyBackups(ctx, backups) })
	}
	if len(options.Hooks) > 0 {
		losses, err := n.runtime.Open("hooks", options.Hooks.Losses(options.Log))
		if err != nil {
			return err
		}
		n.front.losses = losses.Self()
	}
	if err := n.front.stand(info, nil, "this master is starting", ""); err != nil {
		return err
	}
	if n.front.hosts = n.front.followJoinedHosts(); n.front.hosts != nil {
		n.background(n.front.hosts.synchronize)
	}
	n.background(n.front.images.Run)
	n.background(n.front.expireImages)
	schedulers := ""
	if n.front.agreement == nil && options.WorkDir != "" {
		schedulers = filepath.Join(options.WorkDir, "libmesos_schedulers")
	}
	old, resume := libprocess.ForMaster(libprocess.Config{
		Transport: n.transport, Access: options.Wire, AnyAddress: options.AnyPeerAddress, Rejected: n.front.rejected.add, Log: options.Log,
	}, schedulers)
	n.atStop(old.Close)
	if err := n.serve(old.Before(n.front.refusingOtherSites())); err != nil {
		return err
	}
	n.report(options.Graphite, func() metrics.Snapshot { return n.front.current.Load().Metrics() }, options.Log)
	if n.front.agreement == nil {
		if err := n.leadAlone(ctx, options, info); err != nil {
			return err
		}
		resume()
		return nil
	}
	if err := n.front.agreement.begin(n, options); err != nil {
		return err
	}
	standing, withdraw := context.WithCancel(context.Background())
	ended := make(chan struct{})
	n.endMainActor = func(context.Context) {
		withdraw()
		<-ended
	}
	go func() {
		defer close(ended)
		(&candidacy{node: n, options: options, agreement: n.front.agreement, info: info}).run(standing)
	}()
	return nil
}

// agree returns the agreement with other masters; nil: there are none.
func agree(options MasterOptions) (agreement, error) {
	switch {
	case options.Quorum != nil && options.Election != nil:
		return nil, errors.New("MasterOptions.Quorum and MasterOptions.Election can't be used together")
	case options.Quorum != nil:
		return &ownQuorum{Masters: quorum.NewMasters(), options: options.Quorum}, nil
	case options.Election != nil:
		return options.Election, nil
	}
	return nil, nil
}

// leadAlone starts a term that lasts as long as the node.
func (n *Node) leadAlone(ctx context.Context, options MasterOptions, info *mesos.MasterInfo) error {
	t, err := n.beginTerm(ctx, options, info, election.Status{})
	if err != nil {
		return err
	}
	n.endMainActor = func(context.Context) { t.end() }
	n.background(func(ctx context.Context) {
		select {
		case reason := <-t.over:
			n.end(reason)
		case <-ctx.Done():
		}
	})
	return nil
}

// masterInfo returns the master's description for agents, frameworks and tools.
func (n *Node) masterInfo(options MasterOptions) *mesos.MasterInfo {
	host, port := n.hostPort()
	info := proto.CloneOf(options.Master.GetInfo())
	if info == nil {
		info = &mesos.MasterInfo{}
	}
	// As in Mesos, this is the address in network byte order, read as an integer in host byte order.
	var ip uint32
	if v4 := net.ParseIP(host).To4(); v4 != nil {
		ip = binary.LittleEndian.Uint32(v4)
	}
	info.Ip, info.Port = &ip, new(uint32(port))
	info.Pid = new("master@" + n.Address())
	info.Hostname = new(options.Hostname)
	info.Version = new(options.Build.Version)
	info.Address = &mesos.Address{Hostname: new(options.Hostname), Ip: &host, Port: new(int32(port))}
	for _, capability := range []mesos.MasterInfo_Capability_Type{
		mesos.MasterInfo_Capability_AGENT_UPDATE, mesos.MasterInfo_Capability_AGENT_DRAINING, mesos.MasterInfo_Capability_QUOTA_V2,
	} {
		info.Capabilities = append(info.Capabilities, &mesos.MasterInfo_Capability{Type: capability.Enum()})
	}
	return info
}

// mailboxGauges adds the metrics of an actor's mailbox for /metrics/snapshot.
func (n *Node) mailboxGauges(actor string, add func(name string, value float64)) {
	stats, _ := n.runtime.Mailbox(actor)
	add(actor+"/event_queue_messages", float64(stats.Queued))
	add(actor+"/event_queue_longest_wait_ms", float64(stats.LongestWait)/float64(time.Millisecond))
}

// queueGauges adds the queue lengths of a master's actors, also under the names that Mesos uses for different kinds of
// events: an actor here has one mailbox, which contains only messages. A standby master has no such actors, but the
// same metrics, as in Mesos.
func (n *Node) queueGauges(add func(name string, value float64)) {
	n.mailboxGauges("master", add)
	add("master/event_queue_dispatches", 0)
	add("master/event_queue_http_requests", 0)
	allocator, _ := n.runtime.Mailbox(allocatorName)
	add("allocator/event_queue_dispatches", float64(allocator.Queued))
	add("allocator/mesos/event_queue_dispatches", float64(allocator.Queued))
	registrar, _ := n.runtime.Mailbox(registrarName)
	add("registrar/queued_operations", float64(registrar.Queued))
}
