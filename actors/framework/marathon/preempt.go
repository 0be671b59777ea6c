package marathon

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/placement"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

// Offers go to apps with higher priorities first (role.go). If an instance still finds no room, Marathon claims an agent
// for it, and stops instances with lower priorities there (placement.Preemption). The master knows nothing of this, and may offer
// the room to another framework. Claims are not stored: after a failover, the order of the queue has the same effect.

// preemption is the state for priorities. It is empty while all apps have the default.
type preemption struct {
	apps   ordered.Map[string, bool]       // IDs of apps with a priority other than 0
	claims ordered.Map[string, *roomClaim] // by agent ID
	// watching: a timer is running, and spare has been recorded since that time.
	watching bool
	since    time.Time
	spare    ordered.Map[string, spareRoom] // by agent ID
}

// spareRoom contains what was left of the last offer of an agent.
type spareRoom struct {
	offer *mesos.Offer
	room  resources.Resources
	at    time.Time
}

// roomClaim keeps an agent free for an instance.
type roomClaim struct {
	placement.Location
	demand  *demand
	victims []string  // IDs of their tasks
	freed   time.Time // when the victims had stopped; zero before
	used    bool      // The instance was launched, or is not needed any more.
}

// attempts is the history of a demand's claims.
type attempts struct {
	next time.Time // earliest time of the next search for victims
	// successes counts the used claims since the last failure. An app can have that many additional claims, so that it
	// stops few victims if it can't use the room, for example because of a quota.
	successes int
	failedOn  string // host of the claim whose failure has set next
	noVictims bool   // The last search has found no agent.
}

// recentAttempts returns the attempts of a demand unless they belong to an earlier wait.
func (d *demand) recentAttempts() attempts {
	if d.attempts.next.Before(d.since) {
		return attempts{}
	}
	return d.attempts
}

// priority returns the priority of all instances of an app. A change applies at once.
func (a *app) priority() int32 { return a.definition().GetPriority() }

func (m *Marathon) followPriority(a *app) {
	if a.priority() != 0 {
		m.preemption.apps.Set(a.id(), true)
	} else {
		m.preemption.apps.Delete(a.id())
	}
}

// watchPriorities schedules the next check while an app may have to preempt.
func (m *Marathon) watchPriorities(s *framework.Session) {
	if p := &m.preemption; !p.watching && p.apps.Len() > 0 && m.hasClaimants() {
		p.watching, p.since = true, s.Now()
		s.After(definition.PreemptionInterval, &pb.PreemptionDue{})
	}
}

func (m *Marathon) hasClaimants() bool { return m.hasWaitingApps() || m.waitingExtras() != nil }

func (p *preemption) recordSpare(s *framework.Session, one *placement.Offer) {
	if p.watching {
		p.spare.Set(one.Offer.GetAgentId().GetValue(), spareRoom{one.Offer, one.Room, s.Now()})
	}
}

// isClaimed reports whether a claim of another app keeps a demand off an agent.
func (m *Marathon) isClaimed(agent string, d *demand) bool {
	c := m.preemption.claims.Get(agent)
	if c == nil || c.demand.appID() == d.appID() {
		return false
	}
	claimant := c.demand.priority()
	return d.priority() < claimant || d.priority() == claimant && !c.used
}

// useClaim records a launch on an agent. Only the claimant and apps with higher priorities can launch on a claimed one.
func (m *Marathon) useClaim(agent string, d *demand) {
	if c := m.preemption.claims.Get(agent); c != nil && !c.used {
		c.used = true
		d.attempts.successes++
	}
}

func (m *Marathon) preemptionDue(s *framework.Session) {
	p, delay := &m.preemption, definition.PreemptionInterval
	if !m.connected { // The lack of offers means nothing, and victims can't be stopped.
		p.since, p.claims = s.Now(), ordered.Map[string, *roomClaim]{}
	}
	m.reviewClaims(s)
	if p.claims.Len() == 0 && (p.apps.Len() == 0 || !m.hasClaimants()) {
		*p = preemption{apps: p.apps}
		return
	}
	for id, spare := range p.spare.All() {
		if s.Now().Sub(spare.at) > definition.PreemptAfter+m.config.Refuse { // It would have been offered again.
			p.spare.Delete(id)
		}
	}
	if d, others := m.nextClaimant(s); d != nil {
		m.preemptFor(s, d)
		if others {
			delay = definition.SearchInterval
		}
	}
	s.After(delay, &pb.PreemptionDue{})
}

