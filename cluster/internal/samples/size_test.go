package samples_test

import (
	"io/fs"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/troupe-project/troupe/cluster/historytest"
	"github.com/troupe-project/troupe/cluster/internal/samples"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/history"
)

// end is just before new files begin, when a store has its largest size.
var end = time.Date(2027, 1, 9, 0, 0, 0, 0, time.UTC)

func viewAll(history.Key) bool { return true }

func bytesIn(t *testing.T, dir string) (size int64) {
	t.Helper()
	filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, _ error) error {
		if info, err := entry.Info(); err == nil && !entry.IsDir() {
			size += info.Size()
		}
		return nil
	})
	return size
}

func writeWeek(t testing.TB, apps int) (agent, balancer string) {
	agent, balancer = t.TempDir(), t.TempDir()
	historytest.WriteUsage(t, agent, historytest.Apps(apps), end)
	historytest.WriteTraffic(t, balancer, historytest.Apps(apps), end)
	return agent, balancer
}

// The limit of 50 MB holds a whole week of 100 apps. With more apps, the oldest samples are removed earlier.
func TestSizeOfWeek(t *testing.T) {
	hosttest.Long(t)
	for apps, isWhole := range map[int]bool{100: true, 200: false} {
		agent, balancer := writeWeek(t, apps)
		size := bytesIn(t, agent) + bytesIn(t, balancer)
		if t.Logf("%d apps take %.1f MB", apps, float64(size)/1e6); size > 50e6 {
			t.Error("the samples exceed 50 MB")
		}
		for interval, keep := range map[time.Duration]time.Duration{history.Minute: history.Day, history.Quarter: history.Week} {
			query := history.Query{App: "/project-03/service-1", Since: end.Add(-keep), Until: end, Interval: interval}
			found := samples.Select(agent, balancer, query, viewAll).Intervals
			found = slices.DeleteFunc(found, func(one *history.Interval) bool { return one.Usage == nil || one.Traffic == nil })
			if (len(found) == int(keep/interval)) != isWhole || found[len(found)-1].Time != end.Add(-interval).Unix() {
				t.Errorf("%d apps: %d intervals of %v are left", apps, len(found), interval)
			}
		}
	}
}

// BenchmarkSelectWeek measures an agent's work for a page.
func BenchmarkSelectWeek(b *testing.B) {
	agent, balancer := writeWeek(b, 100)
	query := history.Query{Group: "/project-03", Since: end.Add(-history.Week), Until: end, Interval: history.Quarter}
	for b.Loop() {
		samples.Select(agent, balancer, query, viewAll)
	}
}
