package volume

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/messages/durable"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/snapshots"
	"github.com/troupe-project/troupe/messages/units"
)

func newBackupCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "backup NAME[@GENERATION] FILE",
		Short: "Save the files of a volume as a tar archive",
		Long: `Save the files of a volume as a tar archive, with their owners and modes. FILE can be - for standard output.

If tasks use the volume, the agent makes a temporary copy, and pauses them briefly. The archive has the state that a power failure
would have left at that moment. Otherwise no copy is needed, and tasks that start during the backup wait for it.`,
		Example: `  troupe volume backup shop/data db.tar
  troupe volume backup shop/dumps - | tar -xO ./db.sql`,
		Args: cli.Arguments(2, 2, "a volume name and a file"),
	}
	set := flags.On(command.Flags())
	c := defineClient(set)
	maxPause := set.Duration("max_pause", namedvolume.DefaultPause, "longest time for which tasks are paused; with 0secs, a volume in use is refused")
	command.ValidArgsFunction = c.Complete
	command.RunE = func(command *cobra.Command, args []string) error {
		ctx, out, file := command.Context(), command.OutOrStdout(), args[1]
		if file == "-" && cli.IsScreen(out) {
			return cli.UsageError{Err: errors.New("standard output is a terminal; redirect it, or name a file")}
		}
		if *maxPause > namedvolume.LongestPause {
			return cli.UsageError{Err: fmt.Errorf("--max_pause can be at most %s", units.FormatDuration(namedvolume.LongestPause))}
		}
		volume, err := c.Volume(ctx, args[0])
		if err != nil {
			return cli.ForScripts(err)
		}
		if err := confirmOverwrite(command.ErrOrStderr(), file, volume.Name); err != nil {
			return err
		}
		scheduled, _ := jobsByVolume(ctx, c) // Without the jobs, their warnings are omitted.
		printWarnings(command.ErrOrStderr(), otherHostPaths(ctx, c, scheduled, volume))
		response, err := c.Transfer(ctx, volume, "GET", url.Values{"max_pause": {units.FormatDuration(*maxPause)}}, nil)
		if err != nil {
			return cli.ForScripts(err)
		}
		defer response.Body.Close()
		if volume.State == "unavailable" { // For example, its disk was rolled back, so an earlier archive can have later data.
			if info, err := os.Stat(file); err == nil && info.Mode().IsRegular() {
				return cli.ForScripts(cli.Refused(fmt.Errorf("%s is not replaced, because it may have later data; choose a new file: %s", file, cli.Printable(volume.Problem))))
			}
			fmt.Fprintln(command.ErrOrStderr(), "warning:", cli.Printable(volume.Problem))
		}
		pause := response.Header.Get(namedvolume.PauseHeader)
		if pause != "" {
			warnOfOtherVolumes(ctx, c, command.ErrOrStderr(), volume, "separate archives of running apps are useless; take snapshots, or scale the apps to 0 first")
		}
		archive, err := checkEmpty(command.ErrOrStderr(), response.Body, file, volume.Name)
		if err != nil {
			return cli.ForScripts(incomplete(err))
		}
		if file == "-" {
			_, err = io.Copy(out, archive)
			return incomplete(err)
		}
		size, err := save(command.ErrOrStderr(), file, archive)
		if err == nil {
			_, err = fmt.Fprintf(out, "%s: saved to %s, %s\n", cli.Printable(volume.ID), file, units.FormatSize(size))
		}
		if extension := filepath.Ext(file); err == nil && (extension == ".gz" || extension == ".tgz") {
			fmt.Fprintln(command.ErrOrStderr(), "note: the archive is not compressed, despite its name; to compress one, write it to - and pipe it to gzip")
		}
		if err == nil && pause != "" {
			fmt.Fprintf(command.ErrOrStderr(), "note: its tasks were paused for %s seconds; the archive lacks what they write from then on\n", cli.Printable(pause))
		}
		return incomplete(err)
	}
	return command
}

func incomplete(err error) error {
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return errors.New("the agent has interrupted the backup; its log contains the reason")
	}
	return err
}

// save writes a file that only its owner can read. An existing file is replaced only when the new content is complete. If the existing
// file is much larger, it is kept under another name.
func save(warnings io.Writer, name string, content io.Reader) (int64, error) {
	if info, err := os.Stat(name); err == nil && !info.Mode().IsRegular() { // such as a pipe
		file, err := os.OpenFile(name, os.O_WRONLY, 0)
		if err != nil {
			return 0, err
		}
		size, err := io.Copy(file, content)
		return size, cmp.Or(err, file.Close())
	} else if err == nil { // Replacing a link would leave the old archive at its target.
		if name, err = filepath.EvalSymlinks(name); err != nil {
			return 0, err
		}
	}
	var size int64
	err := durable.File{Path: name, Mode: 0o600}.Stream(func(file *os.File) (err error) {
		if size, err = io.Copy(file, content); err != nil {
			return err
		}
		former, err := os.Stat(name)
		if err != nil || !snapshots.WasEmptied(former.Size(), size) {
			return nil
		}
		kept := name + former.ModTime().UTC().Format(".20060102-150405")
		if err := durable.Rename(name, kept); err != nil {
			return err
		}
		fmt.Fprintf(warnings, "warning: the archive has shrunk from %s to %s, so files may have been removed; the former one is kept as %s\n",
			units.FormatSize(former.Size()), units.FormatSize(size), kept)
		return nil
	})
	return size, err
}
