package daemon

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/dns"
	"github.com/troupe-project/troupe/cluster/election"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
)

// dnsFollower updates a zone with the information from the leading master.
type dnsFollower struct {
	*dnsFlags
	zone *dns.Zone
	log  zerolog.Logger
	// loaded is closed once the zone contains the names of a cluster.
	loaded chan struct{}
	isUp   bool
}

// findLeaderDelay is the delay between two attempts to find a leading master.
const findLeaderDelay = time.Second

// run continues until ctx ends. Without a leader, the last known names remain valid.
func (f *dnsFollower) run(ctx context.Context) error {
	begun := time.Now()
	for {
		err := f.follow(ctx)
		patience := time.Duration(f.config.ZkDetectionTimeout) * time.Second
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case !f.isUp && patience > 0 && time.Since(begun) > patience:
			return err
		}
		f.log.Warn().Err(err).Msg("lost the leading master, retrying")
		if !sleep.For(ctx, findLeaderDelay) {
			return ctx.Err()
		}
	}
}

var errOtherLeader = errors.New("another master leads")

// follow receives the events of one master until the connection ends or another master becomes the leader. The
// connection to a failed host may remain open.
func (f *dnsFollower) follow(ctx context.Context) error {
	leader, err := f.master.Leader(ctx, f.way)
	if err != nil {
		return err
	}
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	go func() {
		if f.master.AwaitOtherLeader(ctx, f.way, leader, f.log) == nil {
			end(errOtherLeader)
		}
	}()
	err = f.followMaster(ctx, leader)
	return cmp.Or(context.Cause(ctx), err)
}

func (f *dnsFollower) followMaster(ctx context.Context, leader cli.Endpoint) error {
	own := net.JoinHostPort(displayName(f.config.Listener), strconv.Itoa(int(f.config.Port)))
	events, err := leader.Subscribe(ctx, serviceHeader("dns", own))
	if answer, refused := errors.AsType[*cli.HTTPError](err); refused && hasNoEvents(answer.Status) {
		return f.poll(ctx, leader)
	}
	if err != nil {
		return err
	}
	defer events.Close()
	answer, err := leader.MasterCall(ctx, masterv1.Call_GET_MASTER)
	if err != nil {
		return err
	}
	at := actors.AddressOf(answer.GetGetMaster().GetMasterInfo().GetPid())
	f.nameMasters(ctx, at)
	go func() {
		for f.pause(ctx) {
			f.nameMasters(ctx, at)
		}
	}()
	wakeup := make(chan struct{}, 1) // for frameworks
	go f.locateFrameworks(ctx, leader, wakeup)
	for {
		event, err := events.Next()
		if err != nil {
			return err
		}
		f.zone.Receive(event)
		switch event.GetType() {
		case masterv1.Event_SUBSCRIBED:
			f.log.Info().Str("master", leader.Address).Msg("following the leading master")
			f.up()
		case masterv1.Event_FRAMEWORK_ADDED, masterv1.Event_FRAMEWORK_UPDATED:
		default:
			continue
		}
		select {
		case wakeup <- struct{}{}:
		default:
		}
	}
}

func (f *dnsFollower) up() {
	if !f.isUp {
		f.isUp = true
		close(f.loaded)
	}
}

// pause waits between two polls of data without events. It returns false if ctx ends.
func (f *dnsFollower) pause(ctx context.Context) bool {
	return sleep.For(ctx, time.Duration(f.config.RefreshSeconds)*time.Second)
}

// nameMasters updates the leader and the other masters in the zone. These come from ZooKeeper or from the settings.
func (f *dnsFollower) nameMasters(ctx context.Context, leader string) {
	masters := f.config.Masters
	source, err := f.master.Source(cli.Access{})
	if err == nil && (f.config.Zk != "" || masters == nil) {
		ctx, cancel := context.WithTimeout(ctx, cli.ToolTimeout)
		defer cancel()
		masters, err = election.Roster(ctx, source, f.log)
	}
	if ctx.Err() != nil {
		return
	}
	if err != nil {
		f.log.Warn().Err(err).Msg("failed to look up standby masters")
	}
	f.zone.Fix(append(f.config.Own(), f.config.Naming().Masters(leader, masters)...))
}

