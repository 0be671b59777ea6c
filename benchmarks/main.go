// Command benchmarks measures the performance that Troupe promises. README.md describes the benchmarks and contains their
// latest results.
//
//	go run ./benchmarks                    # list the benchmarks
//	go run ./benchmarks offers allocation  # run two of them
//	go run ./benchmarks all --write        # run all and update README.md
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/actors/live"
	"github.com/troupe-project/troupe/benchmarks/internal/report"
)

// A benchmark is a group of measurements.
type benchmark struct {
	name, short string
	run         func(context.Context, *environment) []report.Measurement
}

// benchmarks are in the order in which `all` runs them.
var benchmarks = []benchmark{
	{"execute", "troupe execute, and tasks from ACCEPT to their last status", measureExecute},
	{"logs", "a search in 1 GB of the output of tasks, beside grep", measureLogs},
	{"footprint", "start and memory of daemons, memory per running task", measureFootprint},
	{"containers", "isolated containers: start, usage and recovery (root)", measureContainers},
	{"pull", "the first start of a large image, beside tools that download and unpack it (root)", measurePull},
	{"push", "a push and a pull beside docker-registry, and the time from a changed line to the new version (root)", measurePush},
	{"network", "connections between apps, changes of their routes, and the router's memory (root)", measureNetwork},
	{"peers", "everyday operations on containers, compared with Docker Swarm and a former version (root)", measurePeers},
	{"snapshot", "the pause of an app while its volume is copied, and the time of a snapshot next to restic alone (root)", measureSnapshot},
	{"move", "the time and the downtime of moving PostgreSQL to another agent, next to two passes of rsync (root)", measureMove},
	{"actors", "messages between the actors of two processes, beside protoactor's remote", measureActors},
	{"named", "named actors beside protoactor's cluster and pgbench, and the memory of a million", measureNamed},
	{"offers", "offers per second that frameworks receive and decode", measureOffers},
	{"allocation", "one cycle of the allocator over all agents", measureAllocation},
	{"tasks", "tasks per second from offer to acknowledged final status", measureTasks},
	{"state", "the complete state of a large cluster, and the master's responsiveness while it is read", measureState},
	{"reregister", "agents with running tasks return to a restarted master", measureReregister},
	{"failover", "the leading master is killed, with ZooKeeper and with the built-in quorum", measureFailover},
	{"marathon", "Marathon with 10,000 apps, a single app, and a failover", measureMarathon},
	{"platform", "the leader's CPU time and bytes per agent with 1,000 and 5,000 agents that run confined apps", measurePlatform},
	{"fleet", "25 and 100 real hosts: idle cost, deployment, update, failover and the loss of hosts (root)", measureFleet},
	{"batch", "the batch queue beside Slurm, with large arrays, and its preemption (root)", measureBatch},
	{"teams", "the list of apps for users who are limited to some of 1,000 groups", measureTeams},
	{"https", "the built-in proxy beside HAProxy, and a changed route among 1,000 domains", measureHTTPS},
	{"wake", "the first response of a sleeping app, beside the start of its program alone (root)", measureWake},
	{"commands", "everyday commands, routes and pages at two sizes, directly and through SSH", measureCommands},
	{"history", "bytes and memory after 500 deployments of a Compose project", measureHistory},
	{"webui", "the web UI in Chromium: the first page with 10,000 tasks, and a week of history on 25 hosts", measureWebUI},
}

// options are the flags.
type options struct {
	json, write bool
	binary      string
	size
	comparison
}

// comparison has the flags for benchmarks that compare programs.
type comparison struct {
	former string
	rounds int
	peers  peersOptions
	fleet  fleetOptions
	// rows selects among those of commands.
	rows string
	// logs and phaseTimeout are for fleet.
	logs         string
	phaseTimeout time.Duration
}

// size is the size of the measured clusters, and the length of measurements.
type size struct {
	agents, tasks, imageSize, volumeSize int
	// brief shortens what lasts for a fixed time or is repeated.
	brief bool
}

// lasting returns the duration of a measurement.
func (s size) lasting(usual time.Duration) time.Duration {
	if s.brief {
		return max(2*time.Second, usual/10)
	}
	return usual
}

// times returns the number of repetitions of a measurement.
func (s size) times(usual int) int {
	if s.brief {
		return min(usual, 3)
	}
	return usual
}

// standard is the size that the goals refer to.
var standard = size{agents: 10_000, tasks: 100_000, imageSize: 327, volumeSize: 1024}

func main() {
	live.ShrinkRegistries() // for the thousands of nodes of a simulated fleet
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer cancel()
	if err := newCommand().ExecuteContext(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "benchmarks:", err)
		os.Exit(1)
	}
}

