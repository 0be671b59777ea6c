// Package ordered contains collections for the state of actors, which are iterated in insertion order. With Go maps,
// the order of effects would differ in each replay.
package ordered

import (
	"iter"
	"slices"
)

// Map is a map with iteration in insertion order. All other operations take constant time on average. The zero value is
// an empty map.
type Map[K comparable, V any] struct {
	in *table[K, entry[K, V], entries[K, V]]
}

type entry[K comparable, V any] struct {
	key   K
	value V
	live  bool
}

type entries[K comparable, V any] struct{}

func (entries[K, V]) key(e *entry[K, V]) K     { return e.key }
func (entries[K, V]) live(e *entry[K, V]) bool { return e.live }

// Get returns the value of the key, or the zero value if it doesn't exist.
func (m *Map[K, V]) Get(key K) (value V) {
	if found := m.in.find(key); found != nil {
		value = found.value
	}
	return value
}

// Has reports whether the key exists.
func (m *Map[K, V]) Has(key K) bool {
	found := m.in.find(key)
	return found != nil
}

// Len returns the number of entries.
func (m *Map[K, V]) Len() int { return m.in.len() }

// Set adds an entry at the end, or replaces the value of an existing key.
func (m *Map[K, V]) Set(key K, value V) {
	if m.in == nil {
		m.in = &table[K, entry[K, V], entries[K, V]]{}
	}
	m.in.set(entry[K, V]{key, value, true})
}

// Delete removes the entry if it exists.
func (m *Map[K, V]) Delete(key K) { m.in.delete(key) }

// All iterates over the initial entries and skips those deleted in the meantime, so the loop may delete and add
// entries.
func (m *Map[K, V]) All() iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		for e := range m.in.all() {
			if !yield(e.key, e.value) {
				return
			}
		}
	}
}

// Values is like All, but without keys.
func (m *Map[K, V]) Values() iter.Seq[V] {
	return func(yield func(V) bool) {
		for _, value := range m.All() {
			if !yield(value) {
				return
			}
		}
	}
}

// Read iterates over the values. Several goroutines can read concurrently, but the map must not change in the meantime.
func (m *Map[K, V]) Read(yield func(V) bool) {
	m.in.read(func(e *entry[K, V]) bool { return yield(e.value) })
}

// Oldest returns the entry that was inserted first; ok is false if the map is empty.
func (m *Map[K, V]) Oldest() (key K, value V, ok bool) {
	for key, value := range m.All() {
		return key, value, true
	}
	return key, value, false
}

// First returns the first element of a list for which is returns true, or nil.
func First[T any](list []*T, is func(*T) bool) *T {
	if i := slices.IndexFunc(list, is); i >= 0 {
		return list[i]
	}
	return nil
}
