// Package detector notifies agents and frameworks that use the native protocol of the leading master.
package detector

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"strconv"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/election"
	"github.com/troupe-project/troupe/cluster/transport"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// masterName is the name of the master's actor, as Mesos' tools expect it.
const masterName = "master"

// leaderSilence is the time without a frame after which a node asks for the leader again. It exceeds the interval at which
// the service troupe-master pings agents.
const leaderSilence = 2500 * time.Millisecond

// confirmable is implemented by sources that poll the masters.
type confirmable interface {
	// ConfirmedBy returns a source that omits its queries while the leader confirms in another way that it leads these members of a
	// quorum. validity returns how much longer the last confirmation counts.
	ConfirmedBy(validity func(masters []string) time.Duration) election.Source
}

// Follow sends MasterDetected to an actor on every change, until stop is called. The transport is updated first, so
// that no messages of a previous leader arrive after the actor has switched to the new one.
func Follow(messenger actors.Messenger, wire *transport.Transport, source election.Source, follower actors.PID, log zerolog.Logger) (stop func()) {
	if polling, ok := source.(confirmable); ok {
		source = polling.ConfirmedBy(func(masters []string) time.Duration { return wire.LeaderConfirmation(masters, leaderSilence) })
	}
	return watch(election.Alert(source, wire.Breaks()), log, func(ctx context.Context, now election.Status, same bool) error {
		leader, err := resolveMaster(ctx, now.Leader)
		if err != nil {
			return err
		}
		if leader.Address != "" {
			wire.Follow(leader.Address)
		}
		wire.Obey(now.Epoch)
		messenger.Send(follower, &local.MasterDetected{Pid: leader.Text(), Same: same})
		return nil
	})
}

// Watch calls tell with the current status and on each change, until stop is called. same is set if only the standby
// masters changed, which is no reason for agents to re-register.
func Watch(source election.Source, log zerolog.Logger, tell func(_ context.Context, now election.Status, same bool)) (stop func()) {
	return watch(source, log, func(ctx context.Context, now election.Status, same bool) error {
		tell(ctx, now, same)
		return nil
	})
}

// retryDelay is the delay after a failed call of tell.
const retryDelay = time.Second

// watch is like Watch, but repeats failed calls of tell until there is a new status. The next leader must not wait for
// a lookup of the previous one, whose hostname may have been deleted.
func watch(source election.Source, log zerolog.Logger, tell func(_ context.Context, now election.Status, same bool) error) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		statuses := source.Watch(ctx, log)
		var told *election.Status
		var now election.Status
		var retry <-chan time.Time
		for {
			select {
			case next, open := <-statuses:
				if !open {
					return
				}
				now = next
			case <-retry:
			}
			retry = nil
			if same := told != nil && now.SameLeader(*told); !same || now.Leader != nil {
				if err := tell(ctx, now, same); err != nil {
					log.Warn().Err(err).Msg("failed to follow the leading master, retrying")
					retry = time.After(retryDelay)
					continue
				}
			}
			told = new(now)
		}
	}()
	return cancel
}

// resolveMaster returns the PID of the master. It contains an IP address, because agents only accept messages from this
// PID. Without a leader, it returns the zero PID.
func resolveMaster(ctx context.Context, leader *mesos.MasterInfo) (actors.PID, error) {
	if leader == nil {
		return actors.PID{}, nil
	}
	host, port := cmp.Or(leader.GetAddress().GetIp(), leader.GetHostname()), strconv.Itoa(int(leader.GetPort()))
	ip, err := lookUp(ctx, host)
	if err != nil {
		return actors.PID{}, fmt.Errorf("resolve master %q: %w", host, err)
	}
	return actors.PID{Name: masterName, Address: net.JoinHostPort(ip, port)}, nil
}

// lookUp resolves a hostname and prefers IPv4, as masters do.
func lookUp(ctx context.Context, host string) (string, error) {
	ips, err := net.DefaultResolver.LookupIPAddr(ctx, host)
	if err != nil {
		return "", err
	}
	for _, ip := range ips {
		if ip.IP.To4() != nil {
			return ip.String(), nil
		}
	}
	return ips[0].String(), nil
}
