package tasks

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mattn/go-isatty"
	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/builtin"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/sandbox"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/taskoutput"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/termination"
)

// With --app, `troupe execute` is not a framework. Marathon runs the command with the settings of the app.

const (
	// renewalInterval is well below the minute after which Marathon kills a run whose client has disconnected.
	renewalInterval = 10 * time.Second
	// refusalTime is how long a refused credential is tried again. A restarted Marathon refuses it until it reaches a master.
	refusalTime = 5 * time.Second
	// runInterval is the interval between checks of a run.
	runInterval = 200 * time.Millisecond
)

// notWithApp are the flags whose values come from the app.
var notWithApp = strings.Fields(`name resources shell instances exit_status task task_group labels containerizer docker_image appc_image networks
	volumes rlimits effective_capabilities bounding_capabilities role checkpoint partition_aware framework_capabilities principal secret package
	group image env_secret cpus mem`)

// runClient follows one run.
type runClient struct {
	marathon cli.Service
	run      *pb.Run
	// interactive connects standard input to the task, through a terminal if tty is set.
	interactive, tty bool
}

func (f *executeFlags) checkWithApp(args []string) error {
	if at := slices.IndexFunc(notWithApp, f.set.Changed); at >= 0 {
		return fmt.Errorf("flag --%s can't be used with --app, which provides the settings of the task", notWithApp[at])
	}
	switch {
	case *f.command != "" && len(args) > 0:
		return errors.New("flag --command can't be used with a program after --")
	case *f.detach && (*f.interactive || *f.follow):
		return errors.New("flag --detach can't be used with --interactive or --follow")
	case *f.interactive && *f.tty && (!isatty.IsTerminal(os.Stdin.Fd()) || !isatty.IsTerminal(os.Stdout.Fd())):
		return errors.New("flag --interactive requires a terminal for input and output; omit --tty to pass a file or a pipe")
	}
	return f.set.Refused()
}

// runWithApp runs a command with the settings of an app, prints its output, and returns its exit status.
func (f *executeFlags) runWithApp(command *cobra.Command, args []string) error {
	if err := f.checkWithApp(args); err != nil {
		return cli.UsageError{Err: err}
	}
	ctx := command.Context()
	leader, err := f.master.Leader(ctx, f.way)
	if err != nil {
		return err
	}
	env := map[string]string{}
	if name := os.Getenv("TERM"); *f.interactive && *f.tty && name != "" {
		env["TERM"] = name
	}
	maps.Copy(env, f.environment)
	if *f.interactive && !*f.tty {
		env[inputVariable] = "pipe"
	}
	c := &runClient{marathon: f.marathon, run: &pb.Run{}, interactive: *f.interactive, tty: *f.tty}
	err = c.send(ctx, http.MethodPost, "/v2/runs", map[string]any{
		"appId": *f.app, "cmd": *f.command, "args": args, "env": env, "tty": *f.tty, "timeoutSeconds": f.killAfter.Seconds(), "detached": *f.detach,
	})
	if err != nil {
		return err
	}
	defer c.renew(ctx)()
	for _, name := range c.run.OmittedVolumes {
		fmt.Fprintf(command.ErrOrStderr(), "note: the command runs without the volume %s, which only the app's instance may write to; to use its files: troupe exec %s\n",
			cli.Printable(name), cli.Printable(c.run.AppId))
	}
	if !*f.interactive {
		defer warnOfIgnoredInput(command.ErrOrStderr(), os.Stdin)
	}
	err = c.awaitStart(ctx, *f.timeout)
	if err == nil && *f.detach && c.run.State != "failed" {
		_, err = fmt.Fprintln(command.OutOrStdout(), c.run.TaskId)
		return err
	}
	if err == nil {
		err = c.follow(ctx, command, leader)
	}
	if err != nil {
		return c.abandon(ctx, err)
	}
	if c.run.State == "succeeded" {
		return nil
	}
	if status, ran := termination.Stored(c.run.Termination, c.run.Message).ShellStatus(); ran && status != 0 {
		return cli.ExitStatus(status)
	}
	return fmt.Errorf("the command failed: %s", cli.Printable(c.run.Message))
}

func (c *runClient) hasResult() bool { return c.run.State == "succeeded" || c.run.State == "failed" }

func (c *runClient) path() string { return "/v2/runs/" + url.PathEscape(c.run.Id) }

// send sends a request whose response is the run.
func (c *runClient) send(ctx context.Context, method, path string, body any) (err error) {
	answer, err := c.marathon.Send(ctx, method, path, body)
	refused, isRefused := errors.AsType[*cli.ServiceError](err)
	if isRefused && (refused.StatusCode == http.StatusUnauthorized || refused.StatusCode == http.StatusForbidden) {
		defer func() { err = cli.Refused(err) }()
	}
	if err == nil {
		return builtin.Decode(answer, c.run)
	}
	if unsupported := (builtin.MarathonClient{Service: c.marathon}).Unsupported(err, "can't run one-off commands"); unsupported != nil {
		return unsupported
	}
	var reason struct {
		Message string
		Details []struct {
			Path   string
			Errors []string
		}
	}
	if !isRefused || json.Unmarshal(refused.Body, &reason) != nil || reason.Message == "" {
		return err
	}
	for _, detail := range reason.Details {
		reason.Message += "; " + detail.Path + ": " + strings.Join(detail.Errors, ", ")
	}
	return errors.New(cli.Printable(reason.Message))
}

