// Package volumelink exchanges the state of named volumes between a scheduler and the leading master.
package volumelink

import (
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/messages/backoff"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/wire"
)

// A request without a response is repeated after responseTimeout, and then with exponential backoff.
const (
	responseTimeout = 5 * time.Second
	maxBackoff      = 5 * time.Minute
)

// Link is a part of a scheduler's state. The zero value is ready to use. Only the response to the last request counts.
type Link struct {
	sequence, answered uint64
	// revision is that of the last response; 0 if the master must not hold the next request.
	revision uint64
	// backoff is the timeout of a repeated request; 0 for a new one.
	backoff time.Duration
	timer   actors.Timer
	// subscribed: there has been a subscription. patient: the last request may be held, or is a repeated one. due: the next request is
	// sent as soon as the last one is answered, or immediately if the link is patient.
	subscribed, waiting, patient, due bool
}

// Subscribed makes the link send a request to the new master.
func (l *Link) Subscribed() {
	l.subscribed, l.waiting = true, false
	l.Ask()
}

// Ask makes the link send another request that the master answers immediately, and returns its number.
func (l *Link) Ask() uint64 {
	l.due, l.revision, l.backoff = true, 0, 0
	return l.sequence + 1
}

// Refresh is like Ask, but doesn't shorten a pause. Call it when the next request or its effect may differ from the last one.
func (l *Link) Refresh() { l.due, l.revision, l.backoff = l.due || l.waiting, 0, 0 }

// WatchAfter makes the link send another request after a pause, unless one is outstanding. The master holds it until
// something has changed since the last response.
func (l *Link) WatchAfter(s *framework.Session, pause time.Duration) {
	if !l.waiting {
		s.Cancel(l.timer)
		l.timer = s.After(pause, &local.SyncVolumesDue{})
	}
}

// Answered reports whether the request with this number, or a later one, has succeeded.
func (l *Link) Answered(sequence uint64) bool { return l.answered >= sequence }

// Receive handles wire.VolumesSynced and local.SyncVolumesDue. It returns the response to the last request, or nil. A failed
// request is repeated.
func (l *Link) Receive(s *framework.Session, msg actors.Message) *wire.VolumesSynced {
	synced, isResponse := msg.(*wire.VolumesSynced)
	switch {
	case !isResponse:
		if l.waiting && !l.due && (!l.patient || l.backoff > 0) {
			l.backoff = backoff.Next(l.backoff, 2*responseTimeout, maxBackoff)
		}
		l.timer, l.waiting, l.due = 0, false, true
		return nil
	case !l.waiting || synced.Sequence != l.sequence:
		return nil
	}
	s.Cancel(l.timer)
	l.timer, l.waiting, l.backoff = 0, false, 0
	if synced.Error != "" {
		l.due = false
		l.WatchAfter(s, time.Second)
		return synced
	}
	if l.answered = l.sequence; !l.due {
		l.revision = synced.Revision
	}
	return synced
}

// Send ends a turn. It calls request only if one is due.
func (l *Link) Send(s *framework.Session, request func() *wire.SyncVolumes) {
	if !l.subscribed || l.waiting && !l.patient || !l.due {
		return
	}
	l.sequence++
	msg := request()
	msg.Sequence, msg.KnownRevision = l.sequence, l.revision
	hold := namedvolume.HoldTime(msg)
	s.SyncVolumes(msg)
	s.Cancel(l.timer)
	l.waiting, l.patient, l.due, l.revision = true, hold+l.backoff > 0, false, 0
	l.timer = s.After(max(responseTimeout, hold, l.backoff), &local.SyncVolumesDue{})
}
