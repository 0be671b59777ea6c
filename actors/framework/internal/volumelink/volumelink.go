// Package volumelink exchanges the state of named volumes between a scheduler and the leading master.
package volumelink

import (
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/wire"
)

// responseTimeout is the time after which a request is repeated.
const responseTimeout = 5 * time.Second

// Link is a part of a scheduler's state. The zero value is ready to use. At most one request is outstanding.
type Link struct {
	sequence, answered uint64
	timer              actors.Timer
	// subscribed: there has been a subscription. due: the next request is sent as soon as the last one is answered.
	subscribed, waiting, due bool
}

// Subscribed makes the link send a request to the new master.
func (l *Link) Subscribed() { l.subscribed, l.waiting, l.due = true, false, true }

// Ask makes the link send another request, and returns its number.
func (l *Link) Ask() uint64 {
	l.due = true
	return l.sequence + 1
}

// AskAfter makes the link send another request after a pause, unless one is outstanding.
func (l *Link) AskAfter(s *framework.Session, pause time.Duration) {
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
		l.timer, l.waiting, l.due = 0, false, true
		return nil
	case !l.waiting || synced.Sequence != l.sequence:
		return nil
	}
	s.Cancel(l.timer)
	l.timer, l.waiting = 0, false
	if synced.Error != "" {
		l.due = false
		l.AskAfter(s, time.Second)
	} else {
		l.answered = l.sequence
	}
	return synced
}

// Send ends a turn. It calls request only if one is due.
func (l *Link) Send(s *framework.Session, request func() *wire.SyncVolumes) {
	if !l.subscribed || l.waiting || !l.due {
		return
	}
	l.sequence++
	msg := request()
	msg.Sequence = l.sequence
	s.SyncVolumes(msg)
	s.Cancel(l.timer)
	l.waiting, l.due, l.timer = true, false, s.After(responseTimeout, &local.SyncVolumesDue{})
}
