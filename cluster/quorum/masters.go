package quorum

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/election"
	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/cluster/units"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/trouble"
)

// Masters is an adapter that receives the current leader from this master's member of the quorum, and registers the
// master as a candidate.
type Masters struct {
	messenger actors.Messenger
	member    actors.PID

	mu       sync.Mutex
	now      *local.LeadershipChanged
	standing *mesos.MasterInfo // nil if this master isn't a candidate
	publish  func(election.Status)
}

// NewMasters returns an adapter, which can be used after Begin was called.
func NewMasters() *Masters { return &Masters{now: &local.LeadershipChanged{}} }

// Begin sets the member's actor, and the messenger for messages to it.
func (m *Masters) Begin(messenger actors.Messenger, member actors.PID) {
	m.messenger, m.member = messenger, member
}

// Ask sends a request to the member, and returns the response.
func (m *Masters) Ask(ctx context.Context, question actors.Message) (actors.Message, error) {
	return m.messenger.Ask(ctx, m.member, question)
}

// Receive implements actors.Adapter.
func (m *Masters) Receive(_ actors.Messenger, _ actors.PID, msg actors.Message) {
	if changed, ok := msg.(*local.LeadershipChanged); ok {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.now = changed
		if m.standing == nil {
			return
		}
		if changed.Candidate != m.standing.GetId() { // The member was restarted, or hasn't received the candidacy yet.
			m.messenger.Send(m.member, &local.JoinElection{Master: m.standing})
		}
		now := election.Status{Leader: changed.Leader, Epoch: changed.Epoch, Cluster: changed.Cluster, Leading: changed.Leading, Masters: int(changed.Present)}
		if now.Leading && now.Leader.GetId() != m.standing.GetId() {
			now.Leader, now.Leading = nil, false // The message refers to an earlier candidacy.
		}
		m.publish(now)
	}
}

// Now returns the last received leadership.
func (m *Masters) Now() *local.LeadershipChanged {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.now
}

// LeaderlessReason returns the reason why no master leads, or an empty string if one does.
func (m *Masters) LeaderlessReason() string {
	now := m.Now()
	all := int(now.Present) + len(now.Missing)
	switch {
	case now.Problem != "":
		return "this master can't participate: " + now.Problem
	case now.Waiting != "":
		return now.Waiting
	case now.Leader != nil:
		return ""
	case len(now.Missing) > 0 && int(now.Present) <= all/2:
		host, _, _ := net.SplitHostPort(now.Missing[0])
		return trouble.See(fmt.Sprintf("%d of %d masters are required, but %s can't be reached", all/2+1, all, strings.Join(now.Missing, ", ")),
			"ssh", host, "systemctl", "status", units.Of("master"))
	}
	return "the masters are electing a leader"
}

// Join makes a master a candidate for leader until ctx ends. Only one candidacy is possible at a time. It never fails,
// because problems of the quorum can be temporary.
func (m *Masters) Join(ctx context.Context, candidate *mesos.MasterInfo) *election.Group {
	return election.Begin(func(publish func(election.Status)) error {
		m.stand(candidate, publish)
		m.messenger.Send(m.member, &local.JoinElection{Master: candidate})
		<-ctx.Done()
		m.messenger.Send(m.member, &local.LeaveElection{})
		m.stand(nil, nil)
		return nil
	})
}

func (m *Masters) stand(candidate *mesos.MasterInfo, publish func(election.Status)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.standing, m.publish = candidate, publish
}

// Registry returns the registry that the quorum stores, for the leader of this epoch. Earlier leaders can't store
// changes any more. patience is the timeout of a request, or 0 for none. close cancels pending requests.
func (m *Masters) Registry(epoch uint64, patience time.Duration) (store statestore.Store, close func() error) {
	ctx, cancel := context.WithCancel(context.Background())
	return &kept{masters: m, epoch: epoch, ctx: ctx, patience: patience}, func() error { cancel(); return nil }
}

type kept struct {
	masters  *Masters
	epoch    uint64
	ctx      context.Context
	patience time.Duration
}

func (k *kept) ask(question actors.Message) (actors.Message, error) {
	ctx := k.ctx
	if k.patience > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, k.patience)
		defer cancel()
	}
	return k.masters.Ask(ctx, question)
}

// Fetch implements statestore.Store.
func (k *kept) Fetch() ([]*local.Entry, error) {
	answer, err := k.ask(&local.ReadEntries{Epoch: k.epoch})
	if err != nil {
		return nil, err
	}
	fetched, ok := answer.(*local.EntriesFetched)
	if !ok || fetched.Error != "" {
		return nil, errors.New(fetched.GetError())
	}
	return fetched.Entries, nil
}

// Store implements statestore.Store.
func (k *kept) Store(put []*local.Entry, delete []string) error {
	answer, err := k.ask(&local.ChangeEntries{Epoch: k.epoch, Put: put, Delete: delete})
	if err != nil {
		return err
	}
	if stored, ok := answer.(*local.EntriesStored); !ok || stored.Error != "" {
		return errors.New(stored.GetError())
	}
	return nil
}
