package chronos

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	_ "github.com/troupe-project/troupe/messages/marathon"
)

// The table lists every request of Chronos. The other ones of Marathon stand in for a request that was forgotten.
func TestUnlistedRequestsAreRefused(t *testing.T) {
	counts := map[bool]int{}
	protoregistry.GlobalTypes.RangeMessages(func(kind protoreflect.MessageType) bool {
		if message := kind.Descriptor(); message.Fields().ByName("caller") != nil {
			isShared := message.Name() == "FindHistory" || message.Name() == "DeleteHistory"
			isOwn := strings.Contains(string(message.FullName()), ".chronos.") || isShared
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
