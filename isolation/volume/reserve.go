package volume

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sys/unix"
)

// A temporary copy leaves a tenth of its file system free, but at most these amounts, so that tasks can still write.
const (
	reservedBytes  = 2 << 30
	reservedInodes = 100_000
)

// checkSpace returns ErrSpace unless the reserve remains after so many bytes are written to a directory.
func checkSpace(directory string, size int64) error {
	var system unix.Statfs_t
	if err := unix.Statfs(directory, &system); err != nil {
		return err
	}
	unit := int64(system.Bsize)
	free, reserve := int64(system.Bavail)*unit, min(int64(system.Blocks)*unit/10, reservedBytes)
	switch {
	case free-size < reserve:
		return problem{ErrSpace, fmt.Sprintf("a copy of the volume would leave less than the reserve of %d MB free on its disk", reserve>>20)}
	case system.Ffree < min(system.Files/10, reservedInodes):
		return problem{ErrSpace, "a copy of the volume would leave too few free inodes on its disk"}
	}
	return nil
}

// watchSpace cancels a context when the reserve is reached. Tasks use space, too, and each of their writes to a cloned file does.
func watchSpace(ctx context.Context, directory string, cancel context.CancelCauseFunc) {
	ticker := time.NewTicker(100 * time.Millisecond)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			if err := checkSpace(directory, 0); err != nil {
				cancel(err)
			}
		}
	}
}
