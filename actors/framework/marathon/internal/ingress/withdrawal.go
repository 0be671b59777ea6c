package ingress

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
	// reconnectTimeout is the time that balancers get to connect after a failover of Marathon or the master. Until then,
	// unknown balancers may use earlier routes.
	reconnectTimeout = 8 * time.Second
	// withdrawalsInterval is the interval at which these times are checked.
	withdrawalsInterval = time.Second
)

type withdrawals struct {
	waiting ordered.Map[string, *withdrawal] // by task ID
	// notBefore is the end of reconnectTimeout.
	notBefore time.Time
	ticking   bool
}

type withdrawal struct {
	addresses []string
	// number is that of the routes without the instance; 0 until the end of the turn.
	number   uint64
	deadline time.Time
}

// Withdraw begins the wait for the balancers that may use a task at these addresses. Apps.Withdrawn reports its end.
func (g *Ingress) Withdraw(s *framework.Session, task string, addresses []string) {
	g.withdrawals.waiting.Set(task, &withdrawal{addresses: addresses, deadline: s.Now().Add(withdrawalTimeout)})
	g.changed = true
}

// AwaitBalancers is called after a failover.
func (g *Ingress) AwaitBalancers(s *framework.Session) {
	g.withdrawals.notBefore = s.Now().Add(reconnectTimeout)
	for m := range g.roster.Values() {
		m.deadline = s.Now().Add(returnTimeout)
	}
}

// endWithdrawals reports the tasks that don't have to wait any longer.
func (g *Ingress) endWithdrawals(s *framework.Session, apps Apps) {
	now := s.Now()
	// A clock that was set back must not extend the waits.
	if latest := now.Add(reconnectTimeout); g.withdrawals.notBefore.After(latest) {
		g.withdrawals.notBefore = latest
	}
	for id, w := range g.withdrawals.waiting.All() {
		if latest := now.Add(withdrawalTimeout); w.deadline.After(latest) {
			w.deadline = latest
		}
		if w.number == 0 {
			w.number = g.number
		}
		unused := !now.Before(g.withdrawals.notBefore) && g.distributed(now, w.number) && !g.uses(now, w.addresses)
		if apps.Runs(id) && !unused {
			if now.Before(w.deadline) {
				continue
			}
			s.Log().Warn().Str("task", id).Msg("killing a task that a load balancer may still use")
		}
		g.withdrawals.waiting.Delete(id)
		apps.Withdrawn(s, id)
	}
	if g.withdrawals.waiting.Len()+g.vacancies.Len() > 0 && !g.withdrawals.ticking {
		g.withdrawals.ticking = true
		s.After(withdrawalsInterval, &pb.WithdrawalsDue{})
	}
}

// uses reports whether a connected balancer has requests in progress at one of the addresses. A balancer with too many
// busy addresses to list reports *.
func (g *Ingress) uses(now time.Time, addresses []string) bool {
	for b := range g.balancers.Values() {
		if b.connected(now) && slices.ContainsFunc(b.last.Busy, func(busy string) bool { return busy == "*" || slices.Contains(addresses, busy) }) {
			return true
		}
	}
	return false
}
