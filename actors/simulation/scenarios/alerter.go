package scenarios

import (
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/alerter"
	"github.com/troupe-project/troupe/actors/framework/marathon"
	"github.com/troupe-project/troupe/actors/simulation"
	"github.com/troupe-project/troupe/actors/simulation/coordination"
	"github.com/troupe-project/troupe/messages/alerts"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/simulation"
	"github.com/troupe-project/troupe/messages/trouble"
)

// ProblemLister lists the problems of a cluster during one term of a master. Packages of actors can't import the real one,
// so `troupe simulate` provides it.
type ProblemLister interface {
	// Apply applies the master's changes of its view.
	Apply(*local.MasterViewChanged)
	// Find returns the current problems; nil if they are unknown.
	Find(*alerts.FindProblems) *alerts.ProblemsFound
}

// NewLister returns the lister for a new term of a master with this clock.
type NewLister func(now func() time.Time) ProblemLister

// addAlerter adds the kinds that the terms of a master need for notifications.
func (w *alertWorkload) addAlerter(kinds map[actors.Kind]actors.Spec, node func() *simulation.Node) {
	kinds[coordination.SenderKind] = actors.Spec{OnPanic: actors.EndProcess, New: func(actors.Message) actors.Actor {
		n := node()
		s := &sender{workload: w, lister: w.newLister(n.Now), began: n.World().Now(), connected: map[string]time.Time{}}
		w.senders[n] = s
		return s
	}}
}

// sender replaces the adapters of one term: the master's view and the alerter's sender. It also adds the receivers.
type sender struct {
	workload *alertWorkload
	lister   ProblemLister
	began    time.Time
	// connected contains the time since which agents and frameworks have been connected, by name.
	connected map[string]time.Time
	// reported is Marathon's last report of its problems.
	reported []*trouble.Trouble
	// listed is the last list of problems.
	listed []*trouble.Trouble
	// adding is the receiver in the last request to the alerter.
	adding *receiver
}

// Receive implements actors.Actor.
func (s *sender) Receive(ctx actors.Context, msg actors.Message) {
	w := s.workload
	switch msg := msg.(type) {
	case *local.Started:
		ctx.After(time.Second, &pb.WorkloadDue{}) // The term spawns the alerter after its adapter.
	case *pb.WorkloadDue:
		s.addReceiver(ctx)
	case *alerts.AlertsChanged:
		s.adding.exists = s.adding.exists || msg.Status == 0
		ctx.After(time.Second, &pb.WorkloadDue{})
	case *local.MasterViewChanged:
		s.lister.Apply(msg)
		s.noteFacts(msg)
	case *alerts.FindProblems:
		if found := s.lister.Find(msg); found != nil {
			s.listed = found.Troubles
			ctx.Reply(found)
		}
	case *alerts.SendMessage:
		ctx.Reply(&alerts.MessageSent{Id: msg.Id, Receiver: msg.Receiver.Name, Error: w.receive(msg)})
	}
}

// addReceiver adds the first receiver that no alerter has acknowledged.
func (s *sender) addReceiver(ctx actors.Context) {
	i := slices.IndexFunc(s.workload.receivers, func(r *receiver) bool { return !r.exists })
	if i < 0 {
		return
	}
	r := s.workload.receivers[i]
	s.adding = r
	ctx.Send(sibling(ctx, alerter.Kind), &alerts.AddReceiver{
		Receiver: &alerts.Receiver{Name: r.name, Type: alerts.Webhook, Group: r.group, Severity: trouble.Severity_WARNING}, Replace: true, Groups: []string{"/"},
	})
}

func (s *sender) noteFacts(changed *local.MasterViewChanged) {
	note := func(name string, isConnected bool) {
		if !isConnected {
			delete(s.connected, name)
		} else if s.connected[name].IsZero() {
			s.connected[name], s.workload.registered[name] = s.workload.cluster.World.Now(), true
		}
	}
	noteID := func(host, id string, isConnected bool) {
		w := s.workload
		if !slices.Contains(w.agentIDs[host], id) {
			w.agentIDs[host] = append(w.agentIDs[host], id)
		}
		if isConnected {
			w.currentID[host] = id
		}
	}
	for _, fact := range changed.Facts {
		if a := fact.GetAgent(); a != nil {
			note(a.Agent.GetHostname(), a.Connected)
			noteID(a.Agent.GetHostname(), a.Agent.GetId().GetValue(), a.Connected)
		} else if lost := fact.GetAgentForgotten(); lost != nil {
			note(lost.Hostname, false)
			noteID(lost.Hostname, lost.AgentId.GetValue(), false)
		} else if f := fact.GetFramework(); f != nil {
			note(f.Framework.GetName(), f.Connected)
			if f.Framework.GetName() == string(marathon.Kind) {
				s.reported = f.Troubles
			}
		}
	}
}

// hasCriticalReport reports whether Marathon's last report has a critical problem of an app. s can be nil.
func (s *sender) hasCriticalReport(app *subject) bool {
	return s != nil && slices.ContainsFunc(s.reported, func(t *trouble.Trouble) bool {
		return t.Severity == trouble.Severity_CRITICAL && len(t.Affected) > 0 && strings.HasSuffix(app.key, t.Affected[0])
	})
}
