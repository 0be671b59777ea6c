package benchmark

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/master"
	"github.com/troupe-project/troupe/actors/trace"
	"github.com/troupe-project/troupe/cluster/transport"
	"github.com/troupe-project/troupe/cmd/loadgen"
	"github.com/troupe-project/troupe/cmd/node"
	"github.com/troupe-project/troupe/messages/units"
)

// offersBenchmark describes a run of `troupe benchmark offers`.
type offersBenchmark struct {
	agents                                   int
	duration, taskDuration, subscribeTimeout time.Duration
	// program is the command line of the framework; empty: the built-in one.
	program []string
	// output receives the output of the program.
	output io.Writer
}

// run measures the framework. The simulated agents remain until the process exits.
func (b offersBenchmark) run(ctx context.Context) (result, error) {
	fleet := loadgen.Fleet{Agents: b.agents, Complete: true, TaskDuration: &b.taskDuration}
	needed := fleet.Files() + b.agents + otherFiles // This process has both ends of each connection.
	transport.AllowConnections(needed)
	if limit := new(syscall.Rlimit); syscall.Getrlimit(syscall.RLIMIT_NOFILE, limit) == nil && limit.Cur < uint64(needed) {
		return result{}, fmt.Errorf("%d agents need %d open files, over the limit of %d; raise it with `ulimit -n`, or reduce --agents", b.agents, needed, limit.Cur)
	}
	node.ReduceGC()
	meter := newMeter(b.duration)
	listener := trace.NewListener(meter, func(life actors.Life) bool { return life.Kind == master.Kind }, zerolog.Nop())
	options := node.DefaultMaster()
	options.Allocator.AllocationIntervalNanos = int64(loadgen.AllocationInterval)
	options.Recording.Listeners, options.Log = []*trace.Listener{listener}, zerolog.Nop()
	leader, err := node.StartMaster(ctx, options)
	if err != nil {
		return result{}, fmt.Errorf("start the master: %w", err)
	}
	defer leader.Stop()
	fleet.Master = leader.Address()
	if _, err := fleet.Join(ctx); err != nil {
		return result{}, fmt.Errorf("start the simulated agents: %w", err)
	}

	ended, err := b.runFramework(ctx, leader.Address(), meter.subscribed)
	listener.Close() // The meter has now seen all messages.
	switch {
	case err != nil:
		return result{}, err
	case meter.began.IsZero():
		return result{}, fmt.Errorf("%s exited with status 0 before it subscribed; %s", b.name(), whereToSubscribe)
	case listener.Missed() > 0 || meter.reconnected:
		return result{}, errors.New("this machine is too busy for a valid measurement; stop other programs, or reduce --agents")
	}
	return meter.result(b.agents, ended), nil
}

// otherFiles is the number of files that the master and the framework's connections may need.
const otherFiles = 200

const whereToSubscribe = "it must connect to the master whose host:port is in the variable MESOS_MASTER"

func (b offersBenchmark) name() string {
	if len(b.program) == 0 {
		return "the built-in framework"
	}
	return b.program[0]
}

// runFramework returns the time at which the measurement has ended. The framework has then been stopped.
func (b offersBenchmark) runFramework(ctx context.Context, address string, subscribed <-chan struct{}) (ended time.Time, err error) {
	running, stop := context.WithCancel(ctx)
	exited := make(chan struct{})
	var failure error
	go func() {
		defer close(exited)
		if len(b.program) == 0 {
			failure = loadgen.Framework{Name: "built-in", Master: address}.Run(running, loadgen.Decliner{Received: new(atomic.Int64)})
		} else {
			failure = runProgram(running, b.program, address, b.output)
		}
	}()
	defer func() {
		stop()
		<-exited
	}()
	for due, stage := time.After(b.subscribeTimeout), "before it subscribed"; ; {
		select {
		case <-subscribed:
			subscribed, due, stage = nil, time.After(b.duration), "during the measurement"
		case now := <-due:
			if subscribed != nil {
				return now, fmt.Errorf("%s didn't subscribe within %s (--subscribe_timeout); %s", b.name(), units.FormatDuration(b.subscribeTimeout), whereToSubscribe)
			}
			return now, nil
		case <-exited:
			if failure != nil {
				failure = fmt.Errorf("%s failed %s: %w", b.name(), stage, failure)
			}
			return time.Now(), failure
		case <-ctx.Done():
			return time.Now(), ctx.Err()
		}
	}
}

// gracePeriod is the time between SIGTERM and SIGKILL.
const gracePeriod = 3 * time.Second

// runProgram runs a framework until it exits or ctx ends. The framework gets its own process group, so that the children of a script or of
// `go run` are stopped with it.
func runProgram(ctx context.Context, line []string, master string, output io.Writer) error {
	command := exec.CommandContext(ctx, line[0], line[1:]...)
	command.Env = append(os.Environ(), "MESOS_MASTER="+master)
	command.Stdout, command.Stderr = output, output
	command.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL}
	command.Cancel = func() error { return syscall.Kill(-command.Process.Pid, syscall.SIGTERM) }
	command.WaitDelay = gracePeriod
	if err := command.Start(); err != nil {
		return err
	}
	defer syscall.Kill(-command.Process.Pid, syscall.SIGKILL)
	return command.Wait()
}
