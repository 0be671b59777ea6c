package apps

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// WarnOfDomain prints a problem of a domain.
func WarnOfDomain(warnings io.Writer, d *pb.DomainStatus, problem *pb.DomainProblem) {
	fmt.Fprintln(warnings, cli.Printable(strings.TrimSpace("warning: "+marathonapi.Title(d)+": "+problem.Text+". "+problem.Advice)))
}

// domainsWait limits the wait for routes and certificates after a change.
const domainsWait = time.Minute

// listenWait limits the wait for an instance that refuses connections. Without a health check, it may still be starting.
const listenWait = 5 * time.Second

// ReportDomains is like reportDomains for several apps, whose changes are complete.
func (d Declared) ReportDomains(ctx context.Context, out, warnings io.Writer, ids []string) {
	began := time.Now()
	for _, id := range ids {
		app, err := d.App(ctx, id, marathonapi.EmbedDomains)
		if err == nil {
			app, err = d.AwaitDomains(ctx, app, began)
		}
		if err != nil {
			fmt.Fprintln(warnings, cli.Printable("warning: failed to check the domains of "+id+": "+err.Error()))
			continue
		}
		WarnOfBypass(ctx, d.API, warnings, app)
		for _, domain := range app.Domains {
			fmt.Fprintln(out, cli.Printable("app "+id+": "+domain.Url))
			for _, problem := range domain.Problems {
				WarnOfDomain(warnings, domain, problem)
			}
		}
	}
}

// AwaitDomains waits until the domains of an app work or can't work yet, and returns its state then.
func (f Rollouts) AwaitDomains(ctx context.Context, app marathonapi.App, began time.Time) (_ marathonapi.App, err error) {
	defer cli.ShowActivity(func() string { return "waiting for routes and certificates" })()
	isStarting := func(d *pb.DomainStatus) bool {
		return marathonapi.IsPending(d) || marathonapi.HasProblem(d, "instance_down") && time.Since(began) < listenWait
	}
	for err == nil && slices.ContainsFunc(app.Domains, isStarting) && time.Since(began) < domainsWait {
		if !sleep.For(ctx, marathonapi.PollInterval) {
			return app, context.Cause(ctx)
		}
		app, err = f.App(ctx, app.GetId(), marathonapi.EmbedDomains)
	}
	return app, err
}

// ReportOpened warns if a change has removed a protection from the domains of an app.
func ReportOpened(ctx context.Context, client marathonapi.Client, warnings io.Writer, before marathonapi.App) {
	if !before.IsProtected() {
		return
	}
	after, err := client.App(ctx, before.GetId())
	if err != nil || after.Labels[pb.DomainLabel] == "" {
		return
	}
	for _, lost := range [][2]string{{pb.PasswordLabel, "without a password"}, {pb.AllowLabel, "to all addresses"}} {
		if before.Labels[lost[0]] != "" && after.Labels[lost[0]] == "" {
			fmt.Fprintln(warnings, cli.Printable("warning: this version of "+after.GetId()+" serves "+after.Labels[pb.DomainLabel]+" "+lost[1]))
		}
	}
}
