package explain

import (
	"cmp"
	"slices"
	"time"

	"github.com/troupe-project/troupe/messages/trouble"
	"github.com/troupe-project/troupe/messages/trouble/kinds"
)

func layerOf(t *trouble.Trouble) kinds.Layer { return kinds.Of(t).Layer }

const (
	// detectionLag is how much earlier than its cause a consequence may be detected.
	detectionLag = 30 * time.Second
	// causationTime is how long after its cause a consequence may appear.
	causationTime = 2 * time.Minute
)

// sortTroubles puts the most severe troubles first, and causes before consequences: a cause ranks as high as the
// worst of its consequences.
func sortTroubles(all []*trouble.Trouble) {
	var critical [kinds.Work + 1][]float64 // when critical troubles of each layer began
	for _, one := range all {
		if one.Severity == trouble.Severity_CRITICAL {
			critical[layerOf(one)] = append(critical[layerOf(one)], one.Since)
		}
	}
	for _, times := range critical {
		slices.Sort(times)
	}
	rank, layer := map[*trouble.Trouble]trouble.Severity{}, map[*trouble.Trouble]kinds.Layer{}
	for _, one := range all {
		rank[one], layer[one] = one.Severity, layerOf(one)
		if one.Severity != trouble.Severity_WARNING || one.Since == 0 {
			continue // Notices are about intended states.
		}
		for _, times := range critical[layer[one]+1:] {
			first, _ := slices.BinarySearch(times, one.Since-detectionLag.Seconds())
			if first < len(times) && times[first] <= one.Since+causationTime.Seconds() {
				rank[one] = trouble.Severity_CRITICAL
			}
		}
	}
	slices.SortStableFunc(all, func(a, b *trouble.Trouble) int {
		return cmp.Or(cmp.Compare(rank[b], rank[a]), cmp.Compare(layer[a], layer[b]), cmp.Compare(b.Severity, a.Severity),
			cmp.Compare(b.AffectedCount, a.AffectedCount))
	})
}
