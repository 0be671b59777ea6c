package operator

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/registry"
	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/masterlog"
	"github.com/troupe-project/troupe/messages/local"
)

func newBackupCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "backup FILE",
		Short: "Back up the registry of a running cluster",
		Long: "Back up the current registry of the leading master (agents, frameworks, weights, quota, maintenance) to a new file, for use with " +
			"`troupe restore`. Masters with a built-in quorum include the state of Marathon and Chronos. " +
			"Tasks are not included; agents keep them. With --work_dir, read the log of one stopped master instead.",
		Args: cli.Arguments(1, 1, "a file to write"),
	}
	set := flags.On(command.Flags())
	workDir := set.Text("work_dir", "", "working directory of a stopped master with a built-in quorum")
	cli.WithLeader(command, set, nil, func(command *cobra.Command, leader cli.Endpoint, args []string) error {
		return backUp(command.Context(), command.OutOrStdout(), leader, args[0])
	})
	online := command.RunE
	command.RunE = func(command *cobra.Command, args []string) error {
		if *workDir != "" {
			return backUpOffline(command.Context(), command.OutOrStdout(), *workDir, args[0])
		}
		return online(command, args)
	}
	return command
}

// backUpOffline backs up the log of one master. Changes that only exist on other masters may be missing.
func backUpOffline(ctx context.Context, out io.Writer, workDir, path string) error {
	logs, err := masterlog.From(ctx)
	if err != nil {
		return err
	}
	backup, err := logs.Backup(workDir)
	if err != nil {
		return err
	}
	var content bytes.Buffer
	if err := backup.Write(&content); err != nil {
		return err
	}
	return saveBackup(out, &content, path)
}

// backupTimeout limits the duration of a backup, and is sufficient for a million agents over a slow connection.
const backupTimeout = 10 * time.Minute

func backUp(ctx context.Context, out io.Writer, leader cli.Endpoint, path string) error {
	ctx, cancel := context.WithTimeout(ctx, backupTimeout)
	defer cancel()
	content, err := leader.Open(ctx, http.MethodGet, "/registry/backup", nil)
	if err != nil {
		return err
	}
	defer content.Close()
	return saveBackup(out, content, path)
}

// saveBackup writes a backup to its final name only after it is completely on disk and has been verified.
func saveBackup(out io.Writer, content io.Reader, path string) error {
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s already exists; use a new file name", path)
	}
	file, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".unfinished-*")
	if err != nil {
		return fmt.Errorf("write backup: %w", err)
	}
	defer os.Remove(file.Name())
	defer file.Close()
	_, err = io.Copy(file, content)
	if err = cmp.Or(err, file.Sync()); err != nil {
		return fmt.Errorf("write backup: %w", err)
	}
	if _, err := file.Seek(0, io.SeekStart); err != nil {
		return err
	}
	backup, err := registry.ReadWholeBackup(file)
	if err != nil {
		return fmt.Errorf("invalid backup from the master: %w", err)
	}
	if err := os.Link(file.Name(), path); err != nil {
		return fmt.Errorf("rename backup: %w", err)
	}
	fmt.Fprintf(out, "%s: %s", path, describeBackup(backup.Header, backup.Entries))
	for _, one := range backup.Frameworks {
		fmt.Fprintf(out, "; state of %s: %d entries", one.Framework, len(one.Entries))
	}
	fmt.Fprintln(out)
	return nil
}

// describeBackup summarizes the contents of a backup.
func describeBackup(header *local.BackupHeader, entries []*local.Entry) string {
	counts := map[string]int{}
	for _, entry := range entries {
		kind, _, _ := strings.Cut(entry.Key, "/")
		counts[kind]++
	}
	return fmt.Sprintf("registry of %s at %s: %d entries, including %d agents and %d frameworks",
		header.Node, time.Unix(0, header.MadeNanos).UTC().Format(time.RFC3339), len(entries), counts["agent"], counts["framework"])
}
