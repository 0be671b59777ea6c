package simulate

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/mattn/go-isatty"

	"github.com/troupe-project/troupe/actors/simulation"
	"github.com/troupe-project/troupe/actors/simulation/cluster"
	"github.com/troupe-project/troupe/actors/simulation/scenarios"
	"github.com/troupe-project/troupe/actors/trace"
)

// failedRun is a seed that caused a failure.
type failedRun struct {
	options cluster.Options
	elapsed time.Duration
	at      time.Time // in simulated time
	cause   error
	trace   string // path of the recording; empty if there is none
	noTrace error  // why there is no recording
}

func (f *failedRun) Error() string {
	return fmt.Sprintf("seed %d fails after %v: %v", f.options.Seed, f.elapsed, f.cause)
}

// runSeed runs a seed, once or twice. After a failure, it runs the seed again to record it, unless it was already
// recorded.
func (f *simulateFlags) runSeed(ctx context.Context, options cluster.Options, tally *tally) error {
	if *f.trace != "" {
		path, err := f.record(ctx, options, tally)
		return withTrace(err, path, nil)
	}
	if !*f.twice {
		err := runCluster(ctx, options, nil, tally)
		return f.recordFailure(ctx, err)
	}
	first, second := sha256.New(), sha256.New()
	err := runCluster(ctx, options, first, tally)
	if err == nil {
		err = runCluster(ctx, options, second, tally)
	}
	if err == nil && !bytes.Equal(first.Sum(nil), second.Sum(nil)) {
		return &failedRun{options: options, cause: errors.New("two runs with the same seed differ")}
	}
	return f.recordFailure(ctx, err)
}

// recordFailure records another run of a failed seed.
func (f *simulateFlags) recordFailure(ctx context.Context, err error) error {
	var failure *failedRun
	if !errors.As(err, &failure) {
		return err
	}
	path, again := f.record(ctx, failure.options, nil)
	var repeated *failedRun
	if !errors.As(again, &repeated) {
		return withTrace(err, "", fmt.Errorf("repeated run for the recording did not fail: %w", again))
	}
	return withTrace(err, path, nil)
}

func withTrace(err error, path string, noTrace error) error {
	if failure, ok := errors.AsType[*failedRun](err); ok {
		failure.trace, failure.noTrace = path, noTrace
	}
	return err
}

// record runs a seed and writes a recording to a file.
func (f *simulateFlags) record(ctx context.Context, options cluster.Options, tally *tally) (path string, err error) {
	dir := cmp.Or(*f.trace, filepath.Join(os.TempDir(), "troupe-simulations"))
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", fmt.Errorf("record the run: %w", err)
	}
	path = filepath.Join(dir, fmt.Sprintf("seed-%d.trace", options.Seed))
	file, err := os.Create(path)
	if err != nil {
		return "", fmt.Errorf("record the run: %w", err)
	}
	err = runCluster(ctx, options, file, tally)
	if closeErr := file.Close(); err == nil && closeErr != nil {
		err = fmt.Errorf("record the run: %w", closeErr)
	}
	return path, err
}

// runCluster simulates one cluster with all checkers. If out is not nil, it receives a recording.
func runCluster(ctx context.Context, options cluster.Options, out io.Writer, tally *tally) (err error) {
	options.Recorders = scenarios.Recorders(options.Scenarios)
	if out != nil {
		// The name and the time are the same for every run of a seed.
		seed := strconv.FormatUint(options.Seed, 10)
		writer, err := trace.NewWriter(out, trace.Options{
			Build: "simulation", Node: "simulation", Recording: "seed-" + seed, Started: simulation.DefaultStart, Flags: map[string]string{"seed": seed},
		})
		if err != nil {
			return err
		}
		options.Recorders = append(options.Recorders, writer)
		defer func() { err = cmp.Or(err, writer.Close()) }()
	}
	c, err := cluster.New(options)
	if err != nil {
		return err
	}
	progress := tally.begin()
	err = c.Run(ctx, progress)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if err != nil {
		return &failedRun{options: options, elapsed: c.World.Elapsed(), at: c.World.Now(), cause: err}
	}
	tally.finish(c)
	return nil
}

