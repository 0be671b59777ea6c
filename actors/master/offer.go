package master

import (
	"math"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/offers"
	"github.com/troupe-project/troupe/messages/resources"
)

// offerResources creates offers from an allocation, in one batch per framework.
func (m *Master) offerResources(ctx actors.Context, msg *local.ResourcesAllocated) {
	for _, allocation := range msg.GetAllocations() {
		f := m.frameworks.Get(allocation.GetFrameworkId().GetValue())
		b, pages := m.newBatch(ctx, f, allocation)
		if b == nil {
			continue
		}
		if f.receives(schedulerv1.Event_OFFERS) {
			f.activity.add(offersSent, uint64(b.left))
			m.tell(f.pid, m.convertBatch(f, b.shown, pages))
		}
		m.madeOffers(b)
	}
	m.armOfferExpiry(ctx)
	m.watchContention(ctx)
}

// newBatch creates offers from the valid parts of an allocation; nil: there are none. pages contains the descriptions
// of their agents.
func (m *Master) newBatch(ctx actors.Context, f *framework, allocation *local.FrameworkAllocation) (b *batch, pages []*local.OfferedAgents) {
	given := allocation.GetAllotment()
	b = &batch{framework: f, given: given, agents: make([]*agent, 0, len(given.GetAgents())), due: ctx.Now().Add(m.offerTimeout())}
	made := &offers.Batch{IdPrefix: m.offerPrefix(), First: m.offers.next}
	var kept, returned, full, demanded []uint32
	var parts []offeredPart
	for place, number := range given.GetAgents() {
		a := m.agentNumbered(number)
		// The allocator may not have processed recent changes yet.
		outdated := f == nil || !f.getsOffers() || a == nil || !a.active() || a.operatorChanged && !m.hasResources(a, offers.Parcel(given, place).GetResources())
		var part *local.RoleResources
		if !outdated {
			part = m.partFor(f, a, offers.Parcel(given, place), a.offers)
		}
		isDemanded := !outdated && part == nil
		if outdated || isDemanded || m.hasMaxExecutors(a) {
			if kept == nil {
				kept = indexesBefore(place)
			}
			if isDemanded {
				demanded = append(demanded, uint32(place))
			} else if !outdated {
				full = append(full, uint32(place))
			} else if a != nil {
				returned = append(returned, uint32(place))
			}
			continue
		}
		if kept != nil {
			kept = append(kept, uint32(place))
		}
		if part != offers.Parcel(given, place) {
			parts = append(parts, offeredPart{len(b.agents), part})
		}
		if a.executors.Len() > 0 {
			if ids := a.executorIDs(f); len(ids) > 0 {
				made.Executors = append(made.Executors, &local.OfferedExecutors{Place: uint32(len(b.agents)), ExecutorIds: ids})
			}
		}
		a.offers = append(a.offers, offer{b, len(b.agents)})
		b.agents = append(b.agents, a)
		pages = m.agentPages.add(pages, number, made.First)
	}
	if len(returned) > 0 {
		ctx.Send(m.allocator, &local.RecoverOffers{FrameworkId: allocation.GetFrameworkId(), Allotment: offers.Some(given, returned)})
	}
	if len(full) > 0 {
		// Without a filter, the allocator would immediately assign the same resources again.
		ctx.Send(m.allocator, &local.RecoverOffers{
			FrameworkId: allocation.GetFrameworkId(), Allotment: offers.Some(given, full), Filters: clampFilters(nil),
		})
	}
	if len(demanded) > 0 {
		ctx.Send(m.allocator, &local.RecoverOffers{
			FrameworkId: allocation.GetFrameworkId(), Allotment: offers.Some(given, demanded), Filters: &mesos.Filters{RefuseSeconds: new(reviewInterval.Seconds())},
		})
	}
	if b.left = len(b.agents); b.left == 0 {
		return nil, nil
	}
	if kept != nil {
		b.given = offers.Some(given, kept)
	}
	made.FrameworkId, made.Agents, made.ParcelOf, made.Parcels = f.frameworkID, b.given.Agents, b.given.ParcelOf, b.given.Parcels
	b.made, b.shown = made, withParts(made, parts)
	m.offers.add(b)
	f.batches.add(b)
	m.offerExpiry.push(b, m.offerTimeout())
	return b, pages
}

