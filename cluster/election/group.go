package election

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"path"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cluster/zookeeper"
	"github.com/troupe-project/troupe/messages/backoff"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// Options contains the location of a group and the role of this member.
type Options struct {
	Ensemble zookeeper.Ensemble
	// SessionTimeout is the time after which a disconnected member is removed; 0: zookeeper.DefaultSessionTimeout.
	SessionTimeout time.Duration
	// Candidate participates in the election; nil: only watch.
	Candidate *mesos.MasterInfo
	// Cluster is the name of the candidate's cluster; optional. A path that belongs to a cluster with another name is
	// rejected.
	Cluster string
	// Kind is the name of the candidates in logs and errors; empty: master.
	Kind string
	Log  zerolog.Logger
}

// Delays between failed attempts.
const (
	firstPause = 50 * time.Millisecond
	lastPause  = 5 * time.Second
)

// Group delivers the status of a group to one member.
type Group struct {
	statuses chan Status
	ended    chan struct{}
	err      error
}

// Join watches the group, and participates with the candidate if there is one, until ctx ends. After a lost session, it
// joins the group again.
func Join(ctx context.Context, options Options) *Group {
	options.Kind = cmp.Or(options.Kind, "master")
	return Begin(func(publish func(Status)) error { return options.run(ctx, OnChange(publish)) })
}

// Begin creates a Group of any type. attend runs the membership, and calls publish on every change of the status.
func Begin(attend func(publish func(Status)) error) *Group {
	g := &Group{statuses: make(chan Status, 1), ended: make(chan struct{})}
	go func() {
		defer close(g.ended)
		defer close(g.statuses)
		g.err = attend(g.publish)
	}()
	return g
}

// Statuses delivers the status on every change. Intermediate changes are skipped if the receiver is slow. The channel
// is closed when the membership ends.
func (g *Group) Statuses() <-chan Status { return g.statuses }

// Err waits for the end of the membership and returns its error, or nil if the context ended it.
func (g *Group) Err() error {
	<-g.ended
	return g.err
}

// publish replaces a status that has not been read yet.
func (g *Group) publish(now Status) {
	select {
	case <-g.statuses:
	default:
	}
	g.statuses <- now
}

// OnChange returns a publish function that ignores unchanged statuses, for members that poll.
func OnChange(publish func(Status)) func(Status) {
	var last Status
	return func(now Status) {
		if !last.SameLeader(now) || last.Leading != now.Leading || last.Masters != now.Masters {
			last = now
			publish(now)
		}
	}
}

// run maintains the membership until ctx ends or a permanent error occurs. For a candidate, these are errors that an
// operator must fix, so its process exits with a message. A watcher keeps retrying.
func (o Options) run(ctx context.Context, publish func(Status)) error {
	pause, said := firstPause, ""
	for ctx.Err() == nil {
		started := time.Now()
		err := o.attend(ctx, publish)
		if ctx.Err() != nil {
			return nil
		}
		if o.Candidate != nil && isLasting(err) {
			return err // without publishing that there is no leader, because the caller reports the error
		}
		publish(Status{})
		if errors.Is(err, zookeeper.ErrAuthentication) {
			return err
		}
		if time.Since(started) > lastPause {
			pause, said = firstPause, ""
		}
		if err.Error() != said {
			said = err.Error()
			o.Log.Warn().Err(err).Msgf("lost membership in the group of %ss, rejoining", o.Kind)
		}
		sleep.For(ctx, pause)
		pause = backoff.Next(pause, firstPause, lastPause)
	}
	return nil
}

// isLasting reports whether an error prevents a candidate from participating until an operator fixes it.
func isLasting(err error) bool {
	return errors.Is(err, zookeeper.ErrAuthentication) || errors.Is(err, zk.ErrNoAuth) ||
		errors.Is(err, ErrOtherCluster) || errors.Is(err, ErrSameAddress)
}

// attend runs one session in the group.
func (o Options) attend(ctx context.Context, publish func(Status)) error {
	session, err := zookeeper.Open(ctx, o.Ensemble, o.SessionTimeout, o.Log)
	if err != nil {
		return err
	}
	defer session.Close()
	session.Outlast(true)
	defer context.AfterFunc(ctx, session.Close)() // cancels operations that wait for a connection
	a := &membership{options: o, publish: publish, session: session, path: o.Ensemble.Path}
	defer a.leaveLeader()
	for {
		changed, err := a.look(ctx)
		if err != nil {
			if !errors.Is(err, zk.ErrConnectionClosed) && !errors.Is(err, zk.ErrNoServer) {
				return err
			}
			// The connection was lost, but the session may still exist.
			changed = nil
		}
		if err := a.wait(ctx, changed); err != nil {
			return err
		}
	}
}

// membership is the state of a member during one session.
type membership struct {
	options Options
	publish func(Status)
	session *zookeeper.Session
	path    string
	// born is the transaction that created the path. If the path is deleted and created again, names start from the
	// beginning.
	born int64
	// mine is the name of the candidate's own node; empty before it is created.
	mine string
	// leader is the leader's node, and watchLeader stops watching its process.
	leader      string
	leaderInfo  *mesos.MasterInfo
	leaderEpoch uint64
	stopWatch   context.CancelFunc
}

// wait returns when the group must be read again.
func (a *membership) wait(ctx context.Context, changed <-chan zk.Event) error {
	var retry <-chan time.Time
	if changed == nil {
		retry = time.After(firstPause)
	}
	for {
		select {
		case connected := <-a.session.Contact():
			if !connected { // others may have elected a leader in the meantime
				a.publish(Status{})
				continue
			}
		case <-changed:
		case <-retry:
		case <-a.session.Done():
			return a.session.Err()
		case <-ctx.Done():
			return ctx.Err()
		}
		return nil
	}
}

