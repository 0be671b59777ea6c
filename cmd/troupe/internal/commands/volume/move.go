package volume

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/volumes"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/consent"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/terminal"
	"github.com/troupe-project/troupe/messages/consequence"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/text"
	"github.com/troupe-project/troupe/messages/units"
)

func newMoveCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "move NAME...",
		Short: "Move volumes and their apps to another host",
		Long: `Move volumes to another host, together with their apps and jobs, and the other volumes of these. The agents copy the files while the
apps run. Then all tasks on the volumes stop, the changes are copied, and the apps start on the new host.

The cluster carries out the move, so it continues if this command is interrupted. Repeat the command to follow it. If it fails, the apps
continue on their former host. The former copy is kept as NAME@GENERATION.`,
		Example: `  troupe volume move shop/data --host=host2
  troupe volume move shop/data blog/data --check`,
		Args: cli.Arguments(1, cli.Any, "a volume name"),
	}
	set := flags.On(command.Flags())
	c, user := defineClient(set), consent.Define(set)
	host := command.Flags().String("host", "", "new host, or the ID of its agent (default: another one with room for the volumes and their apps)")
	check := set.Bool("check", false, "only check that all volumes can move, and print their new hosts")
	command.Flags().BoolP("yes", "y", false, "has no effect; a move that leaves files on the host needs --accept")
	detach := set.Bool("detach", false, "don't wait for the move")
	timeout := set.Duration("timeout", 10*time.Minute, "how long to wait for the apps without progress after the move; 0: no limit")
	command.ValidArgsFunction = c.Complete
	command.RunE = func(command *cobra.Command, names []string) error {
		ctx, out, warnings := command.Context(), command.OutOrStdout(), command.ErrOrStderr()
		*host = listedHost(ctx, c, *host)
		if err := checkHost(ctx, c, *host); err != nil {
			return cli.ForScripts(err)
		}
		volumes, err := c.MoveVolumes(ctx, names, *host, true)
		if err != nil {
			return cli.ForScripts(err)
		}
		if left := warnOfMoves(ctx, c, warnings, volumes); *check {
			printWarnings(warnings, left)
		} else if err := user.Require(left); err != nil {
			return err
		}
		c.NoteLostAddresses(ctx, warnings, leavingApps(volumes))
		var before beforeRestore
		if !*check {
			if before, err = readBeforeRestore(ctx, c); err != nil {
				return cli.ForScripts(err)
			}
			before.isMove = true
			if err := user.Do(ctx, func(ctx context.Context) error {
				volumes, err = c.MoveVolumes(ctx, names, *host, false)
				return err
			}); err != nil {
				return cli.ForScripts(err)
			}
		}
		for _, volume := range volumes {
			fmt.Fprintln(out, cli.Printable(volume.Name+": "+describeMove(volume)))
		}
		if *check || *detach {
			return nil
		}
		return cli.ForScripts(followMoves(ctx, c, *timeout, out, warnings, before, volumes))
	}
	return command
}

func describeMove(volume marathonapi.Volume) string {
	switch {
	case volume.Move == nil:
		return "already on " + target.Host(volume.Host)
	case volume.Move.State == "possible":
		return "can move from " + target.Host(volume.Host) + " to " + target.Host(volume.Move.Host)
	case volume.Move.State == "switching":
		return "moving to " + target.Host(volume.Move.Host)
	}
	return "moving from " + target.Host(volume.Host) + " to " + target.Host(volume.Move.Host)
}

// isPlanned reports whether a check has found a move possible that hasn't begun yet.
func isPlanned(volume marathonapi.Volume) bool {
	return volume.Move != nil && volume.Move.State == "possible"
}

// leavingApps returns each app of the planned moves once for each host that it leaves.
func leavingApps(planned []marathonapi.Volume) (moves []*pb.Move) {
	for _, volume := range planned {
		for _, id := range volume.Apps {
			if isPlanned(volume) && !slices.ContainsFunc(moves, func(m *pb.Move) bool { return m.AppId == id && m.Host == volume.Host }) {
				moves = append(moves, &pb.Move{AppId: id, Host: volume.Host})
			}
		}
	}
	return moves
}

// warnOfMoves names the runs that planned moves interrupt. It returns the paths of the host that stay behind, also those of jobs,
// which Marathon doesn't know.
func warnOfMoves(ctx context.Context, c volumes.Client, warnings io.Writer, planned []marathonapi.Volume) []*consequence.Consequence {
	moving := slices.DeleteFunc(slices.Clone(planned), func(v marathonapi.Volume) bool { return !isPlanned(v) })
	scheduled, err := jobsByVolume(ctx, c)
	if err != nil {
		fmt.Fprintln(warnings, cli.Printable("warning: can't check whether jobs leave files on their host: "+err.Error()))
	}
	var running []string
	for _, volume := range moving {
		for _, status := range scheduled[volume.Name] {
			if name := status.Job.Name; len(status.Runs) > 0 && !slices.Contains(running, name) {
				running = append(running, name)
				fmt.Fprintln(warnings, cli.Printable("note: the job "+name+" is running; if the move stops this run, it starts again on the new host"))
			}
		}
	}
	return otherHostPaths(ctx, c, scheduled, moving...)
}

