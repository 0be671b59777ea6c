package restic

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/messages/pattern"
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
	// removed means that the snapshot lacks files that were removed during the backup.
	removed bool
}

// lostLock are the warnings with which restic continues after its lock was removed.
var lostLock = []string{"unable to refresh lock", "failed to refresh", "error while unlocking"}

func (r Repository) backUp(ctx context.Context, c call, tags []string) (result summary, err error) {
	c.args = append([]string{"backup", "--json", "--quiet", "--tag=" + strings.Join(tags, ",")}, c.args...)
	out, err := r.run(ctx, c)
	if err != nil {
		return result, err
	}
	if slices.ContainsFunc(lostLock, func(warning string) bool { return strings.Contains(out.warnings, warning) }) {
		return result, fmt.Errorf("restic may have lost its lock during the backup: %s", summarize(out.warnings))
	}
	result.removed = out.removed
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

// SaveFolder stores the files of a volume, and adds the results to its snapshot, which still needs a Mark. A live snapshot omits
// the files that are removed meanwhile, and may get another key.
func (r Repository) SaveFolder(ctx context.Context, snapshot *snapshots.Snapshot, folder string, parent Parent) error {
	removed, err := r.saveFolderOnce(ctx, snapshot, folder, parent)
	if err != nil || !removed {
		return err
	}
	// A file that was renamed, such as a finished dump, may be missing under both names. A second pass reads only the changes, so it
	// rarely misses one. The first snapshot never gets a mark, and Prune removes it.
	added := snapshot.AddedBytes
	snapshot.Key += "-2"
	_, err = r.saveFolderOnce(ctx, snapshot, folder, Parent{ID: snapshot.Id})
	snapshot.AddedBytes += added
	return err
}

// saveFolderOnce also reports whether files were removed before restic could read them.
func (r Repository) saveFolderOnce(ctx context.Context, snapshot *snapshots.Snapshot, folder string, parent Parent) (removed bool, err error) {
	// The argument "." would omit the owner and the mode of the folder, and fail for an empty one.
	snapshot.Folder = filepath.Base(folder)
	tags := []string{tagData, tagKey + snapshot.Key, tagVolume + snapshot.Volume}
	c := call{dir: filepath.Dir(folder)}
	if snapshot.Live {
		c.live = folder
	}
	save := func(flags ...string) (bool, error) {
		c.args = append(flags, "--", snapshot.Folder)
		result, err := r.backUp(ctx, c, tags)
		snapshot.Id, snapshot.Bytes, snapshot.AddedBytes, snapshot.SkippedFiles = shortID(result.ID), result.Bytes, result.Added, result.Skipped
		return result.removed, err
	}
	if parent.ID != "" {
		removed, err := save("--parent="+parent.ID, fmt.Sprint("--ignore-inode=", parent.OtherInodes))
		if err == nil || !strings.Contains(err.Error(), parent.ID) { // It may have been deleted.
			return removed, err
		}
	}
	return save("--force")
}

// SaveState is like SaveFolder for the state of the masters.
func (r Repository) SaveState(ctx context.Context, snapshot *snapshots.Snapshot, state []byte) error {
	result, err := r.backUp(ctx, call{args: []string{"--stdin", "--stdin-filename=" + stateFile}, input: state}, []string{tagData, tagKey + snapshot.Key, tagState})
	if err == nil && result.Bytes != int64(len(state)) {
		err = fmt.Errorf("restic has read %d of %d bytes", result.Bytes, len(state))
	}
	snapshot.Id, snapshot.Bytes, snapshot.AddedBytes = shortID(result.ID), result.Bytes, result.Added
	return err
}

// Restore writes the files of a snapshot into a directory, in which Snapshot.Folder is the volume's root. It takes no lock, so
// it also works with a read-only target, or next to the lock of a killed restic. It fails if data is removed meanwhile.
func (r Repository) Restore(ctx context.Context, snapshot *snapshots.Snapshot, directory string) error {
	out, err := r.run(ctx, call{args: []string{"restore", "--no-lock", "--quiet", "--target=" + directory, "--", snapshot.Id}})
	if err == nil && strings.Contains(out.warnings, "ignoring error") {
		err = fmt.Errorf("restic restore: %s", summarize(out.warnings))
	}
	return noteDamage(err, out)
}

// damagedData matches restic's warnings about stored data that is changed or missing, as opposed to an unreachable target.
var damagedData = pattern.Of(`ciphertext verification failed|nonce is invalid|not found in (repository|index)|Load\(<data/.*(not exist|no such file)`)

// noteDamage adds ErrDamaged to the error of a command that has read a snapshot, if that is its cause.
func noteDamage(err error, out output) error {
	if err != nil && damagedData().MatchString(out.warnings) {
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return err
}

// Verify reads all files of a snapshot, without storing them. It takes no lock.
func (r Repository) Verify(ctx context.Context, snapshot *snapshots.Snapshot) error {
	r.Cache = "" // It could hide the loss of a directory's entries.
	// dump ends with status 0 at a directory that it can't read, so ls reads the directories first.
	if out, err := r.run(ctx, call{args: []string{"ls", "--no-lock", "--quiet", "--", snapshot.Id}, output: io.Discard}); err != nil {
		return noteDamage(err, out)
	}
	out, err := r.run(ctx, call{args: []string{"dump", "--no-lock", "--quiet", "--", snapshot.Id, "/"}, output: io.Discard})
	return noteDamage(err, out)
}

// ReadState returns the content of a snapshot of the state: a file of `troupe backup`. It takes no lock.
func (r Repository) ReadState(ctx context.Context, snapshot *snapshots.Snapshot) ([]byte, error) {
	out, err := r.run(ctx, call{args: []string{"dump", "--no-lock", "--quiet", "--", snapshot.Id, "/" + stateFile}})
	return out.result, err
}

// ErrDamaged means that a check or restore has found errors.
var ErrDamaged = errors.New("the repository is damaged")

// Check verifies the structure of the repository, and one of several parts of its data, counted from 1.
func (r Repository) Check(ctx context.Context, part, parts uint32) error {
	out, err := r.run(ctx, call{args: []string{"check", "--quiet", fmt.Sprintf("--read-data-subset=%d/%d", part, parts)}})
	if err != nil && ctx.Err() == nil && (strings.Contains(out.warnings, "contains errors") || strings.Contains(out.warnings, "returned errors")) {
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return err
}

// WriteProbe creates the repository if it doesn't exist, and stores a snapshot without a mark.
func (r Repository) WriteProbe(ctx context.Context, key string) error {
	// init never overwrites a repository. It fails at once with wrong credentials, which other commands retry for minutes.
	if out, err := r.run(ctx, call{args: []string{"init"}}); err != nil && !strings.Contains(out.warnings, " already ") {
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
