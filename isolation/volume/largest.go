package volume

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"syscall"

	"github.com/troupe-project/troupe/isolation/internal/diskusage"
)

// maxNamed is the number of users that Largest names.
const maxNamed = 3

// otherFiles is the name for the used space of a disk that belongs to no known user.
const otherFiles = "other files of the host"

// diskUsers contains bytes by the name of their user.
type diskUsers map[string]uint64

// Largest lists the largest users of the file system of a device, with their space; empty if none has a megabyte. With Others, the list
// is empty at first, because Run measures those directories only while Largest is being called.
func (u *Usage) Largest(device uint64) string {
	u.mu.Lock()
	users := u.users[device]
	if u.users == nil && !u.isWanted {
		select {
		case u.wake <- struct{}{}:
		default:
		}
	}
	u.isWanted = true
	u.mu.Unlock()
	names := slices.DeleteFunc(slices.Collect(maps.Keys(users)), func(name string) bool { return users[name] < 1<<20 })
	slices.SortFunc(names, func(a, b string) int { return cmp.Or(cmp.Compare(users[b], users[a]), cmp.Compare(a, b)) })
	names = names[:min(len(names), maxNamed)]
	for n, name := range names {
		names[n] += " (" + roughSize(users[name]) + ")"
	}
	return strings.Join(names, ", ")
}

// measureUsers updates the result of Largest after the volumes were measured.
func (u *Usage) measureUsers(ctx context.Context) {
	u.mu.Lock()
	volumes, isNeeded := maps.Clone(u.measured), u.isWanted || u.Others == nil
	if u.isWanted = false; !isNeeded {
		u.users = nil
	}
	u.mu.Unlock()
	if !isNeeded {
		return
	}
	disks := survey{users: map[uint64]diskUsers{}, rest: map[uint64]uint64{}}
	for directory, m := range volumes {
		if m.name != "" {
			disks.add("volume "+m.name, directory, m.Bytes)
		}
	}
	if u.Others != nil {
		for name, directories := range u.Others() {
			for _, directory := range directories {
				bytes, _ := diskusage.Of(ctx, []string{directory}) // An unreadable directory counts as otherFiles.
				disks.add(name, directory, bytes)
			}
		}
		for device, rest := range disks.rest {
			disks.users[device][otherFiles] = rest
		}
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	u.users = disks.users
}

// survey contains, by device, the users of file systems and the used bytes that they don't account for.
type survey struct {
	users map[uint64]diskUsers
	rest  map[uint64]uint64
}

// add counts the bytes of a directory, unless it was removed.
func (s survey) add(name, directory string, bytes uint64) {
	var top syscall.Stat_t
	var disk syscall.Statfs_t
	if syscall.Stat(directory, &top) != nil || syscall.Statfs(directory, &disk) != nil {
		return
	}
	device := uint64(top.Dev)
	if s.users[device] == nil {
		s.users[device], s.rest[device] = diskUsers{}, (disk.Blocks-disk.Bfree)*uint64(disk.Bsize)
	}
	s.users[device][name] += bytes
	s.rest[device] -= min(bytes, s.rest[device])
}
