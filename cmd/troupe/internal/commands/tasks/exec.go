package tasks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"sync"

	"github.com/mattn/go-isatty"
	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/sandbox"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/taskoutput"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/terminal"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	agentv1 "github.com/troupe-project/troupe/messages/mesos/v1/agent"
)

func newExecCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "exec [FRAMEWORK] TASK -- COMMAND [ARGUMENT]…",
		Short: "Run a command inside a running task",
		Long: `Run a command inside a running task, with the task's files, environment and permissions. Input and output are connected to this
terminal. troupe exec exits with the status of the command, and stops the command when it is interrupted. The name of a replicated
database means its primary.`,
		Example: `  troupe exec web -- sh                       open a shell
  troupe exec web -- cat access.log | wc -l   pipe the output; no terminal is allocated
  troupe exec --all web -- hostname           run the command in all instances of an app
  troupe exec -i=false web -- date            don't read standard input, for use in loops`,
	}
	set := flags.On(command.Flags())
	master, way := cli.DefineMasterFlags(set), cli.DefineAccessFlags(set)
	command.ValidArgsFunction = completeTasks(master, way)
	primaries := primariesIn(cli.ClusterOf(set, master, way))
	interactive := command.Flags().BoolP("interactive", "i", true, "connect standard input")
	all := command.Flags().Bool("all", false, "run the command in all tasks with this name, without input, and label their output")
	terminal := command.Flags().BoolP("tty", "t", false, "allocate a terminal (default: if input and output are terminals)")
	command.RunE = func(command *cobra.Command, args []string) error {
		framework, id, program, err := splitExec(args, command.ArgsLenAtDash())
		if err != nil {
			return cli.UsageError{Err: err}
		}
		if !command.Flags().Changed("tty") {
			*terminal = *interactive && isatty.IsTerminal(os.Stdin.Fd()) && isatty.IsTerminal(os.Stdout.Fd())
		}
		leader, err := master.Leader(command.Context(), way)
		if err != nil {
			return sandbox.LookupFailure{Err: err}
		}
		if *all {
			return execInAll(command, leader, primaries, framework, id, program)
		}
		agent, container, err := containerOf(command.Context(), leader, framework, id)
		if err != nil {
			if primary, failure := primaries.find(command.Context(), leader, framework, id); failure != nil {
				err = failure
			} else if primary != "" {
				id = primary
				agent, container, err = containerOf(command.Context(), leader, framework, id)
			}
		}
		if err != nil {
			return sandbox.LookupFailure{Err: err}
		}
		session := newExecSession(leader, framework, id, agent, container)
		if *interactive {
			session.input = os.Stdin
		}
		status, err := session.run(command.Context(), program, *terminal)
		if program, ok := errors.AsType[unexecuted](err); ok {
			fmt.Fprintf(os.Stderr, "%s: %v\n", command.CommandPath(), err)
			status, err = program.status, nil
		}
		switch {
		case command.Context().Err() != nil:
			return cli.ExitStatus(130) // as in shells after Ctrl-C
		case err != nil:
			return err
		case status != 0:
			return cli.ExitStatus(status)
		}
		return nil
	}
	return command
}

// execInAll runs a command in all running tasks that have a name. The exit status is that of the first one that fails.
func execInAll(command *cobra.Command, leader cli.Endpoint, apps primaries, framework, id string, program []string) error {
	ctx := command.Context()
	found, err := leader.FindTasks(ctx, framework, id)
	if several, is := errors.AsType[*cli.SeveralTasks](err); is && several.SameName {
		found, err = several.All(), nil
	}
	if err != nil {
		return cmp.Or(apps.checkAwake(ctx, id), err)
	}
	var printing sync.Mutex
	failures := make([]error, len(found))
	var running sync.WaitGroup
	for i, task := range found {
		running.Go(func() {
			agent, container, err := placeOf(ctx, leader, task)
			if err != nil {
				failures[i] = err
				return
			}
			session := newExecSession(leader, task.FrameworkID, task.ID, agent, container)
			label := cli.Printable(task.ID) + " | "
			out := &taskoutput.LabeledLines{Out: taskoutput.Exclusive{Mutex: &printing, Out: os.Stdout}, Label: label}
			errorOutput := &taskoutput.LabeledLines{Out: taskoutput.Exclusive{Mutex: &printing, Out: os.Stderr}, Label: label}
			session.stdout, session.stderr = out, errorOutput
			status, err := session.run(ctx, program, false)
			out.End()
			errorOutput.End()
			if program, ok := errors.AsType[unexecuted](err); ok {
				status = program.status
			}
			if err != nil {
				fmt.Fprintf(os.Stderr, "%s | %v\n", cli.Printable(task.ID), err)
			}
			if status != 0 || err != nil {
				failures[i] = cli.ExitStatus(max(status, 1))
			}
		})
	}
	running.Wait()
	return cmp.Or(failures...)
}