// look creates the candidate's node if necessary, reads the group, and publishes its status. The returned channel
// signals changes.
func (a *membership) look(ctx context.Context) (<-chan zk.Event, error) {
	conn := a.session.Conn
	children, group, changed, err := conn.ChildrenW(a.path)
	if errors.Is(err, zk.ErrNoNode) {
		if a.options.Candidate == nil {
			return a.awaitPath()
		}
		err = a.session.MakePath(a.path)
		if err != nil {
			return nil, err
		}
		children, group, changed, err = conn.ChildrenW(a.path)
	}
	if err != nil {
		return nil, fmt.Errorf("list the %ss at %s: %w", a.options.Kind, a.options.Ensemble, zookeeper.Explain(err))
	}
	if group.Czxid != a.born {
		a.leaveLeader()
		a.mine, a.born = "", group.Czxid
	}
	candidates := members(children)
	if a.options.Candidate != nil && !slices.ContainsFunc(candidates, func(m member) bool { return m.name == a.mine }) {
		if err := a.createCandidate(candidates); err != nil {
			return nil, err
		}
		return a.look(ctx)
	}
	return changed, a.follow(ctx, group, candidates)
}

// awaitPath watches for the creation of the path, if there has never been a master.
func (a *membership) awaitPath() (<-chan zk.Event, error) {
	exists, _, changed, err := a.session.Conn.ExistsW(a.path)
	if err != nil {
		return nil, fmt.Errorf("look for the %ss at %s: %w", a.options.Kind, a.options.Ensemble, zookeeper.Explain(err))
	}
	a.publish(Status{})
	if exists { // created in the meantime
		return nil, nil
	}
	a.options.Log.Warn().Str("zookeeper", a.options.Ensemble.String()).
		Msgf("path does not exist, no %s has registered there yet; waiting", a.options.Kind)
	return changed, nil
}

// follow publishes the leader.
func (a *membership) follow(ctx context.Context, group *zk.Stat, candidates []member) error {
	if len(candidates) == 0 {
		a.leaveLeader()
		a.publish(Status{})
		return nil
	}
	first := candidates[0]
	if first.name != a.leader {
		a.leaveLeader()
		data, _, err := a.session.Conn.Get(path.Join(a.path, first.name))
		if errors.Is(err, zk.ErrNoNode) {
			return nil // deleted in the meantime; the watch will report it
		}
		if err != nil {
			return fmt.Errorf("read leading %s %s: %w", a.options.Kind, first.name, zookeeper.Explain(err))
		}
		info, err := first.decode(data)
		if err != nil {
			// The first node is not from a master, so there is no leader until it is deleted.
			a.options.Log.Error().Err(err).Str("zookeeper", a.options.Ensemble.String()).
				Msgf("invalid node of the leading %s; delete it, or use another path for this cluster", a.options.Kind)
			a.publish(Status{Masters: len(candidates)})
			return nil
		}
		a.leader, a.leaderInfo, a.leaderEpoch = first.name, info, first.epoch(group)
		a.watchLeader(ctx)
	}
	a.session.Outlast(a.leader != a.mine)
	a.publish(Status{
		Leader: a.leaderInfo, Epoch: a.leaderEpoch, Leading: a.leader == a.mine, Masters: len(candidates),
	})
	return nil
}

// watchLeader detects the exit of the leader's process immediately, before its ZooKeeper session expires.
func (a *membership) watchLeader(ctx context.Context) {
	if a.options.Candidate == nil || a.leader == a.mine {
		return
	}
	ctx, a.stopWatch = context.WithCancel(ctx)
	go func(name string, info *mesos.MasterInfo) {
		if !AwaitDeath(ctx, info) {
			return
		}
		a.options.Log.Info().Str(a.options.Kind, info.GetPid()).Msgf("process of the leading %s stopped", a.options.Kind)
		if err := a.delete(name); err != nil {
			a.options.Log.Warn().Err(err).Msgf("waiting for the session of the stopped %s to expire before the next election", a.options.Kind)
		}
	}(a.leader, a.leaderInfo)
}

// leaveLeader stops watching the previous leader.
func (a *membership) leaveLeader() {
	if a.stopWatch != nil {
		a.stopWatch()
		a.stopWatch = nil
	}
	a.leader, a.leaderInfo, a.leaderEpoch = "", nil, 0
}

// reconnectDelay is the delay between attempts to connect to a process that may have exited.
const reconnectDelay = 200 * time.Millisecond

// AwaitDeath returns true when the candidate's process has exited: the host first accepted a connection to its port and
// then refuses one. A timeout proves nothing, and refused connections alone may be due to a firewall. In these cases it
// continues to wait, and returns false when ctx ends.
func AwaitDeath(ctx context.Context, candidate *mesos.MasterInfo) bool {
	host := cmp.Or(candidate.GetAddress().GetIp(), candidate.GetHostname())
	address := net.JoinHostPort(host, strconv.FormatUint(uint64(candidate.GetPort()), 10))
	var dialer net.Dialer
	seen := false
	for ctx.Err() == nil {
		conn, err := dialer.DialContext(ctx, "tcp", address)
		switch {
		case errors.Is(err, syscall.ECONNREFUSED) && seen:
			return true
		case err == nil:
			seen = true
			// When the process exits, the host closes the connection immediately.
			stop := context.AfterFunc(ctx, func() { conn.Close() })
			started := time.Now()
			io.Copy(io.Discard, conn)
			stop()
			conn.Close()
			if time.Since(started) > reconnectDelay {
				continue
			}
		}
		sleep.For(ctx, reconnectDelay)
	}
	return false
}
