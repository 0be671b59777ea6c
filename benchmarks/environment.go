package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/cmd/loadgen"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// otherFiles is the maximum number of files that a process opens in addition to its connections.
const otherFiles = 1000

// environment has the measured program and a temporary folder.
type environment struct {
	size
	comparison
	troupe, dir string
	running     []func() // stops a process
}

// newEnvironment builds troupe, unless a binary is given.
func newEnvironment(ctx context.Context, troupe string, size size) (*environment, error) {
	dir, err := os.MkdirTemp("", "troupe-benchmarks-")
	if err != nil {
		return nil, err
	}
	e := &environment{size: size, dir: dir}
	if troupe != "" {
		e.troupe, err = filepath.Abs(troupe)
	} else {
		e.troupe, err = processtest.Build(ctx, dir, "cmd/troupe")
	}
	if err == nil {
		err = evict(e.troupe)
	}
	if err != nil {
		e.close()
		return nil, err
	}
	return e, nil
}

// evict removes a program from the page cache, so that it is read from disk as after a reboot. The kernel maps cached pages in the
// units in which they were written, so the RSS of a new file would depend on the tool that wrote it.
func evict(program string) error {
	file, err := os.Open(program)
	if err != nil {
		return err
	}
	defer file.Close()
	return errors.Join(file.Sync(), unix.Fadvise(int(file.Fd()), 0, 0, unix.FADV_DONTNEED))
}

// stopAll stops the processes that a benchmark has left, for example because it has failed.
func (e *environment) stopAll() {
	for _, stop := range slices.Backward(e.running) {
		stop()
	}
	e.running = nil
}

func (e *environment) close() {
	e.stopAll()
	os.RemoveAll(e.dir)
}

// folder creates a folder for the data of a daemon.
func (e *environment) folder(name string) string { return must(os.MkdirTemp(e.dir, name+"-")) }

// start runs a troupe daemon.
func (e *environment) start(ctx context.Context, args ...string) *daemon {
	return e.startWith(ctx, nil, args)
}

// startWith is like start, with additional environment variables.
func (e *environment) startWith(ctx context.Context, variables, args []string) *daemon {
	if args[0] == "agent" { // The defaults of Mesos and of former versions. The benchmark's own flags have priority.
		args = slices.Insert(slices.Clone(args), 1, "--isolation=posix/cpu,posix/mem", "--container_logger=sandbox")
	}
	d := must(startDaemon(ctx, e.dir, append([]string{e.troupe}, append(args, "--hostname=127.0.0.1")...), variables...))
	e.running = append(e.running, d.stop)
	return d
}

// startMaster starts a master with its registry on disk.
func (e *environment) startMaster(ctx context.Context, flags ...string) *daemon {
	return e.start(ctx, append([]string{"master", "--work_dir=" + e.folder("master")}, flags...)...)
}

// startCluster starts a master and an agent, and waits until the agent is registered. stop stops both and all tasks.
func (e *environment) startCluster(ctx context.Context, agentFlags ...string) (master, agent *daemon, stop func()) {
	master = e.startMaster(ctx)
	agent = e.start(ctx, append([]string{"agent", "--master=" + master.address, "--work_dir=" + e.folder("agent"),
		"--resources=cpus:64;mem:65536;disk:65536;ports:[31000-32000]", "--registration_backoff_factor=10ms"}, agentFlags...)...)
	stop = func() {
		agent.leave()
		master.stop()
	}
	e.running = append(e.running, stop)
	check(master.awaitGauge(ctx, "master/slaves_active", 1))
	return master, agent, stop
}

// garbagePercent is GOGC of processes that represent many machines. Together, these machines have more memory than this
// one, and would collect garbage as rarely.
const garbagePercent = 400

// join starts simulated agents in their own process. It returns when the master has admitted all of them, and how long
// this took.
func join(ctx context.Context, master *daemon, fleet loadgen.Fleet) (agents *companion, took time.Duration) {
	fleet.Master = master.address
	agents = playFleet.start(ctx, fleet)
	check(agents.hear(&took))
	check(master.awaitGauge(ctx, "master/slaves_active", float64(fleet.Agents)))
	return agents, took
}

var playFleet = newRole("fleet", func(ctx context.Context, fleet loadgen.Fleet) {
	debug.SetGCPercent(garbagePercent)
	tell(must(fleet.Join(ctx)))
	awaitEnd()
})

func timed(what func()) time.Duration {
	began := time.Now()
	what()
	return time.Since(began)
}

// run runs a program to completion.
func run(command *exec.Cmd) {
	if output, err := command.CombinedOutput(); err != nil {
		check(fmt.Errorf("%s: %w\n%s", command, err, output))
	}
}

// Functions that only measure don't return errors. They panic with a failure, which ends the benchmark, and deferred calls
// stop the processes that they started. Goroutines return errors instead.
type failure struct{ error }

// check ends the benchmark if err is not nil.
func check(err error) {
	if err != nil {
		panic(failure{err})
	}
}

// must returns the value, or ends the benchmark if err is not nil.
func must[V any](value V, err error) V {
	check(err)
	return value
}

// catch returns the failure that ended run.
func catch(run func()) (err error) {
	defer func() {
		if end := recover(); end != nil {
			failed, expected := end.(failure)
			if !expected {
				panic(end)
			}
			err = failed.error
		}
	}()
	run()
	return nil
}
