package apps

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/marathonapi"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// moveInterval is the interval between checks of moves.
const moveInterval = 250 * time.Millisecond

// DefineMoveTimeout defines the flag that limits the wait for moves.
func DefineMoveTimeout(set *flags.Set) *time.Duration {
	return set.Duration("timeout", 10*time.Minute, "how long to wait for moving instances without progress; 0: no limit")
}

// awaitMoves calls look until it reports the end. If only stuck moves remain or nothing changes, the error names them.
func awaitMoves(ctx context.Context, timeout time.Duration, look func() (open []marathonapi.Move, done bool, err error)) error {
	var status atomic.Pointer[string]
	status.Store(new("looking for instances to move"))
	defer cli.ShowActivity(func() string { return *status.Load() })()
	var last []string
	for since := time.Now(); ; {
		open, done, err := look()
		if ctx.Err() == nil && (done || err != nil) {
			return err
		}
		var tasks, lines []string
		for _, one := range open {
			tasks, lines = append(tasks, one.TaskID), append(lines, "  "+one.String())
		}
		if !slices.Equal(tasks, last) {
			last, since = tasks, time.Now()
		}
		switch waiting := slices.IndexFunc(open, func(one marathonapi.Move) bool { return !one.IsStuck() }); {
		case len(open) == 0:
			status.Store(new("looking for instances to move"))
		case waiting < 0:
			return cli.NotRunning(errors.New("these instances can't move, and keep running:\n" + strings.Join(lines, "\n")))
		case timeout > 0 && time.Since(since) > timeout:
			return cli.NotRunning(fmt.Errorf("no progress for %v; these tasks keep running:\n%s", timeout, strings.Join(lines, "\n")))
		default:
			status.Store(new(fmt.Sprintf("%d to move; %v", len(open), open[waiting])))
		}
		if !sleep.For(ctx, moveInterval) {
			return fmt.Errorf("the moves continue; repeat the command to wait for them: %w", context.Cause(ctx))
		}
	}
}

// CheckMoves returns an error unless Marathon can move instances. Other versions would kill them instead.
func CheckMoves(ctx context.Context, m Marathons) error {
	_, err := m.Client().Moves(ctx, nil)
	return err
}

// NoteLostAddresses prints the public addresses that change when the instances leave these agents. It prints nothing if Marathon doesn't
// respond soon.
func NoteLostAddresses(ctx context.Context, out io.Writer, m Marathons, agents []string) {
	ctx, cancel := context.WithTimeout(ctx, cli.ToolTimeout)
	defer cancel()
	client := m.Client()
	if found, err := client.Moves(ctx, agents); err == nil && len(agents) > 0 {
		client.NoteLostAddresses(ctx, out, slices.DeleteFunc(found.Moves, func(one marathonapi.Move) bool { return one.State != "movable" && one.State != "moving" }))
	}
}

// MoveFrom replaces the instances on deactivated agents elsewhere, and waits until they and the runs there have ended.
// check is called before instances are marked.
func MoveFrom(ctx context.Context, m Marathons, agents []string, timeout time.Duration, check func() error) error {
	client := m.Client()
	return awaitMoves(ctx, timeout, func() (open []marathonapi.Move, done bool, err error) {
		found, err := client.Moves(ctx, agents)
		// An instance may also have been launched just before its agent was deactivated.
		if err == nil && slices.ContainsFunc(found.Moves, func(one marathonapi.Move) bool { return one.State == "movable" }) {
			if err = check(); err == nil {
				err = client.MoveFrom(ctx, agents)
			}
			if err == nil {
				found, err = client.Moves(ctx, agents)
			}
		}
		open = slices.DeleteFunc(found.Moves, func(one marathonapi.Move) bool { return one.State == "last" })
		return open, len(open) == 0, err
	})
}

func newAppRebalanceCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "rebalance [ID]",
		Short: "Spread instances evenly over the agents, for example after a host has returned",
		Long: `Move instances of an app, a pod, a group or all apps, one at a time, while an agent has two more of them than another agent that is suitable
and has room. The upgradeStrategy of each app applies; by default, a replacement is ready before the old instance stops.`,
		Args: cli.Arguments(0, 1, ""),
	}
	set := flags.On(command.Flags())
	way, timeout := defineMarathonPlace(set), DefineMoveTimeout(set)
	command.ValidArgsFunction = way.complete
	command.RunE = func(command *cobra.Command, args []string) error {
		return cli.ForScripts(rebalance(command.Context(), way.api, command.OutOrStdout(), command.ErrOrStderr(), appid.Absolute(strings.Join(args, "")), *timeout))
	}
	return command
}

func rebalance(ctx context.Context, client marathonapi.Client, out, notes io.Writer, id string, timeout time.Duration) error {
	var found marathonapi.Moves
	if _, err := client.Moves(ctx, nil); err != nil {
		return err
	}
	begun, err := client.Rebalance(ctx, id)
	if err != nil {
		return err
	}
	for _, skipped := range begun.Moves {
		if skipped.AppID == id {
			return cli.Refused(fmt.Errorf("can't rebalance %s: %s", id, skipped.Reason))
		}
		fmt.Fprintf(out, "%s: skipped, because %s\n", cli.Printable(skipped.AppID), skipped.Reason)
	}
	ours := func(app string) bool { return slices.Contains(begun.Rebalancing, app) }
	noted := map[string]bool{} // by task
	err = awaitMoves(ctx, timeout, func() (open []marathonapi.Move, done bool, err error) {
		found, err = client.Moves(ctx, nil)
		open = slices.DeleteFunc(found.Moves, func(one marathonapi.Move) bool { return !ours(one.AppID) })
		for _, one := range open {
			if !noted[one.TaskID] {
				noted[one.TaskID] = true
				client.NoteLostAddresses(ctx, notes, []marathonapi.Move{one})
			}
		}
		return open, len(open) == 0 && !slices.ContainsFunc(found.Rebalancing, ours), err
	})
	if err != nil {
		return err
	}
	moved := slices.DeleteFunc(begun.Rebalancing, func(app string) bool { return found.Moved[app] == 0 })
	for _, app := range moved {
		fmt.Fprintf(out, "%s: moved %d of its instances\n", cli.Printable(app), found.Moved[app])
	}
	if len(moved) == 0 {
		_, err = fmt.Fprintln(out, "nothing to move")
	}
	return err
}
