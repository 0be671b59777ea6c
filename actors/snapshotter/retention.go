package snapshotter

import (
	"slices"
	"time"

	"github.com/troupe-project/troupe/messages/snapshots"
)

// expired returns the snapshots that retention removes from a list that is ordered by time. It never returns one that
//
//   - was requested,
//   - is the last of its volume, of its generation, or of the state,
//   - is the last before its volume shrank by half,
//   - is the state that a snapshot names, even an expired one, because a prune can be interrupted, or
//   - has a time in the future.
func expired(all []*snapshots.Snapshot, keepOf func(latest *snapshots.Snapshot) *snapshots.Keep, now time.Time) []*snapshots.Snapshot {
	var names []string
	series, kept := map[string][]*snapshots.Snapshot{}, map[string]bool{}
	for _, one := range slices.Backward(all) {
		if one.Time > now.Unix() {
			kept[one.Id] = true
			continue
		}
		if series[one.Volume] == nil {
			names = append(names, one.Volume)
		}
		series[one.Volume] = append(series[one.Volume], one)
	}
	for _, name := range names {
		keepSeries(series[name], keepOf(series[name][0]), now.Location(), kept)
	}
	for _, one := range all {
		kept[one.State] = true
	}
	return slices.DeleteFunc(slices.Clone(all), func(one *snapshots.Snapshot) bool { return kept[one.Id] })
}

// keepSeries adds the IDs to keep for the snapshots of one volume, newest first. Hours are counted from the newest one, and only
// periods with a snapshot count, so nothing expires while no snapshots are taken.
func keepSeries(series []*snapshots.Snapshot, keep *snapshots.Keep, zone *time.Location, kept map[string]bool) {
	tiers := []struct {
		left   uint32
		period func(time.Time) int
		last   int
	}{
		{left: keep.GetDaily(), period: func(t time.Time) int { return t.Year()*1000 + t.YearDay() }},
		{left: keep.GetWeekly(), period: func(t time.Time) int { year, week := t.ISOWeek(); return year*100 + week }},
		{left: keep.GetMonthly(), period: func(t time.Time) int { return t.Year()*100 + int(t.Month()) }},
	}
	generations := map[string]bool{}
	for i, one := range series {
		shrank := i > 0 && one.Volume != "" && one.Bytes > 0 && series[i-1].Bytes <= one.Bytes/2
		if one.Manual || !generations[one.PersistenceId] || shrank {
			kept[one.Id] = true
		}
		generations[one.PersistenceId] = true
		if series[0].Time-one.Time < int64(keep.GetHours())*3600 {
			kept[one.Id] = true
			continue
		}
		for n := range tiers {
			if tier := &tiers[n]; tier.left > 0 && tier.period(time.Unix(one.Time, 0).In(zone)) != tier.last {
				tier.left, tier.last, kept[one.Id] = tier.left-1, tier.period(time.Unix(one.Time, 0).In(zone)), true
			}
		}
	}
}
