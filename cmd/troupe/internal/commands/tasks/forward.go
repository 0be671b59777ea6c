package tasks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/taskoutput"
)

func newForwardCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "forward TASK PORT[:PORT]...",
		Short: "Forward a local port to a running task",
		Long: `Forward a port of 127.0.0.1 to a port inside a running task, through its agent. The second port is that in the task (default: the same one if
the task has it, or its first port). If the task of an app ends, new connections go to another instance. The name of a replicated
database means its primary, also after a failover. Ctrl-C ends the command.`,
		Example: `  troupe forward web 8080
  troupe forward db 5432 8081:81`,
		Args: cli.Arguments(2, cli.Any, "a task id and a port, as in: web 8080"),
	}
	set := flags.On(command.Flags())
	master, way := cli.DefineMasterFlags(set), cli.DefineAccessFlags(set)
	framework := set.Text("framework", "", "id of the framework (default: that of the newest task with this id)")
	primaries := primariesIn(cli.ClusterOf(set, master, way))
	command.ValidArgsFunction = completeTasks(master, way)
	command.RunE = func(command *cobra.Command, args []string) error {
		ctx := command.Context()
		f := &forwarding{framework: *framework, given: args[0], out: command.ErrOrStderr(), primaries: primaries,
			leader: func() (cli.Endpoint, error) { return master.Leader(ctx, way) }}
		target, err := f.target(ctx)
		if err != nil {
			return cli.ForScripts(err)
		}
		if target.isPrimary {
			go f.followPrimary(ctx, args[0])
		}
		ended := make(chan error, len(args))
		for _, ports := range args[1:] {
			listener, remote, err := listenFor(ports)
			if err != nil {
				return err
			}
			defer listener.Close()
			port := cmp.Or(remote, target.port(listener.Addr().(*net.TCPAddr).Port))
			fmt.Fprintf(f.out, "forwarding %s to port %d of %s\n", listener.Addr(), port, cli.Printable(target.task.ID))
			go func() { ended <- f.serve(ctx, listener, remote) }()
		}
		select {
		case <-ctx.Done():
			return nil // an interrupt is the normal end
		case err := <-ended:
			return err
		}
	}
	return command
}

// listenFor opens the local port in an argument such as 8080:80. remote is 0 if there is no second port.
func listenFor(ports string) (listener net.Listener, remote int, err error) {
	first, second, _ := strings.Cut(ports, ":")
	local, err := strconv.ParseUint(first, 10, 16)
	if err == nil && second != "" {
		var port uint64
		port, err = strconv.ParseUint(second, 10, 16)
		remote = int(port)
	}
	if err != nil || second == "" && strings.Contains(ports, ":") {
		return nil, 0, cli.UsageError{Err: fmt.Errorf("invalid port %q; expected 8080 or 8080:80", ports)}
	}
	listener, err = net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(int(local))))
	if errors.Is(err, syscall.EADDRINUSE) {
		return nil, 0, fmt.Errorf("port %d is already in use%s; choose another one", local, listenerOn(int(local)))
	}
	return listener, remote, err
}

// listenerOn returns " by NAME (pid N)" for the process that listens on a port; empty if it is unknown.
func listenerOn(port int) string {
	sockets := map[string]bool{}
	for _, table := range []string{"/proc/net/tcp", "/proc/net/tcp6"} {
		content, err := os.ReadFile(table)
		if err != nil {
			continue
		}
		for line := range strings.Lines(string(content)) {
			fields := strings.Fields(line)
			const listens = "0A"
			if len(fields) > 9 && fields[3] == listens && strings.HasSuffix(fields[1], fmt.Sprintf(":%04X", port)) {
				sockets["socket:["+fields[9]+"]"] = true
			}
		}
	}
	if len(sockets) == 0 {
		return ""
	}
	open, err := filepath.Glob("/proc/[0-9]*/fd/*")
	if err != nil {
		return ""
	}
	for _, file := range open {
		if target, err := os.Readlink(file); err != nil || !sockets[target] {
			continue
		}
		process := filepath.Dir(filepath.Dir(file))
		if name, err := os.ReadFile(filepath.Join(process, "comm")); err == nil {
			return fmt.Sprintf(" by %s (pid %s)", cli.Printable(strings.TrimSpace(string(name))), filepath.Base(process))
		}
	}
	return ""
}

// forwarding connects clients to a task or, when it has ended, to another one with the same name.
type forwarding struct {
	leader           func() (cli.Endpoint, error)
	framework, given string
	out              io.Writer
	primaries        primaries
	// open contains the ID of the task of each connection.
	open sync.Map

	mu      sync.Mutex
	current *forwardTarget
	// lost is the ID of the last task to which a connection failed, and reason is the message about it.
	lost, reason string
}

// forwardTarget is a running task with its agent.
type forwardTarget struct {
	task      cli.TaskState
	agent     cli.Endpoint
	container string
	// isPrimary means that the user has named its app.
	isPrimary bool
}

