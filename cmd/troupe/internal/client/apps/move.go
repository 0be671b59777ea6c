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

	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/text"
)

// moveInterval is the interval between checks of moves.
const moveInterval = 250 * time.Millisecond

// DefineMoveTimeout defines the flag that limits the wait for moves.
func DefineMoveTimeout(set *flags.Set) *time.Duration {
	return set.Duration("timeout", 10*time.Minute, "how long to wait for moving instances without progress; 0: no limit")
}

// AwaitMoves calls look until it reports the end. If only stuck moves remain or nothing changes, the error names them.
func AwaitMoves(ctx context.Context, timeout time.Duration, look func() (open []*pb.Move, done bool, err error)) error {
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
			tasks, lines = append(tasks, one.TaskId), append(lines, "  "+DescribeMove(one))
		}
		if !slices.Equal(tasks, last) {
			last, since = tasks, time.Now()
		}
		switch waiting := slices.IndexFunc(open, func(one *pb.Move) bool { return !marathonapi.IsStuck(one) }); {
		case len(open) == 0:
			status.Store(new("looking for instances to move"))
		case waiting < 0:
			return cli.NotRunning(errors.New("these instances can't move, and keep running:\n" + strings.Join(lines, "\n")))
		case timeout > 0 && time.Since(since) > timeout:
			return cli.NotRunning(fmt.Errorf("no progress for %v; these tasks keep running:\n%s", timeout, strings.Join(lines, "\n")))
		default:
			status.Store(new(fmt.Sprintf("%d to move; %s", len(open), DescribeMove(open[waiting]))))
		}
		if !sleep.For(ctx, moveInterval) {
			return fmt.Errorf("the moves continue; repeat the command to wait for them: %w", context.Cause(ctx))
		}
	}
}

// DescribeMove returns the app, the host and the reason of a move.
func DescribeMove(m *pb.Move) string {
	return cli.Printable(fmt.Sprintf("%s on %s: %s", m.AppId, target.Host(m.Host), text.FirstLine(m.Reason)))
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
		client.NoteLostAddresses(ctx, out, slices.DeleteFunc(found.Moves, func(m *pb.Move) bool { return m.State != "movable" && m.State != "moving" }))
	}
}

// MoveFrom replaces the instances on deactivated agents elsewhere, and waits until they and the runs there have ended.
// check is called before instances are marked.
func MoveFrom(ctx context.Context, m Marathons, agents []string, timeout time.Duration, check func() error) error {
	client := m.Client()
	return AwaitMoves(ctx, timeout, func() (open []*pb.Move, done bool, err error) {
		found, err := client.Moves(ctx, agents)
		// An instance may also have been launched just before its agent was deactivated.
		if err == nil && slices.ContainsFunc(found.Moves, func(one *pb.Move) bool { return one.State == "movable" }) {
			if err = check(); err == nil {
				err = client.MoveFrom(ctx, agents)
			}
			if err == nil {
				found, err = client.Moves(ctx, agents)
			}
		}
		open = slices.DeleteFunc(found.Moves, func(one *pb.Move) bool { return one.State == "last" })
		return open, len(open) == 0, err
	})
}