// hasNoEvents reports whether the status is the response of Mesos masters before 1.1 to a subscription.
func hasNoEvents(status int) bool {
	return status == http.StatusNotFound || status == http.StatusMethodNotAllowed || status == http.StatusNotImplemented
}

// poll reads the entire state periodically, like Mesos-DNS, until the master no longer provides it.
func (f *dnsFollower) poll(ctx context.Context, leader cli.Endpoint) error {
	f.log.Warn().Str("master", leader.Address).Uint32("seconds", f.config.RefreshSeconds).
		Msg("master has no event stream, polling its state")
	locations := dnsLocations{}
	for {
		state, err := f.state(ctx, leader)
		if err != nil {
			return err
		}
		f.nameMasters(ctx, state.Leader)
		f.zone.Receive(state.Event)
		for id, host := range state.Hosts {
			locations.tell(ctx, f.zone, id, host)
		}
		f.up()
		if !f.pause(ctx) {
			return ctx.Err()
		}
	}
}

func (f *dnsFollower) state(ctx context.Context, leader cli.Endpoint) (*dns.State, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(f.config.StateTimeoutSeconds)*time.Second)
	defer cancel()
	content, err := leader.Read(ctx, "/master/state")
	if err != nil {
		return nil, err
	}
	return dns.ParseState(content)
}

// locateEvery is the minimum interval between lookups of frameworks, since many short-lived ones can start at once.
const locateEvery = time.Second

// locateFrameworks determines the hosts of frameworks, which events don't contain: each has a hostname, and some also
// an address to which masters connect.
func (f *dnsFollower) locateFrameworks(ctx context.Context, leader cli.Endpoint, wakeup <-chan struct{}) {
	locations := dnsLocations{}
	var retry <-chan time.Time // after a failed lookup
	for {
		select {
		case <-wakeup:
		case <-retry:
		case <-ctx.Done():
			return
		}
		var summary struct {
			Frameworks []struct{ ID, PID, Hostname string }
		}
		err := leader.Get(ctx, "/master/state-summary", &summary)
		if err != nil && ctx.Err() == nil {
			f.log.Warn().Err(err).Msg("failed to look up the addresses of frameworks")
		}
		complete := err == nil
		for _, one := range summary.Frameworks {
			complete = locations.tell(ctx, f.zone, one.ID, dns.Host{PID: one.PID, Hostname: one.Hostname}) && complete
		}
		if retry = nil; !complete {
			retry = time.After(time.Duration(f.config.RefreshSeconds) * time.Second)
		}
		if !sleep.For(ctx, locateEvery) {
			return
		}
	}
}

// dnsLocations are the known hosts of frameworks in a zone.
type dnsLocations map[string]dns.Host

// tell looks up a new host. It returns false if the host has no address, which may be a temporary error.
func (p dnsLocations) tell(ctx context.Context, zone *dns.Zone, id string, host dns.Host) bool {
	if p[id] == host {
		return true
	}
	location := locationOf(ctx, host)
	zone.LocateFramework(id, location)
	if len(location.Addresses) > 0 {
		p[id] = host
	}
	return len(location.Addresses) > 0
}

func locationOf(ctx context.Context, at dns.Host) (location dns.Location) {
	name := at.Hostname
	if host, port, err := net.SplitHostPort(actors.AddressOf(at.PID)); err == nil {
		name = host
		location.Port, _ = strconv.Atoi(port)
	}
	if address, err := netip.ParseAddr(name); err == nil {
		location.Addresses = []netip.Addr{address.Unmap()}
		return location
	}
	ctx, cancel := context.WithTimeout(ctx, cli.ToolTimeout)
	defer cancel()
	found, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", name) // A host that can't be resolved has no name here either.
	for _, address := range found {
		location.Addresses = append(location.Addresses, address.Unmap())
	}
	return location
}
