// Package lots is the former name of package offers. It is not meant for use outside Troupe.
//
// Deprecated: use messages/offers.
package lots

import (
	"iter"

	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/offers"
)

type (
	// Directory is offers.Directory.
	Directory = offers.Directory
	// Described is offers.Described.
	Described = offers.Described
	// Outstanding is offers.Outstanding.
	Outstanding = offers.Outstanding
)

// SheetSize is offers.PageSize.
const SheetSize = offers.PageSize

// New is offers.New.
func New(lot *local.OfferBatch) Outstanding { return offers.New(lot) }

// Parcel is offers.Parcel.
func Parcel(of interface {
	GetParcelOf() []uint32
	GetParcels() []*local.RoleResources
}, place int) *local.RoleResources {
	return offers.Parcel(of, place)
}

// Some is offers.Some.
func Some(of *local.AssignedResources, places []uint32) *local.AssignedResources {
	return offers.Some(of, places)
}

// One is offers.One.
func One(lot *local.OfferBatch, place int) *local.OfferBatch { return offers.One(lot, place) }

// ID is offers.ID.
func ID(lot *local.OfferBatch, place int) string { return offers.ID(lot, place) }

// Agents is offers.Agents.
func Agents(lot *local.OfferBatch) Directory { return offers.Agents(lot) }

// Offers is offers.Of.
func Offers(lot *local.OfferBatch, agents Described) []*mesos.Offer { return offers.Of(lot, agents) }

// Event is offers.Event.
func Event(lot *local.OfferBatch) *schedulerv1.Event { return offers.Event(lot) }

// All is offers.Parcels.
func All(of *local.AssignedResources) iter.Seq2[uint32, *local.RoleResources] {
	return offers.Parcels(of)
}

// Decline is offers.Decline.
func Decline(call *schedulerv1.Call) (decline *local.DeclineOffers, ok bool) {
	return offers.Decline(call)
}

// AddDeclined is offers.AddDeclined.
func AddDeclined[ID string | []byte](decline *local.DeclineOffers, id ID) bool {
	return offers.AddDeclined(decline, id)
}

// SplitID is offers.SplitID.
func SplitID[ID string | []byte](id ID) (prefix ID, number uint64, ok bool) {
	return offers.SplitID(id)
}
