package ordered

import (
	"math/rand/v2"
	"testing"
)

// The index grows, shrinks, and is lost as in an image. All keys must remain reachable.
func TestIndexFollowsTheSize(t *testing.T) {
	dice := rand.New(rand.NewPCG(3, 4))
	var o Map[int, int]
	want, keys := map[int]int{}, []int{}
	for round, size := range []int{5000, 3, 700, 0, 1, 2000, 40} {
		for range 20_000 {
			if len(keys) <= size {
				key := dice.Int()
				o.Set(key, round+1)
				want[key], keys = round+1, append(keys, key)
				continue
			}
			at, last := dice.IntN(len(keys)), len(keys)-1
			o.Delete(keys[at])
			if o.Has(keys[at]) {
				t.Fatalf("round %d: key %d exists after it was deleted", round, keys[at])
			}
			keys[at], keys = keys[last], keys[:last]
		}
		for _, key := range keys {
			if got := o.Get(key); got != want[key] {
				t.Fatalf("round %d: key %d has the value %d, want %d", round, key, got, want[key])
			}
		}
		if o.Len() != len(keys) || len(o.in.places) > 8*(size+2) {
			t.Fatalf("round %d: %d entries and an index of %d for %d keys", round, o.Len(), len(o.in.places), len(keys))
		}
		if round%2 == 1 {
			o.in.places = nil
		}
	}
}
