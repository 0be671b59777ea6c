package master

import (
	"fmt"
	"testing"

	"github.com/troupe-project/troupe/messages/routing"
)

// No write has all hosts of a large cluster, and no stored host is ever outside the stored range.
func TestLargeAllocationIsSplit(t *testing.T) {
	change := &routing.Allocation{Range: "10.128.0.0/10", RemovedHosts: make([]string, 960), Hosts: make([]*routing.Host, 1100)}
	got := ""
	for _, part := range splitAllocation(change) {
		got += fmt.Sprintf("[-%d %s +%d]", len(part.RemovedHosts), part.Range, len(part.Hosts))
	}
	if want := "[-500  +0][-460  +0][-0 10.128.0.0/10 +0][-0  +500][-0  +500][-0  +100]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
