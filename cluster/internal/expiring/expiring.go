// Package expiring stores values for a limited time, such as the codes of unfinished logins.
package expiring

import (
	"sync"
	"time"
)

// Map contains values that expire. Methods can be called concurrently. The zero value is ready to use.
type Map[K comparable, V any] struct {
	// Most is the maximum number of values. Above it, any of them are removed. 0: unlimited.
	Most int

	mu      sync.Mutex
	entries map[K]entry[V]
}

type entry[V any] struct {
	value   V
	expires time.Time
}

// Put stores a value. It returns false if there was one with the same key.
func (m *Map[K, V]) Put(key K, value V, expires time.Time) (isNew bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for key, one := range m.entries {
		if time.Now().After(one.expires) || m.Most > 0 && len(m.entries) >= m.Most {
			delete(m.entries, key)
		}
	}
	if m.entries == nil {
		m.entries = map[K]entry[V]{}
	}
	_, known := m.entries[key]
	m.entries[key] = entry[V]{value, expires}
	return !known
}

// Get returns a value that has not expired.
func (m *Map[K, V]) Get(key K) (value V, found bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.get(key)
}

func (m *Map[K, V]) get(key K) (value V, found bool) {
	if one, known := m.entries[key]; known && time.Now().Before(one.expires) {
		return one.value, true
	}
	return value, false
}

// Take is like Get, and removes the value.
func (m *Map[K, V]) Take(key K) (value V, found bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	defer delete(m.entries, key)
	return m.get(key)
}
