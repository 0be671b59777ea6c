// Command parameters is a parameter server. It fits a linear model with one worker on each of several hosts.
//
//	parameters --state_dir=DIR
//
// In each round, the server sends the model directly to the workers, and adds up the gradients of all shards of the data. The result is
// the same whichever hosts fail. docs/frameworks/nodes.md explains it.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/troupe-project/troupe/actors/executor/custom"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/sdk"
	"github.com/troupe-project/troupe/cmd/driver"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// job is the configuration of a run.
type job struct {
	rounds, workers int
	// image and command start a worker. Without an image, it runs on the host.
	image, command string
	// delay is the time that a worker takes for a shard. The example's own data would take almost none.
	delay time.Duration
}

func (j job) program() sdk.Program {
	return sdk.Program{
		Scheduler: func() framework.Scheduler { return &server{job: j, model: initialModel()} },
		Executor:  func() custom.Executor { return &worker{delay: j.delay} },
	}
}

var info = &mesos.FrameworkInfo{Name: new("parameters"), FailoverTimeout: new(3600.0), Checkpoint: new(true)}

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
	options := driver.Options{Info: info}
	flag.IntVar(&j.rounds, "rounds", 200, "number of rounds")
	flag.IntVar(&j.workers, "workers", 3, "maximum number of workers, each on its own host")
	flag.DurationVar(&j.delay, "delay", 20*time.Millisecond, "time that a worker takes for a shard")
	flag.StringVar(&j.image, "image", os.Getenv("TROUPE_FRAMEWORK_IMAGE"), "image with this program at the same path, for the workers")
	flag.StringVar(&options.StateDir, "state_dir", "", "folder for the model, with which an interrupted run continues")
	flag.StringVar(&options.Recording.Dir, "trace", "", "folder for a recording; a worker's is in the same folder of its host, below its ID")
	isWorker := flag.Bool("worker", false, "run as the executor")
	flag.Parse()
	recordings := options.Recording.Dir
	if *isWorker {
		var options driver.ExecutorOptions
		if recordings != "" {
			options.Recording.Dir = filepath.Join(recordings, os.Getenv("MESOS_EXECUTOR_ID"))
		}
		return driver.RunProgramExecutor(ctx, options, j.program())
	}
	if recordings != "" {
		options.Recording.Dir = filepath.Join(recordings, "server")
	}
	j.command = fmt.Sprintf("exec %q --worker --delay=%v --trace=%q", self, j.delay, recordings)
	result, err := driver.RunProgram(ctx, options, j.program())
	fmt.Println(result)
	return err
}
