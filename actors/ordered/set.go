package ordered

import (
	"iter"
	"slices"
)

// Set contains values that include their own keys, and iterates in insertion order. It needs a third of the memory of a
// Map, which also stores the keys. The key of a value must not change while it is in the set. The zero value is an
// empty set.
type Set[K, V comparable, By Key[K, V]] struct {
	in *table[K, V, values[K, V, By]]
}

// Key returns the key of a value. It is never called for the zero value, which a set can't contain.
type Key[K, V comparable] interface{ Of(V) K }

type values[K, V comparable, By Key[K, V]] struct{}

func (values[K, V, By]) key(v *V) K {
	var by By
	return by.Of(*v)
}

func (values[K, V, By]) live(v *V) bool {
	var none V
	return *v != none
}

// Get returns the value with the key, or the zero value if there is none.
func (s *Set[K, V, By]) Get(key K) (value V) {
	if found := s.in.find(key); found != nil {
		value = *found
	}
	return value
}

// Has reports whether the set contains a value with the key.
func (s *Set[K, V, By]) Has(key K) bool {
	found := s.in.find(key)
	return found != nil
}

// Len returns the number of values.
func (s *Set[K, V, By]) Len() int { return s.in.len() }

// Put adds a value at the end, or replaces the one with the same key.
func (s *Set[K, V, By]) Put(value V) {
	if s.in == nil {
		s.in = &table[K, V, values[K, V, By]]{}
	}
	s.in.set(value)
}

// Delete removes the value with the key if it exists.
func (s *Set[K, V, By]) Delete(key K) { s.in.delete(key) }

// All iterates over the initial values and skips those deleted in the meantime, so the loop may delete and add values.
func (s *Set[K, V, By]) All() iter.Seq[V] {
	return func(yield func(V) bool) {
		for value := range s.in.all() {
			if !yield(*value) {
				return
			}
		}
	}
}

// Read is like Map.Read.
func (s *Set[K, V, By]) Read(yield func(V) bool) {
	s.in.read(func(value *V) bool { return yield(*value) })
}

// Slots returns a copy of the values, with zero values in place of some deleted ones. The others keep their positions,
// except when gaps are occasionally closed.
func (s *Set[K, V, By]) Slots() []V {
	if s.in == nil {
		return nil
	}
	return slices.Clone(s.in.slots)
}

// Oldest returns the value that was inserted first, or the zero value if the set is empty.
func (s *Set[K, V, By]) Oldest() (oldest V) {
	for value := range s.All() {
		return value
	}
	return oldest
}