// offeredPart is the part of a parcel that a framework sees. The offer contains the whole parcel, so that a filter applies to all of it.
// Otherwise, the allocator would assign the parcel again at once.
type offeredPart struct {
	place  int
	parcel *local.RoleResources
}

func withParts(made *offers.Batch, parts []offeredPart) *offers.Batch {
	if len(parts) == 0 {
		return made
	}
	shown := &offers.Batch{
		IdPrefix: made.IdPrefix, First: made.First, FrameworkId: made.FrameworkId, Agents: made.Agents,
		ParcelOf: make([]uint32, len(made.Agents)), Parcels: slices.Clone(made.Parcels), Executors: made.Executors,
	}
	copy(shown.ParcelOf, made.ParcelOf)
	for _, part := range parts {
		shown.ParcelOf[part.place], shown.Parcels = uint32(len(shown.Parcels)), append(shown.Parcels, part.parcel)
	}
	return shown
}

// indexesBefore returns all indexes before this one. The result is never nil.
func indexesBefore(place int) []uint32 {
	places := make([]uint32, place)
	for i := range places {
		places[i] = uint32(i)
	}
	return places
}

// convertedParcels contains recently offered parcels in the formats of older frameworks. The allocator uses the same
// parcel for similar agents, and for an agent until its free resources change. An unchanged offer is therefore converted
// once, and its encoding is found in the codec's cache. This saves a tenth of the master's time in the benchmark apply.
type convertedParcels map[parcelFormat]*local.RoleResources

type parcelFormat struct {
	parcel                *local.RoleResources
	multiRole, refinement bool
}

// maxConverted returns the number of parcels at which all are discarded. In a small cluster, more of them would be outdated.
func (m *Master) maxConverted() int { return min(64+8*m.agents.Len(), 2048) }

// convertBatch converts the batch to the format that the framework supports. Frameworks without MULTI_ROLE don't
// support allocation infos, and those without RESERVATION_REFINEMENT only the older format of reservations.
func (m *Master) convertBatch(f *framework, made *offers.Batch, pages []*local.OfferedAgents) *offers.Batch {
	seen := &offers.Batch{
		IdPrefix: made.IdPrefix, First: made.First, FrameworkId: made.FrameworkId, Agents: made.Agents, Sheets: pages,
		ParcelOf: made.ParcelOf, Parcels: made.Parcels, Executors: made.Executors,
	}
	if slices.ContainsFunc(made.Parcels, func(p *local.RoleResources) bool { return m.visible(f, p) != p }) {
		seen.Parcels = make([]*local.RoleResources, len(made.Parcels))
		for i, parcel := range made.Parcels {
			seen.Parcels[i] = m.visible(f, parcel)
		}
	}
	return seen
}

func (m *Master) visible(f *framework, parcel *local.RoleResources) *local.RoleResources {
	hidden := slices.ContainsFunc(parcel.GetResources(), func(r *mesos.Resource) bool { return r.GetName() == "ephemeral_ports" })
	multiRole := f.info.Can(mesos.FrameworkInfo_Capability_MULTI_ROLE)
	refinement := f.info.Can(mesos.FrameworkInfo_Capability_RESERVATION_REFINEMENT)
	if multiRole && refinement && !hidden {
		return parcel
	}
	key := parcelFormat{parcel, multiRole, refinement}
	visible := m.converted[key]
	if visible != nil {
		return visible
	}
	visible = &local.RoleResources{Resources: visibleResources(parcel.GetResources(), multiRole, refinement)}
	if multiRole {
		visible.AllocationInfo = parcel.GetAllocationInfo()
	}
	if m.converted == nil || len(m.converted) >= m.maxConverted() {
		m.converted = convertedParcels{}
	}
	m.converted[key] = visible
	return visible
}

func visibleResources(list []*mesos.Resource, multiRole, refinement bool) []*mesos.Resource {
	visible := make([]*mesos.Resource, 0, len(list))
	for _, r := range list {
		// The port mapping isolator assigns them, not frameworks.
		if r.GetName() == "ephemeral_ports" {
			continue
		}
		if !refinement {
			older, err := resources.Downgrade(r)
			if err != nil {
				continue // The allocator doesn't offer refined reservations to such frameworks.
			}
			r = older
		}
		if !multiRole {
			r = resources.WithAllocation(r, nil)
		}
		visible = append(visible, r)
	}
	return visible
}

