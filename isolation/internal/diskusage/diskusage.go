// Package diskusage measures the disk space of files that tasks control.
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
		var top syscall.Stat_t
		if err := syscall.Stat(path, &top); err == syscall.ENOENT {
			continue // A nested container was removed together with its changes.
		} else if err != nil {
			return 0, &fs.PathError{Op: "stat", Path: path, Err: err}
		}
		err := walk(path, func(entry os.DirEntry, err error) error {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			if err != nil {
				return ignoreMissing(err)
			}
			info, err := entry.Info()
			if err != nil {
				return ignoreMissing(err)
			}
			status := info.Sys().(*syscall.Stat_t)
			if status.Dev != top.Dev {
				if entry.IsDir() {
					return fs.SkipDir
				}
				return nil
			}
			if one := (file{uint64(status.Dev), status.Ino}); status.Nlink > 1 && !entry.IsDir() {
				if seen[one] {
					return nil
				}
				seen[one] = true
			}
			const block = 512
			sum += uint64(status.Blocks) * block
			return nil
		})
		if err != nil {
			return 0, err
		}
	}
	return sum, nil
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
