package volume

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/restoreplan"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/consent"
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

NAME can be a member of a replicated database. --empty then replaces all its volumes, and needs a healthy majority of the others or
--accept. An archive or snapshot needs --whole_set, which stops all members, restores one, and empties the volumes of the others.
With --snapshot, that is the member with the newest snapshot at which it was healthy.

The command waits for the apps. If one fails, it exits with status 6, and prints the commands that undo the restore.`,
		Example: `  troupe volume restore shop/data db.tar --host=host2
  troupe volume restore shop/data --snapshot=latest
  troupe volume restore shop/data --empty --host=host2
  troupe volume restore shop/etcd-0 --snapshot=latest --whole_set`,
		Args: cli.Arguments(1, 2, "a volume name"),
	}
	set := flags.On(command.Flags())
	c, user := defineClient(set), consent.Define(set)
	read := defineSettings(set, c, "its present host, if that is available", "its present size")
	var o snapshotOptions
	command.Flags().StringVar(&o.choice, "snapshot", "", "snapshot to restore: latest, its ID, or a time up to which the last one is taken")
	command.Flags().BoolVar(&o.together, "together", false, "with --snapshot, also return the other volumes of its apps to that moment, except live ones")
	command.Flags().BoolVar(&o.alone, "alone", false, "with --snapshot, leave the other volumes of its apps as they are")
	command.Flags().BoolVar(&o.discard, "discard_current", false, "with --snapshot, stop the apps and delete the present files first, if the disk has no room for both")
	command.Flags().BoolVarP(&o.yes, "yes", "y", false, "confirm --discard_current, or a doubtful snapshot or host")
	wholeSet := command.Flags().Bool("whole_set", false, "stop all members of the volume's app, restore this one, and empty the others")
	empty := command.Flags().Bool("empty", false, "use no archive; the first task fills the volume from its image")
	detach := set.Bool("detach", false, "don't wait until the apps of the volume run again")
	timeout := set.Duration("timeout", 10*time.Minute, "how long to wait for the apps without progress; 0: no limit")
	command.ValidArgsFunction = c.Complete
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
		before, err := readBeforeRestore(ctx, c)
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
		if err := checkTarget(ctx, c, command.ErrOrStderr(), name, archive); err != nil {
			return err
		}
		settings.WholeSet = *wholeSet
		volumes := make([]marathonapi.Volume, 1)
		switch {
		case o.choice != "":
			volumes, err = restoreChosen(ctx, c, out, name, settings, o, restoreplan.Define(before.apps))
		case len(ofMember) > 0 && *empty:
			volumes, err = restoreMember(ctx, c, user, ofMember, settings, nil)
		case len(ofMember) > 0:
			volumes, err = restoreMember(ctx, c, user, []string{name}, settings, archive)
		default:
			volumes[0], err = c.RestoreVolume(ctx, args[0], settings, archive)
		}
		if err == nil && *wholeSet {
			volumes, err = withEmptied(ctx, c, before, volumes)
		}
		if err != nil {
			return cli.ForScripts(err)
		}
		scheduled, _ := jobsByVolume(ctx, c) // Without the jobs, their warnings are omitted.
		for _, volume := range volumes {
			fmt.Fprintln(out, volume)
			if settings.Host != "" && !volume.IsOfOtherMember(volumes[0]) {
				warnOfPlacement(ctx, c, command.ErrOrStderr(), volume)
			}
			printWarnings(command.ErrOrStderr(), otherHostPaths(ctx, c, scheduled, volume))
			if err := printKept(ctx, c, out, volume.Name); err != nil {
				return err
			}
		}
		if *wholeSet {
			before.printUndo(out, volumes)
		}
		if *detach {
			return nil
		}
		err = awaitUsers(ctx, c, *timeout, out, command.ErrOrStderr(), before, volumes)
		if err = cli.ForScripts(err); err != nil && cli.StatusOf(err) != cli.StatusNotRunning {
			err = fmt.Errorf("%w\n%s is restored, but it is unknown whether its apps run; see `troupe app list`", err, cli.Printable(volumes[0].Name))
		}
		return err
	}
	return command
}