// returnResources returns resources of a registered agent to the allocator. With filters, they are not offered to the
// role again for some time.
func (m *Master) returnResources(ctx actors.Context, f *mesos.FrameworkID, a *mesos.AgentID, list []*mesos.Resource, filters *mesos.Filters) {
	if len(list) == 0 || !m.agents.Has(a.GetValue()) {
		return
	}
	ctx.Send(m.allocator, &local.RecoverResources{FrameworkId: f, AgentId: a, Resources: list, Filters: filters})
}

// findOffer returns the outstanding offer with this ID.
func (m *Master) findOffer(id *mesos.OfferID) (offer, bool) {
	prefix, number, ok := offers.SplitID(id.GetValue())
	if !ok || prefix != m.offerPrefix() {
		return offer{}, false
	}
	b := m.offers.from(number)
	if b == nil || number < b.made.First {
		return offer{}, false
	}
	o := offer{b, int(number - b.made.First)}
	return o, o.agent() != nil
}

// offerPrefix returns the common prefix of all offer IDs.
func (m *Master) offerPrefix() string { return m.info.GetId() + "-O" }

// endOffer removes an outstanding offer. The caller must handle its resources.
func (m *Master) endOffer(o offer) {
	m.removeOffer(o)
	m.endedOffers(o.batch, []uint32{uint32(o.place)})
}

// removeOffer is like endOffer, but doesn't update the view.
func (m *Master) removeOffer(o offer) {
	b, a := o.batch, o.agent()
	at := slices.Index(a.offers, o)
	last := len(a.offers) - 1
	a.offers[at] = a.offers[last]
	a.offers[last] = offer{}
	a.offers = a.offers[:last]
	b.agents[o.place] = nil
	if b.left--; b.left == 0 {
		b.framework.batches.remove(b)
		m.offers.ended()
	}
}

// returnOffers returns the resources of removed, unused offers to the allocator, and updates the view.
func (m *Master) returnOffers(ctx actors.Context, b *batch, places []uint32, filters *mesos.Filters) {
	if len(places) == 0 {
		return
	}
	ctx.Send(m.allocator, &local.RecoverOffers{
		FrameworkId: b.framework.frameworkID, Allotment: offers.Some(b.given, places), Filters: filters,
	})
	m.endedOffers(b, places)
}

// discard removes an offer that its framework declined or can't use anymore.
func (m *Master) discard(ctx actors.Context, o offer, filters *mesos.Filters) {
	if a := o.agent(); m.agentNumbered(a.number) != a {
		m.endOffer(o) // The allocator has already removed all resources of the agent.
		return
	}
	m.removeOffer(o)
	m.returnOffers(ctx, o.batch, []uint32{uint32(o.place)}, filters)
}

// rescind rescinds an offer.
func (m *Master) rescind(ctx actors.Context, o offer) {
	m.sendRescind(o)
	m.discard(ctx, o, nil)
}

func (m *Master) sendRescind(o offer) {
	id := o.id()
	o.batch.framework.activity.add(offersRescinded, 1)
	m.send(o.batch.framework, &schedulerv1.Event{
		Type:    schedulerv1.Event_RESCIND.Enum(),
		Rescind: &schedulerv1.Event_Rescind{OfferId: &mesos.OfferID{Value: &id}},
	})
}

func (m *Master) rescindAll(ctx actors.Context, list []offer) {
	for _, o := range list {
		m.rescind(ctx, o)
	}
}

func (m *Master) rescindOffersOf(ctx actors.Context, a *agent) {
	m.rescindAll(ctx, slices.Clone(a.offers))
}

func (m *Master) discardOffersOf(ctx actors.Context, f *framework) {
	for _, b := range slices.Clone(f.batches.list) {
		places := make([]uint32, 0, b.left)
		for _, o := range b.outstanding() {
			m.removeOffer(o)
			places = append(places, uint32(o.place))
		}
		m.returnOffers(ctx, b, places, nil)
	}
}

