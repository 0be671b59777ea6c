package resources

import (
	"cmp"
	"strings"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// Resource is one immutable resource. Use its methods and the predicates to read it (Revocable(r),
// ReservedTo("eng")(r)).
type Resource struct {
	name string
	// allocation is the role to which it is allocated, or empty.
	allocation string
	// meta is nil for resources without special properties.
	meta *metadata
	kind mesos.Value_Type
	// copies is the number of copies of a shared resource, and 1 for all others.
	copies int32
	// Only the field for kind is set.
	scalar Milli
	ranges Ranges
	set    Set
}

// FromProto validates and converts a message in any reservation format. The error wraps ErrInvalid.
func FromProto(p *mesos.Resource) (Resource, error) {
	if err := Validate(p); err != nil {
		return Resource{}, err
	}
	return fromValid(p), nil
}

// fromValid converts a message that Validate has accepted.
func fromValid(p *mesos.Resource) Resource {
	r := Resource{
		name:       p.GetName(),
		allocation: p.GetAllocationInfo().GetRole(),
		kind:       p.GetType(),
		copies:     1,
	}
	r.meta = newMetadata(metadata{
		reservations: reservationStack(p),
		disk:         p.Disk,
		provider:     p.ProviderId,
		revocable:    p.Revocable != nil,
		shared:       p.Shared != nil,
	})
	switch r.kind {
	case mesos.Value_SCALAR:
		r.scalar = FromFloat(p.GetScalar().GetValue())
	case mesos.Value_RANGES:
		r.ranges = RangesFromProto(p.Ranges)
	case mesos.Value_SET:
		r.set = NewSet(p.GetSet().GetItem()...)
	}
	return r
}

// Name returns the name, such as "cpus", "mem" or "ports".
func (r *Resource) Name() string { return r.name }

// Type returns SCALAR, RANGES or SET.
func (r *Resource) Type() mesos.Value_Type { return r.kind }

// Scalar returns the amount of a scalar resource, otherwise 0.
func (r *Resource) Scalar() Milli { return r.scalar }

// Ranges returns the intervals of a ranges resource, otherwise nil. They must not be modified.
func (r *Resource) Ranges() Ranges { return r.ranges }

// Set returns the items of a set resource, otherwise nil. They must not be modified.
func (r *Resource) Set() Set { return r.set }

// Copies returns the number of copies of a shared resource, and 1 for all others.
func (r *Resource) Copies() int { return int(r.copies) }

// AllocationRole returns the role to which it is allocated, or "".
func (r *Resource) AllocationRole() string { return r.allocation }

// Reservations returns the stack of reservations, the most refined last. It must not be modified.
func (r *Resource) Reservations() []*mesos.Resource_ReservationInfo { return r.info().reservations }

// ReservationRole returns the most refined role to which it is reserved, or AnyRole.
func (r *Resource) ReservationRole() string {
	stack := r.info().reservations
	if len(stack) == 0 {
		return AnyRole
	}
	return stack[len(stack)-1].GetRole()
}

// Disk returns the disk's details or nil. They must not be modified.
func (r *Resource) Disk() *mesos.Resource_DiskInfo { return r.info().disk }

// PersistenceID returns the ID of a persistent volume, or "".
func (r *Resource) PersistenceID() string { return r.info().disk.GetPersistence().GetId() }

// ProviderID returns the ID of the resource provider, or "" for the agent's own resources.
func (r *Resource) ProviderID() string { return r.info().provider.GetValue() }

// IsEmpty reports whether the amount is zero.
func (r *Resource) IsEmpty() bool {
	return r.copies <= 0 || (r.scalar <= 0 && len(r.ranges) == 0 && len(r.set) == 0)
}

// Quantity returns the amount as a number: the scalar, or the number of elements.
func (r *Resource) Quantity() Milli {
	switch r.kind {
	case mesos.Value_RANGES:
		return FromInt(int64(min(r.ranges.Count(), 1<<62)))
	case mesos.Value_SET:
		return FromInt(int64(len(r.set)))
	default:
		return r.scalar
	}
}

func (r *Resource) info() *metadata {
	if r.meta == nil {
		return plain
	}
	return r.meta
}

// with returns the resource with other metadata, which must not be modified afterwards.
func (r *Resource) with(m metadata) Resource {
	out := *r
	out.meta = newMetadata(m)
	return out
}

// compare orders resources so that those that can be combined are adjacent: by name, then by their metadata. For
// indivisible ones, it also compares the amount.
func compare(a, b *Resource) int {
	if c := compareIdentity(a, b); c != 0 || a.meta == nil || !a.meta.indivisible {
		return c
	}
	return compareAmount(a, b)
}

func compareIdentity(a, b *Resource) int {
	if a.name != b.name {
		return strings.Compare(a.name, b.name)
	}
	if a.kind != b.kind {
		return cmp.Compare(a.kind, b.kind)
	}
	if a.allocation != b.allocation {
		return strings.Compare(a.allocation, b.allocation)
	}
	if a.meta == b.meta {
		return 0
	}
	return strings.Compare(a.info().key, b.info().key)
}

func compareAmount(a, b *Resource) int {
	if a.scalar != b.scalar {
		return cmp.Compare(a.scalar, b.scalar)
	}
	if len(a.ranges)+len(b.ranges)+len(a.set)+len(b.set) == 0 {
		return 0
	}
	return strings.Compare(a.ranges.String()+a.set.String(), b.ranges.String()+b.set.String())
}

// mergeable reports whether two resources that compare equal can be merged. Two identical exclusive disks remain
// separate.
func (r *Resource) mergeable() bool {
	return r.meta == nil || r.meta.shared || !r.meta.indivisible
}

// plus adds a mergeable resource that compares equal.
func (r *Resource) plus(b *Resource) Resource {
	out := *r
	if r.info().shared {
		out.copies += b.copies
		return out
	}
	out.scalar = r.scalar.Add(b.scalar)
	out.ranges = r.ranges.Add(b.ranges)
	out.set = r.set.Add(b.set)
	return out
}

// minus subtracts a resource that compares equal. The result can be empty.
func (r *Resource) minus(b *Resource) Resource {
	out := *r
	if r.info().indivisible {
		out.copies -= b.copies
		return out
	}
	out.scalar = r.scalar.Add(-b.scalar)
	out.ranges = r.ranges.Subtract(b.ranges)
	out.set = r.set.Subtract(b.set)
	return out
}

// covers reports whether this resource contains one that compares equal.
func (r *Resource) covers(b *Resource) bool {
	if r.info().indivisible {
		return r.copies >= b.copies
	}
	return r.scalar >= b.scalar && r.ranges.Contains(b.ranges) && r.set.Contains(b.set)
}
