package files

import (
	"io"
	"os"
	"path"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/messages/outputfiles"
)

// beginningRemoved reports whether the container logger has removed the first file of an output. The file with the times
// identifies that file in two ways: it was created after it, and its first mark has its inode. Both are needed, because
// inodes are used again, and times of creation are coarse or missing.
func (t *Tree) beginningRemoved(virtual string) bool {
	times, _, err := t.openFile(path.Join(path.Dir(virtual), outputfiles.TimesName(path.Base(virtual))))
	if err != nil { // The output isn't rotated.
		return false
	}
	defer times.Close()
	marks, _ := readMarks(io.LimitReader(times, int64(outputfiles.MarkSize)))
	found, err := t.generations(virtual, func(generation) bool { return false })
	defer closeAll(found)
	if err != nil {
		return false
	}
	oldest := found[len(found)-1]
	return len(marks) > 0 && marks[0].Inode != oldest.inode() || creationOf(oldest.File) > creationOf(times)
}

// creationOf returns the time at which a file was created, in nanoseconds since 1970; 0: unknown.
func creationOf(file *os.File) int64 {
	var status unix.Statx_t
	if unix.Statx(int(file.Fd()), "", unix.AT_EMPTY_PATH, unix.STATX_BTIME, &status) != nil || status.Mask&unix.STATX_BTIME == 0 {
		return 0
	}
	return status.Btime.Sec*1e9 + int64(status.Btime.Nsec)
}
