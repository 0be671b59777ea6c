package app

import (
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// domainFlags set the labels with which load balancers serve an app.
type domainFlags struct {
	set                *flags.Set
	domains            *[]string
	certificate        *string
	password           *string
	redirects, allowed *[]string
	strip              *bool
}

func defineDomains(set *flags.Set) domainFlags {
	defer set.Section("Domains")()
	return domainFlags{
		set: set,
		domains: set.FlagSet.StringArray("domain", nil,
			"domain to serve by HTTPS, NAME[:PORT][/PATH]; can be repeated; empty: none. Accepts the terms of the certificate authority"),
		certificate: set.Text("certificate", "", "secret with your own certificate and key for the domains; empty: order one"),
		password:    set.Text("password", "", "secret in the format of htpasswd with the users that may reach the domains; empty: no password"),
		redirects:   set.FlagSet.StringArray("redirect", nil, "domain that redirects to the app's first one; can be repeated; empty: none"),
		allowed:     set.FlagSet.StringArray("allow", nil, "address or network that may reach the domains; can be repeated; empty: all"),
		strip:       set.Bool("strip_path", false, "remove the path of --domain from requests"),
	}
}

func (f domainFlags) changed() bool {
	return slices.ContainsFunc([]string{"domain", "certificate", "password", "redirect", "allow", "strip_path"}, f.set.Changed)
}

// apply replaces the labels of the flags that are set. The other labels stay.
func (f domainFlags) apply(app map[string]any) {
	put := func(label, value string) {
		if labels := object(app, "labels"); value == "" {
			delete(labels, label)
		} else {
			labels[label] = value
		}
	}
	if f.set.Changed("domain") {
		list := strings.Join(cli.SplitList(strings.Join(*f.domains, ",")), ",")
		if put(pb.DomainLabel, list); list == "" {
			for _, label := range []string{pb.CertificateLabel, pb.PasswordLabel, pb.RedirectLabel, pb.AllowLabel, pb.StripPathLabel} {
				put(label, "")
			}
		}
	}
	if f.set.Changed("password") {
		put(pb.PasswordLabel, *f.password)
	}
	if f.set.Changed("redirect") {
		put(pb.RedirectLabel, strings.Join(*f.redirects, ","))
	}
	if f.set.Changed("allow") {
		put(pb.AllowLabel, strings.Join(*f.allowed, ","))
	}
	if f.set.Changed("strip_path") {
		put(pb.StripPathLabel, map[bool]string{true: "true"}[*f.strip])
	}
	if f.set.Changed("certificate") {
		put(pb.CertificateLabel, *f.certificate)
	}
}

func printDomains(out io.Writer, all ...*pb.DomainStatus) {
	for _, d := range all {
		line := "domain: " + d.Url
		if day, _, has := strings.Cut(d.Expires, "T"); has {
			line += " (certificate valid until " + day + ")"
		}
		fmt.Fprintln(out, cli.Printable(line))
		for _, r := range d.Routes {
			if rules := describeRules(r); rules != "" && len(d.Routes) > 1 {
				fmt.Fprintln(out, cli.Printable("  Version "+strings.Join(r.Versions, " or ")+":"+rules))
			} else if rules != "" {
				fmt.Fprintln(out, cli.Printable(" "+rules))
			}
		}
		for _, problem := range d.Problems {
			fmt.Fprintln(out, cli.Printable("  "+problem.Text))
		}
	}
}

// reportDomains prints the addresses of an app after a change, when they work or can't work yet. The change has
// succeeded in either case.
func reportDomains(command *cobra.Command, f apps.Rollouts, id string) error {
	ctx, warnings := command.Context(), command.ErrOrStderr()
	app, err := f.App(ctx, id, marathonapi.EmbedDomains)
	if err != nil {
		return nil // report has handled it.
	}
	if app.Labels[pb.DomainLabel] == "" && len(app.Tcp) == 0 {
		for _, d := range app.Domains {
			fmt.Fprintln(warnings, cli.Printable("warning: the former instances serve "+d.Url+" until they stop"))
		}
		return nil
	}
	if at := slices.IndexFunc(app.Domains, func(d *pb.DomainStatus) bool { return d.Directory != "" }); at >= 0 && command.Flags().Changed("domain") {
		fmt.Fprintf(warnings, "Certificates are ordered from %s, whose terms of service you accept with --domain.\n", cli.Printable(app.Domains[at].Directory))
	}
	if ports := undeclaredPorts(app); len(ports) > 0 && command.Flags().Changed("domain") {
		fmt.Fprintf(warnings, "warning: %d is not one of the app's ports; requests get status 502 unless it listens there\n", ports[0])
	}
	if !*f.Detach {
		if app, err = f.AwaitDomains(ctx, app, time.Now()); err != nil {
			return err
		}
		apps.WarnOfBypass(ctx, f.API, warnings, app)
	}
	for _, d := range app.Domains {
		if !*f.Quiet {
			fmt.Fprintln(command.OutOrStdout(), cli.Printable(d.Url))
		}
		for _, problem := range d.Problems {
			if !*f.Detach || problem.Cause == "no_balancer" || problem.Cause == "not_in_haproxy" { // Otherwise, the instances haven't started yet.
				apps.WarnOfDomain(warnings, d, problem)
			}
		}
	}
	return nil
}

// undeclaredPorts returns the numbers in the app's domains that are not among its ports. They can still be right, because an
// instance with its own address can listen on any port.
func undeclaredPorts(a marathonapi.App) (numbers []int) {
	for _, item := range cli.SplitList(a.Labels[pb.DomainLabel]) {
		address, _, _ := strings.Cut(item, "/")
		_, port, _ := strings.Cut(address, ":")
		number, err := strconv.Atoi(port)
		isDeclared := func(m *pb.PortMapping) bool { return int(m.GetContainerPort()) == number }
		if mappings := a.GetContainer().GetPortMappings(); err == nil && len(mappings) > 0 && !slices.ContainsFunc(mappings, isDeclared) {
			numbers = append(numbers, number)
		}
	}
	return numbers
}

// describeRules returns what the built-in balancer does in addition to passing requests on.
func describeRules(r *pb.Domain) string {
	switch {
	case r.Denied: // A problem of the domain explains it, unless HAProxy serves it.
		return ""
	case r.Redirect != "":
		return " It redirects to " + r.Redirect + "."
	case r.StripPath:
		return " The app receives paths without " + r.Path + "." + apps.DescribeProtection(r)
	}
	return apps.DescribeProtection(r)
}
