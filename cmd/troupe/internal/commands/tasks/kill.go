package tasks

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/taskoutput"
	agentv1 "github.com/troupe-project/troupe/messages/mesos/v1/agent"
	"github.com/troupe-project/troupe/messages/units"
)

func newKillCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "kill [FRAMEWORK] TASK",
		Short: "Kill a task",
		Long: `Kill a task: send SIGTERM to its processes, and SIGKILL after the grace period. The other tasks of a task group are killed, too. The
framework of the task is notified and may start a new one.

A Mesos master does not support this for operators. With one, the signals are sent through the agent, and the task is reported as failed.`,
		Args: cli.Arguments(1, 2, "a task id, or a framework id and a task id"),
	}
	set := flags.On(command.Flags())
	grace := set.Duration("grace", 5*time.Second, "time between SIGTERM and SIGKILL; 0ns: kill immediately")
	cli.WithLeader(command, set, taskIDs, func(command *cobra.Command, leader cli.Endpoint, args []string) error {
		framework, id := taskIn(args)
		task, err := runningTask(command.Context(), leader, framework, id)
		if err != nil {
			return err
		}
		if task.ID != id && task.BeginsWith(id) && task.Name != id { // Only the other commands accept a part of an ID.
			return cli.NotFound(fmt.Errorf("task %s not found; to kill %s, use its whole id", id, task.ID))
		}
		state, err := kill(command.Context(), leader, task, *grace)
		if err != nil {
			return err
		}
		_, err = fmt.Fprintf(command.OutOrStdout(), "Task '%s' of framework %s has ended: %s\n", id, task.FrameworkID, state)
		return err
	})
	return command
}

// taskIn parses the arguments [FRAMEWORK] TASK.
func taskIn(args []string) (framework, id string) {
	if len(args) > 1 {
		framework = args[0]
	}
	return framework, args[len(args)-1]
}

// runningTask returns the only active task with that ID.
func runningTask(ctx context.Context, e cli.Endpoint, framework, id string) (cli.TaskState, error) {
	found, err := e.FindTasks(ctx, framework, id)
	if err != nil {
		return cli.TaskState{}, err
	}
	var running []cli.TaskState
	for _, task := range found {
		if !task.Ended() {
			running = append(running, task)
		}
	}
	switch {
	case len(running) == 0:
		return cli.TaskState{}, fmt.Errorf("task %s of framework %s has already finished: %s", id, found[0].FrameworkID, found[0].State)
	case len(running) > 1:
		return cli.TaskState{}, fmt.Errorf("%d frameworks have a running task %s; specify one, such as %s", len(running), id, running[0].FrameworkID)
	}
	return running[0], nil
}

// kill returns the final state of the task.
func kill(ctx context.Context, e cli.Endpoint, task cli.TaskState, grace time.Duration) (state string, err error) {
	defer cli.ShowActivity(func() string { return "waiting for termination of task " + task.ID })()
	form := url.Values{"frameworkId": {task.FrameworkID}, "taskId": {task.ID}, "gracePeriod": {units.FormatDuration(grace)}}
	answer, err := e.Ask(ctx, http.MethodPost, "/kill-task", bytes.NewReader([]byte(form.Encode())), "application/x-www-form-urlencoded")
	if isNotFound(err) {
		return killContainer(ctx, e, task, grace)
	}
	if err != nil {
		return "", err
	}
	answer.Close()
	return taskoutput.AwaitEnd(ctx, e, task, nil, nil)
}

func isNotFound(err error) bool {
	status, ok := errors.AsType[*cli.HTTPError](err)
	return ok && status.Status == http.StatusNotFound
}

// killContainer is for masters without a call to kill tasks: it sends signals to the task's container.
func killContainer(ctx context.Context, e cli.Endpoint, task cli.TaskState, grace time.Duration) (state string, err error) {
	agent, container, err := placeOf(ctx, e, task)
	switch {
	case err != nil:
		return "", err
	case task.ExecutorID != "" && container.Parent == nil:
		return "", fmt.Errorf("task %s runs in executor %s, which may have other tasks; only its framework can kill it separately", task.ID, task.ExecutorID)
	}
	signal := func(number syscall.Signal) error {
		err := agent.Call(ctx, &agentv1.Call{
			Type:          agentv1.Call_KILL_CONTAINER.Enum(),
			KillContainer: &agentv1.Call_KillContainer{ContainerId: container, Signal: new(int32(number))},
		}, nil)
		if isNotFound(err) {
			return nil // It has just ended.
		}
		return err
	}
	first := syscall.SIGTERM
	if grace == 0 {
		first = syscall.SIGKILL
	}
	if err := signal(first); err != nil {
		return "", err
	}
	patience := time.NewTimer(grace)
	defer patience.Stop()
	return taskoutput.AwaitEnd(ctx, e, task, patience.C, func() error {
		if err := signal(syscall.SIGKILL); err != nil {
			return fmt.Errorf("task %s is still running after %s, and killing it failed: %w", task.ID, units.FormatDuration(grace), err)
		}
		return nil
	})
}
