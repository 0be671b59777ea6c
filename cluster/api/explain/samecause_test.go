package explain

import (
	"fmt"
	"slices"
	"testing"

	"github.com/troupe-project/troupe/messages/trouble"
)

func TestAppsWithSameCauseShareTrouble(t *testing.T) {
	failing := func(n int, message string) *trouble.Trouble {
		app := fmt.Sprint("app /web-", n)
		return &trouble.Trouble{
			Kind: "app_failing", Since: float64(100 - n), Affected: []string{app}, AffectedCount: 1,
			Text: fmt.Sprintf("marathon: %s fails repeatedly, last on host-%d: %s", app, n, message),
		}
	}
	sorted := []*trouble.Trouble{{Kind: "no_leader", Text: "no master leads"}, failing(50, "out of memory")}
	for n := range 30 {
		sorted = append(sorted, failing(n, "no such image"))
	}
	all, shared := byCause(append(sorted, failing(51, "out of memory")))
	mentionOthers(shared)
	var got []string
	for _, one := range all {
		got = append(got, fmt.Sprintf("%s (%d of %d, since %v)", one.Text, len(one.Affected), one.AffectedCount, one.Since))
	}
	want := []string{
		"no master leads (0 of 0, since 0)",
		"marathon: app /web-50 fails repeatedly, last on host-50: out of memory (1 of 1, since 50)",
		"marathon: app /web-0 fails repeatedly, last on host-0: no such image; 29 more apps have the same problem (10 of 30, since 71)",
		"marathon: app /web-51 fails repeatedly, last on host-51: out of memory (1 of 1, since 49)",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