// decline handles declined offers. Allocator and view receive one message per batch.
func (m *Master) decline(ctx actors.Context, f *framework, decline *local.DeclineOffers) {
	ctx.Count("master/messages_decline_offers", 1)
	m.setDemotion(ctx, f, 0)
	if decline.GetIdPrefix() != m.offerPrefix() {
		return
	}
	filters := clampFilters(decline.GetFilters())
	for i, number := range decline.GetFirsts() {
		if i == len(decline.GetCounts()) {
			return
		}
		// Some of the offers may no longer be outstanding, and clients can send any numbers.
		for end := number + uint64(decline.GetCounts()[i]); number < end; {
			b := m.offers.from(number)
			if b == nil || b.made.First >= end {
				break
			}
			from, to := max(number, b.made.First), min(end, b.end())
			if b.framework == f {
				m.declineOf(ctx, b, int(from-b.made.First), int(to-b.made.First), filters)
			}
			number = to
		}
	}
}

// declineOf removes the outstanding offers in a part of a batch.
func (m *Master) declineOf(ctx actors.Context, b *batch, from, to int, filters *mesos.Filters) {
	places := make([]uint32, 0, min(to-from, b.left))
	for place := from; place < to; place++ {
		if b.agents[place] != nil {
			m.removeOffer(offer{b, place})
			places = append(places, uint32(place))
		}
	}
	b.framework.activity.add(offersDeclined, uint64(len(places)))
	m.returnOffers(ctx, b, places, filters)
}

// declineEach is like decline, for calls that contain other IDs than those of this master's offers.
func (m *Master) declineEach(ctx actors.Context, f *framework, call *schedulerv1.Call) {
	if decline, ok := offers.Decline(call); ok {
		m.decline(ctx, f, decline)
		return
	}
	ctx.Count("master/messages_decline_offers", 1)
	m.setDemotion(ctx, f, 0)
	for _, id := range call.GetDecline().GetOfferIds() {
		if o, ok := m.findOffer(id); ok && o.batch.framework == f {
			f.activity.add(offersDeclined, 1)
			m.discard(ctx, o, clampFilters(call.GetDecline().GetFilters()))
		}
	}
}

const (
	defaultRefuseSeconds = 5.0
	maxRefuseSeconds     = 365 * 24 * 3600.0
)

// clampFilters returns valid filters for the allocator. Missing and invalid ones mean 5 s. Zero sets no filter, but is
// still passed on: the resources are offered again in the next run over all agents. If they were offered immediately,
// they could be declined again as fast as messages are delivered.
func clampFilters(filters *mesos.Filters) *mesos.Filters {
	refuse := filters.GetRefuseSeconds()
	switch {
	case math.IsNaN(refuse), refuse < 0:
		refuse = defaultRefuseSeconds
	case refuse > maxRefuseSeconds:
		refuse = maxRefuseSeconds
	}
	return &mesos.Filters{RefuseSeconds: proto.Float64(refuse)}
}

func (m *Master) offerTimeout() time.Duration { return time.Duration(m.config.GetOfferTimeoutNanos()) }

// expiryQueue contains batches in the order of their expiration. All have the same --offer_timeout, so this is the
// order of their creation. One timer is therefore enough, and responses to offers don't change the queue.
type expiryQueue struct {
	waiting []*batch // may contain completed batches
	armed   bool
}

func (q *expiryQueue) push(b *batch, timeout time.Duration) {
	if timeout > 0 {
		q.waiting = append(q.waiting, b)
	}
}

func (m *Master) armOfferExpiry(ctx actors.Context) {
	q := &m.offerExpiry
	if q.armed {
		return
	}
	next, found := m.inverseExpiry(ctx.Now())
	if len(q.waiting) > 0 {
		if q.waiting[0].due.Sub(ctx.Now()) > m.offerTimeout() {
			for _, b := range q.waiting {
				b.due = within(m.offerTimeout(), ctx.Now(), b.due)
			}
		}
		if first := q.waiting[0].due; !found || first.Before(next) {
			next, found = first, true
		}
	}
	if found {
		ctx.After(next.Sub(ctx.Now()), &local.OfferExpiryDue{})
		q.armed = true
	}
}

// expireOffers rescinds expired offers.
func (m *Master) expireOffers(ctx actors.Context) {
	q := &m.offerExpiry
	q.armed = false
	n := 0
	for n < len(q.waiting) && !q.waiting[n].due.After(ctx.Now()) {
		m.rescindAll(ctx, q.waiting[n].outstanding())
		q.waiting[n] = nil
		n++
	}
	q.waiting = q.waiting[n:]
	m.expireInverseOffers(ctx)
	m.armOfferExpiry(ctx)
}
