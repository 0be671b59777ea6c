// Package diskusage measures the disk space and the last change of files that tasks control.
package diskusage

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"
)

// Of returns the disk space of files, like du(1). Files with several hard links count once, and symbolic links aren't
// followed. Other file systems that are mounted below the paths are skipped.
func Of(ctx context.Context, paths []string) (sum uint64, err error) {
	type file struct{ device, number uint64 }
	seen := map[file]bool{}
	for _, path := range paths {
		err := eachFile(ctx, path, ignoreMissing, func(status *syscall.Stat_t) {
			if one := (file{uint64(status.Dev), status.Ino}); status.Nlink > 1 && status.Mode&syscall.S_IFMT != syscall.S_IFDIR {
				if seen[one] {
					return
				}
				seen[one] = true
			}
			const block = 512
			sum += uint64(status.Blocks) * block
		})
		if err != nil {
			return 0, err
		}
	}
	return sum, nil
}

// LastWrite returns the time of the latest change to the content of a file or directory below a path, in seconds since 1970.
// It skips directories that the caller may not read.
//
// A write sets both the modification time and the change time, so the earlier of the two counts. Either alone can be too late:
// programs can set the modification time to any value, and chown(1) or a copy sets the change time.
func LastWrite(path string) (last int64, err error) {
	ignore := func(err error) error {
		if errors.Is(err, fs.ErrPermission) {
			return nil
		}
		return ignoreMissing(err)
	}
	err = eachFile(context.Background(), path, ignore, func(status *syscall.Stat_t) {
		last = max(last, int64(min(status.Mtim.Sec, status.Ctim.Sec)))
	})
	return last, err
}

// eachFile calls visit for a path and the files below it on the same file system. It ends at an error that filter returns.
func eachFile(ctx context.Context, path string, filter func(error) error, visit func(*syscall.Stat_t)) error {
	var top syscall.Stat_t
	if err := syscall.Stat(path, &top); err != nil { // A nested container can be removed together with its changes.
		return filter(&fs.PathError{Op: "stat", Path: path, Err: err})
	}
	return walk(path, func(entry os.DirEntry, err error) error {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			return filter(err)
		}
		info, err := entry.Info()
		if err != nil {
			return filter(err)
		}
		if status := info.Sys().(*syscall.Stat_t); status.Dev == top.Dev {
			visit(status)
		} else if entry.IsDir() {
			return fs.SkipDir
		}
		return nil
	})
}

// walk calls each for every file below a path. The kernel rejects paths longer than 4096 bytes, but tasks can create
// deeper directories. Deep directories are therefore opened, and accessed through their file descriptor.
func walk(path string, each func(entry os.DirEntry, err error) error) error {
	const far = 2048
	return filepath.WalkDir(path, func(path string, entry os.DirEntry, err error) error {
		if err != nil || !entry.IsDir() || len(path) < far {
			return each(entry, err)
		}
		folder, err := os.OpenFile(path, unix.O_PATH|unix.O_DIRECTORY|unix.O_NOFOLLOW, 0)
		if err != nil {
			return each(entry, err)
		}
		defer folder.Close()
		if err := walk(fmt.Sprintf("/proc/self/fd/%d/.", folder.Fd()), each); err != nil {
			return err
		}
		return fs.SkipDir
	})
}

// ignoreMissing ignores files that were removed during the measurement.
func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// IsFull reports whether the creation of a few small files below a path may fail for lack of blocks or inodes. It counts only the blocks
// that are available to all users, because ext4 reports free blocks that even root can't use.
func IsFull(path string) bool {
	const minBytes, minInodes = 1 << 20, 32
	var disk unix.Statfs_t
	return unix.Statfs(path, &disk) == nil &&
		(disk.Blocks > 0 && disk.Bavail*uint64(disk.Bsize) < minBytes || disk.Files > 0 && disk.Ffree < minInodes)
}
