package engine

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/quorum"
	"github.com/troupe-project/troupe/actors/simulation/checks"
	"github.com/troupe-project/troupe/actors/simulation/coordination"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/pattern"
	"github.com/troupe-project/troupe/messages/wire"
)

// logRules checks three rules for the logs of masters. Unlike the checkers of package checks, it needs to know what is
// on their disks.
//
//	damage  A master reads all that it has written, or an error. An interrupted write is not an error.
//	logs    No write removes committed entries or a damaged file, unless the former log is kept.
//	advice  What masters advise operators to do loses no data.
type logRules struct{ cluster *Cluster }

// Record implements actors.Recorder.
func (r logRules) Record(life actors.Life) actors.Tape {
	if life.Kind != quorum.Kind && life.Kind != coordination.LogDiskKind {
		return nil
	}
	c := r.cluster
	watched := ruleTape{cluster: c, self: life.Self, member: c.members[slices.Index(c.masterList(), life.Self.Address)]}
	if life.Kind == coordination.LogDiskKind {
		return &diskTape{ruleTape: watched}
	}
	watched.member.life = &memberTape{ruleTape: watched, began: c.World.Now()}
	return watched.member.life
}

type ruleTape struct {
	actors.Silence
	cluster *Cluster
	self    actors.PID
	member  *quorumMember
}

func (t *ruleTape) fail(rule, format string, args ...any) {
	t.cluster.World.Fail(&checks.Violation{Checker: rule, Actor: t.self, Time: t.cluster.World.Now(), What: fmt.Sprintf(format, args...)})
}

// diskTape monitors a disk, which responds to one request before it executes the next one.
type diskTape struct {
	ruleTape
	writes []*local.WriteQuorumLog // without a response
	before committed
}

// committed describes the part of a log that must not change.
type committed struct {
	cluster     string
	index, term uint64
	damaged     bool
}

func (t *diskTape) Received(_ actors.PID, _ actors.Timer, _ time.Time, msg actors.Message) {
	if write, ok := msg.(*local.WriteQuorumLog); ok {
		t.writes = append(t.writes, write)
	}
}

func (t *diskTape) Sent(_ actors.PID, msg actors.Message) {
	disk := t.member.disk
	switch msg := msg.(type) {
	case *local.QuorumLogRead:
		written, _ := lastEntry(disk.Log())
		read, _ := lastEntry(msg)
		if msg.Error == "" && !proto.Equal(msg, disk.Log()) {
			t.fail("damage", "the log that was read differs from what was written: it ends with entry %d instead of %d", read, written)
		}
		if msg.Error != "" && !disk.Damaged() {
			t.fail("damage", "an intact log is refused: %s", msg.Error)
		}
	case *local.QuorumLogWritten:
		if !t.writes[0].KeepFormer {
			t.checkKept()
		}
		t.writes = t.writes[1:]
	default:
		return
	}
	log := disk.Log()
	last, _ := lastEntry(log)
	index := max(log.GetSnapshot().GetMetadata().GetIndex(), min(log.GetCommit(), last))
	t.before = committed{cluster: log.GetIdentity().GetCluster(), index: index, term: termAt(log, index), damaged: disk.Damaged()}
}

func (t *diskTape) checkKept() {
	log, before := t.member.disk.Log(), t.before
	last, _ := lastEntry(log)
	switch {
	case before.damaged && !t.member.disk.Damaged():
		t.fail("logs", "a damaged log is overwritten")
	case before.index == 0:
	case last < before.index || before.cluster != "" && before.cluster != log.GetIdentity().GetCluster():
		t.fail("logs", "a log with %d committed entries is replaced, and isn't kept", before.index)
	case cmp.Or(termAt(log, before.index), before.term) != before.term:
		t.fail("logs", "the committed entry %d is overwritten", before.index)
	}
}

// termAt returns the term of an entry, or 0 if the log doesn't contain it.
func termAt(log *local.QuorumLogRead, index uint64) uint64 {
	if snapshot := log.GetSnapshot().GetMetadata(); index == snapshot.GetIndex() {
		return snapshot.GetTerm()
	}
	if entries := log.GetEntries(); len(entries) > 0 && index >= entries[0].GetIndex() && index-entries[0].GetIndex() < uint64(len(entries)) {
		return entries[index-entries[0].GetIndex()].GetTerm()
	}
	return 0
}

// memberTape monitors one life of a member.
type memberTape struct {
	ruleTape
	began, ended time.Time
	// advice is the last reason why it doesn't participate, and follows means that it knows a leader.
	advice  string
	follows bool
}

func (t *memberTape) takesPart() bool { return t.ended.IsZero() && t.follows }

func (t *memberTape) Ended() { t.ended = t.cluster.World.Now() }

func (t *memberTape) Sent(_ actors.PID, msg actors.Message) {
	switch msg := msg.(type) {
	case *wire.ConsultMember:
		if msg.GetLeads() || msg.GetKind() == wire.ConsultMember_HEARTBEAT {
			t.member.led = t
		}
	case *local.LeadershipChanged:
		t.follows = msg.Leader != nil
		if advice := cmp.Or(msg.Problem, msg.Waiting); advice != t.advice {
			t.advice = advice
			t.checkAdvice()
		}
	}
}

var removesLog = pattern.Of(`(?i)\b(move|remove|delete) (it|the (folder|directory|file|log))\b`)

func (t *memberTape) checkAdvice() {
	another := func(is func(*quorumMember) bool) bool {
		return slices.ContainsFunc(t.cluster.members, func(m *quorumMember) bool { return m != t.member && is(m) })
	}
	leader := another(func(m *quorumMember) bool {
		return m.led != nil && (m.led.ended.IsZero() || m.led.ended.After(t.began))
	})
	intact := another(func(m *quorumMember) bool { return !m.disk.Empty() && !m.disk.Damaged() })
	beforeBackup, _, backup := strings.Cut(t.advice, "restore a backup")
	switch {
	case removesLog().MatchString(t.advice) && !leader:
		t.fail("advice", "it advises removing its log although no other master has led since it started: %s", t.advice)
	case strings.Contains(t.advice, "init --without") && intact:
		t.fail("advice", "it advises creating a cluster although another master has a log: %s", t.advice)
	case backup && intact && !strings.Contains(beforeBackup, "masters recover"):
		t.fail("advice", "it advises restoring a backup although another master has a log: %s", t.advice)
	}
}