// port returns the port in the task for a local one, if the user has not specified it.
func (t *forwardTarget) port(local int) int {
	ports := t.task.Ports()
	if len(ports) == 0 || slices.Contains(ports, local) {
		return local
	}
	return ports[0]
}

// target returns the current task, or finds one.
func (f *forwarding) target(ctx context.Context) (*forwardTarget, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.current != nil {
		return f.current, nil
	}
	leader, err := f.leader()
	if err != nil {
		return nil, err
	}
	task, _, err := bestTask(ctx, leader, f.framework, f.given)
	var primary string
	if err != nil {
		var failure error
		if primary, failure = f.primaries.find(ctx, leader, f.framework, f.given); failure != nil {
			err = failure
		} else if primary != "" {
			task, err = runningTask(ctx, leader, f.framework, primary)
		}
	}
	if err != nil {
		return nil, err
	}
	agent, container, err := placeOf(ctx, leader, task)
	if err != nil {
		return nil, err
	}
	f.current = &forwardTarget{task, agent, containerText(container), primary != ""}
	if f.lost != "" && f.lost != task.ID {
		fmt.Fprintf(f.out, "forwarding to %s\n", cli.Printable(task.ID))
	}
	if primary == "" {
		f.framework, f.given = task.FrameworkID, task.Name // Other instances of an app have the same name.
	}
	return f.current, nil
}

// followPrimary closes the connections to a former primary when another member has the app's name, as the routers do.
func (f *forwarding) followPrimary(ctx context.Context, app string) {
	for sleep.For(ctx, time.Second) {
		primary, _ := f.primaries.current(ctx, app) // Without an answer, the target stays.
		if primary == "" {
			continue
		}
		f.mu.Lock()
		if f.current != nil && f.current.task.ID != primary {
			f.current, f.lost = nil, f.current.task.ID
		}
		f.mu.Unlock()
		for connection, task := range f.open.Range {
			if task != primary {
				connection.(io.Closer).Close()
			}
		}
	}
}

// forget looks for another task from now on, because one has ended or its agent is unreachable. Until the master notices
// this, it returns the same task again. This is reported only once.
func (f *forwarding) forget(to *forwardTarget, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.current != to {
		return
	}
	reason := to.task.ID + " has ended"
	if unreachable := new(url.Error); errors.As(err, &unreachable) {
		reason = fmt.Sprintf("agent %s of %s is unreachable (%v)", to.agent.Address, to.task.ID, unreachable.Err)
	}
	if reason != f.reason {
		fmt.Fprintf(f.out, "%s; looking for another instance\n", cli.Printable(reason))
	}
	f.current, f.lost, f.reason = nil, to.task.ID, reason
}

func (f *forwarding) serve(ctx context.Context, listener net.Listener, remote int) error {
	local := listener.Addr().(*net.TCPAddr).Port
	for {
		client, err := listener.Accept()
		if err != nil {
			return err
		}
		go func() {
			defer client.Close()
			task, err := f.connect(ctx, local, remote)
			if err != nil {
				fmt.Fprintf(f.out, "port %d: %v\n", local, err)
				return
			}
			defer task.Close()
			defer f.open.Delete(task)
			go func() {
				io.Copy(task, client)
				if half, ok := task.(interface{ CloseWrite() error }); ok {
					half.CloseWrite()
				}
			}()
			io.Copy(client, task)
		}()
	}
}

// replacementTime is how long a connection waits for a new instance.
const replacementTime = 30 * time.Second

// connect opens a connection to the task. If it has ended, connect waits for another one.
func (f *forwarding) connect(ctx context.Context, local, remote int) (io.ReadWriteCloser, error) {
	ctx, cancel := context.WithTimeout(ctx, replacementTime)
	defer cancel()
	for replaced := false; ; {
		to, err := f.target(ctx)
		if err == nil {
			var connection io.ReadWriteCloser
			if connection, err = to.dial(cmp.Or(remote, to.port(local))); err == nil {
				f.open.Store(connection, to.task.ID)
				return connection, nil
			}
			if cli.IsNotFound(err) || errors.As(err, new(*url.Error)) {
				f.forget(to, err)
				replaced = true
			} else if !replaced {
				return nil, err
			}
		}
		if !sleep.For(ctx, taskoutput.RemoteInterval) { // A new instance may still be starting.
			return nil, err
		}
	}
}

// dial opens a connection through the agent. The error is NotFound if the container doesn't run anymore.
func (t *forwardTarget) dial(port int) (io.ReadWriteCloser, error) {
	query := url.Values{"container_id": {t.container}, "port": {strconv.Itoa(port)}}
	upgrade := http.Header{"Connection": {"Upgrade"}, "Upgrade": {"tcp"}}
	response, err := insideAgent(context.Background(), t.agent, http.MethodPost, "/forward?"+query.Encode(), upgrade, nil)
	if err != nil {
		return nil, err
	}
	connection, ok := response.Body.(io.ReadWriteCloser)
	if !ok || response.StatusCode != http.StatusSwitchingProtocols {
		response.Body.Close()
		return nil, fmt.Errorf("agent %s can't forward ports; upgrade it", t.agent.Address)
	}
	return connection, nil
}
