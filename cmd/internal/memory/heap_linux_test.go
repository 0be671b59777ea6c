package memory

import (
	"runtime"
	"testing"
)

func TestReservedAddressesUseNoMemory(t *testing.T) {
	GrowInHugePages()
	var now runtime.MemStats
	runtime.ReadMemStats(&now)
	if room := addresses(); now.HeapAlloc >= room || now.Sys < room {
		t.Errorf("of %d bytes of address space, %d are in use, but Go reports %d", room, now.HeapAlloc, now.Sys)
	}
}
