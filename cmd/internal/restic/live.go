package restic

import (
	"context"
	"fmt"
	"hash/fnv"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/troupe-project/troupe/messages/snapshots"
)

// maxPasses ends the backup of a folder whose entries never stop changing.
const maxPasses = 4

// saveLiveFolder repeats the backup until no directory has changed during a pass. restic lists a directory before it reads the files.
// If a file is renamed in between, as a finished dump is, the snapshot lacks it under both names, and not all versions of restic
// report that. A further pass reads only the changes. The snapshots of earlier passes get no mark, so Prune removes them.
func (r Repository) saveLiveFolder(ctx context.Context, snapshot *snapshots.Snapshot, folder string, parent Parent) error {
	key, added, before := snapshot.Key, int64(0), hashDirectories(ctx, folder, snapshot.Omitted)
	for pass := 1; ; pass++ {
		if err := r.saveFolderOnce(ctx, snapshot, folder, parent); err != nil {
			return err
		}
		snapshot.AddedBytes += added
		after := hashDirectories(ctx, folder, snapshot.Omitted)
		if after == before || pass == maxPasses {
			return context.Cause(ctx)
		}
		snapshot.Key, added, before, parent = fmt.Sprint(key, "-", pass+1), snapshot.AddedBytes, after, Parent{ID: snapshot.Id}
	}
}

// hashDirectories returns a hash of all names in a folder, and of the modification times of its directories. It ignores unreadable
// directories, because restic reports them, and the omitted ones.
func hashDirectories(ctx context.Context, folder string, omitted []string) uint64 {
	hash := fnv.New64a()
	_ = filepath.WalkDir(folder, func(path string, entry fs.DirEntry, err error) error {
		fmt.Fprint(hash, path, "\x00")
		if err == nil && entry.IsDir() {
			if slices.Contains(omitted, path) {
				return fs.SkipDir
			}
			if info, err := entry.Info(); err == nil {
				fmt.Fprint(hash, info.ModTime().UnixNano())
			}
		}
		return ctx.Err()
	})
	return hash.Sum64()
}
