package snapshotter

import (
	"cmp"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/snapshots"
)

// catalog is what the snapshotter knows of the repository.
type catalog struct {
	// snapshots are ordered by time. Responses share the list, so a change replaces it.
	snapshots []*snapshots.Snapshot
	// listed is the time since 1970 of the last list, and listedAt the uptime; 0: there was none.
	listed   int64
	listedAt time.Duration
	// incomplete is the reason why that list may lack snapshots.
	incomplete string
	// recent contains the snapshots that were saved since the last list began, which it may lack.
	recent []*snapshots.Snapshot
}

func (c *catalog) find(id string) *snapshots.Snapshot {
	return ordered.First(c.snapshots, func(one *snapshots.Snapshot) bool { return one.Id == id })
}

func (c *catalog) add(saved ...*snapshots.Snapshot) {
	all := slices.Clone(c.snapshots)
	for _, one := range saved {
		if c.find(one.Id) == nil {
			all = append(all, one)
		}
	}
	slices.SortStableFunc(all, func(a, b *snapshots.Snapshot) int { return cmp.Compare(a.Time, b.Time) })
	c.snapshots = all
}

func (c *catalog) remove(removed []*snapshots.Snapshot) {
	keys := map[string]bool{}
	for _, one := range removed {
		keys[one.Key] = true
	}
	c.snapshots = slices.DeleteFunc(slices.Clone(c.snapshots), func(one *snapshots.Snapshot) bool { return keys[one.Key] })
}

// maxSkew is how far a snapshot's time may be in the future. A later one was taken with a wrong clock.
const maxSkew = 10 * time.Minute

// latest returns the last snapshot of each volume, and that of the state under the empty name. It ignores those of another cluster.
func (c *catalog) latest(settings *snapshots.Settings, now time.Time) map[string]*snapshots.Snapshot {
	latest := map[string]*snapshots.Snapshot{}
	for _, one := range c.snapshots {
		if counts(one, settings, now) {
			latest[one.Volume] = one
		}
	}
	return latest
}

// series is like latest, but returns all snapshots, ordered by time.
func (c *catalog) series(settings *snapshots.Settings, now time.Time) map[string][]*snapshots.Snapshot {
	series := map[string][]*snapshots.Snapshot{}
	for _, one := range c.snapshots {
		if counts(one, settings, now) {
			series[one.Volume] = append(series[one.Volume], one)
		}
	}
	return series
}

func counts(one *snapshots.Snapshot, settings *snapshots.Settings, now time.Time) bool {
	return one.Time <= now.Add(maxSkew).Unix() && !isForeign(one, settings)
}

// noteMissing compares a new list with the former one. It ignores snapshots whose removal is expected: expired ones, all but the latest
// ones in a repository that the operator prunes, and those that another cluster may have removed.
func (s *Snapshotter) noteMissing(ctx actors.Context, former catalog) {
	record, accounted := s.storage.record, map[string]bool{}
	for _, one := range s.catalog.snapshots {
		accounted[one.Key] = true
	}
	missing := slices.DeleteFunc(slices.Clone(record.Missing), func(key string) bool { return accounted[key] })
	if !s.settings().ReadOnly && s.catalog.incomplete == "" && s.usurper() == nil {
		for _, one := range s.expired(former.snapshots, ctx.Now()) {
			accounted[one.Key] = true
		}
		latest := former.latest(s.settings(), ctx.Now())
		for _, one := range former.snapshots {
			if !accounted[one.Key] && (!s.settings().AppendOnly || one == latest[one.Volume]) {
				missing = append(missing, one.Key)
			}
		}
	}
	if !slices.Equal(missing, record.Missing) {
		if len(record.Missing) == 0 {
			record.Missed = ctx.Now().Unix()
		}
		record.Missing = missing
		s.store(ctx)
	}
}

// usurper returns the last snapshot that another cluster has taken since this one was set up; nil if there is none.
func (s *Snapshotter) usurper() *snapshots.Snapshot {
	for _, one := range slices.Backward(s.catalog.snapshots) {
		if isForeign(one, s.settings()) {
			return one
		}
	}
	return nil
}

func isForeign(one *snapshots.Snapshot, settings *snapshots.Settings) bool {
	return one.Owner != settings.Owner && one.Time > settings.Since
}
