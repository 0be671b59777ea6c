package marathon

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/placement"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appstate"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/routing"
)

// This file explains why tasks aren't launched, and predicts that for the updates in a plan.

// waitingDemand returns the first demand of an app with missing tasks; nil if there is none.
func (m *Marathon) waitingDemand(a *app) *demand {
	demands := slices.Concat([]*demand{a.queue, a.canaries}, a.former)
	if d := m.locks[a.id()]; d != nil && d.releases[a.id()] != nil {
		demands = append(demands, d.releases[a.id()].request)
	}
	return ordered.First(demands, func(q *demand) bool { return q != nil && q.missing > 0 })
}

// explainWait adds why the tasks of a demand aren't launched.
func (d *diagnosis) explainWait(q *demand) {
	if left := q.until.Sub(d.s.Now()); q.paused && left > 0 {
		text := fmt.Sprintf("its instances fail, so the next one is delayed for %v", left.Truncate(time.Second)+time.Second)
		d.block(appstate.Delay, text).Advise("A change of the app ends the delay.").Until = q.until.UTC().Format(time.RFC3339)
		return
	}
	if problem, _ := d.volumeProblem(q); problem != "" {
		d.explainVolume(problem, true)
		return
	}
	q = q.representative()
	blocker := d.blockingInstance(q)
	if blocker != nil {
		blocker.Text += ", and its upgradeStrategy stops none before a new one is ready"
		d.reasons = append(d.reasons, blocker.Advise(blocker.Advice+", and replace the deployment with `troupe app update --force` or `troupe apply --force`."))
	}
	if q.offers.Processed == 0 && q.coverage() == nil { // An app with everyAgent counts only the offers of agents without an instance.
		d.block("no_offers", "Marathon has received no offers for it").
			Then("Explain the framework", reason.Explain, cmp.Or(d.config.Name, "marathon"))
	}
	for _, one := range q.offers.Reasons(d.id) {
		if blocker != nil { // More resources are not the remedy.
			one.Advice, one.Next = "", nil
		}
		d.reasons = append(d.reasons, one)
	}
}

// allowedHosts returns the hosts that the constraints and volumes of a definition allow; nil if they allow all. Of the hosts whose agents
// aren't registered, it lists those that a constraint or a volume names.
func (m *Marathon) allowedHosts(def *pb.App) *pb.AllowedHosts {
	for _, name := range definition.VolumeNames(def) {
		if g := m.volumes.Catalog().Current(name); g.GetHost() != "" {
			return &pb.AllowedHosts{Names: []string{g.Host}}
		}
	}
	constraints := selecting(def)
	if len(constraints) == 0 {
		return nil
	}
	allowed := &pb.AllowedHosts{}
	for _, c := range constraints {
		if c.Pattern == nil && strings.TrimPrefix(c.Field, "@") == "hostname" {
			allowed.Names = append(allowed.Names, c.Value)
		}
	}
	for _, host := range m.volumes.Catalog().Hosts() {
		if placement.AllowedBy(constraints, placement.LocationOfHost(host), nil, 1) {
			allowed.Names = append(allowed.Names, routing.HostName(host.Attributes, host.Host))
		}
	}
	return allowed
}

// selecting returns the constraints of a definition that don't depend on its instances.
func selecting(def *pb.App) []definition.Constraint {
	return slices.DeleteFunc(slices.Clone(definition.ConstraintsOf(def)), func(c definition.Constraint) bool { return !c.SelectsAgents() })
}

// By default, an update starts a new instance before it stops an old one. It waits permanently if the new instance fits only in the place
// of an old one.

// keepsOldInstances reports whether an update to a definition stops no instance before a new one is ready.
func keepsOldInstances(def *pb.App, byOperation bool) bool {
	wanted := int(def.GetInstances())
	return !def.GetEveryAgent() && !definition.HasMembers(def) && wanted > 0 && limitsOf(def, wanted, byOperation).Minimum >= wanted
}

