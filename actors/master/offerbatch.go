package master

import (
	"slices"
	"time"

	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/offers"
)

// batch contains offers that a framework received together. Offers are processed in batches, because a large cluster
// creates hundreds of thousands per second, and most are declined unchanged.
type batch struct {
	framework *framework
	given     *local.AssignedResources // returned unchanged to the allocator for unused offers
	made      *offers.Batch            // as shown to readers
	shown     *offers.Batch            // as shown to the framework; see offeredPart
	agents    []*agent                 // nil if the offer is no longer outstanding
	left      int                      // number of outstanding offers
	due       time.Time                // expiration time
	age       time.Duration            // see checkContention

	placeInFramework int
}

type batchInFramework struct{}

func (batchInFramework) of(b *batch) *int { return &b.placeInFramework }

// offer contains resources of one agent that a framework may use in one role. When it is no longer outstanding, it is
// removed from its batch and from the agent's list at the same time.
type offer struct {
	batch *batch
	place int
}

func (o offer) id() string               { return offers.ID(o.batch.made, o.place) }
func (o offer) agent() *agent            { return o.batch.agents[o.place] }
func (o offer) given() []*mesos.Resource { return offers.Parcel(o.batch.given, o.place).GetResources() }
func (o offer) role() string {
	return offers.Parcel(o.batch.given, o.place).GetAllocationInfo().GetRole()
}

// isSparse reports whether a large batch has few outstanding offers. Otherwise a framework that keeps one offer of each
// ten thousand would make the master keep all of them in memory.
func (b *batch) isSparse() bool {
	return b.left > 0 && len(b.agents) >= 64 && b.left <= len(b.agents)/16
}

// outstanding returns the outstanding offers of the batch.
func (b *batch) outstanding() []offer {
	list := make([]offer, 0, b.left)
	for place, a := range b.agents {
		if a != nil {
			list = append(list, offer{b, place})
		}
	}
	return list
}

// outstandingOffers returns the outstanding offers of all the framework's batches.
func (f *framework) outstandingOffers() (list []offer) {
	for _, b := range f.batches.list {
		list = append(list, b.outstanding()...)
	}
	return list
}

// offerBook finds offers by their numbers, which are consecutive across batches.
type offerBook struct {
	batches []*batch // ordered by number; may contain completed batches
	over    int
	next    uint64 // next number
	// sparse contains batches to divide at the end of the turn.
	sparse []*batch
}

// add assigns numbers to the batch.
func (book *offerBook) add(b *batch) {
	book.batches = append(book.batches, b)
	book.next += uint64(len(b.agents))
}

// from returns the first batch that contains this number or a higher one, or nil.
func (book *offerBook) from(number uint64) *batch {
	i, _ := slices.BinarySearchFunc(book.batches, number, func(b *batch, number uint64) int {
		if b.end() <= number {
			return -1
		}
		return 1
	})
	if i == len(book.batches) {
		return nil
	}
	return book.batches[i]
}

// end returns the number after the last offer.
func (b *batch) end() uint64 { return b.made.First + uint64(len(b.agents)) }

// ended is called for each completed batch. Completed batches are removed when they are half of all.
func (book *offerBook) ended() {
	if book.over++; book.over > 16 && book.over > len(book.batches)/2 {
		book.batches = slices.DeleteFunc(book.batches, func(b *batch) bool { return b.left == 0 })
		book.over = 0
	}
}

// divideBatches converts each remaining offer of a sparse batch to a batch of its own, with the same number.
func (m *Master) divideBatches() {
	for _, b := range m.offers.sparse {
		if !b.isSparse() {
			continue // listed twice, or completed
		}
		var divided []*batch
		for _, o := range b.outstanding() {
			one := &batch{
				framework: b.framework, given: offers.Some(b.given, []uint32{uint32(o.place)}), made: offers.One(b.made, o.place),
				shown: offers.One(b.shown, o.place), agents: []*agent{o.agent()}, left: 1, due: b.due, age: b.age,
			}
			one.agents[0].offers[slices.Index(one.agents[0].offers, o)] = offer{one, 0}
			b.framework.batches.add(one)
			divided = append(divided, one)
		}
		b.left = 0
		b.framework.batches.remove(b)
		m.offers.batches = replace(m.offers.batches, b, divided)
		m.offerExpiry.waiting = replace(m.offerExpiry.waiting, b, divided)
		m.fact(&local.MasterFact_LotDivided{LotDivided: &local.OfferBatchSplit{First: b.made.First}})
	}
	m.offers.sparse = nil
}

// replace replaces a batch in the list, if it is there.
func replace(list []*batch, b *batch, by []*batch) []*batch {
	if at := slices.Index(list, b); at >= 0 {
		return slices.Replace(list, at, at+1, by...)
	}
	return list
}

// agentPages contains the descriptions of all agents in offers, by number. A page that was sent is replaced, never
// modified. The field for a batch's pages is named sheets, as in existing recordings.
type agentPages struct {
	list []*local.OfferedAgents
	// in contains, for each page, the number of the first offer in the last batch that includes it, plus one.
	in []uint64
}

// removedAgent replaces removed agents.
var removedAgent = &local.OfferedAgent{}

// enter stores the description of a new or changed agent.
func (s *agentPages) enter(number uint32, agent *local.OfferedAgent) {
	at, place := int(number/offers.PageSize), int(number%offers.PageSize)
	if at == len(s.list) {
		s.list, s.in = append(s.list, &local.OfferedAgents{First: number}), append(s.in, 0)
	}
	page := &local.OfferedAgents{First: s.list[at].First, Agents: slices.Clone(s.list[at].Agents)}
	if place == len(page.Agents) {
		page.Agents = append(page.Agents, agent)
	}
	page.Agents[place] = agent
	s.list[at] = page
}

// add adds the page of the agent to those of a batch, unless it is already included.
func (s *agentPages) add(of []*local.OfferedAgents, number uint32, first uint64) []*local.OfferedAgents {
	at := number / offers.PageSize
	if s.in[at] == first+1 {
		return of
	}
	s.in[at] = first + 1
	return append(of, s.list[at])
}