// followMoves waits until all moves have ended. It then waits for the apps of the volumes that have moved.
func followMoves(ctx context.Context, c volumes.Client, timeout time.Duration, out, warnings io.Writer, before beforeRestore,
	found []marathonapi.Volume) (failed error) {
	var moved []marathonapi.Volume
	for _, volume := range slices.DeleteFunc(found, func(v marathonapi.Volume) bool { return v.Move == nil }) {
		now, err := awaitMove(ctx, c, volume)
		if ctx.Err() != nil {
			return fmt.Errorf("%w\nThe move continues; repeat the command to follow it", err)
		} else if err == nil {
			fmt.Fprintln(out, cli.Printable(now.String()))
			moved = append(moved, now)
		}
		failed = errors.Join(failed, err, printKept(ctx, c, out, volume.Name))
	}
	for len(moved) > 0 { // awaitUsers expects the volumes of one host.
		agent := moved[0].AgentID
		onAgent := slices.DeleteFunc(slices.Clone(moved), func(v marathonapi.Volume) bool { return v.AgentID != agent })
		moved = slices.DeleteFunc(moved, func(v marathonapi.Volume) bool { return v.AgentID == agent })
		failed = errors.Join(failed, awaitUsers(ctx, c, timeout, out, warnings, before, onAgent))
	}
	return failed
}

// awaitMove waits for the move of a volume, and returns the new generation. It keeps waiting during a failover of Marathon.
func awaitMove(ctx context.Context, c volumes.Client, volume marathonapi.Volume) (marathonapi.Volume, error) {
	var activity atomic.Pointer[string]
	activity.Store(&volume.Move.Text)
	defer cli.ShowActivity(func() string { return cli.Printable(volume.Name + ": " + *activity.Load()) })()
	for progressed := time.Now(); sleep.For(ctx, marathonapi.PollInterval); {
		now, err := c.Volume(ctx, volume.Name)
		switch move := now.Move; {
		case cli.IsNotFound(err):
			return now, err
		case err != nil:
		case move == nil && now.Host == volume.Move.Host && (now.PersistenceID != volume.PersistenceID || volume.Move.State == "switching"):
			return now, nil
		case move == nil:
			return now, cli.Refused(errors.New(cli.Printable("the move of " + now.Name + " was canceled; the volume is on " + target.Host(now.Host))))
		case move.State == "failed":
			return now, errors.New(cli.Printable(move.Text) + "\n" + cli.Printable(now.Name+" stays on "+target.Host(now.Host)))
		case move.State == "switching":
			activity.Store(&move.Text)
			err = cli.NotRunning(errors.New(cli.Printable(cmp.Or(move.Text, now.Problem))))
		default:
			if progressed = time.Now(); move.Bytes > 0 && move.State == "copying" {
				move.Text += fmt.Sprintf(", %s of %s", units.FormatSize(int64(move.Bytes)), units.FormatSize(int64(move.TotalBytes)))
			}
			activity.Store(&move.Text)
		}
		if err != nil && time.Since(progressed) > volumes.VolumeTimeout {
			return now, fmt.Errorf("%w\nThe move may still finish; repeat the command to follow it", err)
		}
	}
	return volume, context.Cause(ctx)
}

// moveBackAdvice returns the next step for an app that doesn't run after a move.
func moveBackAdvice(before []marathonapi.Volume, moved marathonapi.Volume) string {
	advice := moved.Name + " is on " + target.Host(moved.Host) + " with all its data. Fix the app"
	if at := slices.IndexFunc(before, func(v marathonapi.Volume) bool { return v.ID == moved.Name && v.Host != moved.Host }); at >= 0 {
		advice += ", or move it back with `" + text.ShellLine("troupe", "volume", "move", moved.Name, "--host="+before[at].Host) + "`"
	}
	return advice
}

// confirmDrop warns and asks if a snapshot is restored on another host although the volume is available. The user probably wants a move,
// which loses no data.
func confirmDrop(ctx context.Context, c volumes.Client, out io.Writer, name, host string, yes bool) error {
	current, err := c.Volume(ctx, name)
	if err != nil || current.State != "ready" || !current.Available || slices.Contains([]string{"", current.Host, current.AgentID}, host) {
		return nil // The restore reports an error itself.
	}
	fmt.Fprintln(out, cli.Printable(fmt.Sprintf("warning: this drops what was written to %s on %s after the snapshot; `%s` keeps it",
		current.Name, current.Host, text.ShellLine("troupe", "volume", "move", current.Name, "--host="+host))))
	if yes {
		return nil
	}
	return terminal.Confirm("Restore the snapshot anyway?")
}