// splitExec splits the arguments. Before the dashes are the task and optionally its framework. Without dashes,
// everything after the first argument is the command.
func splitExec(args []string, dashes int) (framework, task string, program []string, err error) {
	if dashes < 0 {
		dashes = min(1, len(args))
	}
	program = args[dashes:]
	switch {
	case dashes == 1 && len(program) > 0:
		return "", args[0], program, nil
	case dashes == 2 && len(program) > 0:
		return args[0], args[1], program, nil
	}
	return "", "", nil, errors.New("expected a task id, two dashes and a command, as in: web -- sh")
}

// containerOf returns the container of a task, and its agent.
func containerOf(ctx context.Context, e cli.Endpoint, framework, id string) (agent cli.Endpoint, container *mesos.ContainerID, err error) {
	task, several, err := bestTask(ctx, e, framework, id)
	if err != nil {
		return cli.Endpoint{}, nil, err
	}
	if task.State == mesos.TaskState_TASK_KILLING.String() && task.ID != id {
		return cli.Endpoint{}, nil, cli.NotRunning(fmt.Errorf("task %s is being stopped; try again when %s has another one, or specify this ID",
			cli.Printable(task.ID), cli.Printable(id)))
	}
	if several {
		sandbox.PrintChoice(task, id)
	}
	return placeOf(ctx, e, task)
}

// bestTask returns the running task with an ID or a name. Of several with the same name, it is the healthy one that has
// run longest, unless its volume was replaced.
func bestTask(ctx context.Context, e cli.Endpoint, framework, id string) (task cli.TaskState, hasOthers bool, err error) {
	task, err = runningTask(ctx, e, framework, id)
	if several, is := errors.AsType[*cli.SeveralTasks](err); is && several.SameName {
		task, err = preferCurrentVolume(ctx, e, several.Best(), several.All())
		return task, true, err
	}
	return task, false, err
}

func placeOf(ctx context.Context, e cli.Endpoint, task cli.TaskState) (agent cli.Endpoint, container *mesos.ContainerID, err error) {
	if container = task.Container(); container == nil {
		return cli.Endpoint{}, nil, fmt.Errorf("task %s has not started yet (%s); try again later", task.ID, task.State)
	}
	agent, err = e.AgentOf(ctx, task)
	return agent, container, err
}

// endOf waits for the end of a container and returns its exit status as in a shell.
func endOf(ctx context.Context, e cli.Endpoint, container *mesos.ContainerID) (int, error) {
	answer, err := converse(ctx, e, &agentv1.Call{
		Type: agentv1.Call_WAIT_CONTAINER.Enum(), WaitContainer: &agentv1.Call_WaitContainer{ContainerId: container},
	})
	if err != nil {
		return 0, err
	}
	defer answer.Close()
	content, err := io.ReadAll(answer)
	response := &agentv1.Response{}
	if err == nil {
		err = proto.Unmarshal(content, response)
	}
	if err != nil {
		return 0, err
	}
	if response.GetWaitContainer().ExitStatus == nil {
		return 0, errors.New("exit status of the command is unknown")
	}
	return shellStatus(response.GetWaitContainer().GetExitStatus()), nil
}

func newAttachCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "attach [FRAMEWORK] TASK",
		Short: "Attach to the output, and to the terminal, of a running task",
		Long: `Show the output of a running task from now on, and exit with the status of the task. Use troupe logs or troupe tail for earlier output.

If the task has a terminal, connect to it: all input goes to the task, including Ctrl-C. Press Ctrl-P and then Ctrl-Q to detach.
Without a terminal, Ctrl-C detaches from the task.`,
		Args: cli.Arguments(1, 2, "a task id, or a framework id and a task id"),
	}
	interactive := command.Flags().BoolP("interactive", "i", true, "connect standard input, if the task has a terminal")
	cli.WithLeader(command, flags.On(command.Flags()), taskIDs, func(command *cobra.Command, leader cli.Endpoint, args []string) error {
		ctx, leave := context.WithCancelCause(command.Context())
		defer leave(nil)
		framework, id := taskIn(args)
		task, err := runningTask(ctx, leader, framework, id)
		if err != nil {
			return err
		}
		agent, container, err := placeOf(ctx, leader, task)
		if err != nil {
			return err
		}
		gone := &inputStop{}
		if *interactive && task.Info.Terminal != nil && isatty.IsTerminal(os.Stdin.Fd()) && isatty.IsTerminal(os.Stdout.Fd()) {
			screen, err := takeScreen()
			if err != nil {
				return err
			}
			defer screen.Restore()
			input := &detachableInput{Reader: os.Stdin, leave: func() { leave(errLeft) }}
			go execSession{agent: agent, id: container, input: input, redraw: true, gone: gone}.talkOn(ctx, screen)
		}
		status, err := watchUntilExit(ctx, leader, task, agent, container, gone)
		switch {
		case errors.Is(context.Cause(ctx), errLeft):
			return nil
		case ctx.Err() != nil:
			return cli.ExitStatus(130)
		case err == nil && status != 0:
			return cli.ExitStatus(status)
		}
		return err
	})
	return command
}

