package volumes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cluster/restoreplan"
	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/builtin"
	"github.com/troupe-project/troupe/cmd/troupe/internal/marathonapi"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/marathon/appid"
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
	command.ValidArgsFunction = c.complete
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
		c.warnOfHostPaths(ctx, command.ErrOrStderr(), volume)
		response, err := c.transfer(ctx, volume, "GET", url.Values{"max_pause": {units.FormatDuration(*maxPause)}}, nil)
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
			c.warnOfOtherVolumes(ctx, command.ErrOrStderr(), volume, "separate archives of running apps are useless; take snapshots, or scale the apps to 0 first")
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
	file, err := os.CreateTemp(filepath.Dir(name), filepath.Base(name)+".*.part")
	if err != nil {
		return 0, err
	}
	defer os.Remove(file.Name())
	size, err := io.Copy(file, content)
	if err := cmp.Or(err, file.Sync(), file.Close()); err != nil {
		return 0, err
	}
	if former, err := os.Stat(name); err == nil && snapshots.WasEmptied(former.Size(), size) {
		kept := name + former.ModTime().UTC().Format(".20060102-150405")
		if err := os.Rename(name, kept); err != nil {
			return 0, err
		}
		fmt.Fprintf(warnings, "warning: the archive has shrunk from %s to %s, so files may have been removed; the former one is kept as %s\n",
			units.FormatSize(former.Size()), units.FormatSize(size), kept)
	}
	return size, os.Rename(file.Name(), name)
}

// transfer reads or writes the archive of a volume on its agent. It takes as long as the size requires.
func (c client) transfer(ctx context.Context, volume marathonapi.Volume, method string, query url.Values, archive io.Reader) (*http.Response, error) {
	if !volume.Available {
		return nil, cli.NotRunning(errors.New(cli.Printable(cmp.Or(volume.Problem, "volume "+volume.ID+" is on "+volume.Host+", which is not available"))))
	}
	leader, err := c.Leader(ctx)
	if err != nil {
		return nil, err
	}
	agent, err := leader.AgentOf(ctx, cli.TaskState{AgentID: volume.AgentID})
	if err != nil {
		return nil, fmt.Errorf("find the agent on %s: %w", cli.Printable(volume.Host), err)
	}
	query.Set("id", volume.PersistenceID)
	path := "/volume-archive?" + query.Encode()
	response, err := builtin.Agent(agent, http.Header{"Accept-Encoding": {"identity"}}).Open(ctx, method, path, archive)
	refused := rest.Refusal(err)
	if err == nil {
		return response, nil
	} else if refused == nil {
		return nil, fmt.Errorf("transfer the archive to or from agent %s: %w", agent.Address, errors.Unwrap(err))
	}
	reason := refused.Text()
	if rest.CodeOf(err) == calls.CodeVolumeInUse {
		reason += "; wait for its job, or stop its app"
		if len(volume.Apps) > 0 {
			reason += " with `troupe app scale " + volume.Apps[0] + " 0`"
		}
	}
	if err = errors.New(cli.Printable(volume.Name + ": " + reason)); refused.StatusCode < http.StatusInternalServerError {
		err = cli.Refused(err)
	}
	return nil, err
}

func newRestoreCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "restore NAME FILE | restore NAME --snapshot=latest | restore NAME --empty",
		Short: "Replace a volume by a new one with the files of an archive or a snapshot",
		Long: `Fill a new generation of a volume from a tar archive, which can be compressed with gzip. FILE can be - for standard input. With
--host, the apps continue on that host, even if the former one is lost. "troupe volume move" takes the present files there.

The apps use the new generation once it is complete. The former one is kept as NAME@GENERATION, and "troupe volume use" returns
to it. While a task runs on the volume, the restore of an archive is refused. With --snapshot, the apps run until the
new generation is complete, and are then restarted.

For a member of a replicated database, --empty replaces that member, and needs a healthy majority of the others or a confirmation.
An archive or snapshot needs --whole_set, which stops all members, and empties the volumes of the others.

The command waits for the apps. If one fails, it exits with status 6, and prints the commands that undo the restore.`,
		Example: `  troupe volume restore shop/data db.tar --host=host2
  troupe volume restore shop/data --snapshot=latest
  troupe volume restore shop/data --empty --host=host2
  troupe volume restore shop/etcd-0 --snapshot=latest --whole_set`,
		Args: cli.Arguments(1, 2, "a volume name"),
	}
	set := flags.On(command.Flags())
	c := defineClient(set)
	read := defineSettings(set, c, "its present host, if that is available", "its present size")
	var o snapshotOptions
	command.Flags().StringVar(&o.choice, "snapshot", "", "snapshot to restore: latest, its ID, or a time up to which the last one is taken")
	command.Flags().BoolVar(&o.together, "together", false, "with --snapshot, also return the other volumes of its apps to that moment, except live ones")
	command.Flags().BoolVar(&o.alone, "alone", false, "with --snapshot, leave the other volumes of its apps as they are")
	command.Flags().BoolVar(&o.discard, "discard_current", false, "with --snapshot, stop the apps and delete the present files first, if the disk has no room for both")
	command.Flags().BoolVarP(&o.yes, "yes", "y", false, "confirm --discard_current, a doubtful snapshot or host, or --empty for a member without a healthy majority")
	wholeSet := command.Flags().Bool("whole_set", false, "stop all members of the volume's app, restore this one, and empty the others")
	empty := command.Flags().Bool("empty", false, "use no archive; the first task fills the volume from its image")
	detach := set.Bool("detach", false, "don't wait until the apps of the volume run again")
	timeout := set.Duration("timeout", 10*time.Minute, "how long to wait for the apps without progress; 0: no limit")
	command.ValidArgsFunction = c.complete
	command.RunE = func(command *cobra.Command, args []string) error {
		ctx, out := command.Context(), command.OutOrStdout()
		var archive io.Reader
		switch {
		case set.Changed("snapshot") && (o.choice == "" || *empty || len(args) == 2):
			return cli.UsageError{Err: errors.New("flag --snapshot: expected latest, an ID or a time, and neither a file nor --empty")}
		case *wholeSet && *empty:
			return cli.UsageError{Err: errors.New("--whole_set and --empty can't be used together")}
		case o.together && o.alone:
			return cli.UsageError{Err: errors.New("expected either --together or --alone")}
		case o.choice != "":
		case o.discard:
			return cli.UsageError{Err: errors.New("flag --discard_current requires --snapshot")}
		case o.together || o.alone:
			return cli.UsageError{Err: errors.New("flags --together and --alone require --snapshot")}
		case *empty == (len(args) == 2):
			return cli.UsageError{Err: errors.New("expected either a file or --empty")}
		case *empty:
		case args[1] == "-":
			archive = command.InOrStdin()
		default:
			file, err := os.Open(args[1])
			if err != nil {
				return err
			}
			defer file.Close()
			archive = file
		}
		settings, err := read(ctx)
		if err != nil {
			return cli.ForScripts(err)
		}
		if err := c.checkTarget(ctx, command.ErrOrStderr(), appid.Absolute(args[0]), archive); err != nil {
			return err
		}
		before, err := c.readBeforeRestore(ctx)
		if err != nil {
			return cli.ForScripts(err)
		}
		volumes := make([]marathonapi.Volume, 1)
		switch settings.WholeSet = *wholeSet; {
		case o.choice != "":
			volumes, err = c.restoreChosen(ctx, out, args[0], settings, o, restoreplan.Define(before.apps))
		case before.isOfMember(appid.Absolute(args[0])):
			volumes[0], err = c.restoreMember(ctx, args[0], settings, archive, o.yes)
		default:
			volumes[0], err = c.restoreVolume(ctx, args[0], settings, archive, false)
		}
		if err == nil && *wholeSet {
			volumes, err = c.withEmptied(ctx, before, volumes)
		}
		if err != nil {
			return cli.ForScripts(err)
		}
		for _, volume := range volumes {
			fmt.Fprintln(out, volume)
			if settings.Host != "" && !volume.IsOfOtherMember(volumes[0]) {
				c.warnOfPlacement(ctx, command.ErrOrStderr(), volume)
			}
			c.warnOfHostPaths(ctx, command.ErrOrStderr(), volume)
			if err := c.printKept(ctx, out, volume.Name); err != nil {
				return err
			}
		}
		if *wholeSet {
			before.printUndo(out, volumes)
		}
		if *detach {
			return nil
		}
		err = c.awaitUsers(ctx, *timeout, out, command.ErrOrStderr(), before, volumes)
		if err = cli.ForScripts(err); err != nil && cli.StatusOf(err) != cli.StatusNotRunning {
			err = fmt.Errorf("%w\n%s is restored, but it is unknown whether its apps run; see `troupe app list`", err, cli.Printable(volumes[0].Name))
		}
		return err
	}
	return command
}

