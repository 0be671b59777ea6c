package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/messages/durable"
)

func newLogoutCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "logout",
		Short: "End the login of troupe login",
		Long: `End the login that is stored in the current context, or in the one that --context names. The leading master revokes it, and it is
removed from this machine, also if the cluster is unreachable. The context keeps its other settings.`,
		Args: cli.NoArguments,
	}
	named := flags.On(command.Flags()).Text("context", "", "context with the login (default: TROUPE_CONTEXT, or the current one)")
	command.RunE = func(command *cobra.Command, _ []string) error {
		contexts, err := cli.ReadContexts()
		if err != nil {
			return err
		}
		name := cmp.Or(*named, os.Getenv("TROUPE_CONTEXT"), contexts.Current)
		var values map[string]string
		if name != "" {
			if values, err = contexts.Get(name); err != nil {
				return cli.ForScripts(err)
			}
		}
		file, err := loginFile(name)
		if err != nil || values["credential"] != file { // Other credentials belong to the user, and are never removed.
			_, err = fmt.Fprintln(command.OutOrStdout(), "Not logged in.")
			return err
		}
		if err := revokeLogin(command.Context(), values); err != nil {
			fmt.Fprintf(command.ErrOrStderr(), "warning: the cluster has not revoked the login, so copies of it remain valid until it expires: %v\n", err)
		}
		if err := durable.Remove(file); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		delete(values, "credential")
		if err := contexts.Set(name, values); err != nil {
			return err
		}
		_, err = fmt.Fprintf(command.OutOrStdout(), "Logged out of the context %s.\n", cli.Printable(name))
		return err
	}
	return command
}

// revokeLogin ends a login at the leading master. It uses only the settings of its context, so that the token can't
// reach another cluster.
func revokeLogin(ctx context.Context, settings map[string]string) error {
	set := flags.On((&cobra.Command{}).Flags())
	master, access := cli.DefineMasterFlags(set), cli.DefineAccessFlags(set)
	for name, value := range settings {
		if set.Lookup(name) == nil {
			continue
		}
		if err := set.Set(name, value); err != nil {
			return err
		}
	}
	leader, err := master.Leader(ctx, access)
	if err != nil {
		return err
	}
	return leader.Exchange(ctx, http.MethodDelete, "/session", nil, nil)
}
