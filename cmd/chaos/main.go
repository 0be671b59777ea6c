package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cluster/zookeeper/zkserver"
	"github.com/troupe-project/troupe/cmd/chaos/internal/ledger"
	"github.com/troupe-project/troupe/cmd/chaos/internal/world"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

func main() {
	if text := os.Getenv(asFramework); text != "" {
		os.Exit(runFramework(text))
	}
	if missing := missing(); missing != "" {
		fmt.Fprintf(os.Stderr, "chaos: missing requirement: %s\n", missing)
		os.Exit(1)
	}
	os.Exit(world.Enter(run))
}

// missing returns a requirement of the cluster that this machine lacks; empty if there is none.
func missing() string { return cmp.Or(world.Missing(), zkserver.Missing()) }

// run executes the command line inside the world.
func run() int {
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer cancel()
	o := &options{}
	command := &cobra.Command{
		Use: "chaos", Short: "Inject random faults into a cluster and check that it recovers", Args: cobra.NoArgs,
		SilenceErrors: true, SilenceUsage: true,
		RunE: func(command *cobra.Command, _ []string) error { return o.run(command.Context(), command.OutOrStdout()) },
	}
	flags := command.Flags()
	flags.DurationVar(&o.duration, "duration", 30*time.Minute, "duration of fault injection")
	flags.Uint64Var(&o.seed, "seed", 0, "seed of the random faults; 0: choose one")
	flags.StringSliceVar(&o.only, "only", nil, "inject only these faults, repeatedly")
	flags.BoolVar(&o.clock, "clock", false, "also set the clock of this machine an hour forward and back")
	flags.BoolVar(&o.chronos, "chronos", false, "use three instances of Chronos as frameworks, and check that each job runs exactly once whenever it is due")
	flags.DurationVar(&o.patience, "patience", convergence, "maximum recovery time after faults; increase it on a busy machine")
	flags.BoolVar(&o.quorum, "quorum", false, "use masters with a built-in quorum instead of ZooKeeper")
	flags.BoolVar(&o.keep, "keep", false, "keep logs and recordings even if no fault is found")
	if err := command.ExecuteContext(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "chaos:", err)
		return 1
	}
	return 0
}

// options contains the values of the flags.
type options struct {
	duration time.Duration
	seed     uint64
	only     []string
	clock    bool
	chronos  bool
	quorum   bool
	keep     bool
	patience time.Duration
}

// errBroken is the error of a run in which a check failed.
var errBroken = errors.New("the cluster violated its guarantees")

func (o *options) run(ctx context.Context, out io.Writer) error {
	list := slices.Concat(faults, zooKeeperFaults)
	if o.quorum {
		list = slices.Concat(faults, quorumFaults)
	}
	if o.clock {
		list = append(list, clockFaults...)
	}
	if len(o.only) > 0 {
		list = nil
		for _, name := range o.only {
			f, err := faultNamed(name)
			if err != nil {
				return err
			}
			list = append(list, f)
		}
	}
	o.seed = cmp.Or(o.seed, rand.Uint64N(1_000_000)+1)
	dir, err := os.MkdirTemp("", "troupe-chaos-")
	if err != nil {
		return err
	}
	binary, err := processtest.Build(ctx, dir, "cmd/troupe")
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "seed %d, logs and recordings in %s\n", o.seed, dir)
	c, err := startCluster(ctx, dir, binary, o.chronos, o.quorum, o.patience)
	if err != nil {
		return err
	}
	defer c.stop()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	t, err := begin(ctx, c, o.seed, out)
	if err != nil {
		return err
	}
	wrong := t.breakAtRandom(ctx, list, o.duration)
	t.report()
	c.stop()
	if wrong != nil && ctx.Err() == nil {
		c.keep()
		return fmt.Errorf("%w: %w\nseed %d; logs and recordings are kept in %s", errBroken, wrong, o.seed, dir)
	}
	if o.keep {
		c.keep()
		return nil
	}
	return c.remove()
}

// breakAtRandom injects random faults until the time is over or a check fails. One round in three has two simultaneous
// faults.
func (t *trials) breakAtRandom(ctx context.Context, list []fault, during time.Duration) error {
	began := time.Now()
	for n := 1; time.Since(began) < during && ctx.Err() == nil; n++ {
		struck := []fault{list[t.dice.IntN(len(list))]}
		if len(list) > 1 && t.dice.IntN(3) == 0 {
			struck = append(struck, list[t.dice.IntN(len(list))])
		}
		name := ""
		for _, f := range struck {
			name += " " + f.name
		}
		fmt.Fprintf(t.out, "%s %d%s\n", time.Since(began).Round(time.Second), n, name)
		took, err := t.try(ctx, struck...)
		if err != nil {
			return fmt.Errorf("after%s: %w", name, err)
		}
		fmt.Fprintf(t.out, "    recovered after %v; %s so far\n", took.Round(10*time.Millisecond), t.work())
	}
	if t.chronos == nil {
		return nil
	}
	// Then all jobs that are due now must have run: recovery, epsilon and the duration of a run.
	sleep.For(ctx, t.chronos.history.Recovery+30*time.Second+20*time.Second)
	return t.verdict(ledger.Now())
}

// work describes how much work the frameworks have done.
func (t *trials) work() string {
	if t.chronos != nil {
		return t.chronos.work()
	}
	return fmt.Sprintf("%d tasks", len(t.book.Tasks()))
}

// report prints the injected faults and the result of each check.
func (t *trials) report() {
	fmt.Fprintf(t.out, "faults: %s\n%s\n", t.tally(), t.work())
	for _, c := range t.checks(ledger.Now().Add(-t.patience)) {
		verdict := "ok"
		if len(c.wrong) > 0 {
			verdict = fmt.Sprintf("%d violations", len(c.wrong))
		}
		fmt.Fprintf(t.out, "%s: %s\n", c.rule, verdict)
	}
}
