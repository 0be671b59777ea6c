package trouble

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
)

const (
	// manyAlike is the number of apps or jobs from which consequences of one kind share an entry.
	manyAlike = 3
	// mostNamed is the number of apps or jobs that a shared entry names.
	mostNamed = 10
)

// Fold returns one entry for each cause, most severe first. It doesn't change its argument.
//
// An entry has the highest severity of its problems. Apps or jobs with the same problem are added to those that it
// affects, and other problems become its consequences. If the list lacks the cause of some problems, the first of them
// takes its place, so the result contains nothing that was filtered out.
func Fold(all []*Trouble) []*Trouble {
	var causes [][]*Trouble
	index := map[string]int{}
	for _, one := range all {
		one = proto.CloneOf(one)
		at, known := index[one.Cause]
		switch {
		case !known || one.Cause == "":
			index[one.Cause], causes = len(causes), append(causes, []*Trouble{one})
		case one.Key == one.Cause:
			causes[at] = slices.Insert(causes[at], 0, one)
		default:
			causes[at] = append(causes[at], one)
		}
	}
	folded := make([]*Trouble, len(causes))
	for n, members := range causes {
		for _, one := range members {
			one.Cause = members[0].Key
		}
		members = mergeAlike(members)
		cause := members[0]
		cause.Consequences = members[1:]
		sortBySeverity(cause.Consequences)
		for _, one := range cause.Consequences {
			cause.Severity = max(cause.Severity, one.Severity)
		}
		folded[n] = cause
	}
	sortBySeverity(folded)
	return folded
}

func sortBySeverity(all []*Trouble) {
	slices.SortStableFunc(all, func(a, b *Trouble) int { return cmp.Compare(b.Severity, a.Severity) })
}

// mergeAlike replaces the problems of many apps or jobs by the first one of their kind.
func mergeAlike(members []*Trouble) (merged []*Trouble) {
	type class struct{ kind, noun string }
	alike := map[class][]*Trouble{}
	classes := make([]class, len(members))
	for n, one := range members {
		if len(one.Affected) != 1 || one.AffectedCount != 1 {
			continue
		}
		if noun, _, _ := strings.Cut(one.Affected[0], " "); noun == "app" || noun == "job" {
			classes[n] = class{one.Kind, noun}
			alike[classes[n]] = append(alike[classes[n]], one)
		}
	}
	for n, one := range members {
		switch same := alike[classes[n]]; {
		case len(same) < manyAlike:
			merged = append(merged, one)
		case same[0] == one:
			one.absorb(same[1:], classes[n].noun)
			merged = append(merged, one)
		}
	}
	return merged
}

func (x *Trouble) absorb(others []*Trouble, noun string) {
	for _, one := range others {
		x.AffectedCount++
		x.Others += one.Others
		x.Severity = max(x.Severity, one.Severity)
		if len(x.Affected) < mostNamed {
			x.Affected = append(x.Affected, one.Affected...)
		}
		if one.Since > 0 && (x.Since == 0 || one.Since < x.Since) {
			x.Since = one.Since
		}
		if one.Group != x.Group {
			x.Group = ""
		}
	}
	more := fmt.Sprintf("; %d more %ss have the same problem", len(others), noun)
	x.Text, x.Summary = x.Text+more, x.Summary+more
}
