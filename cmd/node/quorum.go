package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/rs/zerolog"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	quorumactor "github.com/troupe-project/troupe/actors/quorum"
	"github.com/troupe-project/troupe/cluster/election"
	"github.com/troupe-project/troupe/cluster/quorum"
	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/cluster/transport"
	"github.com/troupe-project/troupe/cluster/units"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/text"
	"github.com/troupe-project/troupe/messages/trouble"
	"github.com/troupe-project/troupe/messages/wire"
)

// Quorum configures masters with a built-in quorum, which need no ZooKeeper.
type Quorum struct {
	// Members contains the host:port of all masters, and is the same for each of them.
	Members []string
	// Self is the entry of this master in Members.
	Self string
	// Principal is the principal as which all masters authenticate; empty: a certificate suffices, or nothing is
	// required.
	Principal string
	// Remember, if it is set, receives the sorted members after they have changed.
	Remember func(members []string) error
}

// ownQuorum is this master's part in a built-in quorum.
type ownQuorum struct {
	*quorum.Masters
	options *Quorum
	// known contains the addresses that were verified to be those of members.
	known sync.Map
	// changed wakes rememberMembers.
	changed chan struct{}
	// announce is Transport.Announce; nil before begin.
	announce func(leads bool, masters []string)
}

// Receive implements actors.Adapter.
func (q *ownQuorum) Receive(messenger actors.Messenger, from actors.PID, msg actors.Message) {
	q.Masters.Receive(messenger, from, msg)
	if now, isChange := msg.(*local.LeadershipChanged); isChange && q.announce != nil {
		q.announce(now.Leading, now.Members)
	}
	select {
	case q.changed <- struct{}{}:
	default:
	}
}

// rememberMembers passes the members to Quorum.Remember, while this master is one of them and knows their leader.
func (q *ownQuorum) rememberMembers(ctx context.Context, log zerolog.Logger) {
	last := slices.Sorted(slices.Values(q.options.Members))
	for {
		select {
		case <-q.changed:
		case <-ctx.Done():
			return
		}
		now := q.Now()
		members := slices.Sorted(slices.Values(now.Members))
		if now.Leader == nil || now.Problem != "" || !slices.Contains(members, q.options.Self) || slices.Equal(members, last) {
			continue
		}
		if err := q.options.Remember(members); err != nil {
			log.Warn().Err(err).Strs("masters", members).Msg("failed to store the list of masters; set --masters to it")
		}
		last = members
	}
}

// admit rejects messages of masters that are not members.
func (q *ownQuorum) admit(from transport.Peer, message *wire.ConsultMember) proto.Message {
	if q.options.Principal != "" && from.Principal != q.options.Principal {
		return &local.RefuseMember{Address: from.Address, Reason: fmt.Sprintf("it authenticates as %q, but the masters as %q; use the same --credential for all masters",
			from.Principal, q.options.Principal)}
	}
	// Any master may send HELLO: it changes nothing in a cluster, and a master that waits for its cluster to form must
	// learn which masters count it as a member.
	if _, known := q.known.Load(from.Address); known || message.GetKind() == wire.ConsultMember_HELLO || q.isMember(from.Address) {
		if message.GetKind() != wire.ConsultMember_HELLO {
			q.known.Store(from.Address, true)
		}
		return message
	}
	return &local.RefuseMember{Address: from.Address, Reason: "it is not one of the masters " + strings.Join(q.all(), ",") +
		"; add it with `troupe masters add`. If it was added before, its --masters must include a master that knows it"}
}

// all returns the masters with which this one was started, and the current members.
func (q *ownQuorum) all() []string {
	all := slices.Concat(q.options.Members, q.Now().Members)
	slices.Sort(all)
	return slices.Compact(all)
}

func (q *ownQuorum) isMember(address string) bool {
	ip, port, _ := net.SplitHostPort(address)
	return slices.ContainsFunc(q.all(), func(member string) bool {
		host, itsPort, _ := net.SplitHostPort(member)
		if itsPort != port {
			return false
		}
		ips, _ := net.LookupHost(host) // If the lookup fails, the host has no addresses for now.
		return host == ip || slices.Contains(ips, ip)
	})
}