// explain prints the failure, and how to examine it.
func (f *failedRun) explain(out io.Writer, flags *simulateFlags) {
	fmt.Fprintln(out, f.Error())
	if panicked, ok := errors.AsType[*simulation.PanicError](f.cause); ok {
		fmt.Fprintf(out, "%s\n", panicked.Stack)
	}
	switch {
	case f.trace != "":
		const before = 5 * time.Second
		fmt.Fprintf(out, "The run was recorded. To show its end:\n  troupe trace show --from=%s %s\n",
			f.at.Add(-before).Format(time.RFC3339), f.trace)
	case f.noTrace != nil:
		fmt.Fprintln(out, f.noTrace)
	}
	fmt.Fprintf(out, "To repeat it:\n  %s\n", flags.command(f.options))
}

// command returns the command line for the same run.
func (f *simulateFlags) command(o cluster.Options) string {
	line := fmt.Sprintf("troupe simulate --seed=%d --masters=%d --agents=%d --frameworks=%d --hours=%g --faults=%s",
		o.Seed, o.Masters, o.Agents, o.Frameworks, o.Storm.Hours(), o.Faults)
	for _, name := range []string{"calm", "pause"} {
		if flag := f.set.Lookup(name); flag.Changed {
			line += " --" + name + "=" + flag.Value.String()
		}
	}
	for _, s := range o.Scenarios {
		line += " --" + s.Name
	}
	for _, name := range []string{"quorum", "network", "twice", "encode"} {
		if f.set.Lookup(name).Value.String() == "true" {
			line += " --" + name
		}
	}
	return line
}

// tally adds up the results of all runs, and prints the progress: in a status line on a terminal, otherwise as regular
// messages.
type tally struct {
	out         io.Writer
	terminal    bool
	begun, said time.Time

	mu       sync.Mutex
	runs     uint
	finished uint
	virtual  time.Duration
	events   uint64
	faults   uint64
	sorts    map[cluster.Fault]uint64
}

func newTally(out io.Writer, runs uint) *tally {
	t := &tally{out: out, runs: runs, begun: time.Now(), sorts: map[cluster.Fault]uint64{}}
	t.said = t.begun
	if file, ok := out.(*os.File); ok {
		t.terminal = isatty.IsTerminal(file.Fd())
	}
	return t
}

// Intervals between progress messages, on a terminal and otherwise.
const (
	tallyInterval = 200 * time.Millisecond
	linesInterval = 5 * time.Second
)

// begin returns a function to which a run reports its progress. A nil tally ignores it.
func (t *tally) begin() func(cluster.Progress) {
	if t == nil {
		return nil
	}
	var last cluster.Progress
	return func(p cluster.Progress) {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.virtual += p.Elapsed - last.Elapsed
		t.events += p.Events - last.Events
		t.faults += p.Faults - last.Faults
		last = p
		interval := linesInterval
		if t.terminal {
			interval = tallyInterval
		}
		if time.Since(t.said) > interval {
			t.said = time.Now()
			t.say(p)
		}
	}
}

// say prints the progress. The caller must hold the lock.
func (t *tally) say(p cluster.Progress) {
	line := fmt.Sprintf("%v of %v", p.Elapsed.Round(time.Second), p.Total)
	if t.runs > 1 {
		line = fmt.Sprintf("%d of %d runs, %v", t.finished, t.runs, t.virtual.Round(time.Second))
	}
	line = fmt.Sprintf("%s, %s× real time, %d events, %d faults", line, t.speed(), t.events, t.faults)
	if t.terminal {
		fmt.Fprintf(t.out, "\r%s\x1b[K", line)
		return
	}
	fmt.Fprintln(t.out, line)
}

func (t *tally) speed() string {
	return fmt.Sprintf("%.0f", t.virtual.Seconds()/time.Since(t.begun).Seconds())
}

// finish adds a finished run.
func (t *tally) finish(c *cluster.Cluster) {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.finished++
	for _, count := range c.Faults() {
		t.sorts[count.Fault] += count.N
	}
}

// end removes the status line.
func (t *tally) end() {
	if t.terminal {
		fmt.Fprint(t.out, "\r\x1b[K")
	}
}

// String summarizes successful runs.
func (t *tally) String() string {
	var sorts []string
	for f := range cluster.Fault(32) {
		if n := t.sorts[f]; n > 0 {
			sorts = append(sorts, fmt.Sprintf("%s %d", f, n))
		}
	}
	faults := fmt.Sprintf("%d faults", t.faults)
	if len(sorts) > 0 {
		faults += " (" + strings.Join(sorts, ", ") + ")"
	}
	return fmt.Sprintf("%d runs, %v of virtual time at %s× real time, %d events, %s: no failures",
		t.finished, t.virtual.Round(time.Second), t.speed(), t.events, faults)
}
