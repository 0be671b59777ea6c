package restic

import (
	"context"
	"io"
	"os"
	"path/filepath"

	"github.com/troupe-project/troupe/messages/snapshots"
)

// ImagesFolder is the OCI layout with the pushed images in a snapshot of the state.
const ImagesFolder = "images"

// SaveStateWithImages is like SaveState, and includes the ImagesFolder in a private directory.
func (r Repository) SaveStateWithImages(ctx context.Context, snapshot *snapshots.Snapshot, state []byte, directory string) error {
	file := filepath.Join(directory, stateFile)
	defer os.Remove(file)
	if err := os.WriteFile(file, state, 0o600); err != nil {
		return err
	}
	result, err := r.backUp(ctx, call{args: []string{"--", stateFile, ImagesFolder}, dir: directory}, dataTags(snapshot, tagState))
	snapshot.Id, snapshot.Bytes, snapshot.AddedBytes, snapshot.SkippedFiles = shortID(result.ID), result.Bytes, result.Added, result.Skipped
	return err
}

// DumpImages writes a tar file with the ImagesFolder of a snapshot. It takes no lock.
func (r Repository) DumpImages(ctx context.Context, snapshot *snapshots.Snapshot, to io.Writer) error {
	_, err := r.run(ctx, call{args: []string{"dump", "--no-lock", "--quiet", "--", snapshot.Id, "/" + ImagesFolder}, output: to})
	return err
}
