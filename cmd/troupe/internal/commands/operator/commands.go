// Package operator contains the commands for operators, which use the operator API of masters and agents. To add one,
// create a file like drain.go and add it to Commands.
package operator

import "github.com/spf13/cobra"

// Commands returns the commands of this package.
func Commands() []*cobra.Command {
	return []*cobra.Command{
		newAgentsCommand(),
		newFrameworksCommand(),
		newOffersCommand(),
		newRolesCommand(),
		newEventsCommand(),
		newDrainCommand(),
		newDeactivateCommand(),
		newReactivateCommand(),
		newQuotaCommand(),
		newWeightsCommand(),
		newReserveCommand(),
		newUnreserveCommand(),
		newTeardownCommand(),
		newMaintenanceCommand(),
		newFlagsCommand(),
		newLogLevelCommand(),
		newContextCommand(),
		newMesosCommand(),
		newResolveCommand(),
		newMastersCommand(),
		newBackupCommand(),
		newRestoreCommand(),
		newMoveCommand(),
		newCertCommand(),
		newWhyCommand(),
		newTroubleCommand(),
		newForgetCommand(),
		newUICommand(),
		newRelayCommand(),
		newLoginCommand(),
		newLogoutCommand(),
	}
}
