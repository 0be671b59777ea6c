// Package membership connects a scheduler with the network "troupe": it asks the master which agents accept tasks on
// the network, and publishes the scheduler's services.
//
// The scheduler passes its messages to Receive, calls Subscribed after each subscription, and ends each turn with Send.
// Requests start with the first call of Accepts or Publish.
package membership

import (
	"cmp"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/wire"
)

const (
	// Pauses between requests without changes: while the list of agents is changing, while the scheduler uses it, and
	// otherwise.
	shortPause = 200 * time.Millisecond
	longPause  = 2 * time.Second
	idlePause  = 15 * time.Second
	// responseTimeout ends the wait for a lost response.
	responseTimeout = 5 * time.Second
)

// Link is part of a scheduler's state. The zero value sends nothing.
type Link struct {
	joined bool
	// answered, disabled, refusal, addressRange and agents are the master's last answer.
	answered, disabled bool
	refusal            string
	addressRange       string
	agents             map[string]bool
	agentsVersion      string

	// publishes means that the scheduler has services. complete means that the master has them, except the unsent ones.
	publishes, complete bool
	services            routing.Table
	unsent              routing.Pending

	// watched contains the arguments of Watch, and silent the master's last answer. Both are replaced, never modified.
	watched, silent map[string]*wire.AgentList
	// unasked means that watched has changed since the last request.
	unasked bool

	sequence uint64
	timer    actors.Timer
	// waiting means that a response is outstanding, and failed that the last request had no effect.
	waiting, failed bool
	// haste is the number of further requests that follow after a short pause.
	haste int
	// used means that Accepts was called since the last response, and rejected that it has returned false since the list
	// has changed: a task may be waiting for the next change. idle means that the timer has idlePause.
	used, rejected, idle bool
}

// Enabled reports whether the master has answered that the cluster provides the network.
func (l *Link) Enabled() bool { return l.answered && !l.disabled }

// Range returns the range of the network; empty if it is unknown.
func (l *Link) Range() string { return l.addressRange }

// Refusal returns why the master doesn't let the scheduler use the network; empty if it does.
func (l *Link) Refusal() string { return l.refusal }

// Accepts reports whether a task for the network can be launched on an agent. Without the network, the name belongs to
// a CNI network, which any agent may have.
func (l *Link) Accepts(agentID string) bool {
	accepts := l.answered && (l.disabled || l.agents[agentID])
	l.joined, l.used, l.rejected = true, true, l.rejected || !accepts
	return accepts
}

// Services returns the published services and endpoints. Only Publish may change them.
func (l *Link) Services() *routing.Table { return &l.services }

// Publish changes services and endpoints.
func (l *Link) Publish(change *routing.Change) {
	l.joined, l.publishes = true, true
	l.unsent.Add(change, l.services.Apply(change))
}

// Subscribed repeats the request, since the master may be a new one.
func (l *Link) Subscribed(s *framework.Session) {
	if l.joined {
		s.Cancel(l.timer)
		l.timer, l.waiting, l.complete = 0, false, false
	}
}

// Receive handles the link's messages and ignores others. It reports whether waiting tasks may have become possible.
func (l *Link) Receive(s *framework.Session, msg actors.Message) (changed bool) {
	switch msg := msg.(type) {
	case *local.JoinNetworkDue:
		l.timer, l.waiting = 0, false
	case *wire.NetworkJoined:
		if !l.waiting || msg.Sequence != l.sequence {
			return false
		}
		changed = msg.Error == "" && l.record(msg)
		l.waiting, l.failed = false, msg.Error != "" || msg.Disabled || msg.Refusal != "" || msg.NeedsServices
		l.complete = l.complete && !l.failed
		pause := longPause
		if l.haste > 0 {
			l.haste, pause = l.haste-1, shortPause
		} else if len(l.watched) > 0 {
			pause = watchPause
		} else if !l.used && !l.rejected && !l.failed {
			pause = idlePause
		}
		l.used, l.rejected, l.idle = false, l.rejected && !changed, pause == idlePause
		s.Cancel(l.timer)
		l.timer = s.After(pause, &local.JoinNetworkDue{})
	}
	return changed
}

func (l *Link) record(msg *wire.NetworkJoined) (changed bool) {
	changed = !l.answered || l.disabled != msg.Disabled || l.agentsVersion != msg.AgentsVersion
	if !l.answered || l.agentsVersion != msg.AgentsVersion || msg.NeedsServices && msg.Range != "" {
		l.haste = 5 // The master is storing the first blocks, or agents are returning after a failover.
	}
	l.silent = msg.Silent
	l.answered, l.disabled, l.refusal, l.addressRange = true, msg.Disabled, msg.Refusal, cmp.Or(msg.Range, l.addressRange)
	if l.agentsVersion != msg.AgentsVersion {
		l.agentsVersion, l.agents = msg.AgentsVersion, map[string]bool{}
		for _, id := range msg.Agents {
			l.agents[id] = true
		}
	}
	return changed
}

// Send sends a request if services have changed, the pause is over, or the list of agents is needed again. Only one
// request is outstanding, so changes are combined while the master is busy.
func (l *Link) Send(s *framework.Session) {
	urgent := l.publishes && !l.failed && (!l.complete || !l.unsent.IsEmpty()) || l.idle && l.used || l.unasked
	if !l.joined || l.waiting || l.timer != 0 && !urgent {
		return
	}
	l.sequence++
	request := &wire.JoinNetwork{Sequence: l.sequence, AgentsVersion: l.agentsVersion, Watched: l.watched}
	l.unasked = false
	if l.publishes {
		if !l.complete {
			l.unsent.Add(&routing.Change{AllServices: true}, routing.Touched{})
		}
		request.Services, l.complete = l.unsent.Take(&l.services), true
	}
	s.JoinNetwork(request)
	s.Cancel(l.timer)
	l.waiting, l.timer = true, s.After(responseTimeout, &local.JoinNetworkDue{})
}
