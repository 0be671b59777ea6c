package apply

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"syscall"

	"google.golang.org/protobuf/types/known/structpb"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/preflight"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// This file prints how clients reach the apps after a change.

// reportDomains prints the addresses of the changed apps, and the reasons why they don't work.
func (p planner) reportDomains(ctx context.Context, out, warnings io.Writer, changes []change) {
	if p.marathon.IsDetached() {
		return
	}
	var ids []string
	for _, c := range changes {
		isRouted := field(c.after, "labels", pb.DomainLabel) != nil || field(c.after, "tcp") != nil
		isDeployed := c.isOne() || c.unfinished
		if c.Kind == app && isDeployed && isRouted && !apps.IsStopped(c.after) {
			ids = append(ids, c.ID)
		}
	}
	p.marathon.ReportDomains(ctx, out, warnings, ids)
}

// printAddresses lists the published ports of a project's instances, and names those that are closed to other machines.
func (p planner) printAddresses(ctx context.Context, out io.Writer) {
	for _, one := range p.project.apps {
		published := slices.DeleteFunc(slices.Clone(listAt(one.fields, "container", "portMappings")), func(port any) bool { return field(port, "hostPort") == nil })
		if len(published) == 0 {
			continue
		}
		shown, err := p.marathon.App(ctx, one.id)
		if err != nil {
			continue // The change is complete, and `troupe app show` lists the ports too.
		}
		for _, task := range shown.Tasks {
			for i, port := range task.Ports[:min(len(task.Ports), len(published))] {
				host, _ := field(published[i], "hostIp").(string)
				if host == "" {
					host = publishedOn(ctx, task.GetHost(), int(port))
				}
				address := net.JoinHostPort(host, fmt.Sprint(port))
				if field(published[i], "hostIp") != nil { // The address doesn't name the host.
					address += " on " + target.Host(task.GetHost())
				}
				fmt.Fprintf(out, "app %s: %s://%s\n", one.id, schemeOf(published[i]), cli.Printable(address))
			}
		}
		if closed := apps.PortsOf(ctx, p.marathon.API, shown).ClosedByDefault(shown); closed != "" {
			fmt.Fprintln(out, "note:", closed)
		}
	}
}

// publishedOn returns the name or address at which a port of a host is published. If the host is this machine, and a
// program such as Marathon has the port on 127.0.0.1, it is one of the other addresses.
func publishedOn(ctx context.Context, host string, port int) string {
	if found, _ := net.DefaultResolver.LookupNetIP(ctx, "ip4", host); len(found) == 0 || !found[0].IsLoopback() {
		return host
	}
	listener, err := net.Listen("tcp4", net.JoinHostPort("127.0.0.1", strconv.Itoa(port)))
	if err == nil {
		listener.Close()
	}
	if !errors.Is(err, syscall.EADDRINUSE) {
		return host
	}
	addresses, _ := net.InterfaceAddrs()
	for _, address := range addresses {
		if network, ok := address.(*net.IPNet); ok && network.IP.To4() != nil && !network.IP.IsLoopback() {
			return network.IP.String()
		}
	}
	return host
}

// schemeOf guesses the protocol of a port mapping from its port in the container.
func schemeOf(mapping any) string {
	switch port := fmt.Sprint(field(mapping, "containerPort")); {
	case field(mapping, "protocol") == "udp":
		return "udp"
	case port == "443" || port == "8443":
		return "https"
	case slices.Contains([]string{"22", "25", "53", "1883", "3306", "5432", "5672", "6379", "9092", "11211", "27017"}, port):
		return "tcp"
	}
	return "http"
}

// warnOfUnservedPorts names the ports of a project that no balancer serves.
func (p planner) warnOfUnservedPorts(ctx context.Context, out io.Writer) {
	if p.project == nil {
		return
	}
	for _, one := range p.project.apps {
		if field(one.fields, "labels", pb.PublishedPortsLabel) != nil {
			p.marathon.WarnOfUnservedPorts(ctx, out, one.id)
		}
	}
}

// noteMovablePorts suggests a constraint for each changed app with one instance and a public port. The address of that port would change if
// the instance moved to another host.
func (p planner) noteMovablePorts(ctx context.Context, out io.Writer, changes []change) {
	for _, c := range changes {
		spec := marathonapi.SpecOf(c.definition.fields)
		if len(marathonapi.PublicPorts(spec)) == 0 || spec.GetEveryAgent() || hasHost(spec) {
			continue
		}
		app, err := p.marathon.App(ctx, c.ID)
		if err != nil || len(app.Tasks) != 1 {
			continue
		}
		agents := preflight.ListAgents(ctx, p.marathon.Service)
		if agents.Hosts() < 2 {
			continue
		}
		host := cli.Printable(agents.NameOf(app.Tasks[0].GetHost()))
		constraint := fmt.Sprintf(`constraints: [["@hostname", "IS", %q]]`, host)
		if p.project != nil {
			constraint = fmt.Sprintf(`deploy: {placement: {constraints: ["node.hostname == %s"]}}`, host)
		}
		fmt.Fprintf(out, "note: port %d of %s changes its address if the app moves; to keep it on this host, add %s\n", marathonapi.PublicPorts(spec)[0], c.ID, constraint)
	}
}

// hasHost reports whether a persistent volume or a constraint already ties an app to a host.
func hasHost(spec *pb.App) bool {
	return spec.IsStateful() || slices.ContainsFunc(spec.Constraints, func(constraint *structpb.ListValue) bool {
		c := constraint.AsSlice()
		return len(c) > 1 && (c[0] == "hostname" || c[0] == "@hostname") && slices.Contains([]any{"IS", "LIKE", "CLUSTER"}, c[1])
	})
}
