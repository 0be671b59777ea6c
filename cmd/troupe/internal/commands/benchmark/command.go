// Package benchmark contains the command `troupe benchmark`. It runs a master and the simulated agents of the project's
// benchmarks in this process, and measures a framework by the messages of the master's actor. The framework therefore needs no
// changes, and can use any protocol.
package benchmark

import (
	"errors"
	"fmt"
	"os/exec"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
)

// maxAgents is limited by the ports for connections to one address.
const maxAgents = 20_000

// NewCommand returns the command with its subcommands.
func NewCommand() *cobra.Command {
	command := &cobra.Command{Use: "benchmark", Short: "Measure a framework on a simulated cluster"}
	command.AddCommand(newOffersCommand())
	return command
}

func newOffersCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "offers [flags] [-- PROGRAM [ARGUMENT…]]",
		Short: "Measure how fast a framework handles offers",
		Long: `Start a temporary master with simulated agents, and run a framework with the master's address in MESOS_MASTER. Print offers and
launches per second, and the framework's response times. Without a program, a built-in framework declines all offers.

The measurement begins when the framework subscribes. It ends after --duration, or when the program exits with status 0. Tasks run no
processes. The program's output goes to standard error.`,
		Example: "  troupe benchmark offers --agents=5000 -- ./my-framework",
		Args: func(command *cobra.Command, args []string) error {
			if len(args) > 0 && command.ArgsLenAtDash() != 0 {
				return cli.UsageError{Err: fmt.Errorf("unexpected argument %q: put -- before the program to run", args[0])}
			}
			return nil
		},
	}
	set := flags.On(command.Flags())
	agents := set.Uint("agents", 1000, "number of simulated agents")
	duration := set.Duration("duration", 10*time.Second, "duration of the measurement")
	taskDuration := set.Duration("task_duration", 0, "time after which each task finishes")
	timeout := set.Duration("subscribe_timeout", 30*time.Second, "time within which the framework must subscribe")
	output := set.StringP("output", "o", "text", "output format: text or json")
	command.RunE = func(command *cobra.Command, args []string) error {
		b := offersBenchmark{
			agents: int(min(*agents, maxAgents+1)), duration: *duration, taskDuration: *taskDuration, subscribeTimeout: *timeout,
			program: args, output: command.ErrOrStderr(),
		}
		if err := errors.Join(b.validate(), set.OneOf("output", "text", "json")); err != nil {
			return cli.UsageError{Err: err}
		}
		if len(args) > 0 { // before the agents start, which takes seconds
			if _, err := exec.LookPath(args[0]); err != nil {
				return fmt.Errorf("can't run %s: %w", args[0], errors.Unwrap(err))
			}
		}
		ctx, stop := signal.NotifyContext(command.Context(), syscall.SIGHUP) // The program has its own session, so it doesn't receive the terminal's SIGHUP.
		defer stop()
		measured, err := b.run(ctx)
		if ctx.Err() != nil {
			return errors.New("interrupted before the end of the measurement")
		}
		if err != nil {
			return err
		}
		if *output == "json" {
			return measured.printJSON(command.OutOrStdout())
		}
		return measured.print(command.OutOrStdout())
	}
	return command
}

func (b offersBenchmark) validate() error {
	switch {
	case b.agents < 1 || b.agents > maxAgents:
		return fmt.Errorf("flag --agents: expected 1 to %d", maxAgents)
	case b.duration <= 0:
		return errors.New("flag --duration: expected a positive duration, such as 10s")
	case b.subscribeTimeout <= 0:
		return errors.New("flag --subscribe_timeout: expected a positive duration, such as 30s")
	}
	return nil
}
