package program

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/troupe/daemon"
	"github.com/troupe-project/troupe/cmd/troupe/internal/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/benchmark"
	"github.com/troupe-project/troupe/cmd/troupe/internal/masterlog"
	"github.com/troupe-project/troupe/cmd/troupe/internal/masterlog/disk"
	"github.com/troupe-project/troupe/cmd/troupe/migrate"
	"github.com/troupe-project/troupe/cmd/troupe/start"
)

// This is the only file that connects the client commands with the daemons.

// prepareSystem sets up the process and returns the context for its command.
func prepareSystem(ctx context.Context) context.Context {
	cobra.OnInitialize(start.CollectGarbage) // once the command is known and about to run
	return masterlog.With(ctx, disk.Logs{})
}

func daemonCommands(line []string) []*cobra.Command {
	commands := daemon.Commands(line)
	marathon := commands[slices.IndexFunc(commands, func(c *cobra.Command) bool { return c.Name() == "marathon" })]
	marathon.AddCommand(apps.NewImportCommand())
	return commands
}

func newBenchmarkCommand() *cobra.Command { return benchmark.NewCommand() }

func newMigrateCommand() *cobra.Command {
	return migrate.NewCommand(migrate.Daemons{Commands: daemon.Commands, Unsupported: daemon.Unsupported})
}
