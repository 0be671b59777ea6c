package alerter

import (
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/alerts"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/trouble"
	"github.com/troupe-project/troupe/messages/trouble/kinds"
)

// receiver is a stored receiver with the state of its deliveries. Its times are values of Alerter.uptime.
type receiver struct {
	record  *alerts.Receiver
	sending *delivery
	// gathering means that problems are due, and that they are sent at notBefore.
	gathering bool
	notBefore time.Duration
	// budgetUsed advances by messageInterval with each message.
	budgetUsed time.Duration
	failures   int
}

func (r *receiver) isFailing() bool { return r.failures >= manyFailures }

// troubleKey begins the key of the problem that this receiver fails.
func (r *receiver) troubleKey() string { return "receiver " + r.record.Name + ": " }

func (r *receiver) belongsTo(groups []string) bool {
	return slices.ContainsFunc(groups, func(group string) bool { return alerts.Within(r.record.Group, group) })
}

func (a *Alerter) addReceiver(ctx actors.Context, add *alerts.AddReceiver) *alerts.AlertsChanged {
	r := &receiver{record: proto.CloneOf(add.Receiver)}
	name, key := r.record.Name, receiverKey(r.record.Name)
	former := a.receivers.Get(key)
	switch {
	case former != nil && !former.belongsTo(add.Groups):
		return refuse(statusConflict, "the name %s is taken; choose another one", name)
	case former != nil && !add.Replace:
		return refuse(statusConflict, "the receiver %s already exists; change it with `troupe alert add --replace`", name)
	}
	for _, limit := range add.Limits {
		count := uint32(0)
		for _, other := range a.receivers.All() {
			if other != former && other.record.Confined == r.record.Confined && alerts.Within(other.record.Group, limit.Group) {
				count++
			}
		}
		if count >= limit.Count {
			return refuse(statusConflict, "the group %s can have %d receivers; remove one with `troupe alert delete`", limit.Group, limit.Count)
		}
	}
	changed := &alerts.AlertsChanged{}
	if former != nil {
		changed.UnusedSecret = former.record.Secret
		a.forget(r, func(p *problem) bool {
			return r.record.Type == alerts.Heartbeat || !alerts.Within(p.record.Trouble.Group, r.record.Group)
		})
	}
	r.record.Created, r.record.OwnGroupKey = ctx.Now().Unix(), former == nil || former.record.OwnGroupKey
	a.receivers.Set(key, r)
	a.changed(key)
	return changed
}

func (a *Alerter) deleteReceiver(request *alerts.DeleteReceiver) *alerts.AlertsChanged {
	key := receiverKey(request.Name)
	r := a.receivers.Get(key)
	if r == nil || !r.belongsTo(request.Groups) {
		return refuse(statusNotFound, "there is no receiver %q in the groups that you administer; see `troupe alert list`", request.Name)
	}
	a.forget(r, func(*problem) bool { return true })
	a.receivers.Delete(key)
	a.changed(key)
	return &alerts.AlertsChanged{UnusedSecret: r.record.Secret}
}

// forget removes the receiver's notifications from the selected problems.
func (a *Alerter) forget(r *receiver, selected func(*problem) bool) {
	for key, p := range a.problems.All() {
		if p.notificationOf(r) != nil && selected(p) {
			p.removeNotification(r)
			a.changed(key)
		}
	}
}

func (a *Alerter) failingReceivers() (found []*trouble.Trouble) {
	for _, r := range a.receivers.All() {
		add := func(t *trouble.Trouble) {
			t.Step = reason.Do(reason.TestReceiver, r.record.Name)
			if r.record.Group != "/" {
				t.Group = r.record.Group
			}
			found = append(found, t)
		}
		if r.isFailing() {
			add(&trouble.Trouble{
				Kind: "receiver_failing", Key: r.troubleKey(), Since: float64(r.record.FailingSince),
				Text: "notifications to " + r.record.Name + " fail: " + r.record.Error,
			})
		}
		if r.record.Rejected != "" { // The key differs from troubleKey, because the remaining addresses must be notified.
			add(&trouble.Trouble{
				Kind: "address_rejected", Key: "addresses of receiver " + r.record.Name + ": ",
				Text: "notifications to " + r.record.Name + " don't reach all addresses: " + r.record.Rejected,
			})
		}
	}
	return kinds.Complete(found)
}

func (a *Alerter) list(ctx actors.Context, request *alerts.ListAlerts) {
	if !a.storage.loaded {
		ctx.Reply(&alerts.AlertsListed{Error: calls.NotLoaded})
		return
	}
	listed := &alerts.AlertsListed{}
	for _, r := range a.receivers.All() {
		shown := proto.CloneOf(r.record)
		shown.Waiting = uint32(len(a.dueProblems(r)))
		if shown.Type == alerts.Heartbeat {
			shown.PausedBy = a.blockingReceiver(r)
		}
		listed.Receivers = append(listed.Receivers, shown)
	}
	slices.SortFunc(listed.Receivers, func(a, b *alerts.Receiver) int { return strings.Compare(a.Name, b.Name) })
	for _, silence := range a.silences.All() {
		listed.Silences = append(listed.Silences, silence) // Silences are never modified.
	}
	for _, p := range a.problems.All() {
		isProblem := p.confirmed && !p.record.Event
		if request.History && isProblem || request.Deployments && p.isDeployment() {
			listed.Problems = append(listed.Problems, p.copyWith(nil))
		}
	}
	slices.Reverse(listed.Problems)
	ctx.Reply(listed)
}
