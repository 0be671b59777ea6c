package master

import (
	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
)

func (m *Master) addAgentToAllocator(ctx actors.Context, a *agent) {
	ctx.Send(m.allocator, &local.AddAgent{
		Agent:          a.info,
		Capabilities:   a.capabilities,
		Unavailability: a.unavailability,
		Total:          a.publishedTotal(),
		Used:           m.usedByFramework(a),
		Active:         a.active(),
		Number:         a.number,
	})
}

// addFrameworkToAllocator adds a framework to the allocator. Its used resources are reported with their agents.
func (m *Master) addFrameworkToAllocator(ctx actors.Context, f *framework) {
	ctx.Send(m.allocator, &local.AddFramework{
		Framework:        f.info,
		Active:           f.getsOffers(),
		SuppressedRoles:  f.suppressed,
		OfferConstraints: f.constraints,
	})
}

// restoreAllocator sends the whole state to a restarted allocator. Offers are rescinded first, because the allocator
// doesn't know them and would allocate the same resources again.
func (m *Master) restoreAllocator(ctx actors.Context) {
	if ctx.Sender() != m.allocator {
		return
	}
	for _, f := range m.frameworks.All() {
		for _, o := range f.outstandingOffers() {
			m.sendRescind(o)
			m.endOffer(o)
		}
	}
	ctx.Send(m.allocator, &local.RecoverAllocator{Quotas: m.quotas, Weights: m.weights})
	if m.whitelist != nil {
		ctx.Send(m.allocator, m.whitelist)
	}
	for _, f := range m.frameworks.All() {
		f.demotion = 0
		m.addFrameworkToAllocator(ctx, f)
	}
	for a := range m.agents.All() {
		m.addAgentToAllocator(ctx, a)
	}
}
