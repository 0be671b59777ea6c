// Command mapreduce counts the words in files on several hosts. Each file is read on its own host.
//
//	mapreduce --state_dir=DIR HOST:FILE...
//
// docs/frameworks/programs.md explains its actors:
//
//	scheduler           one task for each file; stores the results
//	└── reducer         adds up the results; restarts after a panic
//	mapper              the executor, one on each host
//	└── combiner        adds up the parts of one file; a panic fails the task
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/executor/custom"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/sdk"
	"github.com/troupe-project/troupe/cmd/driver"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

const (
	reducerKind  actors.Kind = "mapreduce.reducer"
	combinerKind actors.Kind = "mapreduce.combiner"
)

// job is the configuration of a run.
type job struct {
	inputs   []string // HOST:FILE
	executor string   // command
	attempts int      // for each input
}

func (j job) program() sdk.Program {
	return sdk.Program{
		Scheduler: func() framework.Scheduler { return newScheduler(j) },
		Executor:  func() custom.Executor { return &mapper{parts: map[string]uint32{}} },
		Actors: map[actors.Kind]actors.Spec{
			reducerKind:  actors.SpecOf(actors.Restart, newReducer),
			combinerKind: actors.SpecOf(actors.StopActor, newReducer),
		},
	}
}

var info = &mesos.FrameworkInfo{Name: new("mapreduce"), FailoverTimeout: new(3600.0), Checkpoint: new(true)}

func main() {
	if err := run(context.Background()); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(ctx context.Context) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	var j job
	options := driver.Options{Info: info, Log: zerolog.New(os.Stderr).Level(zerolog.InfoLevel)}
	flag.StringVar(&options.Master, "master", "", "master address (default: as for the commands of troupe)")
	flag.StringVar(&options.StateDir, "state_dir", "", "folder for the results, with which an interrupted run continues")
	flag.StringVar(&options.Recording.Dir, "trace", "", "folder for a recording of the scheduler and the reducer")
	flag.StringVar(&j.executor, "executor", fmt.Sprintf("%q --map", self), "command that starts the executor on the hosts")
	flag.IntVar(&j.attempts, "attempts", 5, "number of failed tasks for one file after which the run fails")
	isExecutor := flag.Bool("map", false, "run as the executor")
	if flag.Parse(); *isExecutor {
		return driver.RunProgramExecutor(ctx, driver.ExecutorOptions{Work: readFile}, j.program())
	}
	j.inputs = flag.Args()
	if len(j.inputs) == 0 || slices.ContainsFunc(j.inputs, func(input string) bool { return strings.Index(input, ":/") < 1 }) {
		return fmt.Errorf("expected files as HOST:/PATH, got %q", j.inputs)
	}
	summary, err := driver.RunProgram(ctx, options, j.program())
	fmt.Print(summary)
	return err
}
