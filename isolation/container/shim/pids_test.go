package shim

import "testing"

func TestFirstPIDsDifferAndLeaveRoom(t *testing.T) {
	for _, limit := range []uint64{reservedPIDs + 1, 32768, 4 << 20} {
		taken := make([]bool, limit)
		for init := uint64(reservedPIDs); init < limit; init++ {
			if first := firstPID(init, limit); first < reservedPIDs || taken[first] {
				t.Fatalf("limit %d: %d is reserved or repeated", limit, first)
			} else {
				taken[first] = true
			}
		}
	}
	for distance := uint64(1); distance <= 100; distance++ {
		if a, b := firstPID(5000, 4<<20), firstPID(5000+distance, 4<<20); max(a, b)-min(a, b) <= 10_000 {
			t.Errorf("distance %d: got %d and %d", distance, a, b)
		}
	}
}
