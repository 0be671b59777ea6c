package expiring

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// Values are available until they expire, or until they are taken.
func TestExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m Map[string, int]
		m.Put("a", 1, time.Now().Add(time.Minute))
		if !m.Put("b", 2, time.Now().Add(time.Hour)) || m.Put("b", 3, time.Now().Add(time.Hour)) {
			t.Error("Put doesn't recognize a known key")
		}
		if value, found := m.Get("a"); !found || value != 1 {
			t.Errorf("got %d, %v", value, found)
		}
		hosttest.Advance(time.Minute)
		if _, found := m.Get("a"); found {
			t.Error("a value is available after its expiry")
		}
		if value, found := m.Take("b"); !found || value != 3 {
			t.Errorf("got %d, %v", value, found)
		}
		if _, found := m.Take("b"); found {
			t.Error("a value was taken twice")
		}
	})
}

// Above the maximum number of values, others are removed.
func TestMost(t *testing.T) {
	m := Map[int, struct{}]{Most: 3}
	for key := range 10 {
		m.Put(key, struct{}{}, time.Now().Add(time.Hour))
	}
	if _, found := m.Get(9); !found || len(m.entries) != 3 {
		t.Errorf("%d values, the last one exists: %v", len(m.entries), found)
	}
}
