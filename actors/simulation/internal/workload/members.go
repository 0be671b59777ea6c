package workload

import (
	"fmt"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/references"
	"github.com/troupe-project/troupe/messages/resources"
)

// members is a service whose instances are the members of a set. It updates them by asking for the stops of all at once, so only the
// master keeps the limit.
type members struct {
	*service
	limit   int
	options framework.StopOptions
	numbers map[string]int // by task
	// outdated contains the times at which the stops of tasks were requested.
	outdated map[string]time.Time
	// overdue describes a stop that has waited for too long at the last check.
	overdue string
}

const (
	memberResources = "cpus:0.1;mem:32"
	// stopPatience is longer than the update of a set without faults.
	stopPatience = 15 * time.Minute
)

// NewSet creates a workload that keeps the members of a set running, and often updates them. Several can be on one agent.
func NewSet(dice *actors.Dice, name string, traits Traits) *Workload {
	w, size := newWorkload(name, traits), 2+dice.Intn(4)
	w.behavior = &members{
		service: &service{ledger: w.Ledger, dice: dice, name: name, wanted: size}, limit: 1 + dice.Intn(size/2),
		options: framework.StopOptions{Notice: []time.Duration{0, 0, 20 * time.Second}[dice.Intn(3)]},
		numbers: map[string]int{}, outdated: map[string]time.Time{},
	}
	return w
}

// subscribed implements behavior.
func (m *members) subscribed(s *framework.Session) {
	s.PublishReferences("/", &references.Definition{Kind: "set", Id: m.name, Set: &references.Set{Size: uint32(m.wanted), MaxUnavailable: uint32(m.limit)}})
	m.service.subscribed(s)
	m.requestStops(s)
}

// Offers implements behavior.
func (m *members) Offers(s *framework.Session, offers []*mesos.Offer) {
	for _, offer := range offers {
		if m.lacking() > 0 && resources.New(offer.GetResources()...).Unallocate().Contains(framework.MustParse(memberResources)) {
			m.launch(s, offer)
		} else {
			s.Decline(offer)
		}
	}
	if m.lacking() <= 0 {
		s.Suppress()
	}
}

// launch starts the first missing member. Most take a minute to stop, and look healthy meanwhile.
func (m *members) launch(s *framework.Session, offer *mesos.Offer) {
	number := 0
	for slices.ContainsFunc(m.instances, func(i *instance) bool { return !i.surplus && m.numbers[i.task] == number }) {
		number++
	}
	id := fmt.Sprintf("%s-%d.%d", m.name, number, m.started)
	m.started++
	command := []string{"sleep infinity", "trap '' TERM; sleep infinity", "trap '' TERM; sleep infinity", m.drawLife()}[m.dice.Intn(4)]
	info := framework.Task{ID: id, Command: command, Resources: memberResources, Set: m.name, Member: number}.Info()
	info.KillPolicy = &mesos.KillPolicy{GracePeriod: &mesos.DurationInfo{Nanoseconds: new(int64(time.Minute))}}
	info.HealthCheck = &mesos.HealthCheck{
		Type: mesos.HealthCheck_TCP.Enum(), Tcp: &mesos.HealthCheck_TCPCheckInfo{Port: new(uint32(80))},
		DelaySeconds: new(float64(m.dice.Intn(20))), IntervalSeconds: new(20.0), TimeoutSeconds: new(5.0),
		GracePeriodSeconds: new(10.0), ConsecutiveFailures: new(uint32(1000)),
	}
	m.instances, m.numbers[id] = append(m.instances, &instance{task: id, agent: offer.GetAgentId()}), number
	m.ledger.launching(s, id, offer)
	s.Launch(offer, info)
}

// Update implements behavior.
func (m *members) Update(s *framework.Session, status *mesos.TaskStatus) {
	if m.service.Update(s, status); status.GetState().IsTerminal() && m.lacking() > 0 {
		s.Revive()
	}
}

// look implements behavior. It sometimes begins an update, or cancels one.
func (m *members) look(s *framework.Session) {
	m.service.look(s)
	now, chance := m.ledger.now(s), m.dice.Intn(30)
	m.overdue = ""
	for _, i := range m.instances {
		since, isOutdated := m.outdated[i.task]
		switch {
		case chance == 0:
			s.CancelStop(i.task)
			delete(m.outdated, i.task)
		case chance <= 3 && !isOutdated:
			m.outdated[i.task] = now
		case isOutdated && !i.surplus && now.Sub(since) > stopPatience:
			status, _ := s.StopStatus(i.task)
			m.overdue = fmt.Sprintf("the stop of %s has waited for %v: %+v", i.task, now.Sub(since), status)
		}
	}
	m.requestStops(s)
}

func (m *members) requestStops(s *framework.Session) {
	for _, i := range m.instances {
		if _, isOutdated := m.outdated[i.task]; isOutdated {
			s.StopMember(i.task, m.options)
		}
	}
}

// missing implements behavior.
func (m *members) missing() []string {
	if m.overdue != "" {
		return []string{m.overdue}
	}
	if lacking := m.lacking(); lacking > m.limit+1 { // One may have just exited.
		return []string{fmt.Sprintf("the set %s lacks %d of %d members", m.name, lacking, m.wanted)}
	}
	return nil
}
