//go:build !linux

package program

import (
	"context"
	_ "time/tzdata" // for the schedules of jobs: Windows has no time zone database

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/terminal"
)

// prepareSystem sets up the process and returns the context for its command.
func prepareSystem(ctx context.Context) context.Context {
	terminal.EnableEscapes()
	return ctx
}

func daemonCommands([]string) []*cobra.Command { return daemonPlaceholders() }

func newBenchmarkCommand() *cobra.Command { return needsLinux("benchmark") }

func newMigrateCommand() *cobra.Command { return needsLinux("migrate") }
