package operator

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/clients"
)

// ClientCommands returns invite and revoke for systems that can't be hosts.
func ClientCommands() []*cobra.Command {
	refuse := func(*cobra.Command, []string) error {
		return errors.New("this command needs Linux, or a context from `troupe host add`; through a context, `troupe invite` requires --client")
	}
	invite := &cobra.Command{Use: "invite --client=NAME", Short: "Print the login for a laptop or a pipeline", Args: cli.NoArguments, RunE: refuse}
	clients.DefineFlags(invite, flags.On(invite.Flags()))
	revoke := &cobra.Command{Use: "revoke NAME", Short: "Revoke the credentials of a client or a host", Args: cli.Arguments(1, 1, "a name"), RunE: refuse}
	return []*cobra.Command{clients.ThroughContext(invite), clients.ThroughContext(revoke)}
}
