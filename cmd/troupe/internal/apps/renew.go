package apps

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/builtin"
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
	way := defineMarathonPlace(set)
	timeout := set.Duration("timeout", 5*time.Minute, "how long to wait for the certificates; 0: no limit")
	command.ValidArgsFunction = way.complete
	command.RunE = func(command *cobra.Command, args []string) error {
		ctx := command.Context()
		app, err := way.appOrDomain(ctx, args[0])
		if err != nil {
			return cli.ForScripts(err)
		}
		former, err := way.startRenewals(ctx, app.ID, args[0])
		if err != nil {
			return cli.ForScripts(err)
		}
		current, err := way.awaitRenewals(ctx, app.ID, former, *timeout)
		if err != nil {
			return cli.ForScripts(err)
		}
		var errs []error
		for i, d := range current {
			if d.Certificate != former[i].Certificate && d.Certificate != "" && d.RenewalError == "" {
				shownDomains{d}.print(command.OutOrStdout())
			} else {
				errs = append(errs, errors.New(cli.Printable("the certificate of "+d.Name+" was not renewed: "+d.whyNotRenewed())))
			}
		}
		return errors.Join(errs...)
	}
	return command
}

// startRenewals returns the domains with their present certificates. target is the ID of the app, or one of its domains.
func (p marathonAddress) startRenewals(ctx context.Context, id, target string) (shownDomains, error) {
	suffix := "/renew"
	if appid.Absolute(target) != id {
		suffix += "?domain=" + url.QueryEscape(target)
	}
	var started struct{ Domains shownDomains }
	err := p.Call(ctx, http.MethodPost, builtin.AppPath(id, suffix), nil, &started)
	switch rest.StatusOf(err) {
	case http.StatusConflict:
		err = cli.Refused(err)
	case http.StatusMethodNotAllowed:
		err = cli.Refused(errors.New("this version of Marathon can't renew certificates on request; upgrade it"))
	}
	return started.Domains, err
}

// awaitRenewals returns the state of the same domains when their orders have ended, or after the timeout.
func (p marathonAddress) awaitRenewals(ctx context.Context, id string, former shownDomains, timeout time.Duration) (shownDomains, error) {
	defer cli.ShowActivity(func() string { return "waiting for certificates" })()
	for began := time.Now(); sleep.For(ctx, lookAgain); {
		app, err := p.appWith(ctx, id, "?"+embedDomains)
		if err != nil {
			return nil, err
		}
		current := make(shownDomains, len(former))
		for i, d := range former {
			current[i] = shownDomain{Name: d.Name, RenewalError: "the app no longer has this domain"}
			if at := slices.IndexFunc(app.Domains, func(one shownDomain) bool { return one.Name == d.Name }); at >= 0 {
				current[i] = app.Domains[at]
			}
		}
		if !current.pending() || timeout > 0 && time.Since(began) >= timeout {
			return current, nil
		}
	}
	return nil, context.Cause(ctx)
}

func (d shownDomain) whyNotRenewed() string {
	if d.RenewalError == "" && (shownDomains{d}).pending() {
		return "the order hasn't ended within the timeout, and continues; see `troupe why " + d.Name + "`"
	}
	return cmp.Or(d.RenewalError, "the order was interrupted, because Marathon or the load balancers have restarted; try again")
}
