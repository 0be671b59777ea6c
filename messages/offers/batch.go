// Package offers reads messages that contain many offers or allocations. docs/frameworks/architecture.md explains their purpose.
package offers

import (
	"iter"
	"math"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

// Batch contains the offers that a framework receives at once.
type Batch = local.OfferBatch

// parcelled is implemented by messages that contain parcels and the position of each.
type parcelled interface {
	GetParcelOf() []uint32
	GetParcels() []*local.RoleResources
}

// Parcel returns the parcel at a position of AssignedResources or a batch; nil if the message is incomplete.
func Parcel(of parcelled, place int) *local.RoleResources {
	at, parcels := 0, of.GetParcels()
	if which := of.GetParcelOf(); place < len(which) {
		at = int(which[place])
	}
	if at >= len(parcels) {
		return nil
	}
	return parcels[at]
}

// Some returns the part of the assigned resources at these positions.
func Some(of *local.AssignedResources, places []uint32) *local.AssignedResources {
	if len(places) == len(of.Agents) {
		return of
	}
	part := &local.AssignedResources{Agents: make([]uint32, len(places)), Parcels: of.Parcels}
	if len(of.ParcelOf) > 0 {
		part.ParcelOf = make([]uint32, len(places))
	}
	for i, place := range places {
		part.Agents[i] = of.Agents[place]
		if len(of.ParcelOf) > 0 {
			part.ParcelOf[i] = of.ParcelOf[place]
		}
	}
	if len(places) == 1 {
		part.Parcels, part.ParcelOf = []*local.RoleResources{Parcel(of, int(places[0]))}, nil
	}
	return part
}

// One returns a batch that only contains the offer at that position, with the same number.
func One(batch *Batch, place int) *Batch {
	one := &Batch{
		IdPrefix: batch.IdPrefix, First: batch.First + uint64(place), FrameworkId: batch.FrameworkId,
		Agents: []uint32{batch.Agents[place]}, Parcels: []*local.RoleResources{Parcel(batch, place)},
	}
	for _, there := range batch.Executors {
		if int(there.Place) == place {
			one.Executors = []*local.OfferedExecutors{{ExecutorIds: there.ExecutorIds}}
		}
	}
	return one
}

// ID returns the ID of the offer at a position.
func ID(batch *Batch, place int) string {
	return batch.IdPrefix + strconv.FormatUint(batch.First+uint64(place), 10)
}

// PageSize is the number of agents on a page.
const PageSize = 64

// Directory finds the agents of a batch.
type Directory struct {
	pages  []*local.OfferedAgents // with many pages, indexed by their first number; otherwise in any order
	least  uint32
	sorted bool
}

// fewPages is the number of pages up to which they are searched linearly.
const fewPages = 8

// Agents returns the directory of the batch.
func Agents(batch *Batch) Directory {
	if len(batch.Sheets) <= fewPages {
		return Directory{pages: batch.Sheets}
	}
	least, last := batch.Sheets[0].First, batch.Sheets[0].First
	for _, page := range batch.Sheets {
		least, last = min(least, page.First), max(last, page.First)
	}
	d := Directory{pages: make([]*local.OfferedAgents, (last-least)/PageSize+1), least: least, sorted: true}
	for _, page := range batch.Sheets {
		d.pages[(page.First-least)/PageSize] = page
	}
	return d
}

// nobody is returned if a message is incomplete.
var nobody = &local.OfferedAgent{}

// At returns the agent with that number.
func (d Directory) At(number uint32) *local.OfferedAgent {
	var page *local.OfferedAgents
	if d.sorted {
		if at := int(number/PageSize) - int(d.least/PageSize); at >= 0 && at < len(d.pages) {
			page = d.pages[at]
		}
	} else {
		for _, s := range d.pages {
			if s.First == number/PageSize*PageSize {
				page = s
			}
		}
	}
	if at := int(number % PageSize); at < len(page.GetAgents()) {
		return page.Agents[at]
	}
	return nobody
}

// Described returns the data about the agent with that number for offers.
type Described interface {
	At(number uint32) *local.OfferedAgent
}

// Of returns the offers of a batch in the format for frameworks.
func Of(batch *Batch, agents Described) []*mesos.Offer {
	offers := make([]*mesos.Offer, len(batch.Agents))
	made := make([]struct { // allocated at once
		offer mesos.Offer
		id    mesos.OfferID
		value string
	}, len(batch.Agents))
	var ids strings.Builder // the same for their strings
	ids.Grow(len(batch.Agents) * len(ID(batch, len(batch.Agents)-1)))
	for i, number := range batch.Agents {
		m, agent, parcel := &made[i], agents.At(number), Parcel(batch, i)
		before := ids.Len()
		ids.WriteString(batch.IdPrefix)
		ids.WriteString(strconv.FormatUint(batch.First+uint64(i), 10))
		m.value = ids.String()[before:]
		m.id.Value = &m.value
		o := &m.offer
		o.Id, o.FrameworkId, o.AgentId, o.Hostname = &m.id, batch.FrameworkId, agent.AgentId, agent.Hostname
		o.Url, o.Domain, o.Attributes, o.Unavailability = agent.Url, agent.Domain, agent.Attributes, agent.Unavailability
		o.Resources, o.AllocationInfo = parcel.GetResources(), parcel.GetAllocationInfo()
		offers[i] = o
	}
	for _, there := range batch.Executors {
		offers[there.Place].ExecutorIds = there.ExecutorIds
	}
	return offers
}

// Event returns the event of the scheduler API that corresponds to a batch.
func Event(batch *Batch) *schedulerv1.Event {
	return &schedulerv1.Event{
		Type: schedulerv1.Event_OFFERS.Enum(), Offers: &schedulerv1.Event_Offers{Offers: Of(batch, Agents(batch))},
	}
}

// Parcels iterates over the parcels of assigned resources with the numbers of their agents.
func Parcels(of *local.AssignedResources) iter.Seq2[uint32, *local.RoleResources] {
	return func(yield func(uint32, *local.RoleResources) bool) {
		for place, agent := range of.GetAgents() {
			if !yield(agent, Parcel(of, place)) {
				return
			}
		}
	}
}

// Decline converts a DECLINE of offers from one master; ok is false for any other call.
func Decline(call *schedulerv1.Call) (decline *local.DeclineOffers, ok bool) {
	if call.GetType() != schedulerv1.Call_DECLINE || len(call.GetDecline().GetOfferIds()) == 0 {
		return nil, false
	}
	decline = &local.DeclineOffers{FrameworkId: call.FrameworkId, Filters: call.Decline.Filters}
	for _, id := range call.Decline.OfferIds {
		if !AddDeclined(decline, id.GetValue()) {
			return nil, false
		}
	}
	return decline, true
}

// AddDeclined adds the offer with that ID. It returns false if the ID has no number, or another prefix than the others.
func AddDeclined[ID string | []byte](decline *local.DeclineOffers, id ID) bool {
	prefix, number, ok := SplitID(id)
	last := len(decline.Firsts) - 1
	switch {
	case !ok:
		return false
	case last < 0:
		if decline.IdPrefix = string(prefix); !utf8.ValidString(decline.IdPrefix) {
			return false
		}
	case decline.IdPrefix != string(prefix):
		return false
	case decline.Firsts[last]+uint64(decline.Counts[last]) == number && decline.Counts[last] < math.MaxUint32:
		decline.Counts[last]++
		return true
	}
	decline.Firsts, decline.Counts = append(decline.Firsts, number), append(decline.Counts, 1)
	return true
}

// SplitID splits an offer's ID into the master's prefix and its number. ok is false if the number has leading zeros,
// since IDs never do.
func SplitID[ID string | []byte](id ID) (prefix ID, number uint64, ok bool) {
	digits := len(id)
	for scale := uint64(1); digits > 0 && id[digits-1] >= '0' && id[digits-1] <= '9'; scale *= 10 {
		if scale > math.MaxUint64/100 {
			return id, 0, false
		}
		digits--
		number += scale * uint64(id[digits]-'0')
	}
	return id[:digits], number, digits < len(id) && (id[digits] != '0' || digits == len(id)-1)
}

// Outstanding is a batch in which some offers may have ended.
type Outstanding struct {
	*Batch
	over []bool // by position; nil if none has ended
	left int
}

// New returns the batch with all offers outstanding.
func New(batch *Batch) Outstanding { return Outstanding{Batch: batch, left: len(batch.Agents)} }

// Divided returns a separate batch for each outstanding offer, with the same number.
func (o *Outstanding) Divided() (divided []*Batch) {
	for place := range o.Among(nil) {
		divided = append(divided, One(o.Batch, place))
	}
	return divided
}

// Left returns the number of outstanding offers.
func (o *Outstanding) Left() int { return o.left }

// Among iterates over the positions with outstanding offers. An empty list means all positions.
func (o *Outstanding) Among(places []uint32) iter.Seq[int] {
	return func(yield func(int) bool) {
		n := len(places)
		if n == 0 {
			n = len(o.Agents)
		}
		for i := range n {
			place := i
			if len(places) > 0 {
				place = int(places[i])
			}
			if o.Has(place) && !yield(place) {
				return
			}
		}
	}
}

// Has reports whether the offer at that position is outstanding.
func (o *Outstanding) Has(place int) bool {
	return o.left > 0 && place < len(o.Agents) && (o.over == nil || !o.over[place])
}

// End ends the offers at the positions; an empty list means all. It returns the number of offers that were outstanding.
func (o *Outstanding) End(places []uint32) (ended int) {
	if len(places) == 0 {
		ended, o.left = o.left, 0
		return ended
	}
	if o.over == nil {
		o.over = make([]bool, len(o.Agents))
	}
	for place := range o.Among(places) {
		o.over[place] = true
		ended++
	}
	o.left -= ended
	return ended
}
