package ingress

import (
	"slices"
	"time"
)

// IdleObstacle returns why the balancers don't agree that an app is idle; empty if they do. A balancer that has lost its connection to
// Marathon may still serve its last routes, so it counts until it announces its exit, or an operator removes it. HAProxy doesn't serve
// apps that can sleep.
func (g *Ingress) IdleObstacle(now time.Time, id string) string {
	if now.Before(g.withdrawals.notBefore) {
		return "the load balancers are reconnecting after a failover"
	}
	for key, m := range g.roster.All() {
		if b := g.balancers.Get(key); !m.record.Haproxy && !m.record.Stopped && (b == nil || !b.connected(now)) {
			return "the load balancer on " + m.record.Host + " is missing, and may still have requests"
		}
	}
	obstacle := "no built-in load balancer is running"
	for b := range g.balancers.Values() {
		switch {
		case !b.connected(now) || b.last.Balancer.GetHaproxy():
		case !slices.Contains(b.last.Idle, id):
			return "the load balancer on " + b.last.Balancer.GetHost() + " hasn't reported that it is idle"
		default:
			obstacle = ""
		}
	}
	return obstacle
}

// IsConfirmed reports whether the latest reports of all balancers were made with the current route of an app.
func (g *Ingress) IsConfirmed(now time.Time, id string) bool {
	r := g.routes.Get(id)
	return r != nil && !g.dirty.Has(id) && g.distributed(now, r.number)
}
