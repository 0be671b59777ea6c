// Package hosts contains `troupe host`, with which a laptop installs, maintains and removes the hosts of a cluster. The commands run
// invite, join and revoke on the hosts through SSH, and commands such as drain in this process. They store only the SSH destinations. A
// repeated command asks the hosts and the masters which steps remain.
package hosts

import "github.com/spf13/cobra"

// Commands returns new instances of the commands that this package runs: backup, context, drain, forget, masters and volume.
type Commands func() []*cobra.Command

// NewCommand returns the command `troupe host`.
func NewCommand(others Commands) *cobra.Command {
	command := &cobra.Command{
		Use:   "host",
		Short: "Add, list, upgrade, reboot and remove hosts, through SSH",
		Long: `Manage the hosts of a cluster from a laptop. These commands run ssh, so its configuration, agent and known hosts apply. If the user
on a host isn't root, they use sudo. After an interruption, repeat the command.

A HOST is a name or an address from "troupe host list", or an SSH destination such as root@203.0.113.1. This computer remembers each
destination, so you name it only once.`,
	}
	command.AddCommand(
		newAddCommand(others),
		newListCommand(others),
		newUpgradeCommand(others),
		newRebootCommand(others),
		newRemoveCommand(others),
		newCancelCommand(others),
	)
	return command
}
