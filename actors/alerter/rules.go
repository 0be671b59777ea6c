package alerter

import (
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/alerts"
	"github.com/troupe-project/troupe/messages/trouble"
)

// remindAfter is the time between two messages about a critical problem.
const remindAfter = 24 * time.Hour

// notificationOf returns nil if the receiver knows nothing of the problem, or knows of its end.
func (p *problem) notificationOf(r *receiver) *alerts.Notification {
	for _, n := range p.record.Notifications {
		if n.Receiver == r.record.Name {
			return n
		}
	}
	return nil
}

func (p *problem) removeNotification(r *receiver) {
	p.record.Notifications = slices.DeleteFunc(p.record.Notifications, func(n *alerts.Notification) bool { return n.Receiver == r.record.Name })
}

// wants reports whether a problem passes the filters of a receiver and all silences.
func (a *Alerter) wants(r *receiver, t *trouble.Trouble) bool {
	return r.record.Type != alerts.Heartbeat && t.Severity >= r.record.Severity && alerts.Within(t.Group, r.record.Group) &&
		!strings.HasPrefix(t.Key, r.troubleKey()) && !a.isSilenced(r, t)
}

// markProblems makes problems due that are new for a receiver, have become critical, or need a reminder.
func (a *Alerter) markProblems(ctx actors.Context) {
	current := map[string]*problem{}
	for _, p := range a.problems.All() {
		if p.present {
			current[p.record.Trouble.Key] = p
		}
	}
	for key, p := range a.problems.All() {
		if !p.present || p.lasted < announceAfter {
			continue
		}
		t := p.record.Trouble
		for _, r := range a.receivers.All() {
			switch n := p.notificationOf(r); {
			case n.GetDue(), !a.wants(r, t):
			case n == nil && a.isCovered(r, p, current[t.Cause]):
			case n == nil:
				p.record.Notifications = append(p.record.Notifications, &alerts.Notification{Receiver: r.record.Name, Due: true})
				a.changed(key)
			case t.Severity > n.Severity, t.Severity == trouble.Severity_CRITICAL && age(ctx, n.Delivered) >= remindAfter:
				n.Due = true
				a.changed(key)
			}
		}
	}
}

// isCovered reports whether the notification about a cause makes one about its consequence p unnecessary. cause can be nil. A critical
// consequence gets its own notification if it was found after the cause had been delivered as critical.
func (a *Alerter) isCovered(r *receiver, p, cause *problem) bool {
	t := p.record.Trouble
	if cause == nil || !isConsequence(t, cause.record.Trouble) || !a.wants(r, cause.record.Trouble) {
		return false
	}
	n := cause.notificationOf(r)
	return t.Severity < trouble.Severity_CRITICAL || n == nil || n.Due || n.Severity < trouble.Severity_CRITICAL || p.firstSeen <= n.Delivered
}

// addEvents makes new events due. It also remembers silenced ones, because the adapter reports each event many times, and all
// deployments for the history.
func (a *Alerter) addEvents(events []*trouble.Trouble) {
	if len(events) == 0 {
		return
	}
	known := map[string]bool{}
	for _, p := range a.problems.All() {
		if p.record.Event {
			known[p.record.Trouble.Key] = true
		}
	}
	for _, t := range events {
		if known[t.Key] {
			continue
		}
		at, wanted := max(int64(t.Since), 1), t.Kind == alerts.Deployments
		event := &alerts.Problem{Trouble: t, Name: t.Kind, Event: true, Started: at, Ended: at}
		for _, r := range a.receivers.All() {
			if slices.Contains(r.record.Events, t.Kind) && alerts.Within(t.Group, r.record.Group) && at >= r.record.Created {
				if wanted = true; !a.isSilenced(r, t) {
					event.Notifications = append(event.Notifications, &alerts.Notification{Receiver: r.record.Name, Due: true})
				}
			}
		}
		if known[t.Key] = true; wanted {
			key := a.storage.newKey("problem")
			a.problems.Set(key, &problem{record: event, confirmed: true})
			a.changed(key)
		}
	}
}