// renew keeps the run alive until the returned function is called. Checks of the run report any failures.
func (c *runClient) renew(ctx context.Context) (stop func()) {
	ctx, stop = context.WithCancel(ctx)
	go func(path string) {
		for sleep.For(ctx, renewalInterval) {
			c.marathon.Send(ctx, http.MethodPut, path, nil)
		}
	}(c.path())
	return stop
}

// await checks the run until a condition holds. It tolerates failed requests for the duration of a failover.
func (c *runClient) await(ctx context.Context, done func() (bool, error)) error {
	for answered := time.Now(); ; {
		if over, err := done(); over || err != nil {
			return err
		}
		if !sleep.For(ctx, runInterval) {
			return context.Cause(ctx)
		}
		if err := c.send(ctx, http.MethodGet, c.path(), nil); err == nil {
			answered = time.Now()
		} else if silence := time.Since(answered); silence > cli.FailoverTime || silence > refusalTime && cli.StatusOf(cli.ForScripts(err)) == cli.StatusRefused {
			return err
		}
	}
}

func (c *runClient) awaitStart(ctx context.Context, timeout time.Duration) error {
	var status atomic.Pointer[string]
	status.Store(new("waiting"))
	defer cli.ShowActivity(func() string { return *status.Load() })()
	began := time.Now()
	return c.await(ctx, func() (bool, error) {
		status.Store(new(cli.Printable(strings.TrimSuffix(c.run.State+": "+c.run.Message, ": "))))
		if c.run.State == "waiting" && timeout > 0 && time.Since(began) > timeout {
			return false, fmt.Errorf("the command was not launched within %v: %s", timeout, cli.Printable(c.run.Message))
		}
		return c.run.State == "running" || c.hasResult(), nil
	})
}

// follow copies the output of the run's task, and optionally connects the input to it, until the run has a result. The
// command continues if its output can't be read.
func (c *runClient) follow(ctx context.Context, command *cobra.Command, leader cli.Endpoint) error {
	if c.run.TaskId == "" {
		return nil
	}
	box, err := sandbox.Find(ctx, leader, "", c.run.TaskId)
	if err == nil && c.interactive && box.Task.Container() == nil { // The state of the master can lag behind that of Marathon.
		err = c.await(ctx, func() (bool, error) {
			box, err = sandbox.Find(ctx, leader, "", c.run.TaskId)
			return err != nil || box.Task.Container() != nil || c.hasResult(), err
		})
	}
	if err != nil {
		if c.interactive && !c.hasResult() {
			return err
		}
		if !cli.IsNotFound(err) || c.run.State != "failed" { // Otherwise it has never started.
			fmt.Fprintf(command.ErrOrStderr(), "warning: can't read the output of %s: %v\n", c.run.TaskId, err)
		}
		return c.awaitResult(ctx)
	}
	copier := &taskoutput.TaskOutput{Interval: taskoutput.RemoteInterval}
	session, sendsInput := execSession{agent: box.Agent, id: box.Task.Container(), input: os.Stdin}, c.interactive && !c.hasResult()
	if sendsInput && c.tty {
		screen, err := takeScreen()
		if err != nil {
			return err
		}
		defer screen.Restore()
		talking, stop := context.WithCancel(ctx)
		defer stop()
		go session.talkOn(talking, screen)
		copier.Interval = echoInterval
	}
	over := make(chan struct{})
	var copying sync.WaitGroup
	for name, out := range map[string]io.Writer{"stdout": target.Verbatim(command.OutOrStdout()), "stderr": target.Verbatim(command.ErrOrStderr())} {
		log := sandbox.Output{Agent: box.Agent, File: path.Join(box.Directory, name), Lines: -1}
		copying.Go(func() {
			err := copier.Follow(func(out io.Writer) error { return log.CopyTo(ctx, out) }, out, over)
			if err != nil && ctx.Err() == nil && !cli.IsNotFound(err) {
				fmt.Fprintf(os.Stderr, "warning: can't read the %s of %s: %v\n", name, box.Task.ID, err)
			}
		})
	}
	defer copying.Wait()
	defer close(over)
	if sendsInput && !c.tty {
		return c.awaitWithInput(ctx, session)
	}
	return c.awaitResult(ctx)
}

func (c *runClient) awaitResult(ctx context.Context) error {
	return c.await(ctx, func() (bool, error) { return c.hasResult(), nil })
}

// awaitWithInput sends input until the run has a result. A success counts only if no input was lost.
func (c *runClient) awaitWithInput(ctx context.Context, session execSession) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	checked := session.feed(ctx, fail)
	if err := c.awaitResult(ctx); err != nil {
		return err
	}
	if c.run.State == "succeeded" {
		<-checked
	}
	return context.Cause(ctx)
}

// abandon kills the run after an error or an interrupt.
func (c *runClient) abandon(ctx context.Context, cause error) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cli.ToolTimeout)
	defer cancel()
	if err := c.send(ctx, http.MethodDelete, c.path(), nil); err != nil {
		return fmt.Errorf("%w; the command may still be running: %s", cause, c.run.Id)
	}
	return fmt.Errorf("%w; the command was killed", cause)
}
