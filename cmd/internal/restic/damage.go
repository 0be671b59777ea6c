package restic

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/troupe-project/troupe/messages/snapshots"
)

// ErrDamaged means that stored data can't be read, although the target responds.
var ErrDamaged = errors.New("the repository is damaged")

// failedAtRespondingTarget reports whether an error is a failure of restic, and the target responds now.
func (r Repository) failedAtRespondingTarget(ctx context.Context, err error) bool {
	return errors.As(err, new(failure)) && r.responds(ctx)
}

// diagnose decides whether a run has failed with err because the repository is damaged. It reads the same data again with commands
// that write neither to the target nor to this host. If they fail, and the target responds before and afterwards, it returns
// ErrDamaged, whatever restic prints. If they succeed, it returns nil. No other function returns ErrDamaged.
func (r Repository) diagnose(ctx context.Context, err error, commands ...[]string) error {
	if !r.failedAtRespondingTarget(ctx, err) {
		return err
	}
	if err = r.read(ctx, commands); r.failedAtRespondingTarget(ctx, err) {
		return fmt.Errorf("%w: %s", ErrDamaged, err.Error())
	}
	return err
}

// read runs commands without a lock and without the cache, which could hide damage. It discards their output.
func (r Repository) read(ctx context.Context, commands [][]string) error {
	r.Cache = ""
	for _, args := range commands {
		if _, err := r.run(ctx, call{args: slices.Concat(args[:1], []string{"--no-lock", "--quiet"}, args[1:]), output: io.Discard}); err != nil {
			return err
		}
	}
	return nil
}

// readSnapshot returns the commands that read all of a snapshot. dump exits with status 0 at a directory that it can't read, so ls
// reads the directories first.
func readSnapshot(snapshot *snapshots.Snapshot) [][]string {
	return [][]string{{"ls", "--", snapshot.Id}, {"dump", "--", snapshot.Id, "/"}}
}

// Verify reads all files of a snapshot, without storing them. It takes no lock.
func (r Repository) Verify(ctx context.Context, snapshot *snapshots.Snapshot) error {
	commands := readSnapshot(snapshot)
	return r.diagnose(ctx, r.read(ctx, commands), commands...)
}

// Check verifies the structure of the repository, and one of several parts of its data, counted from 1. It also works if the target
// has no room for a lock.
func (r Repository) Check(ctx context.Context, part, parts uint32) error {
	args := []string{"check", fmt.Sprintf("--read-data-subset=%d/%d", part, parts)}
	_, err := r.run(ctx, call{args: append(args, "--quiet")})
	return r.diagnose(ctx, err, args)
}