// reviewClaims ends the claims that have expired.
func (m *Marathon) reviewClaims(s *framework.Session) {
	for agent, c := range m.preemption.claims.All() {
		d := c.demand
		if d.purpose == forInstances && d.app.definition() == nil {
			m.preemption.claims.Delete(agent)
			continue
		}
		c.used = c.used || d.missing == 0
		c.victims = slices.DeleteFunc(c.victims, func(id string) bool {
			return m.instances[id] == nil || m.instances[id].state == mesos.TaskState_TASK_UNREACHABLE
		})
		if len(c.victims) == 0 && c.freed.IsZero() {
			c.freed = s.Now()
		}
		if c.freed.IsZero() || s.Now().Sub(c.freed).Abs() < definition.ClaimTime {
			continue
		}
		m.preemption.claims.Delete(agent)
		for _, r := range m.roles.All() {
			r.more = r.more || r.waiting.Len()+r.extras.Len() > 0 // The agent was declined for the waiting apps.
		}
		if !c.used && d.ready() {
			d.attempts = attempts{next: s.Now().Add(definition.PauseAfterFailure), failedOn: c.Host}
			m.count("preemptions.failed.counter")
			s.Log().Warn().Str("app", d.appID()).Str("host", c.Host).Msg("the resources of preempted instances were not offered")
		}
	}
}

// nextClaimant returns the demand with the highest priority among those that have waited long enough; nil if there is
// none. Among equals, it is the one whose last search is oldest.
func (m *Marathon) nextClaimant(s *framework.Session) (next *demand, others bool) {
	now, lowest := s.Now(), int32(0)
	if now.Sub(m.preemption.since) < definition.PreemptAfter {
		return nil, false
	}
	for id := range m.preemption.apps.All() {
		lowest = min(lowest, m.apps.Get(id).priority())
	}
	waiting := m.waitingExtras()
	for r := range m.roles.Values() {
		for id := range r.waiting.All() {
			waiting = append(waiting, m.apps.Get(id).demands()...)
		}
	}
	for _, d := range waiting {
		// An app that has just launched an instance may find room for more.
		if d.priority() <= lowest || now.Before(d.attempts.next) || now.Sub(d.offers.LastUsed) < definition.PreemptionInterval ||
			now.Sub(d.since) < definition.PreemptAfter || now.Sub(d.until) < definition.PreemptAfter || d.purpose == forInstances && d.app.preemptedInVain(now) {
			continue
		}
		others = next != nil
		if next == nil || d.priority() > next.priority() || d.priority() == next.priority() && d.attempts.next.Before(next.attempts.next) {
			next = d
		}
	}
	return next, others
}

// preemptedInVain reports whether an app has recently preempted an instance, and its own instances have failed since.
func (a *app) preemptedInVain(now time.Time) bool {
	last := a.record.GetLastPreemption()
	at := parseMoment(last.GetTimestamp())
	return last != nil && last.GetAppId() == a.id() && now.Sub(at.time()).Abs() < definition.PauseAfterFailure &&
		a.record.LastFailure.GetVersion() == a.current().GetVersion() && parseMoment(a.record.LastFailure.GetTimestamp()) >= at
}

// preemptFor claims agents for the waiting tasks of a demand.
func (m *Marathon) preemptFor(s *framework.Session, d *demand) {
	var claimed []placement.Location
	for _, c := range m.preemption.claims.All() {
		if c.demand == d && !c.used {
			claimed = append(claimed, c.Location)
		}
	}
	d.attempts = attempts{next: s.Now().Add(definition.PreemptionInterval), successes: d.recentAttempts().successes}
	wanted := min(d.missing-d.awaiting(), 1+d.attempts.successes, definition.MaxClaims) - len(claimed)
	if wanted <= 0 {
		return
	}
	chosen := m.chooseVictims(s, d, claimed, wanted)
	if len(chosen) == 0 && len(claimed) == 0 {
		d.attempts.next, d.attempts.noVictims = s.Now().Add(definition.PreemptAfter), true
	}
	for _, on := range chosen {
		victims := on.Victims()
		if len(victims) == 0 {
			continue // Instances that are already stopping make enough room.
		}
		c := &roomClaim{Location: on.At, demand: d, victims: victims}
		m.preemption.claims.Set(on.AgentID, c)
		for _, victim := range victims {
			m.preempt(s, m.instances[victim], m.apps.Get(d.appID()))
		}
	}
}

// preempt stops an instance for another app. Like any instance that Marathon kills, it is replaced without a delay.
func (m *Marathon) preempt(s *framework.Session, victim *instance, by *app) {
	record := &pb.Preemption{
		AppId: new(by.id()), Priority: new(by.priority()), VictimAppId: new(victim.app.id()), VictimPriority: new(victim.app.priority()),
		Host: new(victim.agent.Host), Timestamp: new(timestamp(s)),
	}
	for _, a := range []*app{victim.app, by} {
		a.record.LastPreemption = record
		m.keep(a)
	}
	m.count("instances.preempted.counter")
	s.Log().Info().Str("task", victim.taskID).Str("for", by.id()).Msg("preempting an instance")
	m.sendEvent(s, "instance_preempted_event", &pb.Event{
		AppId: record.VictimAppId, InstanceId: new(victim.id()), TaskId: new(victim.taskID), Host: record.Host, PreemptedBy: record.AppId,
	})
	m.decommission(s, victim)
	m.markDirty(victim.app.id())
}

