package marathon

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/rights"
)

// The table lists every request of Marathon. Those of Chronos stand in for a request that was forgotten.
func TestUnlistedRequestsAreRefused(t *testing.T) {
	counts := map[bool]int{}
	protoregistry.GlobalTypes.RangeMessages(func(kind protoreflect.MessageType) bool {
		if message := kind.Descriptor(); message.Fields().ByName("caller") != nil {
			isOwn := strings.Contains(string(message.FullName()), ".marathon.")
			counts[isOwn]++
			refused := New(Config{}).authorize(kind.New().Interface())
			if isListed := !strings.Contains(refused.GetMessage(), "no permission is defined"); isListed != isOwn {
				t.Errorf("%s: listed in authorize: got %t, want %t", message.FullName(), isListed, isOwn)
			}
		}
		return true
	})
	if counts[true] == 0 || counts[false] == 0 {
		t.Errorf("found %d own and %d other requests", counts[true], counts[false])
	}
}

// The permission applies to the volume that the handler will find.
func TestVolumeIDIsResolvedBeforeItsCheck(t *testing.T) {
	m := New(Config{})
	m.caller = &local.Caller{Rights: rights.Levels(map[string]rights.Level{"/shop": rights.Deployer})}
	for id, want := range map[string]int32{"shop/data": 0, "/shop/data@2": 0, "/blog/data@2": refusal.StatusForbidden, "/shop/data@/../../blog/data": refusal.StatusForbidden} {
		read, change := m.authorize(&pb.FindVolumes{Id: id}), m.authorize(&pb.ChangeVolume{Id: id})
		if read.GetStatus() != want || change.GetStatus() != want {
			t.Errorf("%s: got %v and %v, want status %d", id, read, change, want)
		}
	}
}