func newCommand() *cobra.Command {
	o := &options{}
	root := &cobra.Command{
		Use: "benchmarks [NAME...|all]", Short: "Measure the performance of Troupe", Args: cobra.ArbitraryArgs,
		SilenceErrors: true, SilenceUsage: true,
		RunE: func(command *cobra.Command, names []string) error {
			if len(names) == 0 {
				list(command.OutOrStdout())
				return nil
			}
			return o.run(command.Context(), command.OutOrStdout(), names)
		},
	}
	root.CompletionOptions.DisableDefaultCmd = true
	flags := root.Flags()
	flags.BoolVar(&o.json, "json", false, "print JSON instead of tables")
	flags.BoolVar(&o.write, "write", false, "wait for an idle machine, and update the results in benchmarks/README.md and README.md")
	flags.StringVar(&o.binary, "binary", "", "troupe binary to measure (default: built from this tree)")
	flags.IntVar(&o.agents, "agents", standard.agents, "number of agents in allocation, state and reregister; platform has a tenth and a half of them")
	flags.IntVar(&o.tasks, "tasks", standard.tasks, "number of running tasks in state, reregister, marathon and teams, and of waiting jobs in batch")
	flags.IntVar(&o.imageSize, "image_size", standard.imageSize, "size of the unpacked image in pull and push, in MB")
	flags.IntVar(&o.volumeSize, "volume_size", standard.volumeSize, "size of the tables in move, in MB")
	flags.BoolVar(&o.brief, "brief", false, "shorten offers, tasks, state, failover, platform, fleet, batch and webui, for many runs with --former")
	flags.StringVar(&o.former, "former", "", "troupe binary to compare with, in alternating runs")
	flags.IntVar(&o.rounds, "rounds", 0, "number of alternating runs (default: 10 with --former; in peers, 3 to 9)")
	flags.IntVar(&o.peers.instances, "instances", standardPeers.instances, "number of instances in peers; its other sizes are proportional")
	flags.StringVar(&o.peers.parts, "parts", standardPeers.parts, "parts of peers to run, comma-separated")
	flags.BoolVar(&o.peers.swarm, "swarm", standardPeers.swarm, "include Docker Swarm in peers")
	flags.StringVar(&o.fleet.hosts, "hosts", standardFleet.hosts, "sizes to which the cluster of fleet grows, comma-separated")
	flags.StringVar(&o.fleet.phases, "phases", standardFleet.phases, "phases of fleet to run, comma-separated")
	flags.DurationVar(&o.phaseTimeout, "phase_timeout", 3*time.Minute, "timeout for a deployment, an update or a recovery in fleet")
	flags.StringVar(&o.rows, "rows", "", "regular expression for the rows of commands to run; also prints their requests")
	flags.StringVar(&o.logs, "logs", "", "folder for the journals of the hosts of fleet")
	root.AddCommand(newPlayCommand())
	return root
}

func list(out io.Writer) {
	for _, b := range benchmarks {
		fmt.Fprintf(out, "%-12s%s\n", b.name, b.short)
	}
}

// isAlternated reports whether --former repeats a benchmark with each binary. The others run the former version themselves.
func isAlternated(name string) bool { return name != "peers" && name != "fleet" }

func (o *options) validate(names []string) error {
	switch {
	case o.rounds < 0:
		return fmt.Errorf("flag --rounds: expected a positive number, got %d", o.rounds)
	case o.write && (o.binary != "" || o.size != standard || o.rounds != 0 || o.peers != standardPeers || o.fleet != standardFleet):
		return fmt.Errorf("--write can't be used with --binary, or with flags that change the size of a benchmark")
	case o.write && o.rows != "":
		return fmt.Errorf("--write and --rows can't be used together")
	case o.write && o.former != "" && slices.ContainsFunc(names, isAlternated):
		return fmt.Errorf("--write can be used with --former only for peers and fleet")
	case o.former != "":
		if _, err := os.Stat(o.former); err != nil {
			return fmt.Errorf("flag --former: %w", err)
		}
	}
	return nil
}

func (o *options) run(ctx context.Context, out io.Writer, names []string) error {
	chosen := benchmarks
	if !slices.Equal(names, []string{"all"}) {
		chosen = nil
		for _, name := range names {
			i := slices.IndexFunc(benchmarks, func(b benchmark) bool { return b.name == name })
			if i < 0 {
				return fmt.Errorf("unknown benchmark %q; run without arguments for a list", name)
			}
			chosen = append(chosen, benchmarks[i])
		}
	}
	if err := o.validate(names); err != nil {
		return err
	}
	e, err := newEnvironment(ctx, o.binary, o.size)
	if err != nil {
		return err
	}
	defer e.close()
	e.comparison = o.comparison
	var runs []report.Run
	var failed []string
	conditions := report.ReadConditions() // before --write changes the work tree
	for _, b := range chosen {
		if o.write {
			if err := catch(func() { check(awaitIdleMachine(ctx)) }); err != nil {
				return fmt.Errorf("%s: %w", b.name, err)
			}
		}
		run, began := report.Run{Benchmark: b.name, Conditions: conditions}, time.Now()
		if o.former != "" && isAlternated(b.name) {
			b.run = func(ctx context.Context, e *environment) []report.Measurement { return e.compareVersions(ctx, b.name) }
		}
		err := catch(func() { run.Measurements = b.run(ctx, e) })
		if e.stopAll(); ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil { // All of them take an hour, so the others continue.
			fmt.Fprintf(os.Stderr, "%s: %v\n", b.name, err)
			failed = append(failed, b.name)
			continue
		}
		run.Seconds = time.Since(began).Seconds()
		runs = append(runs, run)
		if !o.json {
			run.Print(out)
		}
		if o.write {
			if err := report.Write(resultsPage, run); err != nil {
				return err
			}
			if err := writeSummary(); err != nil {
				return err
			}
		}
	}
	if failed != nil {
		return fmt.Errorf("failed to run %s", strings.Join(failed, ", "))
	}
	if !o.json {
		return nil
	}
	encoder := json.NewEncoder(out)
	encoder.SetIndent("", "  ")
	return encoder.Encode(runs)
}
