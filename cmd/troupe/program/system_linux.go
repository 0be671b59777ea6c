package program

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/troupe/internal/client/masterlog"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/masterlog/disk"
	"github.com/troupe-project/troupe/cmd/troupe/internal/commands/app"
	"github.com/troupe-project/troupe/cmd/troupe/internal/commands/benchmark"
	"github.com/troupe-project/troupe/cmd/troupe/internal/commands/daemon"
	"github.com/troupe-project/troupe/cmd/troupe/internal/commands/migrate"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/start"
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
	marathon.AddCommand(app.NewImportCommand())
	return commands
}

func newBenchmarkCommand() *cobra.Command { return benchmark.NewCommand() }

func newMigrateCommand() *cobra.Command {
	return migrate.NewCommand(migrate.Daemons{Commands: daemon.Commands, Unsupported: daemon.Unsupported})
}
