package program

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/messages/version"
)

// newVersionCommand is `troupe version`.
func newVersionCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Args:  cli.NoArguments,
	})
	short := command.Flags().Bool("short", false, "print only Troupe's version number")
	command.RunE = func(command *cobra.Command, _ []string) error {
		if !*short {
			return cli.PrintVersion(command)
		}
		_, err := fmt.Fprintln(command.OutOrStdout(), version.Number)
		return err
	}
	return command
}
