package volume

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"math"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// This file decides whether the copy of a file is up to date, and updates it.

// mirroredFile is the copy of a regular file.
type mirroredFile struct {
	// id is its name in the folder contents, and pass the last pass that has found the original.
	id, pass int
	// version is that of the original before it was read. settled means that every later write changes it.
	version fileVersion
	settled bool
	// cloned means that the copy shares its blocks with the original.
	cloned     bool
	attributes map[string]string
	// linkedAs is its first name in the finished tree.
	linkedAs string
	// sums describes the copy if it is on another host, in the order of the offsets.
	sums []blockSum
}

type fileVersion struct {
	changed unix.Timespec
	size    int64
}

func versionOf(stat *unix.Stat_t) fileVersion { return fileVersion{stat.Ctim, stat.Size} }

// settleTime is the age at which the time of a change can be trusted. Two writes within one tick of the clock have the same time,
// and a write sets the time before its data arrives.
const settleTime = time.Second

// hasExactTimes reports whether a file system changes the times of a file with the first write through mmap(2) after a sync. On other
// ones, such as tmpfs, each pass compares all content.
func hasExactTimes(directory *os.File) bool {
	var system unix.Statfs_t
	err := unix.Fstatfs(int(directory.Fd()), &system)
	kind := uint32(system.Type)
	return err == nil && (kind == unix.EXT4_SUPER_MAGIC || kind == unix.XFS_SUPER_MAGIC || kind == unix.BTRFS_SUPER_MAGIC)
}

// isSettled reports whether a write after a time would give a synced file another version.
func (m *mirror) isSettled(stat *unix.Stat_t, now time.Time) bool {
	age := now.Sub(time.Unix(stat.Ctim.Unix()))
	if stat.Ctim.Nsec == 0 { // ext4 with small inodes stores only seconds.
		age -= time.Second
	}
	return m.exactTimes && age > settleTime
}

// updateFile brings the copy of a regular file up to date. If it reads the file, it updates stat afterwards.
func (m *mirror) updateFile(ctx context.Context, parent int, base string, stat *unix.Stat_t) (*mirroredFile, error) {
	key := inode{uint64(stat.Dev), stat.Ino}
	file := m.files[key]
	if file == nil {
		file = &mirroredFile{}
		m.files[key] = file
	}
	if file.version == versionOf(stat) && (file.settled || file.pass == m.pass) {
		file.pass = m.pass
		return file, nil
	}
	now := time.Now()
	source, err := openEntry(parent, base, stat)
	if err != nil {
		return nil, err
	}
	defer source.Close()
	settled := m.isSettled(stat, now)
	file.pass, file.version, file.settled = m.pass, fileVersion{}, false
	// A write through mmap to a page that is already dirty doesn't change the times. Before a clone, this also shortens the time
	// for which the file is locked.
	if !m.isLast() && (settled || file.cloned || file.id == 0) {
		if err := unix.SyncFileRange(int(source.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WRITE_AND_WAIT); err != nil {
			return nil, err
		}
	}
	if !m.isLast() && !settled && file.cloned {
		return file, nil // The last pass clones it again in any case.
	}
	if file.attributes, err = attributesOf(source); err != nil {
		return nil, err
	}
	if err := m.copyContent(ctx, file, source, stat); err != nil {
		return nil, err
	}
	file.version, file.settled = versionOf(stat), settled && !m.isLast()
	return file, unix.Fstat(int(source.Fd()), stat)
}

func (m *mirror) copyContent(ctx context.Context, file *mirroredFile, source *os.File, stat *unix.Stat_t) error {
	if m.sender != nil {
		return m.sender.sendContent(ctx, file, source, stat.Size)
	}
	isNew := file.id == 0 || file.cloned // Emptying a clone would take as long as making it.
	if isNew {
		if file.cloned && !m.isLast() {
			os.Remove(m.contentOf(file)) // Otherwise it is removed with the folder.
		}
		m.lastID++
		file.id = m.lastID
	}
	fd, err := unix.Open(m.contentOf(file), unix.O_RDWR|unix.O_CREAT|unix.O_CLOEXEC, 0o600)
	if err != nil {
		return err
	}
	target := os.NewFile(uintptr(fd), "copy")
	if file.cloned = isNew && unix.IoctlFileClone(fd, int(source.Fd())) == nil; file.cloned {
		return target.Close()
	}
	if isNew {
		err = m.room(stat.Blocks * 512)
	}
	if err == nil {
		err = target.Truncate(stat.Size)
	}
	if err == nil {
		err = m.copyDifferences(ctx, target, source, stat.Size)
	}
	return cmp.Or(err, target.Close())
}

const (
	chunkSize = 256 << 10
	// comparedSize is the unit in which differences are written.
	comparedSize = 16 << 10
)

// copyDifferences makes two files of a size equal. Reading both is several times faster than writing one, and keeps holes.
func (m *mirror) copyDifferences(ctx context.Context, target, source *os.File, size int64) error {
	for offset := int64(0); ; offset += chunkSize {
		// On ext4, this also waits for a write(2) that is in progress.
		inSource, inTarget := nextData(source, offset), nextData(target, offset)
		if offset = min(inSource, inTarget); offset >= size {
			return nil
		}
		length := min(chunkSize, size-offset)
		wanted, present := m.buffers[0][:length], m.buffers[1][:length]
		if err := cmp.Or(context.Cause(ctx), readChunk(source, wanted, offset, inSource), readChunk(target, present, offset, inTarget)); err != nil {
			return err
		}
		if inTarget > offset { // The write needs new blocks.
			if err := m.room(length); err != nil {
				return err
			}
		}
		for start, end := 0, 0; start < len(wanted); start = end + comparedSize {
			for end = start; end < len(wanted); {
				next := min(end+comparedSize, len(wanted))
				if bytes.Equal(wanted[end:next], present[end:next]) {
					break
				}
				end = next
			}
			if _, err := target.WriteAt(wanted[start:end], offset+int64(start)); err != nil {
				return err
			}
		}
	}
}

// nextData returns the first position from an offset on that isn't in a hole.
func nextData(file *os.File, offset int64) int64 {
	switch next, err := unix.Seek(int(file.Fd()), offset, unix.SEEK_DATA); err {
	case nil:
		return next
	case unix.ENXIO:
		return math.MaxInt64
	}
	return offset
}

// readChunk fills a buffer, with zeros after the end of the file. data is the result of nextData.
func readChunk(file *os.File, buffer []byte, offset, data int64) (err error) {
	n := 0
	if data < offset+int64(len(buffer)) {
		n, err = file.ReadAt(buffer, offset)
	}
	clear(buffer[n:])
	return ignoreEOF(err)
}

func ignoreEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}
