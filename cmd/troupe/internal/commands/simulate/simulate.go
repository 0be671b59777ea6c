// Package simulate contains the command `troupe simulate`.
package simulate

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/actors/simulation/cluster"
	"github.com/troupe-project/troupe/actors/simulation/scenarios"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/memory"
)

// simulateFlags configure the simulated clusters.
type simulateFlags struct {
	set                         *flags.Set
	masters, agents, frameworks *uint
	hours                       *float64
	calm, pause                 *time.Duration
	seed                        *uint64
	seeds, workers              *uint
	faults, trace               *string
	twice, encode               *bool
	quorum, network             *bool
	// selected contains the flag of each scenario, by name.
	selected map[string]*bool
}

func NewCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "simulate",
		Short: "Simulate clusters with faults on a virtual clock",
		Long: `Simulate masters, agents and frameworks on a virtual clock, inject faults, and check that the cluster keeps its guarantees. Runs are
deterministic: the same seed gives the same run.

Faults are injected for --hours. The cluster must then recover within --calm. The first seed that fails stops the command with exit
status 1, the reason, and a recording of the run (see "troupe trace").`,
		Args: cli.NoArguments,
	}
	set := flags.On(command.Flags())
	f := &simulateFlags{
		set:        set,
		masters:    set.Uint("masters", 3, "number of masters"),
		agents:     set.Uint("agents", 20, "number of agents"),
		frameworks: set.Uint("frameworks", 5, "number of frameworks"),
		quorum:     set.Bool("quorum", false, "use masters with a built-in quorum (--masters) instead of a service such as ZooKeeper"),
		hours:      set.Float64("hours", 0.5, "duration of fault injection, in hours of virtual time"),
		calm:       set.Duration("calm", cluster.DefaultCalm, "time after the last fault within which the cluster must recover"),
		pause:      set.Duration("pause", cluster.DefaultPause, "average time between faults"),
		seed:       set.Uint64("seed", 0, "seed of the random numbers; 0: choose one"),
		seeds:      set.Uint("seeds", 1, "number of seeds to run, beginning with --seed"),
		workers:    set.Uint("workers", uint(runtime.GOMAXPROCS(0)), "number of seeds to run in parallel"),
		faults:     set.Text("faults", "all", "faults to inject: all, none or a comma-separated list; all,panic adds panics of actors"),
		trace:      set.Text("trace", "", "directory for recordings of all runs (default: only failed runs, in the temporary directory)"),
		twice:      set.Bool("twice", false, "run each seed twice, and fail if the runs differ"),
		encode:     set.Bool("encode", false, "encode messages between nodes, to detect changes after they were sent"),
	}
	endSection := set.Section("Workloads")
	f.network = set.Bool("network", false, "put the apps of --marathon on the network troupe, and check the routers")
	f.selected = map[string]*bool{}
	for _, s := range scenarios.All(newProblemLister) {
		if s.Exclusive {
			s.Usage += "; requires --frameworks=0"
		}
		f.selected[s.Name] = set.Bool(s.Name, false, s.Usage)
	}
	endSection()
	command.RunE = func(command *cobra.Command, _ []string) error {
		options, err := f.options()
		if err != nil {
			return cli.UsageError{Err: err}
		}
		return f.run(command, options)
	}
	return command
}

// options validates the flags.
func (f *simulateFlags) options() (cluster.Options, error) {
	options := cluster.Options{
		Masters: int(*f.masters), Agents: int(*f.agents), Frameworks: int(*f.frameworks),
		Storm: time.Duration(*f.hours * float64(time.Hour)), Calm: *f.calm, Pause: *f.pause, Encode: *f.encode,
		Quorum: *f.quorum, Network: *f.network,
		Scenarios: slices.DeleteFunc(scenarios.All(newProblemLister), func(s scenarios.Spec) bool { return !*f.selected[s.Name] }),
	}
	if hours := *f.hours; math.IsNaN(hours) || math.Abs(hours) > math.MaxInt64/float64(time.Hour) {
		return options, fmt.Errorf("flag --hours=%g: value is too large", hours)
	}
	var err error
	if options.Faults, err = cluster.ParseFaults(*f.faults); err != nil {
		return options, fmt.Errorf("flag --faults=%s: %w", *f.faults, err)
	}
	if options.Faults&cluster.AllFaults == cluster.AllFaults {
		options.Faults = options.Faults.Possible(options)
	}
	switch {
	case options.Network && !options.HasScenario(scenarios.Marathon.Name):
		return options, errors.New("flag --network requires --marathon")
	case *f.seeds == 0:
		return options, errors.New("flag --seeds=0: must be greater than zero")
	case *f.seed+uint64(*f.seeds)-1 < *f.seed:
		return options, fmt.Errorf("flags --seed=%d and --seeds=%d exceed the largest seed, %d", *f.seed, *f.seeds, uint64(math.MaxUint64))
	case *f.workers == 0:
		return options, errors.New("flag --workers=0: must be greater than zero")
	case *f.twice && *f.trace != "":
		return options, errors.New("flags --twice and --trace can't be used together")
	case *f.pause == 0:
		return options, fmt.Errorf("flag --pause=%v: must be greater than zero", *f.pause)
	}
	return options, options.Validate()
}

// run runs all seeds until the first failure.
func (f *simulateFlags) run(command *cobra.Command, options cluster.Options) error {
	first := *f.seed
	if first == 0 {
		first = rand.Uint64N(1<<40) + 1 // small enough to type
	}
	debug.SetGCPercent(cluster.GarbagePercent)
	memory.GrowInHugePages()
	ctx, cancel := context.WithCancel(command.Context())
	defer cancel()
	runs := *f.seeds
	if *f.twice {
		runs *= 2
	}
	tally := newTally(command.ErrOrStderr(), runs)
	var (
		running sync.WaitGroup
		next    = make(chan uint64)
		once    sync.Once
		failed  error
	)
	for range min(*f.workers, *f.seeds) {
		running.Go(func() {
			for seed := range next {
				of := options
				of.Seed = seed
				if err := f.runSeed(ctx, of, tally); err != nil {
					once.Do(func() { failed = err })
					cancel()
				}
			}
		})
	}
	for i := range *f.seeds {
		select {
		case next <- first + uint64(i):
		case <-ctx.Done():
		}
	}
	close(next)
	running.Wait()
	tally.end()
	if failure, ok := errors.AsType[*failedRun](failed); ok {
		failure.explain(command.ErrOrStderr(), f)
		return cli.ExitStatus(1)
	}
	if failed != nil {
		return failed
	}
	if err := command.Context().Err(); err != nil {
		return context.Cause(command.Context())
	}
	_, err := fmt.Fprintln(command.OutOrStdout(), tally)
	return err
}
