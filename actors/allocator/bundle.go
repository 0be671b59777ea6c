package allocator

import (
	"slices"

	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

// bundle is an immutable collection of unallocated resources of an agent, with cached sums and messages. Usually all
// free resources of an agent are one bundle, which is offered to a framework and returned unchanged. Then no arithmetic
// or parsing is needed.
type bundle struct {
	all         resources.Resources
	fingerprint uint64
	// scalars are the amounts that count in shares, without shared resources.
	scalars vector
	// special is nil for plain bundles, which are unreserved, not revocable and not shared. A framework that may have a
	// part of such a bundle may have all of it.
	special *special

	// parcels contains the bundle as allocated to roles. All messages share them.
	parcels []*local.RoleResources
	// common means that several agents have, use or offer the same bundle.
	common bool
}

// special contains the additional data of other bundles.
type special struct {
	// charged is the part of scalars that counts towards a quota when allocated: unreserved and not revocable.
	charged vector
	// reserved always counts towards quotas. It is divided by role, and contains shared resources once.
	reserved []reservedScalars
	// shared contains the shared resources, whose scalars count only once, regardless of the number of holders.
	shared             []resources.Resource
	revocable, refined bool
	// offerable caches the results of allocatableTo.
	offerable []offerableBundle
}

// plain is used for bundles without special resources.
var plain = &special{}

func (b *bundle) traits() *special {
	if b.special == nil {
		return plain
	}
	return b.special
}

type reservedScalars struct {
	role    string
	scalars vector
}

// offerableBundle is the part of a bundle that is unreserved or reserved to some of its roles, which a bit mask over
// special.reserved identifies. The mask is the key instead of the role, because most roles can use the same part.
type offerableBundle struct {
	mask uint64
	part *bundle
}

var nothing = &bundle{}

// newBundle computes the sums. Use bundles.of instead, which reuses bundles.
func newBundle(k *kinds, all resources.Resources, fingerprint uint64) *bundle {
	b := &bundle{all: all, fingerprint: fingerprint, scalars: make(vector, 0, len(k.names))}
	for r := range all.All() {
		if resources.Reserved(r) || resources.Revocable(r) || resources.Shared(r) {
			b.addSpecial(k, r)
		}
		if resources.Scalars(r) && resources.NonShared(r) {
			b.scalars = k.put(b.scalars, r.Name(), r.Scalar())
		}
	}
	if b.special != nil {
		b.special.charged = k.vector(all.Filter(isCharged).ScalarQuantities())
	}
	return b
}

func (b *bundle) addSpecial(k *kinds, r *resources.Resource) {
	if b.special == nil {
		b.special = &special{}
	}
	s := b.special
	s.revocable = s.revocable || resources.Revocable(r)
	s.refined = s.refined || resources.Refined(r)
	if resources.Shared(r) {
		s.shared = append(s.shared, *r)
	}
	if !resources.Reserved(r) {
		return
	}
	role := r.ReservationRole()
	i := slices.IndexFunc(s.reserved, func(part reservedScalars) bool { return part.role == role })
	if i < 0 {
		i = len(s.reserved)
		s.reserved = append(s.reserved, reservedScalars{role: role})
	}
	if resources.Scalars(r) {
		s.reserved[i].scalars = k.put(s.reserved[i].scalars, r.Name(), r.Scalar())
	}
}

// sum returns all scalars, with shared resources once.
func (b *bundle) sum(k *kinds) vector {
	if len(b.traits().shared) == 0 {
		return b.scalars
	}
	return k.vector(b.all.ScalarQuantities())
}

// charged returns the part of the scalars that counts towards a quota when allocated.
func (b *bundle) charged() vector {
	if b.special == nil {
		return b.scalars
	}
	return b.special.charged
}

func (b *bundle) isEmpty() bool { return b.all.IsEmpty() }

// plus returns the sum of both bundles.
func (b *bundle) plus(m *bundles, other *bundle) *bundle {
	switch {
	case b.isEmpty():
		return other
	case other.isEmpty():
		return b
	}
	return m.of(b.all.Add(other.all))
}

// minus subtracts other, including copies of shared resources.
func (b *bundle) minus(m *bundles, other *bundle) *bundle {
	switch {
	case b == other:
		return nothing
	case other.isEmpty():
		return b
	}
	return m.minus(b, other)
}

// filter returns the resources that match the predicate, or the bundle itself if all match.
func (b *bundle) filter(m *bundles, keep resources.Predicate) *bundle {
	kept := b.all.Filter(keep)
	if kept.Len() == b.all.Len() {
		return b
	}
	return m.of(kept)
}

// unshared returns the bundle without shared resources.
func (b *bundle) unshared(m *bundles) *bundle {
	if len(b.traits().shared) == 0 {
		return b
	}
	return b.filter(m, resources.NonShared)
}

// equals reports whether both bundles contain the same resources.
func (b *bundle) equals(other *bundle) bool { return b == other || b.all.Equal(other.all) }

// contains reports whether the bundle contains other, including its reservations.
func (b *bundle) contains(other *bundle) bool { return b == other || b.all.Contains(other.all) }

// allocatableTo returns the resources that may be offered to the role: unreserved ones, and those reserved to it or its
// parents.
func (b *bundle) allocatableTo(m *bundles, role string) *bundle {
	s := b.traits()
	if len(s.reserved) == 0 {
		return b
	}
	var mask uint64
	for i := range s.reserved {
		if resources.InSubtree(role, s.reserved[i].role) {
			mask |= 1 << i // no effect from the 64th on, for which results aren't cached
		}
	}
	kept := len(s.reserved) <= 64
	for i := range s.offerable {
		if kept && s.offerable[i].mask == mask {
			return s.offerable[i].part
		}
	}
	part := b.filter(m, resources.AllocatableTo(role))
	if kept {
		s.offerable = append(s.offerable, offerableBundle{mask: mask, part: part})
	}
	return part
}

// maxParcels is the number of roles for which a bundle caches its parcel, and maxCommonParcels the same for a bundle
// that several agents share.
const (
	maxParcels       = 2
	maxCommonParcels = 16
)

// allocated returns the bundle allocated to the role. Parcels for different roles share all other data.
func (b *bundle) allocated(r *role) *local.RoleResources {
	for _, p := range b.parcels {
		if p.AllocationInfo.GetRole() == r.name {
			return p
		}
	}
	parcel := &local.RoleResources{AllocationInfo: r.allocationInfo}
	if len(b.parcels) == 0 {
		parcel.Resources = b.all.Protos()
		for _, p := range parcel.Resources {
			p.AllocationInfo = r.allocationInfo
		}
	} else {
		parcel.Resources = reallocated(b.parcels[0].Resources, r.allocationInfo)
	}
	if n := len(b.parcels); n >= maxCommonParcels || (n >= maxParcels && !b.common) {
		b.parcels = slices.Delete(b.parcels, 0, 1)
	}
	b.parcels = append(b.parcels, parcel)
	return parcel
}

func reallocated(protos []*mesos.Resource, info *mesos.Resource_AllocationInfo) []*mesos.Resource {
	copies := make([]mesos.Resource, len(protos))
	pointers := make([]*mesos.Resource, len(protos))
	for i, p := range protos {
		c := &copies[i]
		c.Name, c.Type, c.AllocationInfo = p.Name, p.Type, info
		c.Scalar, c.Ranges, c.Set = p.Scalar, p.Ranges, p.Set
		c.Reservations, c.Disk, c.ProviderId = p.Reservations, p.Disk, p.ProviderId
		c.Revocable, c.Shared = p.Revocable, p.Shared
		pointers[i] = c
	}
	return pointers
}

// equalsMessages reports whether protos are the messages of this bundle. They don't need to be parsed again, because
// messages are never modified.
func (b *bundle) equalsMessages(role string, protos []*mesos.Resource) bool {
	for _, sent := range b.parcels {
		if sent.AllocationInfo.GetRole() == role {
			return len(sent.Resources) == len(protos) && &sent.Resources[0] == &protos[0]
		}
	}
	return false
}

// bundles creates and caches bundles. Many agents have the same hardware and run the same tasks, so their total, used
// and free resources are often equal. They then share a bundle, and its sums and messages exist only once.
type bundles struct {
	kinds *kinds
	// recent contains recent bundles by fingerprint. A replaced bundle remains valid, but is no longer found.
	recent [1 << recentBits]*bundle
	// filled is the number of bundles in recent. All are discarded when it reaches limit.
	filled, limit int
	// lastTotal and lastUsed are the total and used resources of the last added agent, and difference is the last
	// result of minus.
	lastTotal, lastUsed *bundle
	difference          struct{ of, less, is *bundle }
}

func newBundles(k *kinds) *bundles {
	m := &bundles{kinds: k, lastTotal: nothing, lastUsed: nothing}
	m.sizeFor(0)
	return m
}

// sizeFor limits the cache for a number of agents. Tasks with random ports produce new bundles all the time, so a small cluster
// would otherwise fill it with outdated ones over many hours.
func (m *bundles) sizeFor(agents int) { m.limit = 32 + 8*agents }

// recentBits determines the size of the cache, which is enough for a few hundred types of agents.
const recentBits = 9

// of returns the bundle with these resources, which must not be allocated.
func (m *bundles) of(all resources.Resources) *bundle {
	switch {
	case all.IsEmpty():
		return nothing
	case all.Any(isParticular):
		return newBundle(m.kinds, all, fingerprint(all))
	}
	hash := fingerprint(all)
	recent := &m.recent[hash>>(64-recentBits)]
	if *recent == nil {
		if m.filled >= m.limit {
			clear(m.recent[:])
			m.filled = 0
		}
		m.filled++
	}
	if *recent == nil || !(*recent).all.Equal(all) {
		*recent = newBundle(m.kinds, all, hash)
	} else {
		(*recent).common = true
	}
	return *recent
}

// minus returns b without other.
func (m *bundles) minus(b, other *bundle) *bundle {
	if d := &m.difference; d.of != b || d.less != other {
		d.of, d.less, d.is = b, other, m.of(b.all.Subtract(other.all))
	}
	return m.difference.is
}

// isParticular selects resources with properties that their comparison ignores: the path of a volume, and its creator.
func isParticular(r *resources.Resource) bool {
	return r.Disk().GetVolume() != nil || r.Disk().GetPersistence() != nil
}

// fingerprint returns a hash.
func fingerprint(all resources.Resources) uint64 {
	const factor = 0x9e3779b97f4a7c15 // 2^64 divided by the golden ratio (Knuth, "The Art of Computer Programming" 6.4)
	var sum uint64
	for r := range all.All() {
		sum = (sum + uint64(r.Scalar()) + uint64(len(r.Name())+len(r.ReservationRole()))) * factor
		if r.Type() == mesos.Value_RANGES {
			for _, interval := range r.Ranges() {
				sum = (sum + interval.Begin + interval.End<<16) * factor
			}
		}
	}
	return sum
}