// watchUntilExit prints the output of a task and returns its exit status. The agent may be restarted in the meantime.
func watchUntilExit(
	ctx context.Context, leader cli.Endpoint, task cli.TaskState, agent cli.Endpoint, container *mesos.ContainerID, gone *inputStop,
) (int, error) {
	status, began, err := watch(ctx, agent, container)
	for failures := 1; err != nil && began && ctx.Err() == nil; failures++ {
		gone.now()
		if !sleep.For(ctx, taskoutput.RemoteInterval) {
			return 0, ctx.Err()
		}
		found, lookErr := leader.FindTasks(ctx, task.FrameworkID, task.ID)
		if lookErr == nil && found[0].Ended() {
			if found[0].State == mesos.TaskState_TASK_FINISHED.String() {
				return 0, nil
			}
			return 0, fmt.Errorf("task %s finished while its agent was unreachable: %s", task.ID, found[0].State)
		}
		var again bool
		switch status, again, err = watch(ctx, agent, container); {
		case again:
			failures = 0
		case isRevocation(err, lookErr):
			return 0, accessEnded(task.ID, err)
		case failures == 1:
			fmt.Fprint(os.Stderr, "\r\nagent is not responding, reconnecting\r\n")
		}
	}
	return status, err
}

// isRevocation reports whether the errors of an agent and of the leading master mean that the user has lost access. A
// restarted agent also refuses valid credentials until it reaches a master, so the master has to agree.
func isRevocation(ofAgent, ofMaster error) bool {
	refused, _ := errors.AsType[agentRefusal](ofAgent)
	atMaster, _ := errors.AsType[*cli.HTTPError](ofMaster)
	return refused.status == http.StatusForbidden ||
		refused.status != 0 && atMaster != nil && (atMaster.Status == http.StatusUnauthorized || atMaster.Status == http.StatusForbidden)
}

func accessEnded(task string, refusal error) error {
	return fmt.Errorf("your access to task %s has ended: %w", cli.Printable(task), refusal)
}

// watch does this until the agent stops responding. began reports whether the agent knew the container.
func watch(ctx context.Context, agent cli.Endpoint, container *mesos.ContainerID) (status int, began bool, err error) {
	// Agents of Mesos send no trailer. Request their exit status before they forget the container.
	type ending struct {
		status int
		err    error
	}
	end := make(chan ending, 1)
	go func() {
		status, err := endOf(ctx, agent, container)
		end <- ending{status, err}
	}()
	output, err := converse(ctx, agent, attachOutput(container))
	if err != nil {
		return 0, false, err
	}
	defer output.Close()
	if err := copyOutput(output, os.Stdout, os.Stderr); err != nil {
		return 0, true, err
	}
	if status, ok := statusInTrailer(output.response.Trailer); ok {
		return status, true, nil
	}
	ended := <-end
	return ended.status, true, ended.err
}

// errLeft is returned when the user detaches from a task.
var errLeft = errors.New("left")

// detachableInput reads typed input until Ctrl-P is followed by Ctrl-Q, as in Docker. It doesn't report an end of the
// input, which a shell in the task would interpret as its own.
type detachableInput struct {
	io.Reader
	leave func()
	// held: the last key was Ctrl-P, which is only sent if another key follows.
	held bool
}

func (l *detachableInput) Read(p []byte) (int, error) {
	const ctrlP, ctrlQ = 'P' - '@', 'Q' - '@'
	n, err := l.Reader.Read(p[:len(p)/2]) // Each key can be preceded by a held one.
	var keys []byte
	for _, key := range p[:n] {
		if l.held && key == ctrlQ {
			l.leave()
			select {}
		}
		if l.held {
			keys = append(keys, ctrlP)
		}
		if l.held = key == ctrlP; !l.held {
			keys = append(keys, key)
		}
	}
	return copy(p, keys), err
}

func takeScreen() (*terminal.Raw, error) {
	screen, err := terminal.MakeRaw()
	if err != nil {
		return nil, fmt.Errorf("flag --tty: standard input is not a terminal: %w", err)
	}
	return screen, nil
}

// sizeOfScreen returns nil if the input is not a terminal.
func sizeOfScreen() *mesos.TTYInfo_WindowSize {
	rows, columns, err := terminal.Size()
	if err != nil {
		return nil
	}
	return &mesos.TTYInfo_WindowSize{Rows: new(uint32(rows)), Columns: new(uint32(columns))}
}
