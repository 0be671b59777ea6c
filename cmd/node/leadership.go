package node

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/units"
	"github.com/troupe-project/troupe/cluster/zookeeper"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/text"
	"github.com/troupe-project/troupe/messages/trouble"
)

// missingServers finds ZooKeeper servers that don't respond.
func missingServers(ensemble zookeeper.Ensemble) finder {
	return func(ctx context.Context) []*trouble.Trouble {
		missing := zookeeper.Missing(ctx, ensemble)
		if len(missing) == 0 {
			return nil
		}
		all := len(ensemble.Servers)
		host, _, _ := net.SplitHostPort(missing[0])
		found := &trouble.Trouble{
			Kind: "zookeeper_server", Hosts: []string{host}, Severity: trouble.Severity_WARNING, Next: "ssh " + host + " systemctl status zookeeper",
			Text: fmt.Sprintf("%d of %d ZooKeeper servers don't respond: %s", len(missing), all, strings.Join(missing, ", ")),
		}
		if len(missing) > (all-1)/2 {
			found.Severity = trouble.Severity_CRITICAL
			found.Text += "; no master can lead without a majority of them"
		}
		return []*trouble.Trouble{found}
	}
}

// storageInterval is the interval between checks of a ZooKeeper that stores changes.
const storageInterval = 30 * time.Second

// hangingZooKeeper finds servers that respond but store nothing any more, for example because of a hanging disk. They
// still extend sessions, so the leading master continues until its next change. A new session is such a change.
// The session of the election can't be used for this: servers process the requests of a session in order, so its
// heartbeats would wait for the change, and the leading master would lose the session. A busy server can be slow once,
// so only the second failure in a row is reported. stored is the time of the last change that was stored.
func hangingZooKeeper(ensemble zookeeper.Ensemble, timeout time.Duration, stored time.Time) finder {
	failures := 0 // since stored
	return func(ctx context.Context) []*trouble.Trouble {
		if time.Since(stored) < storageInterval {
			return nil
		}
		if missing := zookeeper.Missing(ctx, ensemble); len(missing) > (len(ensemble.Servers)-1)/2 {
			return nil // missingServers reports them.
		}
		session, err := zookeeper.Open(ctx, ensemble, timeout, zerolog.Nop())
		if err == nil {
			session.Close()
		}
		if err == nil || ctx.Err() == nil {
			stored, failures = time.Now(), 0
			return nil
		}
		if failures++; failures < 2 {
			return nil
		}
		host, _, _ := net.SplitHostPort(ensemble.Servers[0])
		return []*trouble.Trouble{{
			Kind: "zookeeper_hangs", Hosts: []string{host}, Next: text.ShellLine("ssh", host) + " journalctl --unit=zookeeper --lines=20",
			Text: "ZooKeeper responds but stores no changes; the disks of its servers may hang: " + strings.Join(ensemble.Servers, ", "),
		}}
	}
}

// missingMasters reports missing masters. It assumes that the quorum is the smallest majority of all masters.
func (f *front) missingMasters(quorum int) finder {
	return func(context.Context) []*trouble.Trouble {
		all, there := 2*quorum-1, int(f.standing.Load())
		if there == 0 || there >= all {
			return nil
		}
		found := &trouble.Trouble{
			Kind: "master_missing", Severity: trouble.Severity_WARNING, Step: reason.Do(reason.ListMasters),
			Text: fmt.Sprintf("only %d of %d masters are available", there, all),
		}
		if there <= quorum {
			found.Text += "; if one more fails, no master can lead"
		}
		return []*trouble.Trouble{found}
	}
}

// The leader also changes when masters are upgraded, but then each master leads only once.
const (
	manyLeaders    = 5
	leadersCounted = 10 * time.Minute
)

// changed records the current leader.
func (l *leaders) changed(leader string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if leader != "" && leader != l.last {
		l.last, l.since = leader, append(l.since[max(0, len(l.since)-manyLeaders+1):], time.Now())
	}
}

// leaders contains the last leaders that a master has seen.
type leaders struct {
	mu    sync.Mutex
	last  string      // ID of the last leader, which changes with each term
	since []time.Time // start of the last terms, the latest at the end
}

func (f *front) frequentLeaderChanges(context.Context) []*trouble.Trouble {
	f.leaders.mu.Lock()
	defer f.leaders.mu.Unlock()
	since := f.leaders.since
	if len(since) < manyLeaders || time.Since(since[0]) > leadersCounted {
		return nil
	}
	return []*trouble.Trouble{{
		Kind: "restless_leaders", Next: "journalctl --unit=" + units.Of("master") + " --lines=50", OnHost: true,
		Text: fmt.Sprintf("the leading master has changed %d times within %v; the logs of the masters contain the reasons", len(since)-1, time.Since(since[0]).Round(time.Second)),
	}}
}
