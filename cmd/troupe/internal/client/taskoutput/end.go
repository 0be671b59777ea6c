package taskoutput

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/troupe-project/troupe/cmd/internal/cli"
)

// killInterval is the interval between checks whether the task has ended.
const killInterval = 100 * time.Millisecond

// AwaitEnd returns the final state of the task. If it is still running at the time of overdue, it calls insist.
func AwaitEnd(ctx context.Context, e cli.Endpoint, task cli.TaskState, overdue <-chan time.Time,
	insist func() error) (state string, err error) {
	look := time.NewTicker(killInterval)
	defer look.Stop()
	var failover time.Time
	for {
		select {
		case <-ctx.Done():
			return "", fmt.Errorf("kill of task %s was requested, its state is unknown: %w", task.ID, context.Cause(ctx))
		case <-overdue:
			if err := insist(); err != nil {
				return "", err
			}
		case <-look.C:
			found, err := e.FindTasks(ctx, task.FrameworkID, task.ID)
			if cli.StatusOf(cli.ForScripts(err)) == cli.StatusUnreachable {
				failover = time.Now()
			}
			if err != nil && time.Since(failover) < cli.FailoverTime {
				continue
			}
			if err != nil {
				return "", err
			}
			// The framework may have started another task with the same ID.
			i := slices.IndexFunc(found, func(t cli.TaskState) bool {
				return task.Container() == nil || t.Container().GetValue() == task.Container().GetValue()
			})
			if i < 0 {
				return "state unknown, removed by the master", nil
			}
			if found[i].Ended() {
				return found[i].State, nil
			}
		}
	}
}
