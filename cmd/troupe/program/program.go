// Package program contains the complete command troupe. A custom program that imports it and calls Main is troupe with
// additional extensions: authenticators, authorizers, secret resolvers, hooks and container loggers. docs/frameworks/extending.md
// contains an example.
package program

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/interrupt"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/commands/alert"
	"github.com/troupe-project/troupe/cmd/troupe/internal/commands/app"
	"github.com/troupe-project/troupe/cmd/troupe/internal/commands/apply"
	"github.com/troupe-project/troupe/cmd/troupe/internal/commands/batch"
	"github.com/troupe-project/troupe/cmd/troupe/internal/commands/grants"
	"github.com/troupe-project/troupe/cmd/troupe/internal/commands/hosts"
	"github.com/troupe-project/troupe/cmd/troupe/internal/commands/image"
	"github.com/troupe-project/troupe/cmd/troupe/internal/commands/job"
	"github.com/troupe-project/troupe/cmd/troupe/internal/commands/observe"
	"github.com/troupe-project/troupe/cmd/troupe/internal/commands/operator"
	"github.com/troupe-project/troupe/cmd/troupe/internal/commands/secret"
	"github.com/troupe-project/troupe/cmd/troupe/internal/commands/simulate"
	"github.com/troupe-project/troupe/cmd/troupe/internal/commands/slurm"
	"github.com/troupe-project/troupe/cmd/troupe/internal/commands/snapshot"
	"github.com/troupe-project/troupe/cmd/troupe/internal/commands/tasks"
	"github.com/troupe-project/troupe/cmd/troupe/internal/commands/trace"
	"github.com/troupe-project/troupe/cmd/troupe/internal/commands/volume"
)

// Main runs the command line of this process, and exits.
func Main() { os.Exit(run(os.Args)) }

// run runs a command line and returns the exit status.
func run(args []string) int {
	ctx, cancel := context.WithCancel(prepareSystem(interrupt.Context()))
	defer cancel()
	context.AfterFunc(interrupt.Context(), endReader)
	target.Commands = sync.OnceValue(advisedCommands)
	line := arguments(args)
	root := newRootCommand(line)
	root.SetArgs(line)
	command, err := root.ExecuteContextC(ctx)
	if err == nil {
		return 0
	}
	if errors.As(err, new(cli.ExitStatus)) {
		return cli.StatusOf(err)
	}
	if errors.As(err, new(cli.UsageError)) {
		err = fmt.Errorf("%s (see `%s --help`)", strings.ReplaceAll(err.Error(), "\n", "; "), command.CommandPath())
	}
	fmt.Fprintf(os.Stderr, "%s: %s\n", command.CommandPath(), target.Advise(err.Error()))
	return cli.StatusOf(err)
}

// endReader exits if an interrupted command that only reads is still busy, for example with a large table or a full pipe.
func endReader() {
	const cleanupTime = 2 * time.Second // to restore the terminal, and remove incomplete files
	if time.Sleep(cleanupTime); target.OnlyReads.Load() {
		os.Exit(1)
	}
}

// simplifyError removes the name of Go's parsing function from an error.
func simplifyError(err error) error {
	var number *strconv.NumError
	if !errors.As(err, &number) {
		return err
	}
	return errors.New(strings.Replace(err.Error(), number.Error(), number.Err.Error(), 1))
}

// services are the commands that run permanently.
var services = []string{"master", "agent", "slave", "marathon", "chronos", "batch-queue", "dns", "lb"}

// newRootCommand returns the root command with the command selected by the command line, or with all commands and flags
// if it is nil.
func newRootCommand(line []string) *cobra.Command {
	root := &cobra.Command{
		Use:           "troupe",
		Short:         "Cluster manager, compatible with Apache Mesos",
		Long:          "Troupe runs your apps, databases and jobs on a cluster of servers. It is compatible with Apache Mesos.",
		SilenceErrors: true,
		SilenceUsage:  true,
	}
	version := root.Flags().Bool("version", false, "print the version and exit")
	root.RunE = func(command *cobra.Command, _ []string) error {
		switch {
		case *version && filepath.Base(os.Args[0]) == "mesos":
			return cli.PrintMesosVersion(command)
		case *version:
			return cli.PrintVersion(command)
		}
		return command.Help()
	}
	root.PersistentPreRunE = prepareContext
	root.SetUsageFunc(printUsage)
	root.SetHelpFunc(printHelp)
	root.SetFlagErrorFunc(func(command *cobra.Command, err error) error {
		if command.HasSubCommands() {
			// If the command's name is mistyped, the flags belong to the intended command.
			if unknown := unknownCommand(command, command.Flags().Args()); unknown != nil {
				return unknown
			}
		}
		return cli.UsageError{Err: listUnknownFlags(command, os.Args[1:], simplifyError(err))}
	})
	root.AddCommand(newVersionCommand())
	root.SetHelpCommand(newHelpCommand())
	daemons := func() []*cobra.Command { return daemonCommands(line) }
	families := []func() []*cobra.Command{tasks.Commands, clusterCommands, appCommands, daemons, authorCommands}
	if len(line) > 0 && slices.Contains(services, line[0]) { // A daemon would keep the other commands in its memory, about 1 MB.
		families = []func() []*cobra.Command{daemons}
	}
	for _, family := range families {
		if named, _, _ := root.Find(line); named != root {
			break // The others can't run, and creating them takes a fifteenth of the start time.
		}
		root.AddCommand(family()...)
	}
	root.AddCommand(newManCommand())
	requireSubcommand(root)
	return root
}

