package quorum_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/quorum"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/wire"
)

// bug is a typical mistake in a consensus implementation. It is simulated from outside: the member is the real one, but
// the messages that it receives or its actions are changed.
type bug struct {
	name  string
	plant func(actors.Actor) actors.Actor
	disk  bool // votes are not synced
	// seed is the last seed that reproduced the bug. After changes of the code, one of the next seeds may reproduce it.
	seed uint64
}

var bugs = []bug{
	{name: "votes are not synced", disk: true, seed: 162},
	{name: "a snapshot holds the entries alone", plant: func(member actors.Actor) actors.Actor { return &forgetful{member} }},
	{name: "a lease trusts the clock", plant: func(member actors.Actor) actors.Actor { return &lessee{Actor: member} }, seed: 61},
}

// The history checker detects each of these bugs. Without the bug, the same seed passes.
func TestInjectedBugsAreDetected(t *testing.T) {
	hosttest.Slow(t, "simulation")
	for _, b := range bugs {
		t.Run(strings.ReplaceAll(b.name, " ", "_"), func(t *testing.T) {
			for seed := b.seed; seed < b.seed+100; seed++ {
				err := stormWith(t, seed, b)
				if err == nil || errors.Is(err, errNoLeader) { // Members stop if they detect the effect themselves.
					continue
				}
				t.Logf("seed %d: %v", seed, err)
				if !strings.HasPrefix(err.Error(), "history: ") {
					t.Error("found by another checker")
				}
				if err := stormWith(t, seed, bug{}); err != nil {
					t.Errorf("seed %d also fails without the bug: %v", seed, err)
				}
				return
			}
			t.Error("no check detected the bug")
		})
	}
}

func stormWith(t *testing.T, seed uint64, b bug) error {
	c := newClusterOf(t, seed, 3, func(config *local.QuorumConfig) actors.Actor {
		if b.plant != nil {
			return b.plant(quorum.New(config))
		}
		return quorum.New(config)
	})
	for _, disk := range c.disks {
		disk.ForgetsVotes = b.disk
	}
	return storm(t, c)
}

// lessee is a leader that assumes that a member still follows it if any member confirmed this less than a second ago,
// according to the leader's clock.
type lessee struct {
	actors.Actor
	until time.Time
	said  []*wire.ConsultMember // assumed responses of the members
	heard map[uint64]*wire.ConsultMember
}

func (l *lessee) Receive(ctx actors.Context, msg actors.Message) {
	if m, ok := msg.(*wire.ConsultMember); ok && m.GetKind() == wire.ConsultMember_HEARTBEAT_ANSWERED {
		l.until = ctx.Now().Add(quorum.DefaultSilence)
		if l.heard == nil {
			l.heard = map[uint64]*wire.ConsultMember{}
		}
		l.heard[m.GetFrom()] = m
	}
	l.Actor.Receive(lesseeContext{ctx, l}, msg)
	for len(l.said) > 0 {
		answer := l.said[0]
		l.said = l.said[1:]
		l.Actor.Receive(lesseeContext{ctx, l}, answer)
	}
}

type lesseeContext struct {
	actors.Context
	actor *lessee
}

func (c lesseeContext) Send(to actors.PID, msg actors.Message) {
	c.Context.Send(to, msg)
	if m, ok := msg.(*wire.ConsultMember); ok && m.GetKind() == wire.ConsultMember_HEARTBEAT && len(m.GetContext()) > 0 && c.Now().Before(c.actor.until) {
		last := c.actor.heard[m.GetTo()]
		if last == nil {
			return
		}
		answer := proto.CloneOf(m)
		answer.Identity, answer.Address = last.Identity, last.Address
		answer.Kind, answer.From, answer.To = wire.ConsultMember_HEARTBEAT_ANSWERED.Enum(), m.To, m.From
		c.actor.said = append(c.actor.said, answer)
	}
}

// forgetful sends snapshots without the epoch, the leader and the members.
type forgetful struct{ actors.Actor }

func (f *forgetful) Receive(ctx actors.Context, msg actors.Message) {
	f.Actor.Receive(forgetfulContext{ctx}, msg)
}

type forgetfulContext struct{ actors.Context }

func (c forgetfulContext) Send(to actors.PID, msg actors.Message) {
	if m, ok := msg.(*wire.ConsultMember); ok && m.GetSnapshot() != nil {
		whole := &local.QuorumState{}
		if err := proto.Unmarshal(m.GetSnapshot().GetData(), whole); err != nil {
			panic(err) // impossible, because a member encoded it
		}
		data, err := proto.Marshal(&local.QuorumState{Cluster: whole.Cluster, Founded: whole.Founded, Entries: whole.Entries})
		if err != nil {
			panic(err)
		}
		copied := proto.CloneOf(m)
		copied.Snapshot = &wire.LogSnapshot{Data: data, Metadata: &wire.LogSnapshot_Metadata{
			Index: m.GetSnapshot().GetMetadata().Index, Term: m.GetSnapshot().GetMetadata().Term}}
		msg = copied
	}
	c.Context.Send(to, msg)
}
