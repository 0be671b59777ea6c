package placement

import (
	"cmp"
	"slices"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

// Offer is an offer during placement, with the operations for it.
type Offer struct {
	Offer      *mesos.Offer
	Role       string              // that has received the offer; empty if it isn't used any more
	Room       resources.Resources // the free resources
	All        resources.Resources // all disks and GPUs
	Operations []*mesos.Offer_Operation
	Tasks      []*mesos.TaskInfo
	Launched   int
	zone       string
	cpus, mem  resources.Milli // in Room
	free       float64         // sum of the shares of CPUs and memory, relative to the largest offers
	unfit      *Tally          // of the last demand for which the offer was not suitable
}

// NewOffer prepares an offer to a role for placement. all contains its resources, and room those that new tasks can use.
func NewOffer(offer *mesos.Offer, role string, all, room resources.Resources) *Offer {
	one := &Offer{Offer: offer, Role: role, Room: room}
	one.zone, _ = LocationOf(offer).Get(fieldZone)
	// Other resources only matter if they are free, and room contains those.
	one.All = all.Filter(func(r *resources.Resource) bool { return r.Name() == "disk" || r.Name() == "gpus" })
	return one
}

// Take removes the resources of a task from the offer.
func (one *Offer) Take(found Share) {
	one.Room, one.All = one.Room.Subtract(found.Taken), one.All.Subtract(found.Taken)
	if len(found.Disks) > 0 {
		disks := resources.New(found.Disks...)
		one.Room, one.All = one.Room.Subtract(disks.Filter(IsFree)), one.All.Subtract(disks)
	}
}

// TakeDisk removes an unreserved disk from an offer, and returns it with a reservation.
func (one *Offer) TakeDisk(disk *mesos.Resource, reservation *mesos.Resource_ReservationInfo) resources.Resources {
	taken := resources.New(disk)
	one.Room, one.All = one.Room.Subtract(taken.Filter(IsFree)), one.All.Subtract(taken)
	reserved, _ := taken.PushReservation(reservation)
	return reserved
}

// Offers contains the offers of a turn that can take more instances, with the most free resources first.
type Offers struct {
	List      []*Offer
	cpus, mem resources.Milli // of the largest offers
	zones     []string
}

// NewOffers sorts a copy of the list.
func NewOffers(list []*Offer) *Offers {
	h := &Offers{List: slices.Clone(list)}
	for _, one := range list {
		h.cpus, h.mem = max(h.cpus, one.Room.CPUs()), max(h.mem, one.Room.Mem())
		if !slices.Contains(h.zones, one.zone) {
			h.zones = append(h.zones, one.zone)
		}
	}
	for _, one := range list {
		h.measure(one)
	}
	slices.SortStableFunc(h.List, compareFree)
	return h
}

func (h *Offers) measure(one *Offer) {
	one.cpus, one.mem = one.Room.CPUs(), one.Room.Mem()
	one.free = float64(one.cpus)/float64(max(h.cpus, 1)) + float64(one.mem)/float64(max(h.mem, 1))
}

func compareFree(a, b *Offer) int { return cmp.Compare(b.free, a.free) }

// Used removes an offer that is full, or moves it to its new place after a launch.
func (h *Offers) Used(one *Offer, full bool) {
	from := slices.Index(h.List, one)
	if full {
		h.List = slices.Delete(h.List, from, from+1)
		return
	}
	h.measure(one)
	after := h.List[from+1:] // It has less free than before.
	to, _ := slices.BinarySearchFunc(after, one, compareFree)
	copy(h.List[from:], after[:to])
	h.List[from+to] = one
}
