// Package disk implements masterlog.Access with the quorum's log files.
package disk

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	quorumactor "github.com/troupe-project/troupe/actors/quorum"
	"github.com/troupe-project/troupe/cluster/quorum"
	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/recovery"
	"github.com/troupe-project/troupe/messages/local"
)

// Logs is the access to the logs on this host.
type Logs struct{}

// Backup implements masterlog.Access.
func (Logs) Backup(workDir string) (statestore.Backup, error) {
	survivor, err := quorum.ReadOffline(workDir, quorumactor.Contents)
	if errors.Is(err, quorum.ErrInUse) {
		err = fmt.Errorf("%w; stop the master first, or leave out --work_dir", err)
	}
	if err != nil {
		return statestore.Backup{}, err
	}
	host, err := os.Hostname()
	if err != nil {
		return statestore.Backup{}, err
	}
	survivor.Backup.Header = &local.BackupHeader{Build: cli.Build().Version + " " + cli.Build().GitSHA, Node: host, MadeNanos: survivor.Written.UnixNano()}
	return survivor.Backup, nil
}

// Restore implements masterlog.Access.
func (Logs) Restore(workDir string, backup statestore.Backup, force bool) error {
	err := quorum.Restore(workDir, backup, force)
	switch {
	case errors.Is(err, quorum.ErrInUse):
		return fmt.Errorf("%w; stop all masters first", err)
	case errors.Is(err, quorum.ErrNotEmpty):
		return fmt.Errorf("%w; nothing was changed. Use --force to replace the master's state", err)
	}
	return err
}

// Recover implements masterlog.Access.
func (Logs) Recover(out io.Writer, workDir string, dryRun bool) error {
	survivor, err := quorum.ReadOffline(workDir, quorumactor.Contents)
	if err == nil && !dryRun {
		survivor, err = quorum.Recover(workDir, asBackupFrom(survivor.Written))
	}
	if errors.Is(err, quorum.ErrInUse) {
		err = fmt.Errorf("%w; stop all masters first", err)
	}
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "log of cluster %s with the masters %s: last entry %d, written at %s\n",
		survivor.Cluster, strings.Join(survivor.Members, ","), survivor.Last, survivor.Written.UTC().Format(time.RFC3339))
	if !dryRun {
		fmt.Fprintln(out, "This master creates a new cluster from the log when it starts. When it leads, move the folder quorum out of the --work_dir "+
			"of each other master, start it, and add it with `troupe masters add`.")
	}
	return nil
}

// asBackupFrom reads a log like a backup of the given time, because the lost logs may have had later batch jobs.
func asBackupFrom(written time.Time) quorum.Contents {
	return func(log *local.QuorumLogRead) (*local.QuorumState, uint64, string, error) {
		state, last, cluster, err := quorumactor.Contents(log)
		if err == nil {
			backup := statestore.Backup{Header: &local.BackupHeader{MadeNanos: written.UnixNano()}, Frameworks: state.Frameworks}
			recovery.MarkBatchQueue(&backup, nil)
			state.Frameworks = backup.Frameworks
		}
		return state, last, cluster, err
	}
}
