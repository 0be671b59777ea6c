package program

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/troupe/internal/commands/operator"
)

// daemonPlaceholders returns the commands that replace those of package daemon on macOS and Windows.
func daemonPlaceholders() []*cobra.Command {
	return append(operator.ClientCommands(),
		needsLinux("master"),
		needsLinux("agent", "slave"),
		needsLinux("local"),
		needsLinux("marathon"),
		needsLinux("dns"),
		needsLinux("chronos"),
		needsLinux("batch-queue"),
		needsLinux("lb"),
		needsLinux("init-wrapper"),
		needsLinux("config"),
		needsLinux("join"),
	)
}

// needsLinux returns a command that fails with any arguments and explains why.
func needsLinux(name string, aliases ...string) *cobra.Command {
	return &cobra.Command{
		Use: name, Aliases: aliases, Short: "Needs Linux", DisableFlagParsing: true,
		RunE: func(*cobra.Command, []string) error {
			return errors.New("this command needs Linux; run it on a host of the cluster. On macOS and Windows, troupe contains only the client commands")
		},
	}
}
