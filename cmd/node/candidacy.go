package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/election"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cluster/zookeeper"
	"github.com/troupe-project/troupe/messages/backoff"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// Election configures the leader election in ZooKeeper.
type Election struct {
	Ensemble zookeeper.Ensemble
	// SessionTimeout defaults to zookeeper.DefaultSessionTimeout.
	SessionTimeout time.Duration
	// Quorum is the minimum number of masters for a leader; 0: one is enough.
	Quorum int
	// Cluster is the name of the cluster that the path belongs to; empty: none.
	Cluster string
}

// candidacy makes a master's node a candidate, runs its term when it is elected, and then repeats this.
type candidacy struct {
	node    *Node
	options MasterOptions
	// agreement elects the leader.
	agreement agreement
	info      *mesos.MasterInfo
}

// Pauses after failed terms. Each is twice the previous one: another master may be able to lead, and an operator may
// have to fix the problem.
const (
	firstFailurePause = time.Second
	lastFailurePause  = 30 * time.Second
	// usefulTerm is the minimum duration of a term that doesn't count as failed.
	usefulTerm = 10 * time.Second
)

// errUnableToLead means that this master was elected, but its term failed to start or ended early.
var errUnableToLead = errors.New("elected, but unable to lead")

// run repeats candidacies until ctx ends. It ends the node only after errors that a retry can't resolve.
func (c *candidacy) run(ctx context.Context) {
	pause := firstFailurePause
	for ctx.Err() == nil {
		err := c.stand(ctx)
		if err == nil {
			pause = firstFailurePause
			continue
		}
		if errors.Is(err, errUnableToLead) {
			c.options.Log.Error().Err(err).Stringer("pause", pause).Msg("standby after a failure; rejoining the election after a pause")
			err = c.rest(ctx, pause)
			pause = backoff.Next(pause, firstFailurePause, lastFailurePause)
		}
		if err != nil && ctx.Err() == nil {
			c.node.end(fmt.Errorf("join the election at %s: %w", c.agreement, err))
			return
		}
	}
}

// rest leaves the election for the pause, so that another master can lead.
func (c *candidacy) rest(ctx context.Context, pause time.Duration) error {
	if err := c.node.front.stand(c.info, nil, "this master was elected but is unable to lead (see its log); another master can take over", ""); err != nil {
		return err
	}
	sleep.For(ctx, pause)
	return nil
}

// stand runs one candidacy, from joining the group to the end of a term. Each candidacy has its own ID: the IDs of
// agents, frameworks and offers begin with it, and must never be reused.
func (c *candidacy) stand(ctx context.Context) error {
	self := proto.CloneOf(c.info)
	self.Id = new(uuid.NewString())
	if err := c.node.front.stand(self, nil, c.agreement.leaderlessReason(election.Status{}), c.agreement.otherMasters()); err != nil {
		return err
	}
	joined, leave := context.WithCancel(ctx)
	group := c.agreement.join(joined, self, c.options.Log)
	defer func() {
		leave()
		group.Err()
	}()
	silence := &leaderless{agreement: c.agreement, log: c.options.Log, stop: func() {}}
	silence.follow(election.Status{})
	defer func() { silence.stop() }()
	checked := "" // ID of the leader for which the registry was last checked
	for now := range group.Statuses() {
		if err := checkRegion(self, now.Leader); err != nil {
			return err
		}
		leader := now.Leader
		c.node.front.leaders.changed(leader.GetId())
		if silence.follow(now) {
			leader = nil // otherwise the first master would redirect clients to itself
		}
		if !now.Leading && leader != nil && leader.GetId() != checked {
			checked = leader.GetId()
			go c.agreement.checkRegistry(joined, leader, c.options.Log)
		}
		if !now.Leading || leader == nil {
			if err := c.node.front.stand(self, leader, silence.reason, c.agreement.otherMasters()); err != nil {
				return err
			}
			continue
		}
		silence.stop()
		return c.lead(ctx, group, self, now)
	}
	return group.Err()
}

// lead runs a term. It always stops the actors before the master leaves the group, so that they don't overlap with
// those of a successor. It returns errUnableToLead if the term failed early.
func (c *candidacy) lead(ctx context.Context, group *election.Group, self *mesos.MasterInfo, now election.Status) error {
	log := c.options.Log.With().Uint64("epoch", now.Epoch).Logger()
	log.Info().Int("masters", now.Masters).Msg("elected as the leading master")
	c.checkNumber(now)
	began := time.Now()
	t, err := c.node.beginTerm(ctx, c.options, self, now)
	if err != nil {
		return fmt.Errorf("%w: %w", errUnableToLead, err)
	}
	defer t.end()
	for {
		select {
		case next, joined := <-group.Statuses():
			if !joined {
				return group.Err()
			}
			if !next.Leading || next.Epoch != now.Epoch || next.Masters < c.agreement.quorumSize() {
				log.Warn().Int("masters", next.Masters).Int("quorum", c.agreement.quorumSize()).
					Msg("lost leadership, now a standby master")
				return nil
			}
			c.checkNumber(next)
		case err := <-t.over:
			if time.Since(began) < usefulTerm {
				return fmt.Errorf("%w: %w", errUnableToLead, err)
			}
			log.Error().Err(err).Msg("term ended, now a standby master")
			return nil
		case <-ctx.Done():
			return nil
		}
	}
}

// checkNumber warns if the quorum is not a majority of the candidates: the flag is wrong, or masters of another cluster
// use the same path.
func (c *candidacy) checkNumber(now election.Status) {
	c.node.front.standing.Store(int64(now.Masters))
	if quorum := c.agreement.quorumSize(); quorum > 0 && now.Masters >= 2*quorum {
		c.options.Log.Warn().Int("masters", now.Masters).Int("quorum", quorum).Stringer("zookeeper", c.agreement).
			Msg("more masters than --quorum allows; set it to more than half of the masters on all of them, and check that no other cluster uses this path")
	}
}

// checkRegion returns an error if the leader is in another region, as Mesos does: otherwise, the leader would determine
// which agents are remote.
func checkRegion(self, leader *mesos.MasterInfo) error {
	here, there := self.GetDomain().GetFaultDomain(), leader.GetDomain().GetFaultDomain()
	if here == nil || there == nil || here.GetRegion().GetName() == there.GetRegion().GetName() {
		return nil
	}
	return fmt.Errorf("the leading master %s is in region %q, but this one is in %q (flag --domain); all masters must be in the same region",
		leader.GetPid(), there.GetRegion().GetName(), here.GetRegion().GetName())
}
