package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	quorumactor "github.com/troupe-project/troupe/actors/quorum"
	"github.com/troupe-project/troupe/cluster/quorum"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/cmd/internal/backupfile"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/text"
	"github.com/troupe-project/troupe/messages/trouble"
)

// dailyBackups keeps one backup of each day in a directory, named after its date in UTC.
type dailyBackups struct {
	directory string
	// keep counts files, not days, so that a master that was stopped for a week still has its backups.
	keep int
	// read returns the present state, or errNoState.
	read    func(context.Context) (statestore.Backup, error)
	failure atomic.Pointer[error]
}

// errNoState means that the master has nothing to back up at the moment.
var errNoState = errors.New("the master has no state")

const dailyBackupName = time.DateOnly + ".backup"

func (f *front) dailyBackups() *dailyBackups {
	return &dailyBackups{directory: filepath.Join(f.options.WorkDir, "backups"), keep: int(f.options.DailyBackups), read: f.storedState}
}

// storedState returns what `troupe backup --only_masters` would save. Each member of a quorum has it in its log. Otherwise
// only the leader can read it.
func (f *front) storedState(ctx context.Context) (backup statestore.Backup, err error) {
	runtime := f.node.runtime
	if _, hasLog := f.agreement.(*ownQuorum); hasLog {
		backup, err = quorum.ReadRunning(f.options.WorkDir, quorumactor.Contents)
	} else if term := f.services.Load(); term != nil {
		var answer any
		answer, err = runtime.Messenger().Ask(ctx, term.registrar, &local.CopyRegistry{})
		copied, _ := answer.(*local.RegistryCopied)
		if backup.Entries = copied.GetEntries(); copied.GetError() != "" {
			err = errors.New(copied.GetError())
		}
	}
	if err == nil && len(backup.Entries) == 0 {
		err = errNoState
	}
	backup.Header = &local.BackupHeader{Build: f.options.Build.Version + " " + f.options.Build.GitSHA, Node: f.node.Address(), MadeNanos: time.Now().UnixNano()}
	return backup, err
}

// firstBackupDelay lets agents and services register with a new cluster before its first backup.
const firstBackupDelay = 5 * time.Second

// keepDailyBackups runs until ctx ends. A failure is retried less often than a check, because it reads the whole state.
func (f *front) keepDailyBackups(ctx context.Context, backups *dailyBackups) {
	for sleep.For(ctx, firstBackupDelay); ctx.Err() == nil; sleep.UntilNext(ctx, monitorInterval) {
		limited, cancel := context.WithTimeout(ctx, time.Minute)
		err := backups.update(limited, time.Now())
		cancel()
		if err == nil || errors.Is(err, errNoState) || ctx.Err() != nil {
			backups.failure.Store(nil)
			continue
		}
		f.options.Log.Error().Err(err).Msg("failed to write the daily backup")
		backups.failure.Store(&err)
		sleep.For(ctx, time.Minute)
	}
}

// update writes the backup of a day unless it exists, and then removes the oldest ones. It never removes other files.
func (d *dailyBackups) update(ctx context.Context, now time.Time) error {
	today := now.UTC().Format(dailyBackupName)
	if _, err := os.Lstat(filepath.Join(d.directory, today)); err == nil {
		return nil
	}
	backup, err := d.read(ctx)
	if err == nil {
		err = backupfile.Save(filepath.Join(d.directory, today), backup)
	}
	if err != nil {
		return err
	}
	entries, err := os.ReadDir(d.directory)
	entries = slices.DeleteFunc(entries, func(entry os.DirEntry) bool {
		_, mismatch := time.Parse(dailyBackupName, entry.Name())
		return mismatch != nil || entry.Name() > today // Later ones are from a wrong clock, or the clock is wrong now.
	})
	for _, entry := range entries[:max(0, len(entries)-d.keep)] {
		err = errors.Join(err, os.Remove(filepath.Join(d.directory, entry.Name())))
	}
	return err
}

// find is the finder for a failed backup.
func (d *dailyBackups) find(context.Context) []*trouble.Trouble {
	err := d.failure.Load()
	if err == nil {
		return nil
	}
	return []*trouble.Trouble{{
		Kind: "daily_backup_failed", Next: text.ShellLine("df", "-h", d.directory), OnHost: true,
		Text: fmt.Sprintf("the master can't write its daily backup: %v", *err),
	}}
}
