package daemon

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math"
	"net/http"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/mattn/go-isatty"
	"github.com/rs/zerolog"
	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/node"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/execution"
	"github.com/troupe-project/troupe/isolation/isolators"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

// taskName is the name of the task for `troupe local -- COMMAND`.
const taskName = "command"

// longestStart is how long a slow machine may take to start a cluster and the command. Progress is only reported after
// this time.
const longestStart = 10 * time.Second

// runCommand runs a command on a temporary cluster, prints its output, and exits with its status.
func (f *localFlags) runCommand(ctx context.Context, args []string) (err error) {
	if !f.set.Changed("logging_level") {
		// Standard error belongs to the command, so suppress warnings, which are irrelevant for its user.
		f.level = "ERROR"
	}
	if !f.set.Changed("isolation") {
		*f.isolation = isolators.Default // The command is a program of this host.
	}
	log, logFile, err := f.open("local")
	if err != nil {
		return cli.UsageError{Err: err}
	}
	workDir, err := os.MkdirTemp("", "troupe-local-")
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(err, os.RemoveAll(workDir)) }()
	cluster, err := f.start(ctx, workDir, 0, true, log, logFile)
	if err != nil {
		return err
	}
	defer cluster.Stop()

	output, err := newPrinter(workDir)
	if err != nil {
		return err
	}
	args = output.connect(args, openableInput(workDir))
	task := framework.Command(taskName, args[0], "cpus:0.1;mem:32")
	task.Command.Shell, task.Command.Arguments = new(false), args
	patience := &execution.Waiting{
		Role: "*", Needs: resources.New(task.GetResources()...), Quiet: longestStart, Launched: make(chan struct{}),
		Leader: func(context.Context) (cli.Endpoint, error) {
			return cli.Access{Scheme: "http", Client: &http.Client{}}.Endpoint(cluster.Master.Address())
		},
	}
	run := &execution.Execution{Quiet: true, Waiting: patience, Tasks: []*mesos.TaskInfo{task}}
	self, err := user.Current()
	if err != nil {
		return fmt.Errorf("look up the current user: %w", err)
	}
	var outcome *local.FrameworkFinished
	err = patience.During(ctx, func(ctx context.Context) (err error) {
		outcome, err = node.RunFramework(ctx, node.FrameworkOptions{
			Info: &mesos.FrameworkInfo{User: &self.Username, Name: new("local command")},
			Wire: cluster.Master.Address(),
			Log:  log.Level(max(log.GetLevel(), zerolog.ErrorLevel)),
		}, run)
		return err
	})
	if ctx.Err() != nil {
		stopGracefully(cluster.Agents)
	}
	output.close()
	if err != nil {
		return err
	}
	if status, ended := execution.ExitStatusOf(run.Decisive); ended {
		if status == 0 {
			return nil
		}
		return cli.ExitStatus(status)
	}
	return fmt.Errorf("command did not finish: %s", outcome.Message)
}

// stopGracefully stops the interrupted command like an agent does: it gets a signal, and is only killed after its grace
// period.
func stopGracefully(agents []*node.Node) {
	const longest = 10 * time.Second // twice the shutdown grace period of executors
	ctx, cancel := context.WithTimeout(context.Background(), longest)
	defer cancel()
	for _, agent := range agents {
		agent.LeaveCluster("interrupted")
	}
	for _, agent := range agents {
		agent.Wait(ctx)
	}
}

// printer prints the output of a command. The command writes to pipes, so that it waits while the reader is slow.
type printer struct {
	pipes   map[string]*os.File // by name; they stay open for writing until the command has ended
	copying sync.WaitGroup
}

func newPrinter(dir string) (*printer, error) {
	p := &printer{pipes: map[string]*os.File{}}
	for name, out := range map[string]io.Writer{"stdout": os.Stdout, "stderr": os.Stderr} {
		path := filepath.Join(dir, name)
		if err := syscall.Mkfifo(path, 0o600); err != nil {
			return nil, err
		}
		reader, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0) // doesn't wait for a writer
		if err != nil {
			return nil, err
		}
		if p.pipes[name], err = os.OpenFile(path, os.O_WRONLY, 0); err != nil {
			return nil, err
		}
		p.copying.Go(func() {
			io.Copy(out, reader)
			reader.Close() // After an error, the command can't write either.
		})
	}
	return p, nil
}

// close returns when everything is printed.
func (p *printer) close() {
	for _, pipe := range p.pipes {
		pipe.Close()
	}
	p.copying.Wait()
}

// connect connects a command to the pipes and to this program's standard input. Containers have no input, and write to
// files, so a shell opens these paths and then replaces itself with the command. Errors such as a missing program are left
// to the agent, which reports them better.
func (p *printer) connect(args []string, input string) []string {
	if _, err := exec.LookPath(args[0]); err != nil {
		return args
	}
	const script = `exec <"$1" >"$2" 2>"$3"; shift 3; exec "$@"`
	return append([]string{"/bin/sh", "-c", script, "sh", cmp.Or(input, os.DevNull), p.pipes["stdout"].Name(), p.pipes["stderr"].Name()}, args...)
}

// openableInput returns a path from which another process can read our input; empty if there is none. This program
// doesn't read from it. If the command reads nothing, all data remains available for later commands, as in a loop over
// the lines of a file.
func openableInput(dir string) string {
	info, err := os.Stdin.Stat()
	if err != nil {
		return ""
	}
	if null, err := os.Stat(os.DevNull); err == nil && os.SameFile(info, null) {
		return ""
	}
	var input io.Reader = os.Stdin
	read := int64(0)
	if info.Mode().IsRegular() {
		if read, err = os.Stdin.Seek(0, io.SeekCurrent); err != nil {
			return ""
		}
		input = io.NewSectionReader(os.Stdin, read, math.MaxInt64-read)
	}
	isTerminal := isatty.IsTerminal(os.Stdin.Fd())
	if isTerminal && !inForeground() {
		return "" // leave terminal input to others
	}
	own := fmt.Sprintf("/proc/%d/fd/0", os.Getpid())
	if file, err := os.OpenFile(own, os.O_RDONLY|syscall.O_NONBLOCK|syscall.O_NOCTTY, 0); err == nil {
		file.Close()
		if read == 0 {
			return own
		}
	}
	if isTerminal {
		return ""
	}
	// Sockets, inaccessible files and partially read files can't be opened again with the same position.
	pipe := filepath.Join(dir, "input")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		return ""
	}
	go func() {
		if out, err := os.OpenFile(pipe, os.O_WRONLY, 0); err == nil {
			io.Copy(out, input)
			out.Close()
		}
	}()
	return pipe
}

// inForeground reports whether this program may read from the terminal.
func inForeground() bool {
	group, err := unix.IoctlGetInt(int(os.Stdin.Fd()), unix.TIOCGPGRP)
	return err == nil && group == unix.Getpgrp()
}
