package diff

import (
	"strings"
	"testing"
)

func TestLongValuesShowTheirDifference(t *testing.T) {
	volume := func(name string) any {
		return []any{map[string]any{"containerPath": "/var/lib/postgresql/data", "mode": "RW", "persistent": map[string]any{"name": name}}}
	}
	for _, test := range []struct {
		before, after any
		want          string
	}{
		{"short", "longer", "short → longer"},
		{volume("data"), volume("typo"), `…","persistent":{"name":"data"}}] → …","persistent":{"name":"typo"}}]`},
		{nil, strings.Repeat("é", 61), "none → " + strings.Repeat("é", 60) + "…"},
	} {
		if got := (Difference{Path: "field", Before: test.before, After: test.after}).String(); got != "field: "+test.want {
			t.Errorf("got %s, want %s", got, test.want)
		}
	}
	const length = 3 * longestValue
	for position := range length {
		before := strings.Repeat("a", length)
		for _, after := range []string{before[:position], before[:position] + "b" + before[position+1:]} {
			if shownBefore, shownAfter := excerpts([]rune(before), []rune(after)); shownBefore == shownAfter {
				t.Errorf("values that differ at position %d are both shown as %s", position, shownBefore)
			}
		}
	}
}
