package transport

import (
	"bytes"
	"runtime"
	"slices"
	"testing"
)

// Two peers send large items simultaneously, in alternating frames. The buffers for assembling them are reused but
// never shared.
func TestLargeItemsAreAssembledSeparately(t *testing.T) {
	peers := [2]reading{}
	for round := range 5 {
		var whole [2][]byte
		for i := range peers {
			message := bytes.Repeat([]byte{byte(10*round + i)}, (3+i)*frameSize)
			whole[i] = queuedMessage{header: header{to: "a", name: "n"}, message: message}.appendTo(nil)
		}
		var got [2]int
		for begin := 0; begin < len(whole[1]); begin += frameSize {
			for i := range peers {
				part := whole[i][min(begin, len(whole[i])):min(begin+frameSize, len(whole[i]))]
				_, err := peers[i].each(part, 1<<30, func(one *item) error {
					got[i] = bytes.Count(one.message, []byte{byte(10*round + i)})
					return nil
				})
				if err != nil {
					t.Fatal(err)
				}
			}
		}
		for i := range peers {
			if got[i] != (3+i)*frameSize || peers[i].partial != nil {
				t.Errorf("round %d, peer %d: %d bytes are correct, %d are buffered", round, i, got[i], cap(peers[i].partial))
			}
		}
	}
}

// Buffers for assembling large items are reused.
func TestLargeItemsReuseMemory(t *testing.T) {
	whole := queuedMessage{header: header{to: "a", name: "n"}, message: make([]byte, 20*frameSize)}.appendTo(nil)
	var peer reading
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	const rounds = 50
	for range rounds {
		for part := range slices.Chunk(whole, frameSize) {
			if _, err := peer.each(part, 1<<30, func(*item) error { return nil }); err != nil {
				t.Fatal(err)
			}
		}
	}
	runtime.ReadMemStats(&after)
	if each := (after.TotalAlloc - before.TotalAlloc) / rounds; each > 2*uint64(len(whole)) {
		t.Errorf("an item of %d bytes allocates %d", len(whole), each)
	}
}
