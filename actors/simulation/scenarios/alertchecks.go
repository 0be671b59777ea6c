package scenarios

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors/simulation"
	"github.com/troupe-project/troupe/actors/simulation/coordination"
	"github.com/troupe-project/troupe/actors/simulation/internal/engine"
	"github.com/troupe-project/troupe/messages/alerts"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/trouble"
)

// The checks of alerts compare the messages that receivers get with the subjects. doc.go lists them.

const (
	// announceTime is how long a master can observe a problem before its alert must be firing. The time restarts with each term, when an
	// observer connects, and when the alert for the problem's cause ends. It pauses during all faults except stopped nodes.
	announceTime = 5 * time.Minute
	// recurrenceTime is the longest time for which the alerter waits whether a problem returns.
	recurrenceTime = time.Hour
	// rewriteTime is how long an agent may need to repeat a failed write.
	rewriteTime = time.Minute
)

type alertChecks struct {
	receivers []*receiver
	// senders contains the last term of each master.
	senders map[*simulation.Node]*sender
	// registered contains the names of the agents and frameworks that have ever been connected.
	registered map[string]bool
	// agentIDs contains all IDs that the agent of each host has had. currentID contains the ID with which each agent was last connected.
	agentIDs  map[string][]string
	currentID map[string]string
}

// receiver is the server behind a webhook.
type receiver struct {
	name, group string
	exists      bool
	// firing contains the time at which each open alert was first received, by key.
	firing map[string]time.Time
	// covered contains the last time at which the cause of a subject's problem had an alert.
	covered map[*subject]time.Time
}

func newReceiver(name, group string) *receiver {
	return &receiver{name: name, group: group, firing: map[string]time.Time{}, covered: map[*subject]time.Time{}}
}

func newAlertChecks() alertChecks {
	return alertChecks{
		receivers: []*receiver{newReceiver("admins", "/"), newReceiver("team", appGroup)},
		senders:   map[*simulation.Node]*sender{}, registered: map[string]bool{},
		agentIDs: map[string][]string{}, currentID: map[string]string{},
	}
}

func (w *alertWorkload) fail(check, format string, args ...any) {
	w.cluster.World.Fail(fmt.Errorf(check+": "+format, args...))
}

// failingDeliveries is the share of deliveries that report a failure during the storm. In half of these, the receiver gets the message
// anyway.
const failingDeliveries = 0.1

// receive delivers a message, and returns the error of the delivery.
func (w *alertWorkload) receive(message *alerts.SendMessage) (failure string) {
	if text := codec.AppendJSON(nil, message); strings.Contains(string(text), marker) {
		w.fail("output", "a message contains the output of a task or check, %q: %s", marker, text)
	}
	if !w.cluster.Storm.Over && w.dice.Float64() < failingDeliveries {
		if failure = "no response"; w.dice.Intn(2) == 0 {
			return failure
		}
	}
	r := w.receivers[slices.IndexFunc(w.receivers, func(r *receiver) bool { return r.name == message.Receiver.Name })]
	for _, p := range message.Problems {
		key := p.Trouble.Key
		if p.Ended != 0 {
			w.checkResolved(r, key)
			delete(r.firing, key)
		} else if r.firing[key].IsZero() {
			r.firing[key] = w.cluster.World.Now()
		}
	}
	return failure
}

// checkResolved fails if a subject has been broken ever since its alert was received, unless its agent can't report that.
func (w *alertWorkload) checkResolved(r *receiver, key string) {
	for _, s := range w.subjects {
		isConcealed := w.cluster.World.Now().Sub(s.diskFailed) < rewriteTime
		if s.key == key && !isConcealed && !s.brokenSince.IsZero() && s.brokenSince.Before(r.firing[key]) && s.isBroken() {
			w.fail("resolved", "%s is told that %q is resolved, but the problem has lasted since %s", r.name, key, s.brokenSince.Format(time.TimeOnly))
		}
	}
}

// checkAnnounced follows the subjects, and fails if a problem has been observable for announceTime without an alert.
func (w *alertWorkload) checkAnnounced() {
	now, term := w.cluster.World.Now(), w.term()
	for _, s := range w.subjects {
		if !s.isBroken() {
			s.brokenSince, s.observable = time.Time{}, 0
			continue
		}
		if s.brokenSince.IsZero() {
			s.brokenSince = now
		}
		if !term.hasObserved(s, now.Add(-watchInterval)) {
			s.observable = 0
		} else if !w.cluster.Storm.Disturbs() {
			s.observable += watchInterval
		}
		for _, r := range w.receivers {
			if s.observable == 0 || !r.exists || !alerts.Within(s.group, r.group) || !r.firing[s.key].IsZero() {
				continue
			}
			if r.knowsCause(s.key, term.listed) {
				r.covered[s] = now
			} else if min(s.observable, now.Sub(r.covered[s])) >= s.grace+announceTime {
				w.fail("announced", "%s has no alert for %q, although the problem has lasted since %s; the master lists %s",
					r.name, s.key, s.brokenSince.Format(time.TimeOnly), codec.AppendJSON(nil, &trouble.Troubles{Troubles: term.listed}))
			}
		}
	}
}

// term returns the sender of the leading master; nil if there is none.
func (w *alertWorkload) term() *sender {
	if n := w.cluster.Leader(); n != nil && n.Running() && !n.Frozen() && n.Actor(string(coordination.SenderKind)) != nil {
		return w.senders[n]
	}
	return nil
}

// hasObserved reports whether the term and the connections of a subject's observers have lasted since a time. s can be nil.
func (s *sender) hasObserved(subject *subject, since time.Time) bool {
	if s == nil {
		return false
	}
	if subject.observers != nil {
		for _, name := range subject.observers() {
			if connected := s.connected[name]; name != "" && (connected.IsZero() || connected.After(since)) {
				return false
			}
		}
	}
	return !s.began.After(since)
}

// knowsCause reports whether an alert is firing for the cause of a problem.
func (r *receiver) knowsCause(key string, listed []*trouble.Trouble) bool {
	return slices.ContainsFunc(listed, func(t *trouble.Trouble) bool { return t.Key == key && !r.firing[t.Cause].IsZero() })
}

// isAbandoned reports whether a key is that of an agent which was killed before it had stored its ID. This problem lasts until an
// operator marks the agent as gone.
func (w *alertWorkload) isAbandoned(key string) bool {
	return slices.ContainsFunc(w.cluster.Agents, func(h *engine.AgentHost) bool {
		id := strings.TrimPrefix(key, "agent ")
		return slices.Contains(w.agentIDs[h.Hostname], id) && w.currentID[h.Hostname] != id
	})
}

// Check fails if an alert is still firing. It first waits up to recurrenceTime, because the alerter
// resolves recurring problems late.
func (w *alertWorkload) Check(wait func(time.Duration) error) error {
	for _, r := range w.receivers {
		remaining := func() []string { return slices.DeleteFunc(slices.Sorted(maps.Keys(r.firing)), w.isAbandoned) }
		for len(remaining()) > 0 && w.cluster.World.Elapsed() < w.cluster.Options.Storm+w.cluster.Options.Calm+recurrenceTime {
			if err := wait(time.Minute); err != nil {
				return err
			}
		}
		if len(remaining()) > 0 {
			return fmt.Errorf("ended: %v after the last fault, %s still has the alerts %q", w.cluster.Options.Calm+recurrenceTime, r.name, remaining())
		}
	}
	return nil
}
