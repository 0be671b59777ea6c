package recovery

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/alerts"
	"github.com/troupe-project/troupe/messages/local"
)

func TestWarnOfReceivers(t *testing.T) {
	receiver := func(name, secret string) *local.Entry {
		value, err := proto.Marshal(&alerts.Record{Receiver: &alerts.Receiver{Name: name, Secret: secret}})
		if err != nil {
			t.Fatal(err)
		}
		return &local.Entry{Key: keyAlert + name, Value: value}
	}
	var out strings.Builder
	WarnOfReceivers(&out, []*local.Entry{receiver("deleted", "a"), receiver("kept", "b"), receiver("replaced", "c")},
		[]*local.Entry{receiver("kept", "b"), receiver("new", "d"), receiver("replaced", "e")})
	if !strings.Contains(out.String(), ": deleted, replaced\n") {
		t.Errorf("got %q", out.String())
	}
}