// begin starts this node's member of the quorum, which runs as long as the node, whether this master leads or not.
func (q *ownQuorum) begin(n *Node, options MasterOptions) error {
	if options.WorkDir == "" {
		return errors.New("MasterOptions.WorkDir is required for the log of a built-in quorum")
	}
	log, err := quorum.OpenLog(options.WorkDir, options.Log)
	if err != nil {
		return err
	}
	n.atStop(log.Close)
	config := &local.QuorumConfig{Members: options.Quorum.Members, Self: options.Quorum.Self, LogDirectory: log.Directory()}
	if config.LogPid, err = n.open("quorum-log", log); err != nil {
		return err
	}
	if q.options.Remember != nil {
		q.changed = make(chan struct{}, 1)
		n.background(func(ctx context.Context) { q.rememberMembers(ctx, options.Log) })
	}
	q.announce = n.transport.Announce
	observer, _, err := open(n.runtime, n.inject, "quorum-observer", q, n.end)
	if err != nil {
		return err
	}
	config.ObserverPid = observer.Self().Text()
	q.Begin(observer, n.runtime.PID(quorumactor.Name))
	pid, err := n.runtime.Spawn(quorumactor.Name, quorumactor.Kind, config)
	if err != nil {
		return err
	}
	watch, err := n.runtime.Open("keeper-of-"+quorumactor.Name, endHandler(n.end))
	if err != nil {
		return err
	}
	watch.Watch(pid)
	n.background(func(ctx context.Context) { n.front.shareTroubles(ctx, q, pid) })
	return nil
}

// String implements agreement.
func (q *ownQuorum) String() string { return strings.Join(q.options.Members, ",") }

func (q *ownQuorum) join(ctx context.Context, candidate *mesos.MasterInfo, _ zerolog.Logger) *election.Group {
	return q.Join(ctx, candidate)
}

func (q *ownQuorum) openRegistry(_ context.Context, options MasterOptions, epoch uint64) (statestore.Store, func() error, error) {
	store, closeStore := q.Registry(epoch, time.Duration(options.Registrar.GetFetchTimeoutNanos()))
	return store, closeStore, nil
}

func (q *ownQuorum) leaderlessReason(election.Status) string { return q.LeaderlessReason() }

// otherMasters returns the other masters if this one can't participate, because they may have a leader.
func (q *ownQuorum) otherMasters() string {
	now := q.Now()
	if now.Problem == "" {
		return ""
	}
	return strings.Join(slices.DeleteFunc(slices.Clone(now.Members), func(member string) bool { return member == q.options.Self }), ",")
}

// quorumSize returns 0: the quorum itself ensures that a majority of the masters follows the leader.
func (q *ownQuorum) quorumSize() int { return 0 }

// checkRegistry has nothing to check: all masters of a quorum share its log.
func (q *ownQuorum) checkRegistry(context.Context, *mesos.MasterInfo, zerolog.Logger) {}

func (q *ownQuorum) finders(f *front) []finder {
	return []finder{q.missing, q.wrongClock(f.toAgents)}
}

func (q *ownQuorum) members(ctx context.Context) (*local.QuorumShown, error) {
	answer, err := q.Ask(ctx, &local.ShowQuorum{})
	if err != nil {
		return nil, err
	}
	return answer.(*local.QuorumShown), nil
}

// missing finds masters that don't participate. Only the leader knows them.
func (q *ownQuorum) missing(context.Context) (found []*trouble.Trouble) {
	now := q.Now()
	if !now.Leading || len(now.Missing) == 0 {
		return nil
	}
	for _, master := range now.Unable {
		found = append(found, trouble.MasterOutside(master.Address, master.Problem, trouble.Severity_WARNING))
	}
	silent := slices.DeleteFunc(slices.Clone(now.Missing), func(address string) bool {
		return slices.ContainsFunc(now.Unable, func(master *local.QuorumMember) bool { return master.Address == address })
	})
	if len(silent) > 0 {
		host, _, _ := net.SplitHostPort(silent[0])
		found = append(found, &trouble.Trouble{
			Kind: "master_missing", Hosts: []string{host}, Unit: units.Of("master"), Severity: trouble.Severity_WARNING, Next: text.ShellLine("ssh", host) + " systemctl status " + units.Of("master"),
			Text: "no response from master " + strings.Join(silent, ", "),
		})
	}
	all := int(now.Present) + len(now.Missing)
	found[0].Text += fmt.Sprintf("; %d of %d masters participate", now.Present, all)
	if int(now.Present) == all/2+1 {
		found[0].Text += ", and if one more fails, none can lead"
	}
	if len(silent) > 0 {
		found[len(found)-1].Text += " (if it is permanently lost, use `" + text.ShellLine("troupe", "masters", "remove", silent[0]) + "`)"
	}
	return found
}
