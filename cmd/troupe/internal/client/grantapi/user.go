package grantapi

import (
	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/messages/hosttask"
)

// DefineUser defines the flag that names a user.
func DefineUser(command *cobra.Command) *string {
	return command.Flags().String("user", "", "Unix user for batch jobs on the hosts' file system; only admins of / can set it")
}

// CheckUser returns an error if the value of that flag is invalid.
func CheckUser(command *cobra.Command, user string) error {
	if !command.Flags().Changed("user") {
		return nil
	}
	return hosttask.CheckUser(user)
}
