package troublegroup

import (
	"testing"

	"github.com/troupe-project/troupe/messages/trouble"
)

func TestUnavailableVolumeBelongsToItsGroup(t *testing.T) {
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
		if got := Of(&trouble.Trouble{Kind: "volume_unavailable", Affected: c.affected}); got != c.want {
			t.Errorf("%q: got group %q, want %q", c.affected, got, c.want)
		}
	}
}
