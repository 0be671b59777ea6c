package transport

import (
	"errors"
	"fmt"
	"hash/fnv"
	"sync/atomic"
	"time"
)

// Several masters may consider themselves the leader, but only one may be obeyed. Each leader has an epoch, higher
// than those of all previous leaders, and sends it with every frame. The node that dials is the one that obeys: it
// rejects frames with a lower epoch than the highest that it received from any leader or from its own detector.
// Elections make two simultaneous leaders rare; epochs make the former one harmless.
//
// Epochs are comparable only within one cluster. Restoring a backup creates a new cluster, whose epochs may be lower.
// A node switches to another cluster when its detector finds the leader there.
//
// If all masters are rolled back to a snapshot of their disks, the same cluster repeats earlier epochs. A former leader
// steps down within seconds, so one that keeps leading while the detector points to it and no other leader responds is
// the real one.

var (
	errDeposed  = errors.New("node is no longer leading, or started a new term")
	errOutdated = errors.New("sender is a former leader")
)

// leadership is an epoch and a hash of the cluster's ID, or 0 if the ID is unknown.
type leadership struct{ cluster, epoch uint64 }

// elsewhere reports whether the two are known to belong to different clusters.
func (l leadership) elsewhere(other leadership) bool {
	return l.cluster != 0 && other.cluster != 0 && l.cluster != other.cluster
}

// before reports whether l is no longer valid once other is obeyed.
func (l leadership) before(other leadership) bool { return l.elsewhere(other) || l.epoch < other.epoch }

// current is the leadership that is valid now.
type current struct{ atomic.Pointer[leadership] }

func (c *current) get() leadership {
	if now := c.Load(); now != nil {
		return *now
	}
	return leadership{}
}

// raise switches to next unless it is outdated, and reports whether next is valid. Only with turn does it switch to
// another cluster.
func (c *current) raise(next leadership, turn bool) bool {
	for {
		now := c.Load()
		highest := c.get()
		switch {
		case next.elsewhere(highest):
			if !turn {
				return false
			}
		case next.epoch < highest.epoch:
			return false
		case next.cluster == 0:
			next.cluster = highest.cluster
		}
		if next == highest || c.CompareAndSwap(now, new(next)) {
			return true
		}
	}
}

// Lead makes this node send, with every following frame, that it leads the cluster with this ID in this epoch. The ID can be empty.
// An epoch of 0 means that it no longer leads. All streams to nodes that obey are closed, so that no message of the
// former epoch is sent under the new one. Streams to other masters stay open, because masters don't obey each other.
func (t *Transport) Lead(id string, epoch uint64) {
	next := leadership{epoch: epoch}
	if id != "" && epoch > 0 {
		sum := fnv.New64a()
		sum.Write([]byte(id))
		next.cluster = sum.Sum64()
	}
	if former := t.leads.Swap(&next); former != nil && *former == next || former == nil && epoch == 0 {
		return
	}
	for _, s := range t.list() {
		if !s.isEqual() {
			s.fail(errDeposed)
		}
	}
	t.closeLinks(errDeposed)
}

// Obey makes this node reject frames with a lower epoch from the nodes that it dials. It never lowers the epoch.
func (t *Transport) Obey(epoch uint64) { t.obeyed.raise(leadership{epoch: epoch}, false) }

// Follow sets the address of the leader that the node's detector has found. It may lead another cluster than its
// predecessor.
func (t *Transport) Follow(leader string) {
	t.followed.Store(&leader)
	t.dialerFor(leader, t.config.OnlyLeaders)
}

func (t *Transport) follows(address string) bool {
	leader := t.followed.Load()
	return leader == nil || *leader == address
}

// checkEpoch checks the epoch of a frame that contains messages. Only the node that dialled obeys the other one.
func (s *session) checkEpoch(f frame) error {
	if !s.dialed || len(f.items) == 0 {
		return nil
	}
	t := s.t
	follows := t.follows(s.peer.Address)
	if t.obeyed.raise(f.leadership, follows) {
		if t.rejected.Load() != nil {
			t.rejected.Store(nil)
		}
		return nil
	}
	highest := t.obeyed.get()
	if f.elsewhere(highest) {
		return fmt.Errorf("%w: it leads another cluster than the present one", errOutdated)
	}
	if follows && f.epoch != 0 && t.keepsLeading(f.leadership) {
		t.log.Warn().Str("master", s.peer.Address).Uint64("epoch", f.epoch).Uint64("former_epoch", highest.epoch).
			Msg("following a leader with a lower epoch; the masters were probably rolled back to an earlier state")
		t.obeyed.Store(new(f.leadership))
		return nil
	}
	return fmt.Errorf("%w: its epoch is %d, the current leader's is %d", errOutdated, f.epoch, highest.epoch)
}

// rejection counts the rejected streams of the detected leader since the last accepted frame of any leader.
type rejection struct {
	leadership
	since   int64 // by Transport.now
	streams int
}

// rejectedStreams is the minimum number of rejections before a lower epoch is accepted. Time alone proves nothing,
// because a former leader may have been frozen.
const rejectedStreams = 5

// keepsLeading records a rejection of the detected leader, and reports whether it has led too long for a former one.
func (t *Transport) keepsLeading(leader leadership) bool {
	next := rejection{leadership: leader, since: t.now()}
	if last := t.rejected.Load(); last != nil && last.leadership == leader {
		next = *last
	}
	next.streams++
	t.rejected.Store(&next)
	return next.streams > rejectedStreams && time.Duration(t.now()-next.since) >= t.limits.Silence/2
}
