package node

import (
	"testing"
	"time"
)

func TestFillingDisk(t *testing.T) {
	const size = 100_000
	for name, is := range map[string]struct {
		used func(minute uint64) uint64
		want string // after 30 minutes
	}{
		"almost full":      {func(uint64) uint64 { return 85_000 }, "the disk of /data is 85% full"},
		"below the limit":  {func(uint64) uint64 { return 84_000 }, ""},
		"slightly emptied": {func(m uint64) uint64 { return 86_000 - 60*m }, "the disk of /data is 84% full"},
		"full in 16 hours": {func(m uint64) uint64 { return 50_000 + 50*m }, "the disk of /data is 51% full, and will be full within a day at its present rate"},
		"full in 41 hours": {func(m uint64) uint64 { return 50_000 + 20*m }, ""},
		"one download":     {func(m uint64) uint64 { return 50_000 + 20_000*min(1, m/18) }, ""},
		"temporary files":  {func(m uint64) uint64 { return 50_000 + m%3*300*m }, ""},
	} {
		history, got := diskHistory{}, ""
		for minute := range uint64(31) {
			used := is.used(minute)
			got = history.check(time.Unix(int64(60*minute), 0), "/data", diskUsage{used: used, available: size - used}, func() string { return "" }).GetText()
		}
		if got != is.want {
			t.Errorf("%s: got %q, want %q", name, got, is.want)
		}
	}
}

func TestFullDiskNamesUsers(t *testing.T) {
	for want, usage := range map[string]diskUsage{
		"the disk of /data is 90% full; largest users: volume /shop/data (8GB)": {used: 90, available: 10},
		"the disk of /data uses 90% of its inodes":                              {used: 10, available: 90, usedInodes: 90, freeInodes: 10},
	} {
		if got := new(diskHistory).check(time.Now(), "/data", usage, func() string { return "volume /shop/data (8GB)" }); got.GetText() != want || got.Volume != "" {
			t.Errorf("got %v, want %q", got, want)
		}
	}
}
