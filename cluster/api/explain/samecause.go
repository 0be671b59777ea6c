package explain

import (
	"strings"

	"github.com/troupe-project/troupe/messages/pattern"
	"github.com/troupe-project/troupe/messages/trouble"
)

// manyAlike is the number of apps or jobs with the same cause from which they share one trouble.
const manyAlike = 3

// lastHost is the part of a failure's text that differs although the cause is the same.
var lastHost = pattern.Of(`, last on \S+: `)

// sameCause is what the troubles of apps or jobs have in common if their texts differ only in the names.
type sameCause struct {
	kind, text string
	severity   trouble.Severity
}

// causeOf returns false if a trouble isn't about a single app or job.
func causeOf(one *trouble.Trouble) (sameCause, bool) {
	if len(one.Affected) != 1 || one.AffectedCount != 1 {
		return sameCause{}, false
	}
	noun, _, _ := strings.Cut(one.Affected[0], " ")
	before, after, isNamed := strings.Cut(one.Text, one.Affected[0]+" ")
	text := before + noun + " " + lastHost().ReplaceAllString(after, ": ")
	return sameCause{one.Kind, text, one.Severity}, isNamed && (noun == "app" || noun == "job")
}

// byCause keeps only the first trouble of many apps or jobs with the same cause, and adds the others to those that it
// affects. These troubles are also returned as shared.
func byCause(sorted []*trouble.Trouble) (all, shared []*trouble.Trouble) {
	total := map[sameCause]int{}
	for _, one := range sorted {
		if c, ok := causeOf(one); ok {
			total[c]++
		}
	}
	firsts := map[sameCause]*trouble.Trouble{}
	for _, one := range sorted {
		c, ok := causeOf(one)
		first := firsts[c]
		switch {
		case !ok || total[c] < manyAlike:
			all = append(all, one)
		case first == nil:
			firsts[c], all, shared = one, append(all, one), append(shared, one)
		default:
			first.AffectedCount++
			first.Others += one.Others
			if len(first.Affected) < mostOfKind {
				first.Affected = append(first.Affected, one.Affected...)
			}
			if one.Since > 0 && (first.Since == 0 || one.Since < first.Since) {
				first.Since = one.Since
			}
		}
	}
	return all, shared
}

// mentionOthers completes the texts of the shared troubles of byCause.
func mentionOthers(shared []*trouble.Trouble) {
	for _, one := range shared {
		noun, _, _ := strings.Cut(one.Affected[0], " ")
		one.Text += "; " + count(int(one.AffectedCount)-1, "more "+noun) + " have the same problem"
	}
}
