package consequence

import (
	"slices"
	"testing"
)

func TestHeaderKeepsAnySubject(t *testing.T) {
	keys := []string{"leave-data:/srv/a, b", "delete-data:/shop/data@1", "second-writer:/srv/größe 100%\n"}
	if got := ParseHeader([]string{(&Acceptance{Keys: keys}).Header(), None, "other:/x, delete-data:, %zz"}).Keys; !slices.Equal(got, keys) {
		t.Errorf("got %q, want %q", got, keys)
	}
}

func TestKindAndSubjectMustBothMatch(t *testing.T) {
	all := []*Consequence{New(DeleteData, "/a", "first"), New(LeaveData, "/a", "second"), New(DeleteData, "/a/b", "third")}
	if got := (&Acceptance{Keys: []string{"delete-data:/a"}}).Missing(all); !slices.Equal(got, all[1:]) {
		t.Errorf("got %v", got)
	}
	if got := (*Acceptance)(nil).Missing(all); !slices.Equal(got, all) {
		t.Errorf("without an acceptance: got %v", got)
	}
}