// preemptionText adds to the problem of a waiting app what priorities have to do with it.
func (a *app) preemptionText() string {
	switch last := a.record.GetLastPreemption(); {
	case a.queue.recentAttempts().failedOn != "":
		return "; preemption on " + a.queue.attempts.failedOn + " has failed"
	case last.GetVictimAppId() == a.id() && parseMoment(last.GetTimestamp()) >= momentOf(a.queue.since):
		return "; it was preempted by " + last.GetAppId()
	}
	return ""
}

func (m *Marathon) priorityNotes(s *framework.Session, a *app) (notes []*pb.ScalingNote) {
	if a.priority() != 0 {
		notes = append(notes, scalingNote("priority", fmt.Sprintf("it has priority %d", a.priority()), ""))
	}
	waits := a.queue.missing > 0
	if last := a.record.GetLastPreemption(); last != nil {
		at := parseMoment(last.GetTimestamp())
		text := fmt.Sprintf("at %s, %s (priority %d) preempted an instance of %s (priority %d) on %s",
			last.GetTimestamp(), last.GetAppId(), last.GetPriority(), last.GetVictimAppId(), last.GetVictimPriority(), last.GetHost())
		switch {
		case waits && last.GetVictimAppId() == a.id() && at >= momentOf(a.queue.since):
			notes = append(notes, scalingNote("preempted", text, "Add an agent, or raise the priority of "+a.id()+"."))
		case s.Now().Sub(at.time()) < definition.PreemptionShown:
			notes = append(notes, scalingNote("preemption", text, ""))
		}
	}
	switch {
	case waits && a.queue.recentAttempts().failedOn != "":
		notes = append(notes, scalingNote("preemption_failed",
			fmt.Sprintf("the room that was made on %s was not offered; the next attempt is at %s", a.queue.attempts.failedOn, values.TimeText(a.queue.attempts.next)),
			"Another framework took the room, the role's quota is used up, or the agent is deactivated; see `troupe roles` and `troupe agents`."))
	case waits && a.preemptedInVain(s.Now()):
		next := parseMoment(a.record.LastPreemption.GetTimestamp()).time().Add(definition.PauseAfterFailure)
		notes = append(notes, scalingNote("preemption_paused", "an instance has failed since its last preemption; the next one is possible at "+values.TimeText(next),
			"A change of the app ends the pause."))
	case waits && a.queue.recentAttempts().noVictims && a.priority() > 0:
		notes = append(notes, scalingNote("no_victims", "stopping instances with lower priorities would not make room on any suitable agent", ""))
	}
	return notes
}

// chooseVictims returns the best evictions for a number of instances, each on another agent. Other instances of the app
// have already claimed some locations.
func (m *Marathon) chooseVictims(s *framework.Session, d *demand, claimed []placement.Location, instances int) (chosen []*placement.Eviction) {
	def := d.definition()
	possible := m.findEvictions(d)
	constraints, others := definition.ConstraintsOf(def), append(claimed, d.locations()...)
	for _, e := range possible {
		at := e.At
		offer := cmp.Or(m.preemption.spare.Get(e.AgentID).offer, &mesos.Offer{AgentId: &mesos.AgentID{Value: new(e.AgentID)}})
		if !m.fitsVolumes(def, offer) || !m.placer.SelectsRegion(constraints, at) || m.isOutdated(s, d, offer) || m.lacksNetwork(d, offer) ||
			m.placer.InMaintenance(offer, s.Now()) || !placement.AllowedBy(constraints, at, others, int(def.GetInstances())) {
			continue
		}
		if chosen, others = append(chosen, e), append(others, at); len(chosen) == instances {
			break
		}
	}
	return chosen
}

// findEvictions returns the ways to make room for one task of a demand, best first.
func (m *Marathon) findEvictions(d *demand) []*placement.Eviction {
	search := m.placer.NewPreemption(d.definition(), d.priority())
	for _, a := range m.apps {
		var made *origin
		var own *pb.App
		for _, i := range a.instances {
			if i.state == mesos.TaskState_TASK_UNREACHABLE {
				continue
			}
			if i.made != made {
				made, own = i.made, a.at(i.made.version)
			}
			search.Add(placement.Occupant{
				TaskID: i.taskID, AgentID: i.agent.id.GetValue(), At: i.agent.Location, Definition: own, Role: made.role, Priority: a.priority(),
				Ports: i.ports, Ready: i.ready(), Stopping: i.record.GetKilling(), Leaving: i.record.GetLeaving() != nil,
			})
		}
	}
	return search.Rank(func(id string) placement.Vacancy {
		c, spare := m.preemption.claims.Get(id), m.preemption.spare.Get(id)
		isClaimed := c != nil && (!c.used || c.freed.IsZero()) || m.isClaimed(id, d)
		return placement.Vacancy{Excluded: isClaimed || d.coverage() != nil && !d.coverage().uncovered.Has(id), Offer: spare.offer, Room: spare.room}
	}, m.usesPorts)
}
