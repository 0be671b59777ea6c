package node

import (
	"context"
	"fmt"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/election"
	"github.com/troupe-project/troupe/cluster/predecessor"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/cluster/zookeeper"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// The reason is logged repeatedly, because operators who wait for a leader look at the end of the log.
const (
	firstReminder = 2 * time.Second // masters that start at the same time find each other sooner
	nextReminder  = time.Minute
)

// leaderless logs why no master leads, or why the leader is unknown, until that changes.
type leaderless struct {
	agreement agreement
	log       zerolog.Logger
	reason    string
	stop      func() // ends the reminders
}

// follow records the status of the election, and reports whether no master can lead.
func (l *leaderless) follow(now election.Status) bool {
	reason := l.agreement.leaderlessReason(now)
	if reason != l.reason {
		l.stop()
		if l.reason = reason; reason != "" {
			reminding, stop := context.WithCancel(context.Background())
			l.stop = stop
			go remind(reminding, l.log, complaint(now, l.agreement.otherMasters())+reason)
		}
	}
	return reason != ""
}

// complaint returns the beginning of the log message. A disconnected master can't determine whether another one leads.
func complaint(now election.Status, elsewhere string) string {
	if now.Masters == 0 || elsewhere != "" {
		return "can't determine the leading master: "
	}
	return "no leading master: "
}

func remind(ctx context.Context, log zerolog.Logger, complaint string) {
	for pause := firstReminder; sleep.For(ctx, pause); pause = nextReminder {
		log.Warn().Msg(complaint)
	}
}

func (e *Election) leaderlessReason(now election.Status) string {
	switch {
	case now.Masters == 0:
		return fmt.Sprintf("this master has no session with ZooKeeper at %s; another one may lead", e.Ensemble)
	case now.Masters < e.Quorum:
		return fmt.Sprintf("--quorum=%d masters are required, but at %s there are %d; start more, or set --quorum to more than half of all masters",
			e.Quorum, e.Ensemble, now.Masters)
	case now.Leader == nil:
		return fmt.Sprintf("the first node at %s was not created by a master", e.Ensemble)
	}
	return ""
}

// otherMasters returns an empty string: the other masters are registered in ZooKeeper, which this master can't reach.
func (e *Election) otherMasters() string { return "" }

// checkRegistry warns if the leader is a Mesos master, which has its own registry, and Troupe's registry wasn't
// restored from it.
func (e *Election) checkRegistry(ctx context.Context, leader *mesos.MasterInfo, log zerolog.Logger) {
	address := actors.AddressOf(leader.GetPid())
	if !predecessor.IsMaster(ctx, address) {
		return
	}
	session, err := zookeeper.Open(ctx, e.Ensemble, e.SessionTimeout, log)
	if err != nil {
		return // ctx has ended.
	}
	defer session.Close()
	led, exists, err := statestore.WasLed(session, e.Ensemble)
	state := "is empty"
	switch {
	case err != nil:
		log.Warn().Err(err).Msg("can't check the masters' state")
		return
	case exists && !led:
		return
	case exists:
		state = "is from an earlier time when Troupe was leading"
	}
	log.Warn().Str("leader", address).Stringer("zookeeper", e.Ensemble).Msg(
		"the leading master is one of Mesos, and the state for Troupe's masters " + state + ": a master of Troupe that leads next doesn't know the agents of this cluster. " +
			"Before you stop the leading master, run `troupe migrate registry " + address + " FILE` and `troupe restore --force --zk=URL FILE`")
}
