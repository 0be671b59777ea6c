package slurm

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/sandbox"
	pb "github.com/troupe-project/troupe/messages/batch"
)

const (
	sessionCommand = "session"
	// stepSessionVariable is set for the sessions that run the tasks of steps.
	stepSessionVariable = "TROUPE_BATCH_STEP_SESSION"
	// requeueTimeout is how long a session that has lost its task waits for the queue, which an upgrade also restarts.
	requeueTimeout = 10 * time.Minute
)

// newSessionCommand returns a `troupe exec` that stays connected during the grace period of the job in which it runs, and
// waits for a failover before it starts. Its arguments are --tty=BOOL FRAMEWORK TASK -- COMMAND.
func newSessionCommand(tasks func() []*cobra.Command) *cobra.Command {
	return &cobra.Command{
		Use: sessionCommand, Short: "Run a command in a task for srun", Hidden: true, DisableFlagParsing: true,
		RunE: func(command *cobra.Command, line []string) error {
			signal.Ignore(syscall.SIGTERM)
			keepContexts()
			for began := time.Now(); ; {
				err := runSession(command.Context(), tasks(), line)
				switch outage, is := errors.AsType[sandbox.AgentOutage](err); {
				case errors.As(err, new(sandbox.LookupFailure)) && len(line) > 2 && time.Since(began) < startTimeout:
					if !sleep.For(command.Context(), time.Second) {
						return err
					}
					if err := awaitTask(command.Context(), invocation{Command: command}.client, line[1], line[2]); err != nil {
						return err
					}
				case err != nil && strings.HasSuffix(err.Error(), "' cannot be found"): // the agent's response for a container that has ended
					return fmt.Errorf("the job was stopped on this host; `troupe batch show %s` names the reason", cmp.Or(os.Getenv("TROUPE_BATCH_JOB"), "ID"))
				case !is || os.Getenv(stepSessionVariable) == "":
					return err
				case outage.Started:
					return errors.Join(err, requeueOwnJob(invocation{Command: command}, err))
				case time.Since(began) > startTimeout || !sleep.For(command.Context(), time.Second):
					return err
				}
			}
		},
	}
}

func runSession(ctx context.Context, tasks []*cobra.Command, line []string) error {
	root := &cobra.Command{Use: "troupe", SilenceErrors: true, SilenceUsage: true}
	root.AddCommand(tasks...)
	root.SetArgs(append([]string{"exec"}, line...))
	return root.ExecuteContext(ctx)
}

// requeueOwnJob starts the job of this process again, because it has lost a task of a step. The queue doesn't notice that loss.
// The script must not see the failure first: it could exit with status 0, and the job would succeed without the task's results.
func requeueOwnJob(call invocation, cause error) error {
	if os.Getenv(nodeVariable) == "" { // A step that was started from outside doesn't affect the script.
		return nil
	}
	for began := time.Now(); ; {
		err := requeueIfRunning(call, cause)
		if err == nil || rest.StatusOf(err) == http.StatusForbidden || time.Since(began) > requeueTimeout || !sleep.For(call.Context(), time.Second) {
			return err
		}
	}
}

func requeueIfRunning(call invocation, cause error) error {
	ids := []string{os.Getenv("SLURM_JOB_ID")}
	rows, err := (&filter{ids: ids, states: []string{"R"}}).find(call)
	if len(rows) != 1 || rows[0].Job.GetNoRequeue() || rows[0].item.Attempts != currentAttempt().item.Attempts || rows[0].item.Outcome != pb.Outcome_UNDECIDED {
		return err
	}
	fmt.Fprintf(call.ErrOrStderr(), "srun: requeuing job %s, because a task was lost: %v\n", ids[0], cause)
	c, err := call.client()
	if err != nil {
		return err
	}
	return c.ChangeEach(call.Context(), io.Discard, ids, pb.ChangeJob_REQUEUE)
}
