package ordered

import "iter"

// table is the common implementation of Map and Set. It contains slots in insertion order, and an index from keys to
// slots. Only the slot contains the key. A Go map would store it a second time, and the master of a large cluster has
// hundreds of thousands of keys. Nil is a valid empty table, since many collections are never used.
type table[K comparable, S any, C content[K, S]] struct {
	slots   []S // some can be empty
	live    int // number of used slots
	first   int // all slots before it are empty
	walkers int // number of active loops, during which slots don't move
	// places has an element for each used slot. Hashes differ between processes, so images don't contain the index. It
	// is created again on first use.
	places index `image:"-"`
}

// content defines the type of a slot.
type content[K comparable, S any] interface {
	key(*S) K
	live(*S) bool
}

// find returns the slot of a key; nil if it doesn't exist.
func (t *table[K, S, C]) find(key K) *S {
	if t.len() == 0 {
		return nil
	}
	slot, _ := t.search(key, hashOf(key))
	return slot
}

// search returns the slot of a key and its position in the index; nil if it doesn't exist.
func (t *table[K, S, C]) search(key K, hash uint32) (slot *S, at uint32) {
	if t.places == nil {
		t.restoreIndex()
	}
	var c C
	for at = t.places.wrap(hash); t.places[at].hash != unused; at = t.places.wrap(at + 1) {
		if p := t.places[at]; p.hash == hash && c.key(&t.slots[p.slot]) == key {
			return &t.slots[p.slot], at
		}
	}
	return nil, at
}

func (t *table[K, S, C]) len() int {
	if t == nil {
		return 0
	}
	return t.live
}

func (t *table[K, S, C]) restoreIndex() {
	t.places = newIndex(t.live)
	var c C
	for i := range t.slots {
		if c.live(&t.slots[i]) {
			t.places.add(place{hashOf(c.key(&t.slots[i])), uint32(i)})
		}
	}
}

// set adds a slot at the end, or replaces the slot with the same key.
func (t *table[K, S, C]) set(s S) {
	var c C
	key := c.key(&s)
	hash := hashOf(key)
	if slot, _ := t.search(key, hash); slot != nil {
		*slot = s
		return
	}
	if empty := len(t.slots) - t.live; t.walkers == 0 && empty > 16 && empty > len(t.slots)/2 {
		t.compact()
	}
	t.live++
	if !t.places.fits(t.live) {
		t.places = t.places.resized(t.live)
	}
	t.places.add(place{hash, uint32(len(t.slots))})
	t.slots = append(t.slots, s)
}

func (t *table[K, S, C]) delete(key K) {
	if t.len() == 0 {
		return
	}
	slot, at := t.search(key, hashOf(key))
	if slot == nil {
		return
	}
	t.places.remove(at)
	var empty S
	*slot = empty
	t.live--
	var c C
	for t.first < len(t.slots) && !c.live(&t.slots[t.first]) {
		t.first++
	}
}

// compact removes the empty slots. It reads no keys, which are usually not in the CPU cache.
func (t *table[K, S, C]) compact() {
	var c C
	kept, moved := t.slots[:0], make([]uint32, len(t.slots))
	for i := range t.slots {
		if c.live(&t.slots[i]) {
			moved[i] = uint32(len(kept))
			kept = append(kept, t.slots[i])
		}
	}
	clear(t.slots[len(kept):])
	t.slots, t.first = kept, 0
	if t.places.fits(4 * t.live) {
		t.places = t.places.resized(t.live)
	}
	for i, p := range t.places {
		t.places[i].slot = moved[p.slot]
	}
}

// all iterates over the initial entries and skips those deleted in the meantime, so the loop may delete and add
// entries.
func (t *table[K, S, C]) all() iter.Seq[*S] {
	return func(yield func(*S) bool) {
		if t == nil {
			return
		}
		var c C
		t.walkers++
		for i, end := t.first, len(t.slots); i < end; i++ {
			if slot := &t.slots[i]; c.live(slot) && !yield(slot) {
				break
			}
		}
		// A deferred call isn't necessary: if the loop panics, the actor's state is discarded.
		t.walkers--
	}
}

// read iterates without any modification of the table, so several goroutines can read concurrently. The table must not
// change in the meantime.
func (t *table[K, S, C]) read(yield func(*S) bool) {
	if t == nil {
		return
	}
	var c C
	for i := t.first; i < len(t.slots); i++ {
		if slot := &t.slots[i]; c.live(slot) && !yield(slot) {
			return
		}
	}
}
