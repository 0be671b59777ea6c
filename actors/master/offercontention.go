package master

import (
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
)

// With --contended_offer_timeout, a framework keeps unanswered offers only while no other one wants resources. A framework that
// loses offers in this way is unresponsive until it accepts or declines one: the allocator serves it last, and it loses its
// offers as soon as another framework revives.
//
// Times are counted in checks, so changes of the clock don't affect them.

const (
	contentionInterval = time.Second
	// maxDemotion is how long a framework without offers stays unresponsive. It has nothing to respond to, and others might take
	// every offer.
	maxDemotion = time.Minute
)

// watchContention schedules the next check.
func (m *Master) watchContention(ctx actors.Context) {
	if m.config.GetContendedOfferTimeoutNanos() > 0 && m.contentionCheck == 0 {
		m.contentionCheck = ctx.After(contentionInterval, &local.OfferContentionDue{})
	}
}

// wantsOffers reports whether the framework has a role for which it hasn't suppressed offers.
func (f *framework) wantsOffers() bool { return f.getsOffers() && len(f.suppressed) < len(f.roles) }

// checkContention rescinds the overdue offers for which another framework waits.
func (m *Master) checkContention(ctx actors.Context) {
	m.contentionCheck = 0
	waiting := 0
	for f := range m.frameworks.Values() {
		if f.wantsOffers() {
			waiting++
		}
	}
	for f := range m.frameworks.Values() {
		isContended := waiting > 1 || waiting == 1 && !f.wantsOffers()
		var overdue []offer
		for _, b := range f.batches.list {
			if isContended && b.age >= time.Duration(m.config.GetContendedOfferTimeoutNanos()) {
				overdue = append(overdue, b.outstanding()...)
			}
			b.age += contentionInterval
		}
		switch {
		case len(overdue) > 0:
			m.setDemotion(ctx, f, maxDemotion)
			m.rescindAll(ctx, overdue)
		case f.demotion > 0 && len(f.batches.list) == 0:
			m.setDemotion(ctx, f, f.demotion-contentionInterval)
		}
		if f.demotion > 0 || len(f.batches.list) > 0 {
			m.watchContention(ctx)
		}
	}
}

// setDemotion sets the time for which a framework stays unresponsive; 0 if it has responded.
func (m *Master) setDemotion(ctx actors.Context, f *framework, remaining time.Duration) {
	if unresponsive := remaining > 0; unresponsive != (f.demotion > 0) {
		ctx.Log().Info().Str("framework", f.id).Bool("unresponsive", unresponsive).Msg("changed the priority of a framework for offers")
		ctx.Send(m.allocator, &local.DemoteFramework{FrameworkId: f.frameworkID, Demoted: unresponsive})
	}
	f.demotion = remaining
}

// reclaimOffers rescinds the offers of unresponsive frameworks for one that has new work. Otherwise, each step of a deployment
// would wait for the timeout.
func (m *Master) reclaimOffers(ctx actors.Context, reviving *framework) {
	if m.contentionCheck == 0 {
		return
	}
	for f := range m.frameworks.Values() {
		if f.demotion > 0 && f != reviving {
			m.rescindAll(ctx, f.outstandingOffers())
		}
	}
}
