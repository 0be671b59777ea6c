package alerter

import (
	"cmp"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/alerts"
	"github.com/troupe-project/troupe/messages/backoff"
	"github.com/troupe-project/troupe/messages/trouble"
)

const (
	// gatherTime is how long a message waits for further problems.
	gatherTime = checkInterval
	// A receiver gets up to burst messages without a delay, and then one per messageInterval.
	burst           = 5
	messageInterval = time.Minute

	// leaseTime is how long after the start of a write the alerter may send problems. A master that was suspended may have a successor,
	// which needs at least this time to resolve a problem or to announce it again.
	leaseTime = 30 * time.Second

	heartbeatInterval = time.Minute
	// maxRetryDelay limits the exponential backoff.
	maxRetryDelay = time.Minute
	// deliveryTimeout is longer than the adapter's timeout. It only expires if the adapter's response is lost.
	deliveryTimeout = 2 * time.Minute
	// manyFailures is the number of consecutive failures from which a receiver counts as failing.
	manyFailures = 3
)

// delivery is a message that the adapter is sending.
type delivery struct {
	id       string
	deadline time.Duration
	items    []deliveredItem
}

// deliveredItem is the state of a problem in a message. The problem can change before the receiver responds.
type deliveredItem struct {
	key      string
	severity trouble.Severity
	ended    bool
}

// dueProblems returns the keys of the problems that wait for a receiver. A silence doesn't delay a resolution.
func (a *Alerter) dueProblems(r *receiver) (keys []string) {
	for key, p := range a.problems.All() {
		if p.notificationOf(r).GetDue() && !(p.isOpen() && a.isSilenced(r, p.record.Trouble)) {
			keys = append(keys, key)
		}
	}
	return keys
}

// deliver starts the messages and heartbeats whose time has come. A master that can't list its problems sends none.
func (a *Alerter) deliver(ctx actors.Context) {
	if a.checked == 0 || a.uptime-a.checked > maxStep {
		return
	}
	for key, r := range a.receivers.All() {
		if r.sending != nil && a.uptime < r.sending.deadline || a.uptime < r.notBefore {
			continue
		}
		if r.record.Type == alerts.Heartbeat {
			if a.blockingReceiver(r) == "" {
				r.notBefore = a.uptime + heartbeatInterval
				a.send(ctx, r, nil)
			}
			continue
		}
		switch due := a.dueProblems(r); {
		case len(due) == 0:
			r.gathering, r.failures = false, 0
		case !r.gathering:
			r.gathering, r.notBefore = true, max(a.uptime+gatherTime, r.budgetUsed-(burst-1)*messageInterval)
		case ctx.Now().Sub(a.storage.writeStarted).Abs() >= leaseTime: // Timers don't measure a suspension.
			a.changed(key) // The write renews the lease, or fails if this master was replaced.
		default:
			a.send(ctx, r, due)
		}
	}
}

// blockingReceiver returns the name of a failing receiver for which a critical problem waits. The receiver of a limited
// user can't stop the heartbeat of the cluster's admins.
func (a *Alerter) blockingReceiver(heartbeat *receiver) string {
	for _, r := range a.receivers.All() {
		if !r.isFailing() || !alerts.Within(r.record.Group, heartbeat.record.Group) || r.record.Confined && !heartbeat.record.Confined {
			continue
		}
		for _, key := range a.dueProblems(r) {
			if p := a.problems.Get(key); p.record.Trouble.Severity == trouble.Severity_CRITICAL && (p.isOpen() || p.notificationOf(r).Delivered == 0) {
				return r.record.Name
			}
		}
	}
	return ""
}

func (a *Alerter) send(ctx actors.Context, r *receiver, due []string) {
	r.sending = &delivery{id: ctx.NewID(), deadline: a.uptime + deliveryTimeout}
	message := &alerts.SendMessage{Id: r.sending.id, Receiver: proto.CloneOf(r.record)}
	causes := map[string]bool{}
	for _, key := range due {
		p := a.problems.Get(key)
		r.sending.items = append(r.sending.items, deliveredItem{key, p.record.Trouble.Severity, !p.isOpen()})
		message.Problems = append(message.Problems, p.copyWith(p.notificationOf(r)))
		if p.isOpen() {
			causes[p.record.Trouble.Key] = true
		}
	}
	for _, p := range a.problems.All() {
		switch t, n := p.record.Trouble, p.notificationOf(r); {
		case !p.isOpen() || n.GetDue():
		case n != nil:
			message.Ongoing = append(message.Ongoing, p.copyWith(n))
		case p.present && causes[t.Cause] && a.wants(r, t):
			message.Consequences = append(message.Consequences, t)
		}
	}
	ctx.Send(a.sender, message)
}

// copyWith returns a copy for a message, with at most one notification. Troubles are never modified.
func (p *problem) copyWith(n *alerts.Notification) *alerts.Problem {
	copied := &alerts.Problem{Trouble: p.record.Trouble, Started: p.record.Started, Ended: p.record.Ended, Name: p.record.Name, Event: p.record.Event}
	if n != nil {
		copied.Notifications = []*alerts.Notification{proto.CloneOf(n)}
	}
	return copied
}

func (a *Alerter) messageSent(ctx actors.Context, sent *alerts.MessageSent) {
	key := receiverKey(sent.Receiver)
	r := a.receivers.Get(key)
	if r != nil && sent.Test && r.record.Rejected != "" {
		r.record.Rejected = ""
		a.changed(key)
		a.store(ctx)
	}
	if r == nil || r.sending == nil || r.sending.id != sent.Id {
		return
	}
	items, now, failed := r.sending.items, ctx.Now().Unix(), r.record.FailingSince != 0
	r.sending = nil
	if sent.Error != "" {
		ctx.Log().Warn().Str("receiver", sent.Receiver).Str("error", sent.Error).Msg("failed to send a notification")
		r.failures++
		r.notBefore = a.uptime + backoff.Nth(r.failures, checkInterval, maxRetryDelay)
		r.record.FailingSince, r.record.Error = cmp.Or(r.record.FailingSince, now), sent.Error
		if !failed {
			a.changed(key)
		}
		a.store(ctx)
		return
	}
	r.failures, r.gathering, r.budgetUsed = 0, false, max(r.budgetUsed, a.uptime)+messageInterval
	r.record.Delivered, r.record.FailingSince, r.record.Error, r.record.Rejected = now, 0, "", sent.Rejected
	if failed || len(items) > 0 { // Heartbeats cause no writes.
		a.changed(key)
	}
	for _, item := range items {
		a.markDelivered(r, item, now)
	}
	a.store(ctx)
}

func (a *Alerter) markDelivered(r *receiver, item deliveredItem, now int64) {
	p := a.problems.Get(item.key)
	if p == nil {
		return
	}
	if n := p.notificationOf(r); n != nil && !item.ended {
		n.Due, n.Delivered, n.Severity = !p.isOpen(), now, max(n.Severity, item.severity)
	} else {
		p.removeNotification(r)
	}
	a.changed(item.key)
}
