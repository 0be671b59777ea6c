package codec

import (
	"runtime"
	"testing"
	"time"
	"weak"

	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/offers"
)

// The cache doesn't keep the resources of outdated offers in memory.
func TestCachedOffersExpire(t *testing.T) {
	agent := &local.OfferedAgent{AgentId: &mesos.AgentID{Value: new("agent")}, Hostname: new("host")}
	offer := func() weak.Pointer[local.RoleResources] {
		batch := &offers.Batch{
			FrameworkId: &mesos.FrameworkID{Value: new("framework")}, Agents: []uint32{0}, ParcelOf: []uint32{0},
			Sheets: []*local.OfferedAgents{{Agents: []*local.OfferedAgent{agent}}}, Parcels: []*local.RoleResources{{}},
		}
		if _, err := appendOffers(nil, batch); err != nil {
			t.Fatal(err)
		}
		return weak.Make(batch.Parcels[0])
	}
	outdated := offer()
	if runtime.GC(); outdated.Value() == nil {
		t.Fatal("the offer isn't cached")
	}
	keptSince.Store(new(time.Now().Add(-keptLifetime)))
	current := offer()
	if runtime.GC(); outdated.Value() != nil || current.Value() == nil {
		t.Errorf("the outdated offer is cached: %t, the current one: %t", outdated.Value() != nil, current.Value() != nil)
	}
}
