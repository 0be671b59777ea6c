package grants

import (
	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/messages/hosttask"
)

func defineUser(command *cobra.Command) *string {
	return command.Flags().String("user", "", "Unix user for batch jobs on the hosts' file system; only admins of / can set it")
}

func checkUser(command *cobra.Command, user string) error {
	if !command.Flags().Changed("user") {
		return nil
	}
	return hosttask.CheckUser(user)
}

// asUser returns the end of a grant's description.
func asUser(grant access.Grant) string {
	if grant.User == "" {
		return ""
	}
	return " (user " + grant.User + ")"
}
