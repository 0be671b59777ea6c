package marathon

import (
	"fmt"
	"slices"
	"testing"

	pb "github.com/troupe-project/troupe/messages/marathon"
)

// The stable version and those of held slots stay stored with their images, although no instance has them.
func TestVersionsOfSlotsStay(t *testing.T) {
	m := New(Config{})
	a := m.app("/web")
	a.record.Rollout = &pb.RolloutRecord{Stable: &pb.AppVersion{Version: "000"}, Held: []*pb.Slots{{Version: "001", Count: 1}}}
	for n := range 2 * rememberedVersions {
		a.define(&pb.App{Id: new("/web"), Instances: new(int32(1)), Version: new(fmt.Sprintf("%03d", n))})
	}
	m.trim(0, a.record)
	for version, want := range map[string]bool{"000": true, "001": true, "002": false} {
		if isStored, hasImages := a.at(version) != nil, slices.Contains(m.currentVersions(a.record), version); isStored != want || hasImages != want {
			t.Errorf("version %s: stored %t, images kept %t, want %t", version, isStored, hasImages, want)
		}
	}
}
