package node

import (
	"context"
	"fmt"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/election"
	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// agreement elects the leader of several masters, and stores the registry for the next leader. It uses ZooKeeper or a
// built-in quorum.
type agreement interface {
	fmt.Stringer
	// begin is called once, when other nodes can connect to this one.
	begin(n *Node, options MasterOptions) error
	// join makes a master a candidate until ctx ends.
	join(ctx context.Context, candidate *mesos.MasterInfo, log zerolog.Logger) *election.Group
	// openRegistry takes over the registry for the leader of this epoch. Previous leaders can then no longer write to
	// it.
	openRegistry(ctx context.Context, options MasterOptions, epoch uint64) (statestore.Store, func() error, error)
	// leaderlessReason returns why no master can lead; empty: one of them can.
	leaderlessReason(now election.Status) string
	// otherMasters returns other masters to query, in the format of the tools' flag --master, if this master can't
	// determine whether another one leads. Otherwise it returns an empty string.
	otherMasters() string
	// quorumSize returns the minimum number of candidates that the caller must enforce.
	quorumSize() int
	finders(f *front) []finder
	// checkRegistry logs a warning if this master follows a leader that doesn't write to the registry, and couldn't
	// replace it.
	checkRegistry(ctx context.Context, leader *mesos.MasterInfo, log zerolog.Logger)
	// members returns all current masters, the leader first.
	members(ctx context.Context) (*local.QuorumShown, error)
}

// masters returns the members of the agreement, or only this master if there is no agreement.
func (f *front) masters(ctx context.Context) (*local.QuorumShown, error) {
	if f.agreement != nil {
		return f.agreement.members(ctx)
	}
	return asMembers(f.node.Address()), nil
}

// asMembers returns members of which only the addresses are known, and that the first one leads.
func asMembers(addresses ...string) *local.QuorumShown {
	shown := &local.QuorumShown{}
	for i, address := range addresses {
		shown.Members = append(shown.Members, &local.QuorumMember{Address: address, Present: true, Leading: i == 0})
	}
	return shown
}

// String implements agreement.
func (e *Election) String() string { return e.Ensemble.String() }

func (e *Election) begin(*Node, MasterOptions) error { return nil }

func (e *Election) join(ctx context.Context, candidate *mesos.MasterInfo, log zerolog.Logger) *election.Group {
	return election.Join(ctx, election.Options{
		Ensemble: e.Ensemble, SessionTimeout: e.SessionTimeout, Candidate: candidate, Cluster: e.Cluster, Log: log,
	})
}

func (e *Election) openRegistry(ctx context.Context, options MasterOptions, epoch uint64) (statestore.Store, func() error, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(options.Registrar.GetFetchTimeoutNanos()))
	defer cancel()
	return statestore.TakeOver(ctx, e.Ensemble, e.SessionTimeout, epoch, options.Log)
}

func (e *Election) members(ctx context.Context) (*local.QuorumShown, error) {
	addresses, err := election.RosterAt(ctx, e.Ensemble, e.SessionTimeout, zerolog.Nop())
	return asMembers(addresses...), err
}

func (e *Election) quorumSize() int { return e.Quorum }

func (e *Election) finders(f *front) []finder {
	return []finder{missingServers(e.Ensemble), hangingZooKeeper(e.Ensemble, e.SessionTimeout, time.Now()), f.missingMasters(e.Quorum)}
}
