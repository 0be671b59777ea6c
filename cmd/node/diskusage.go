package node

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/checkpoint"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/text"
	"github.com/troupe-project/troupe/messages/trouble"
)

const (
	// A disk is reported from fullPercent until it is below relievedPercent again, so that the problem doesn't flap.
	fullPercent, relievedPercent = 85, 83
	// criticalPercent is the usage from which writes may fail at any time.
	criticalPercent = 97
	// A disk grows steadily if its lowest usage has risen in growthPeriods consecutive periods. Temporary files and single
	// downloads don't have this effect.
	growthPeriod  = 5 * time.Minute
	growthPeriods = 3
	// forecastTime is how long in advance a growing disk is reported.
	forecastTime = 24 * time.Hour
)

// diskUsage is the state of a file system. Space that is reserved for root counts as neither used nor available, as in df.
type diskUsage struct{ used, available, usedInodes, freeInodes uint64 }

func usageOf(disk unix.Statfs_t) diskUsage {
	block := uint64(disk.Bsize)
	return diskUsage{(disk.Blocks - disk.Bfree) * block, disk.Bavail * block, disk.Files - disk.Ffree, disk.Ffree}
}

// diskSpace returns the bytes of the file system with a directory.
func diskSpace(directory string) (used, total uint64, err error) {
	var disk unix.Statfs_t
	err = unix.Statfs(directory, &disk)
	usage := usageOf(disk)
	return usage.used, usage.used + usage.available, err
}

// diskHistory contains the recent usage of a file system.
type diskHistory struct {
	lowest []uint64  // used bytes in each period; the last one hasn't ended
	begun  time.Time // of the last period
	isFull bool
}

// dataDirectories returns the directories in which an agent keeps volumes and images.
func dataDirectories(options AgentOptions, config *local.AgentConfig) []string {
	directories := []string{config.WorkDir, filepath.Join(config.WorkDir, "volumes"), filepath.Join(config.WorkDir, "images")}
	if options.Images != nil && options.Images.Dir != "" {
		directories = append(directories, options.Images.Dir)
	}
	for _, resource := range config.GetInfo().GetResources() {
		source := resource.GetDisk().GetSource()
		if root := cmp.Or(source.GetMount().GetRoot(), source.GetPath().GetRoot()); filepath.IsAbs(root) {
			directories = append(directories, root)
		}
	}
	return directories
}

// diskUsers returns the directories of an agent apart from its volumes, by their names in messages. A master on its host usually has the
// same work directory.
func (c containers) diskUsers(options AgentOptions, workDir string) map[string][]string {
	users := c.DiskUsers(checkpoint.Sandboxes{WorkDir: workDir}.All())
	in := func(name string) string { return filepath.Join(workDir, name) }
	users["pushed images"] = []string{in("pushed-images")}
	users["backups of the masters' state"] = []string{in("backups")}
	users["copies for snapshots"] = []string{c.volumes.CopiesDir, in("snapshot-cache"), in("snapshot-images")}
	users["cached downloads"] = []string{cmp.Or(options.FetcherCacheDir, in("fetch"))}
	return users
}

// fillingDisks reports the file systems of these directories that are almost full, will be full soon, or are read-only. largestUsers
// lists the largest users of a device. It is nil on a master.
func fillingDisks(largestUsers func(device uint64) string, directories ...string) finder {
	histories := map[uint64]*diskHistory{} // by device
	return func(context.Context) (found []*trouble.Trouble) {
		var seen []uint64
		for _, directory := range directories {
			var file unix.Stat_t
			var disk unix.Statfs_t
			if unix.Stat(directory, &file) != nil || unix.Statfs(directory, &disk) != nil || slices.Contains(seen, uint64(file.Dev)) {
				continue // Other finders report a missing disk.
			}
			device := uint64(file.Dev)
			if seen = append(seen, device); histories[device] == nil {
				histories[device] = &diskHistory{}
			}
			if unix.Access(directory, unix.W_OK) == unix.EROFS {
				found = append(found, &trouble.Trouble{
					Kind: "disk_read_only", Next: text.ShellLine("findmnt", "--target", directory), OnHost: true,
					Text: "the disk of " + directory + " is read-only, possibly after errors",
				})
				continue
			}
			users := func() string {
				if largestUsers == nil {
					return ""
				}
				return largestUsers(device)
			}
			if one := histories[device].check(time.Now(), directory, usageOf(disk), users); one != nil {
				found = append(found, one)
			}
		}
		return found
	}
}

// check records the present usage, and returns the problem of the disk, if it has one. The problem names apps of any group, so
// it must not belong to a group.
func (h *diskHistory) check(now time.Time, directory string, usage diskUsage, largestUsers func() string) *trouble.Trouble {
	h.record(now, usage.used)
	bytes, inodes := percent(usage.used, usage.available), percent(usage.usedInodes, usage.freeInodes)
	highest := max(bytes, inodes)
	h.isFull = highest >= fullPercent || h.isFull && highest >= relievedPercent
	one := &trouble.Trouble{Kind: "disk_filling", Severity: trouble.Severity_WARNING, Text: fmt.Sprintf("the disk of %s is %d%% full", directory, bytes)}
	flag := "-h"
	if h.isFull && inodes > bytes {
		one.Text, flag = fmt.Sprintf("the disk of %s uses %d%% of its inodes", directory, inodes), "-i"
		largestUsers = func() string { return "" } // The largest users need not have the most files.
	}
	one.Next, one.OnHost = text.ShellLine("df", flag, directory), true
	if highest >= criticalPercent {
		one.Severity = trouble.Severity_CRITICAL
	}
	if growth := h.growth(); growth > 0 && usage.available/growth < uint64(forecastTime/growthPeriod) {
		one.Text += ", and will be full within a day at its present rate"
	} else if !h.isFull {
		return nil
	}
	if users := largestUsers(); users != "" {
		one.Text += "; largest users: " + users
	}
	return one
}

func (h *diskHistory) record(now time.Time, used uint64) {
	if now.Sub(h.begun) >= growthPeriod {
		h.lowest, h.begun = append(h.lowest[max(0, len(h.lowest)-growthPeriods-1):], used), now
	}
	last := &h.lowest[len(h.lowest)-1]
	*last = min(*last, used)
}

// growth returns the smallest growth of the last periods in bytes; 0 if the disk doesn't grow steadily.
func (h *diskHistory) growth() uint64 {
	if len(h.lowest) < growthPeriods+2 {
		return 0
	}
	steps := make([]uint64, growthPeriods)
	for n := range steps {
		steps[n] = h.lowest[n+1] - min(h.lowest[n], h.lowest[n+1])
	}
	return slices.Min(steps)
}

func percent(used, free uint64) int {
	if used+free == 0 {
		return 0
	}
	return int(100 * float64(used) / float64(used+free))
}
