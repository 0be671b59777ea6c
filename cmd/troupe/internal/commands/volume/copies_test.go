package volume

import (
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
)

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
