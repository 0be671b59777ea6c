// Package headroom sets disk space aside, so that daemons can start on a full disk and store the deletions that free it.
//
// Extend serves a file that grows. No other program can take that space. A Reserve serves changes that create files:
//
//	reserve.Fill(0)             // while the disk has space
//	err := reserve.Spend(write) // also when it is full
//
// Both take what they can get, and report no errors. They have no effect without fallocate(2).
package headroom

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"syscall"
)

const (
	// The headroom is maxSize bytes, or one of diskShares parts of a small disk.
	maxSize    = 4 << 20
	diskShares = 64
	// pieces is the number of files in a Reserve.
	pieces    = 32
	blockSize = 4 << 10
)

func sizeOn(path string) int64 { return min(maxSize, diskSize(path)/diskShares) }

// Extend allocates the headroom after an offset of a file, and reports whether it has got all of it. The file keeps its length.
func Extend(file *os.File, offset int64) bool {
	wanted := sizeOn(filepath.Dir(file.Name()))
	for size := wanted; size >= blockSize; size /= 2 {
		if err := allocate(file, offset, size); !errors.Is(err, syscall.ENOSPC) {
			return err == nil && size == wanted
		}
	}
	return false
}

// Reserve is a directory with empty files that hold blocks and inodes. They are released one at a time, because the program that has
// filled the disk may take the released space first.
type Reserve struct {
	// Dir is created if its parent exists.
	Dir string

	mu sync.Mutex
	// isFilled means that nothing was released since a complete Fill, whose argument was extra.
	isFilled bool
	extra    int64
}

// Fill allocates the headroom and so many extra bytes. It doesn't access the disk if the reserve is complete.
func (r *Reserve) Fill(extra int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.isFilled && extra <= r.extra {
		return
	}
	size := (sizeOn(filepath.Dir(r.Dir)) + extra) / pieces
	if size < blockSize {
		return
	}
	os.Mkdir(r.Dir, 0o700) // After an error, the first piece fails.
	var err error
	for n := 0; n < pieces && err == nil; n++ {
		err = fillPiece(filepath.Join(r.Dir, strconv.Itoa(n)), size)
	}
	r.isFilled, r.extra = err == nil || errors.Is(err, errors.ErrUnsupported), extra
}

func fillPiece(path string, size int64) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	defer file.Close()
	return allocate(file, 0, size)
}

// Spend calls write. While that fails for lack of space, it releases a piece and calls write again.
func (r *Reserve) Spend(write func() error) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	for {
		if err := write(); !errors.Is(err, syscall.ENOSPC) || !r.release() {
			return err
		}
	}
}

// Lend releases a quarter of the remaining pieces until the next Fill, for writes that can't be repeated.
func (r *Reserve) Lend() {
	r.mu.Lock()
	defer r.mu.Unlock()
	remaining, _ := os.ReadDir(r.Dir)
	for range (len(remaining) + 3) / 4 {
		r.release()
	}
}

// release removes the last piece, and reports whether there was one.
func (r *Reserve) release() bool {
	r.isFilled = false
	for n := pieces - 1; n >= 0; n-- {
		if os.Remove(filepath.Join(r.Dir, strconv.Itoa(n))) == nil {
			return true
		}
	}
	return false
}
