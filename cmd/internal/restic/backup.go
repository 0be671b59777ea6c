package restic

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/messages/snapshots"
)

// stateFile is the file of `troupe backup` in a snapshot of the state.
const stateFile = "cluster.backup"

// summary is the last line of `restic backup --json`.
type summary struct {
	Type    string `json:"message_type"`
	ID      string `json:"snapshot_id"`
	Bytes   int64  `json:"total_bytes_processed"`
	Added   int64  `json:"data_added"`
	Skipped int64  `json:"files_unmodified"`
}

// lostLock are the warnings with which restic continues after its lock was removed.
var lostLock = []string{"unable to refresh lock", "failed to refresh", "error while unlocking"}

// abortedBackup is the error of a backup that has failed although the target responds.
type abortedBackup struct{ error }

// LeftUnusedData reports whether a failed backup may have filled the target with data that no snapshot uses. It returns false if the
// target was unreachable, because the next attempt can use what was uploaded.
func LeftUnusedData(err error) bool { return errors.As(err, new(abortedBackup)) }

// dataTags returns the tags for the data of a snapshot.
func dataTags(snapshot *snapshots.Snapshot, content string) []string {
	return []string{tagData, tagKey + snapshot.Key, tagOwner + snapshot.Owner, content}
}

func (r Repository) backUp(ctx context.Context, c call, tags []string) (result summary, err error) {
	c.args = append([]string{"backup", "--json", "--quiet", "--tag=" + strings.Join(tags, ",")}, c.args...)
	out, err := r.run(ctx, c)
	if r.failedAtRespondingTarget(ctx, err) {
		return result, abortedBackup{err}
	} else if err != nil {
		return result, err
	}
	if slices.ContainsFunc(lostLock, func(warning string) bool { return strings.Contains(out.warnings, warning) }) {
		return result, fmt.Errorf("restic may have lost its lock during the backup: %s", summarize(out.warnings))
	}
	for line := range bytes.Lines(out.result) {
		if json.Unmarshal(line, &result) == nil && result.Type == "summary" && result.ID != "" {
			return result, nil
		}
	}
	return result, errors.New("restic backup has reported no snapshot")
}

// Parent is an earlier snapshot. restic skips the files whose inode, size and times haven't changed since. Without an ID, it reads all.
type Parent struct {
	ID string
	// OtherInodes makes it compare only sizes and times of modification. The caller must know that this finds all changes.
	OtherInodes bool
}

// SaveFolder stores the files of a volume, and adds the results to its snapshot, which still needs a Mark. A live snapshot may get
// another key.
func (r Repository) SaveFolder(ctx context.Context, snapshot *snapshots.Snapshot, folder string, parent Parent) error {
	if snapshot.Live {
		return r.saveLiveFolder(ctx, snapshot, folder, parent)
	}
	return r.saveFolderOnce(ctx, snapshot, folder, parent)
}

func (r Repository) saveFolderOnce(ctx context.Context, snapshot *snapshots.Snapshot, folder string, parent Parent) error {
	// The argument "." would omit the owner and the mode of the folder, and fail for an empty one.
	snapshot.Folder = filepath.Base(folder)
	c := call{dir: filepath.Dir(folder)}
	if snapshot.Live {
		c.live = folder
	}
	save := func(flags ...string) error {
		if snapshot.Path != "" && snapshot.Live {
			flags = append(flags, "--one-file-system")
		}
		c.args = append(flags, "--", snapshot.Folder)
		result, err := r.backUp(ctx, c, dataTags(snapshot, tagVolume+snapshot.Volume))
		snapshot.Id, snapshot.Bytes, snapshot.AddedBytes, snapshot.SkippedFiles = shortID(result.ID), result.Bytes, result.Added, result.Skipped
		return err
	}
	if parent.ID != "" {
		err := save("--parent="+parent.ID, fmt.Sprint("--ignore-inode=", parent.OtherInodes))
		if err == nil || !strings.Contains(err.Error(), parent.ID) { // It may have been deleted.
			return err
		}
	}
	return save("--force")
}

// SaveState is like SaveFolder for the state of the masters.
func (r Repository) SaveState(ctx context.Context, snapshot *snapshots.Snapshot, state []byte) error {
	result, err := r.backUp(ctx, call{args: []string{"--stdin", "--stdin-filename=" + stateFile}, input: state}, dataTags(snapshot, tagState))
	if err == nil && result.Bytes != int64(len(state)) {
		err = fmt.Errorf("restic has read %d of %d bytes", result.Bytes, len(state))
	}
	snapshot.Id, snapshot.Bytes, snapshot.AddedBytes = shortID(result.ID), result.Bytes, result.Added
	return err
}

// Restore writes the files of a snapshot into a directory, in which Snapshot.Folder is the volume's root. It takes no lock, so
// it also works with a read-only target, or next to the lock of a killed restic. It fails if data is removed meanwhile.
func (r Repository) Restore(ctx context.Context, snapshot *snapshots.Snapshot, directory string) error {
	args := []string{"restore", "--no-lock", "--quiet", "--target=" + directory}
	help, err := r.run(ctx, call{args: []string{"restore", "--help"}})
	if err != nil {
		return err
	}
	if bytes.Contains(help.result, []byte("--sparse")) { // since restic 0.15
		args = append(args, "--sparse")
	}
	out, err := r.run(ctx, call{args: append(args, "--", snapshot.Id)})
	if err == nil && strings.Contains(out.warnings, "ignoring error") {
		err = failure("restic restore: " + summarize(out.warnings))
	}
	return cmp.Or(r.diagnose(ctx, err, readSnapshot(snapshot)...), err)
}

// ReadState returns the content of a snapshot of the state: a file of `troupe backup`. It takes no lock.
func (r Repository) ReadState(ctx context.Context, snapshot *snapshots.Snapshot) ([]byte, error) {
	out, err := r.run(ctx, call{args: []string{"dump", "--no-lock", "--quiet", "--", snapshot.Id, "/" + stateFile}})
	return out.result, err
}

// WriteProbe creates the repository if it doesn't exist, and stores a snapshot without a mark.
func (r Repository) WriteProbe(ctx context.Context, key string) error {
	// init never overwrites a repository. It fails at once with wrong credentials, which other commands retry for minutes.
	if out, err := r.run(ctx, call{args: []string{"init"}, isContact: true}); err != nil && !strings.Contains(out.warnings, " already ") {
		return err
	}
	_, err := r.backUp(ctx, call{args: []string{"--stdin", "--stdin-filename=probe"}, input: []byte("probe\n")}, []string{tagData, tagKey + key})
	if err != nil && strings.Contains(err.Error(), "wrong password") {
		return errors.New("the repository belongs to another cluster or program; choose an empty folder or prefix, or restore that cluster with `troupe restore --kit`")
	}
	return err
}

// ReadProbe returns an error unless the repository has the probe. With an empty key, it only has to be readable.
func (r Repository) ReadProbe(ctx context.Context, key string) error {
	all, _, err := r.stored(ctx)
	if err == nil && key != "" && !slices.ContainsFunc(all, func(one stored) bool { return one.value(tagKey) == key }) {
		return errors.New("its repository lacks the snapshot that was just written")
	}
	return err
}