// RestoreArchive creates a named volume with the files of a tar archive. If the volume exists, it is replaced.
func RestoreArchive(ctx context.Context, marathon marathonapi.Client, name string, settings marathonapi.VolumeSettings, archive io.Reader) (marathonapi.Volume, error) {
	return client{Client: marathon}.restoreVolume(ctx, name, settings, archive, false)
}

// restoreVolume adds a generation, fills it from the archive, and makes it the current generation. A nil archive leaves it empty. With
// online, the volume can be in use, and Marathon stops its instances for the switch.
func (c client) restoreVolume(ctx context.Context, name string, settings marathonapi.VolumeSettings, archive io.Reader, online bool) (marathonapi.Volume, error) {
	settings.Empty = archive == nil
	begin := c.BeginRestore
	if online {
		begin = c.BeginOnlineRestore
	}
	volume, err := c.afterMove(ctx, func() (marathonapi.Volume, error) { return begin(ctx, name, settings) })
	if err != nil {
		return volume, err
	}
	volume, err = c.awaitVolume(ctx, volume, func(v marathonapi.Volume) bool { return v.Available || v.State != "restoring" })
	if err == nil && volume.State != "restoring" {
		err = errors.New("another restore of the volume has replaced this one")
	}
	if err == nil && archive != nil {
		var answer *http.Response
		if answer, err = c.transfer(ctx, volume, "PUT", url.Values{}, io.NopCloser(archive)); err == nil {
			answer.Body.Close()
		}
	}
	if err != nil {
		if overtaken := c.checkOvertaken(ctx, volume); overtaken != nil {
			return volume, overtaken
		}
		c.abandon(ctx, volume.ID)
		return volume, fmt.Errorf("%w\n%s was not replaced", err, cli.Printable(volume.Name))
	}
	if online {
		switched, err := c.switchTo(ctx, []marathonapi.Volume{volume})
		if err != nil {
			return volume, err
		}
		return switched[0], nil
	}
	now, err := c.CommitRestore(ctx, volume.ID)
	if cli.IsNotFound(err) || cli.StatusOf(cli.ForScripts(err)) == cli.StatusRefused {
		return volume, cmp.Or(c.checkOvertaken(ctx, volume), err)
	}
	if err != nil {
		return volume, withUnknownCommit(err, volume)
	}
	return c.awaitRecord(ctx, now)
}

// checkOvertaken returns an error if a later restore of the same volume has begun. Marathon then abandons the earlier generation, so any
// step of the earlier restore can fail, each with a different error.
func (c client) checkOvertaken(ctx context.Context, own marathonapi.Volume) error {
	volumes, _ := c.Volumes(ctx) // Without them, the caller reports its own error.
	for _, v := range volumes {
		if v.Name == own.Name && v.Generation > own.Generation && (v.State == "restoring" || v.IsCurrent()) {
			return cli.Refused(errors.New(cli.Printable(fmt.Sprintf("%s was not replaced by this command, because another restore of it has begun meanwhile, "+
				"with generation %d; only the later one continues. `troupe volume list` shows its result", v.Name, v.Generation))))
		}
	}
	return nil
}

// abandon deletes the generation of a failed restore. If the deletion fails too, `troupe volume list` keeps showing the generation.
func (c client) abandon(ctx context.Context, id string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cli.ToolTimeout)
	defer cancel()
	if volume, err := c.Volume(ctx, id); err == nil && volume.State == "restoring" {
		c.DeleteVolume(ctx, id)
	}
}
