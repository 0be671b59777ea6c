package marathon

import (
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// An instance behind a domain is killed in two steps, so that no request fails even if the instance exits at once.
// First it leaves the routes. Its task is killed when all balancers have confirmed this and completed their requests to it.

const (
	// withdrawalTimeout limits the wait, because a response can be an endless stream.
	withdrawalTimeout = 20 * time.Second
	// balancersReturn is the time that balancers get to connect after a failover of Marathon or the master. Until then,
	// unknown balancers may use earlier routes.
	balancersReturn = 8 * time.Second
	// withdrawalsInterval is the interval at which these times are checked.
	withdrawalsInterval = time.Second
)

type withdrawals struct {
	waiting ordered.Map[string, *withdrawal] // by task ID
	// notBefore is the end of balancersReturn.
	notBefore time.Time
	ticking   bool
}

type withdrawal struct {
	addresses []string
	// number is that of the routes without the instance; 0 until the end of the turn.
	number   uint64
	deadline time.Time
}

// leaveRoutes delays the kill of an instance that balancers may use.
func (m *Marathon) leaveRoutes(s *framework.Session, i *instance) {
	i.withdrawing = false // from its previous task
	specs := domainsOf(i.app.at(i.made.version))
	if r := m.ingress.routes.Get(i.app.id()); r != nil {
		specs = append(specs, r.specs...)
	}
	if len(specs) == 0 || !i.runs() {
		return
	}
	w := &withdrawal{deadline: s.Now().Add(withdrawalTimeout)}
	for _, spec := range specs {
		w.addresses = append(w.addresses, i.backend(spec))
	}
	m.ingress.withdrawals.waiting.Set(i.taskID, w)
	m.ingress.news, i.withdrawing = true, true
	m.reroute(i.app.id())
}

// awaitBalancers is called after a failover.
func (m *Marathon) awaitBalancers(s *framework.Session) {
	m.ingress.withdrawals.notBefore = s.Now().Add(balancersReturn)
}

// endWithdrawals kills the instances that don't have to wait any longer.
func (m *Marathon) endWithdrawals(s *framework.Session) {
	g, now := &m.ingress, s.Now()
	for id, w := range g.withdrawals.waiting.All() {
		if w.number == 0 {
			w.number = g.number
		}
		i := m.instances[id]
		unused := !now.Before(g.withdrawals.notBefore) && g.distributed(now, w.number) && !g.uses(now, w.addresses)
		if i != nil && i.runs() && !unused && now.Before(w.deadline) {
			continue
		}
		g.withdrawals.waiting.Delete(id)
		if i == nil {
			continue
		}
		if i.runs() && !unused {
			s.Log().Warn().Str("task", id).Msg("killing a task that a load balancer may still use")
		}
		if i.withdrawing = false; i.record.GetKilling() {
			i.requestKill(s)
		}
	}
	if g.withdrawals.waiting.Len() > 0 && !g.withdrawals.ticking {
		g.withdrawals.ticking = true
		s.After(withdrawalsInterval, &pb.WithdrawalsDue{})
	}
}

func (m *Marathon) withdrawalsDue() { m.ingress.withdrawals.ticking, m.ingress.news = false, true }

// uses reports whether a connected balancer has requests in progress at one of the addresses.
func (g *ingress) uses(now time.Time, addresses []string) bool {
	for b := range g.balancers.Values() {
		if b.connected(now) && slices.ContainsFunc(b.last.Busy, func(busy string) bool { return slices.Contains(addresses, busy) }) {
			return true
		}
	}
	return false
}