// blockingInstance returns the old instance for whose place a demand waits; nil if there is none.
func (d *diagnosis) blockingInstance(q *demand) *reason.Reason {
	def := q.definition()
	if q != d.a.queue || !d.isDeploying(d.id) || !keepsOldInstances(def, d.a.record.GetByOperation()) {
		return nil
	}
	for _, i := range d.a.instances {
		// An agent without free resources isn't offered.
		room, why := q.offers.LastRoom(i.agent.id.GetValue())
		isFull := why.Lacks() != "" || why == placement.Suits && d.s.Now().Sub(q.since) > usualWait
		if !isFull || !i.stale(def) {
			continue
		}
		if blocker := d.neededPlace(i, def, room); blocker != nil {
			return blocker
		}
	}
	return nil
}

// neededPlace returns a reason if an instance with the next definition fits on the agent of an old one only after that has stopped. room
// contains the agent's free resources.
func (m *Marathon) neededPlace(old *instance, next *pb.App, room resources.Resources) *reason.Reason {
	if !old.runs() || old.record.GetKilling() || old.definition() == nil {
		return nil
	}
	needed := m.placer.Contested(next, old.definition(), old.ports, room)
	if needed == "" || !placement.AllowedBy(selecting(next), old.agent.Location, nil, 1) {
		return nil
	}
	text := fmt.Sprintf("the new instance needs %s of the old instance %s on %s", needed, old.taskID, old.hostLabel())
	return reason.Blocker("old_instance", old.app.id(), text).OfTask(old.taskID).
		Advise("To stop the old instance first, set upgradeStrategy: {minimumHealthCapacity: 0}")
}

// prediction is a request that waits for the master's report of the free resources.
type prediction struct {
	from        actors.PID
	definitions []*pb.App
	report      uint64
}

func (m *Marathon) findBlockedUpdates(s *framework.Session, msg *pb.FindBlockedUpdates) {
	definitions := slices.DeleteFunc(slices.Clone(msg.Definitions), func(def *pb.App) bool { return !keepsOldInstances(def, true) })
	switch {
	case len(definitions) == 0:
		s.Reply(&pb.BlockedUpdatesFound{})
	case !m.connected || len(m.predictions) >= maxPredictions:
		s.Reply(refusal.Unavailable("The master hasn't reported its free resources"))
	default:
		m.predictions = append(m.predictions, prediction{s.Sender(), definitions, m.volumes.AskForRoom()})
	}
}

// maxPredictions limits the requests that wait for a master that doesn't respond.
const maxPredictions = 100

// answerPredictions responds to the requests whose report has arrived.
func (m *Marathon) answerPredictions() {
	for ; len(m.predictions) > 0 && m.volumes.HasReported(m.predictions[0].report); m.predictions = m.predictions[1:] {
		found := &pb.BlockedUpdatesFound{}
		for _, next := range m.predictions[0].definitions {
			if update := m.blockedUpdate(next); update != nil {
				found.Updates = append(found.Updates, update)
			}
		}
		m.journal.Send(m.predictions[0].from, found)
	}
}

// blockedUpdate returns nil unless the first instance with the next definition fits only in the place of an old one.
func (m *Marathon) blockedUpdate(next *pb.App) *pb.BlockedUpdate {
	a, update := m.apps.Get(next.GetId()), &pb.BlockedUpdate{Cpus: -1}
	if a == nil {
		return nil
	}
	need, constraints := m.placer.NeedsOf(next), selecting(next)
	otherNeeds := need.Filter(func(r *resources.Resource) bool { return r.Name() != "cpus" })
	agentID, isPinned := m.volumeAgent(next)
	for _, host := range m.volumes.Catalog().Hosts() {
		isAllowed := placement.AllowedBy(constraints, placement.LocationOfHost(host), nil, 1) && (!isPinned || agentID == host.AgentId)
		if len(host.Room) == 0 || !isAllowed {
			continue
		}
		room, hasPorts := m.placer.Usable(next, resources.New(host.Room...)), true
		for _, i := range a.instances {
			if i.agent.id.GetValue() != host.AgentId {
				continue
			}
			if hasPorts = hasPorts && placement.SharedPort(next, i.ports) == 0; update.Reason == nil {
				update.Reason = m.neededPlace(i, next, room)
			}
		}
		if hasPorts && placement.Lacking(need, room) == placement.Suits {
			return nil
		} else if hasPorts && placement.Lacking(otherNeeds, room) == placement.Suits {
			update.Cpus = max(update.Cpus, room.CPUs().Float())
		}
	}
	if update.Reason == nil {
		return nil
	}
	return update
}
