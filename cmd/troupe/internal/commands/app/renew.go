package app

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

func newAppRenewCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "renew ID|DOMAIN",
		Short: "Renew the certificates of an app's domains at once",
		Long: `Order new certificates for all domains of an app, or for one domain, and wait until the load balancers use them. If an order fails, the
current certificate stays in use.

Marathon renews certificates by itself. Use this command after a change of the ACME server, after a key was exposed, or to end the pause
after a failed order. Authorities limit the number of certificates for a domain; Let's Encrypt issues five per week.`,
		Example: `  troupe app renew shop.example.com
  troupe app renew /shop/web`,
		Args: cli.Arguments(1, 1, "an app id or a domain"),
	}
	set := flags.On(command.Flags())
	way := apps.DefineMarathon(set)
	timeout := set.Duration("timeout", 5*time.Minute, "how long to wait for the certificates; 0: no limit")
	command.ValidArgsFunction = way.Complete
	command.RunE = func(command *cobra.Command, args []string) error {
		ctx := command.Context()
		app, err := apps.AppOrDomain(ctx, way.API, args[0])
		if err != nil {
			return cli.ForScripts(err)
		}
		var domain string
		if appid.Absolute(args[0]) != app.GetId() {
			domain = args[0]
		}
		former, err := way.RenewCertificates(ctx, app.GetId(), domain)
		if err != nil {
			return cli.ForScripts(err)
		}
		current, err := awaitRenewals(ctx, way.API, app.GetId(), former, *timeout)
		if err != nil {
			return cli.ForScripts(err)
		}
		var errs []error
		for i, d := range current {
			if d.Certificate != former[i].Certificate && d.Certificate != "" && d.RenewalError == "" {
				printDomains(command.OutOrStdout(), d)
			} else {
				errs = append(errs, errors.New(cli.Printable("the certificate of "+d.Name+" was not renewed: "+whyNotRenewed(d))))
			}
		}
		return errors.Join(errs...)
	}
	return command
}

// awaitRenewals returns the state of the same domains when their orders have ended, or after the timeout.
func awaitRenewals(ctx context.Context, client marathonapi.Client, id string, former []*pb.DomainStatus,
	timeout time.Duration) ([]*pb.DomainStatus, error) {
	defer cli.ShowActivity(func() string { return "waiting for certificates" })()
	for began := time.Now(); sleep.For(ctx, marathonapi.PollInterval); {
		app, err := client.App(ctx, id, marathonapi.EmbedDomains)
		if err != nil {
			return nil, err
		}
		current := make([]*pb.DomainStatus, len(former))
		for i, d := range former {
			current[i] = &pb.DomainStatus{Name: d.Name, RenewalError: "the app no longer has this domain"}
			if at := slices.IndexFunc(app.Domains, func(one *pb.DomainStatus) bool { return one.Name == d.Name }); at >= 0 {
				current[i] = app.Domains[at]
			}
		}
		if !slices.ContainsFunc(current, marathonapi.IsPending) || timeout > 0 && time.Since(began) >= timeout {
			return current, nil
		}
	}
	return nil, context.Cause(ctx)
}

func whyNotRenewed(d *pb.DomainStatus) string {
	if d.RenewalError == "" && marathonapi.IsPending(d) {
		return "the order hasn't ended within the timeout, and continues; see `troupe why " + d.Name + "`"
	}
	return cmp.Or(d.RenewalError, "the order was interrupted, because Marathon or the load balancers have restarted; try again")
}
