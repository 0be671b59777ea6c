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
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cluster/restoreplan"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/marathonapi"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

func newRestoreCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "restore NAME FILE | restore NAME --snapshot=latest | restore NAME --empty",
		Short: "Replace a volume by a new one with the files of an archive or a snapshot",
		Long: `Fill a new generation of a volume from a tar archive, which can be compressed with gzip. FILE can be - for standard input. With
--host, the apps continue on that host, even if the former one is lost. "troupe volume move" takes the present files there.

The apps use the new generation once it is complete. The former one is kept as NAME@GENERATION, and "troupe volume use" returns
to it. While a task runs on the volume, the restore of an archive is refused. With --snapshot, the apps run until the
new generation is complete, and are then restarted.

NAME can be a member of a replicated database. --empty then replaces all its volumes, and needs a healthy majority of the others or a
confirmation. An archive or snapshot needs --whole_set, which stops all members, restores one, and empties the volumes of the others.
With --snapshot, that is the member with the newest snapshot at which it was healthy.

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
		before, err := c.readBeforeRestore(ctx)
		if err != nil {
			return cli.ForScripts(err)
		}
		name := appid.Absolute(args[0])
		ofMember := before.memberVolumes(name)
		if len(ofMember) > 0 && !slices.Contains(ofMember, name) {
			if len(ofMember) > 1 && !*empty && !o.together {
				return cli.Refused(errors.New(cli.Printable("the member " + name + " has the volumes " + strings.Join(ofMember, ", ") +
					"; name one of them, or restore their snapshots with --together")))
			}
			name = ofMember[0]
		}
		if err := c.checkTarget(ctx, command.ErrOrStderr(), name, archive); err != nil {
			return err
		}
		settings.WholeSet = *wholeSet
		volumes := make([]marathonapi.Volume, 1)
		switch {
		case o.choice != "":
			volumes, err = c.restoreChosen(ctx, out, name, settings, o, restoreplan.Define(before.apps))
		case len(ofMember) > 0 && *empty:
			volumes, err = c.restoreMember(ctx, ofMember, settings, nil, o.yes)
		case len(ofMember) > 0:
			volumes, err = c.restoreMember(ctx, []string{name}, settings, archive, o.yes)
		default:
			volumes[0], err = c.restoreVolume(ctx, args[0], settings, archive)
		}
		if err == nil && *wholeSet {
			volumes, err = c.withEmptied(ctx, before, volumes)
		}
		if err != nil {
			return cli.ForScripts(err)
		}
		scheduled, _ := c.jobsByVolume(ctx) // Without the jobs, their warnings are omitted.
		for _, volume := range volumes {
			fmt.Fprintln(out, volume)
			if settings.Host != "" && !volume.IsOfOtherMember(volumes[0]) {
				c.warnOfPlacement(ctx, command.ErrOrStderr(), volume)
			}
			c.warnOfHostPaths(ctx, command.ErrOrStderr(), scheduled, volume)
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
	return client{Client: marathon}.restoreVolume(ctx, name, settings, archive)
}

// beginRestore is a request that adds a generation.
type beginRestore func(context.Context, string, marathonapi.VolumeSettings) (marathonapi.Volume, error)

// fillFromArchive adds a generation with the files of an archive. A nil archive leaves it empty.
func (c client) fillFromArchive(ctx context.Context, begin beginRestore, name string, settings marathonapi.VolumeSettings, archive io.Reader) (marathonapi.Volume, error) {
	settings.Empty = archive == nil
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
	return volume, nil
}

// restoreVolume replaces a volume that isn't in use by a new generation; see fillFromArchive.
func (c client) restoreVolume(ctx context.Context, name string, settings marathonapi.VolumeSettings, archive io.Reader) (marathonapi.Volume, error) {
	volume, err := c.fillFromArchive(ctx, c.BeginRestore, name, settings, archive)
	if err != nil {
		return volume, err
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

// switchTo makes complete generations the current ones. Marathon stops the instances on their volumes first.
func (c client) switchTo(ctx context.Context, filled []marathonapi.Volume) ([]marathonapi.Volume, error) {
	var ids []string
	for _, volume := range filled {
		ids = append(ids, volume.ID)
	}
	first := filled[0]
	commit := func() (marathonapi.Volume, error) { return c.CommitOnlineRestore(ctx, first.ID, ids[1:]...) }
	now, err := c.whenUnused(ctx, commit, func(v marathonapi.Volume) bool { return v.State != "restoring" })
	if rest.CodeOf(err) == calls.CodeUnconfirmed {
		return nil, err
	}
	if cli.IsNotFound(err) || cli.StatusOf(cli.ForScripts(err)) == cli.StatusRefused {
		return nil, cmp.Or(c.checkOvertaken(ctx, first),
			fmt.Errorf("%w\nThis command hasn't replaced %s, but another restore may have; see `troupe volume list`", err, cli.Printable(first.Name)))
	}
	if err != nil {
		return nil, withUnknownCommit(err, first)
	}
	for i := range filled {
		if i > 0 {
			if now, err = c.Volume(ctx, filled[i].ID); err != nil {
				return nil, withUnknownCommit(err, filled[i])
			}
		}
		if filled[i], err = c.awaitRecord(ctx, now); err != nil {
			return nil, err
		}
	}
	return filled, nil
}

// whenUnused repeats a request that stops the instances on a volume, until it has had its effect.
func (c client) whenUnused(ctx context.Context, request func() (marathonapi.Volume, error), done func(marathonapi.Volume) bool) (marathonapi.Volume, error) {
	var problem atomic.Pointer[string]
	problem.Store(new("waiting for Marathon"))
	defer c.showActivity(func() string { return cli.Printable(*problem.Load()) })()
	if c.waiting != nil {
		defer c.waiting("")
	}
	for {
		now, err := request()
		if err != nil || done(now) {
			return now, err
		}
		if problem.Store(new(now.Problem)); c.waiting != nil {
			c.waiting(now.Problem)
		}
		if !sleep.For(ctx, marathonapi.PollInterval) {
			return now, context.Cause(ctx)
		}
	}
}

// withUnknownCommit adds to the error of a commit that the volume may have been switched, because Marathon may have received the request.
func withUnknownCommit(err error, restored marathonapi.Volume) error {
	return fmt.Errorf("%w\n%s may have been switched to the restored files in generation %d; see `troupe volume list`", err, cli.Printable(restored.Name), restored.Generation)
}
