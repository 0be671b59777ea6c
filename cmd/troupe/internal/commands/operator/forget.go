package operator

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/hostnames"
)

func newForgetCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "forget SERVICE HOST",
		Short: "Stop reporting a missing service that was removed on purpose",
		Long: `Stop reporting a missing service that was removed on purpose. SERVICE is lb, dns, or the name of a framework with a missing instance,
such as marathon. Nothing is stopped or deleted. If the service connects again, it is monitored again.`,
		Args: cli.Arguments(2, 2, "a service and its host"),
	}
	set := flags.On(command.Flags())
	marathon := apps.DefineMarathons(set)
	var cluster *cli.Cluster
	cluster = cli.AtLeader(command, set, nil, func(command *cobra.Command, leader cli.Endpoint, args []string) (err error) {
		service, host := args[0], args[1]
		forget := func(name string) error {
			if service == "lb" { // Balancers connect to Marathon, and the other services to the master.
				return marathon.In(cluster).Client().ForgetBalancers(command.Context(), name)
			}
			return leader.Exchange(command.Context(), http.MethodPost, "/forget-service?"+url.Values{"service": {service}, "host": {name}}.Encode(), nil, nil)
		}
		err = forget(host)
		if cli.IsNotFound(err) && slices.ContainsFunc(hostnames.Read(command.Context(), leader).Others(host), func(name string) bool { return forget(name) == nil }) {
			err = nil // The service has registered under another name of its host.
		}
		if err == nil {
			_, err = fmt.Fprintf(command.OutOrStdout(), "%s on %s is no longer expected\n", service, host)
		}
		return err
	})
	return command
}
