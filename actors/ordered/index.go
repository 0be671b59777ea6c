package ordered

import "hash/maphash"

// index finds the slots of a table by the hashes of their keys. It is a hash table with linear probing, whose length is
// a power of two. Compared with a Go map from hashes to slots, a lookup hashes once instead of twice, and has one cache
// miss instead of three.
//
// Invariant: no element is unused between the position that a hash selects and the element with this hash, and at least
// a quarter of all elements are unused.
type index []place

// place is an element of an index.
type place struct{ hash, slot uint32 }

// unused is the hash of unused elements.
const unused = 0

var seed = maphash.MakeSeed()

func hashOf[K comparable](key K) uint32 { return max(uint32(maphash.Comparable(seed, key)), unused+1) }

// newIndex returns an index with room for this many elements.
func newIndex(elements int) index {
	length := 4
	for 4*elements > 3*length {
		length *= 2
	}
	return make(index, length)
}

func (x index) fits(elements int) bool { return 4*elements <= 3*len(x) }

// wrap converts a hash, or a position beyond the end, to a position.
func (x index) wrap(n uint32) uint32 { return n & uint32(len(x)-1) }

// resized returns a copy with room for this many elements.
func (x index) resized(elements int) index {
	resized := newIndex(elements)
	for _, p := range x {
		if p.hash != unused {
			resized.add(p)
		}
	}
	return resized
}

func (x index) add(p place) {
	at := x.wrap(p.hash)
	for x[at].hash != unused {
		at = x.wrap(at + 1)
	}
	x[at] = p
}

// remove removes the element at a position. Following elements move into the gap if a search would end there.
func (x index) remove(gap uint32) {
	for at := x.wrap(gap + 1); x[at].hash != unused; at = x.wrap(at + 1) {
		if x.wrap(at-x[at].hash) >= x.wrap(at-gap) {
			x[gap], gap = x[at], at
		}
	}
	x[gap] = place{}
}