func clusterCommands() []*cobra.Command {
	snapshots := snapshot.NewCommand(snapshot.DataKeys{Read: secret.DataKey, MarkExported: secret.MarkExported})
	host := hosts.NewCommand(func() []*cobra.Command { return append(operator.Commands(), volume.NewCommand()) })
	return slices.Concat(operator.Commands(), grants.Commands(), []*cobra.Command{host, alert.NewCommand(), snapshots, newMigrateCommand()})
}

func appCommands() []*cobra.Command {
	single := []*cobra.Command{volume.NewCommand(), batch.NewCommand(slurm.Commands(tasks.Commands)...)}
	return slices.Concat(apply.Commands(), app.Commands(), job.Commands(), image.Commands(), secret.Commands(), single)
}

func authorCommands() []*cobra.Command {
	recordings := trace.NewCommand()
	recordings.AddCommand(observe.NewRecordCommand())
	return []*cobra.Command{observe.NewActorsCommand(), recordings, simulate.NewCommand(), newBenchmarkCommand()}
}

// requireSubcommand rejects other arguments for commands that have subcommands.
func requireSubcommand(parent *cobra.Command) {
	if !parent.HasSubCommands() {
		return
	}
	parent.Args = unknownCommand
	if parent.RunE == nil { // Otherwise its arguments would not be checked.
		parent.RunE = func(command *cobra.Command, _ []string) error { return command.Help() }
	}
	for _, command := range parent.Commands() {
		requireSubcommand(command)
	}
}

// unknownCommand returns an error for an unknown subcommand.
func unknownCommand(parent *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	if foreign := foreignCommand(args[0]); foreign != nil && !parent.HasParent() {
		return foreign
	}
	var names []string
	for _, command := range parent.Commands() {
		names = append(append(names, command.Name()), command.Aliases...)
	}
	return cli.UsageError{Err: fmt.Errorf("unknown command %q%s", args[0], cli.DidYouMean(args[0], names))}
}

// listUnknownFlags extends an error about an unknown flag to all unknown flags, with suggestions, since pflag stops at
// the first one.
func listUnknownFlags(command *cobra.Command, args []string, err error) error {
	var unknown *pflag.NotExistError
	if !errors.As(err, &unknown) {
		return err
	}
	all := []error{suggestFlag(command, err, unknown.GetSpecifiedName())}
	for i := 0; i < len(args) && args[i] != "--"; i++ {
		name, isFlag := strings.CutPrefix(args[i], "--")
		name, _, hasValue := strings.Cut(name, "=")
		if !isFlag {
			continue
		}
		switch flag := command.Flags().Lookup(name); {
		case flag != nil && flag.NoOptDefVal == "" && !hasValue:
			i++ // skip its value
		case flag == nil && name != unknown.GetSpecifiedName():
			all = append(all, suggestFlag(command, fmt.Errorf("unknown flag: --%s", name), name))
		}
	}
	return errors.Join(all...)
}

// suggestFlag adds a suggestion to an error about an unknown flag.
func suggestFlag(command *cobra.Command, err error, unknown string) error {
	if unknown == "profile" && command.Flags().Lookup("compose") != nil {
		return fmt.Errorf("%w; list the profiles of a Compose file in the variable COMPOSE_PROFILES", err)
	}
	var names []string
	command.Flags().VisitAll(func(flag *pflag.Flag) {
		if !flag.Hidden {
			names = append(names, "--"+flag.Name)
		}
	})
	return fmt.Errorf("%w%s", err, cli.DidYouMean("--"+unknown, names))
}
