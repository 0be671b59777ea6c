package volumes

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cmd/troupe/internal/marathonapi"
)

// An interruption after the commit doesn't undo it, so the error must not look like that of an aborted restore.
func TestInterruptionAfterCommit(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := client{waiting: func(string) {}}.awaitRecord(ctx, marathonapi.Volume{ID: "/shop/data", Name: "/shop/data", Generation: 2})
	if want := "/shop/data has already been switched to generation 2"; !errors.Is(err, context.Canceled) || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want a cancellation with %q", err, want)
	}
}

// `troupe volume use` changes one member, so it names the generations of the others.
func TestUseNamesOtherMembers(t *testing.T) {
	all := []marathonapi.Volume{
		{ID: "/db-0", Name: "/db-0", Generation: 1, MemberOf: "/db", MemberName: "db-0"},
		{ID: "/db-1@1", Name: "/db-1", Generation: 1, MemberOf: "/db", MemberName: "db-1"},
		{ID: "/db-1", Name: "/db-1", Generation: 2, MemberOf: "/db", MemberName: "db-1"},
		{ID: "/etcd-0", Name: "/etcd-0", Generation: 1, MemberOf: "/etcd", MemberName: "etcd-0"},
		{ID: "/uploads", Name: "/uploads", Generation: 1},
	}
	for chosen, want := range map[int]string{0: "the other members of /db use /db-1@2. ", 3: "", 4: ""} {
		var out strings.Builder
		if warnOfOtherMembers(&out, all[chosen], all); !strings.Contains(out.String(), want) || (out.Len() == 0) != (want == "") {
			t.Errorf("%s: got %q, want %q", all[chosen].ID, &out, want)
		}
	}
}
