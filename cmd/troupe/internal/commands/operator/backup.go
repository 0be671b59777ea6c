package operator

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/masterlog"
	"github.com/troupe-project/troupe/messages/durable"
	"github.com/troupe-project/troupe/messages/local"
)

func newBackupCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{
		Use:   "backup FILE",
		Short: "Save the masters' state in a file, without volumes and images",
		Long: `Save the state of the leading master in a new file, for troupe restore: the definitions of apps and jobs, encrypted secrets, grants,
agents, frameworks and quotas. With --work_dir, read the log of one stopped master instead.

The file contains neither the data in volumes nor pushed images. To save those too, use troupe snapshot.`,
		Args: cli.Arguments(1, 1, "a file to write"),
	})
	set := flags.On(command.Flags())
	workDir := set.Text("work_dir", "", "working directory of a stopped master with a built-in quorum")
	onlyMasters := set.Bool("only_masters", false, "leave out state of Marathon and Chronos that the masters don't store")
	var schedulers []scheduler
	schedulers = defineSchedulers(set, cli.WithLeader(command, set, nil, func(command *cobra.Command, leader cli.Endpoint, args []string) error {
		if *onlyMasters {
			schedulers = nil
		}
		return backUp(command, leader, schedulers, args[0])
	}))
	online := command.RunE
	command.RunE = func(command *cobra.Command, args []string) error {
		if *workDir != "" {
			return backUpOffline(command, *workDir, args[0])
		}
		return online(command, args)
	}
	return command
}

// backUpOffline backs up the log of one master. Changes that only exist on other masters may be missing.
func backUpOffline(command *cobra.Command, workDir, path string) error {
	logs, err := masterlog.From(command.Context())
	if err != nil {
		return err
	}
	backup, err := logs.Backup(workDir)
	if err != nil {
		return err
	}
	return saveBackup(command, backup, path)
}

// backupTimeout limits the duration of a backup, and is sufficient for a million agents over a slow connection.
const backupTimeout = 10 * time.Minute

func backUp(command *cobra.Command, leader cli.Endpoint, schedulers []scheduler, path string) error {
	ctx, cancel := context.WithTimeout(command.Context(), backupTimeout)
	defer cancel()
	content, err := leader.Open(ctx, http.MethodGet, "/registry/backup", nil)
	if err != nil {
		return err
	}
	defer content.Close()
	backup, err := statestore.ReadBackup(content)
	if err != nil {
		return fmt.Errorf("invalid backup from the master: %w", err)
	}
	for _, one := range schedulers {
		if err := one.addState(ctx, &backup); err != nil { // The rest is still worth saving.
			fmt.Fprintf(command.ErrOrStderr(), "warning: the backup lacks the state of %s: %v\n", one.Flag, err)
		}
	}
	return saveBackup(command, backup, path)
}

// saveBackup writes a backup to its final name only after it is completely on disk and has been verified.
func saveBackup(command *cobra.Command, backup statestore.Backup, path string) error {
	err := durable.File{Path: path, Mode: 0o600, Existing: durable.Refuse}.Stream(func(file *os.File) error {
		if err := backup.Write(file); err != nil {
			return err
		}
		if _, err := file.Seek(0, io.SeekStart); err != nil {
			return err
		}
		if _, err := statestore.ReadBackup(file); err != nil {
			return fmt.Errorf("verify the file: %w", err)
		}
		return nil
	})
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%s already exists; use a new file name", path)
	} else if err != nil {
		return fmt.Errorf("write backup: %w", err)
	}
	out := command.OutOrStdout()
	fmt.Fprintf(out, "%s: %s", path, describeBackup(backup.Header, backup.Entries))
	for _, one := range backup.Frameworks {
		fmt.Fprintf(out, "; state of %s: %d entries", one.Framework, len(one.Entries))
	}
	fmt.Fprintln(out)
	fmt.Fprintln(command.ErrOrStderr(), "note: this file has no volumes and no pushed images; `troupe snapshot` saves them")
	warnOfKey(command.ErrOrStderr(), backup)
	return nil
}

// describeBackup summarizes the contents of a backup.
func describeBackup(header *local.BackupHeader, entries []*local.Entry) string {
	counts := map[string]int{}
	for _, entry := range entries {
		kind, _, _ := strings.Cut(entry.Key, "/")
		counts[kind]++
	}
	return fmt.Sprintf("state of %s at %s: %d entries, including %d agents and %d frameworks",
		header.Node, time.Unix(0, header.MadeNanos).UTC().Format(time.RFC3339), len(entries), counts["agent"], counts["framework"])
}
