package troublegroup

import (
	"testing"

	"github.com/troupe-project/troupe/messages/trouble"
)

func TestProblemOfVolumeBelongsToItsGroup(t *testing.T) {
	for _, c := range []struct {
		affected []string
		want     string
	}{
		{[]string{"volume /shop/data"}, "/shop"},
		{[]string{"volume /shop/data", "app /shop/db"}, "/shop"},
		{[]string{"volume /data"}, "/"},
		{[]string{"volume /shop/data", "app /lab/reader"}, ""}, // The group must not learn of another group's app.
		{[]string{"volume data"}, ""},
		{nil, ""},
	} {
		for _, kind := range []string{"volume_unavailable", "volume_unused", "volume_writers"} {
			if got := Of(&trouble.Trouble{Kind: kind, Affected: c.affected}); got != c.want {
				t.Errorf("%s of %q: got group %q, want %q", kind, c.affected, got, c.want)
			}
		}
	}
}
