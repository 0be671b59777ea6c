package apps

import (
	"context"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cluster/explain"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/preflight"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/routing"
)

// ClientsOf contains the words for who can reach a port: for a table, and for a sentence.
var ClientsOf = map[routing.PortAccess]struct{ short, Long string }{
	routing.AccessHost:     {"its host", "only to its host"},
	routing.AccessCluster:  {"cluster", "only to the cluster's hosts, because it is private"},
	routing.AccessFirewall: {"as firewall allows", "to the clients that the firewall of its host allows"},
	routing.AccessAnyone:   {"anyone", "to anyone who can reach its host"},
	routing.AccessBypass:   {"anyone, despite firewall", "to anyone who can reach its host, despite the host's firewall"},
}

// shownPorts describes who can reach the ports of an app.
type shownPorts []routing.AppPort

// Find returns the entry for a port of a task; zero if it is unknown.
func (all shownPorts) Find(task string, port int32) routing.AppPort {
	if at := slices.IndexFunc(all, func(p routing.AppPort) bool { return p.TaskID == task && int32(p.Port) == port }); at >= 0 {
		return all[at]
	}
	return routing.AppPort{}
}

// Column returns the clients of a task's ports. It names the ports only if they differ.
func (all shownPorts) Column(task string, ports []int32) string {
	var clients, named []string
	for _, port := range ports {
		if words, isKnown := ClientsOf[all.Find(task, port).Access]; isKnown {
			clients, named = append(clients, words.short), append(named, fmt.Sprint(port, ": ", words.short))
		}
	}
	switch {
	case len(clients) == 0:
		return "-"
	case len(slices.Compact(clients)) == 1 && len(named) == len(ports):
		return clients[0]
	}
	return strings.Join(named, "; ")
}

// ClosedByDefault returns a sentence about the ports of an app that are closed although its definition doesn't call them private. It is
// empty if there are none.
func (all shownPorts) ClosedByDefault(app marathonapi.App) string {
	var numbers []int
	reason := "its domains are protected"
	for _, port := range all {
		if port.Firewalled {
			reason = "its host has a firewall; to open it, name an address in `ports`, as in 0.0.0.0:8000:80"
		}
		if port.Firewalled || port.Access == routing.AccessCluster && app.IsProtected() {
			numbers = append(numbers, int(port.Port))
		}
	}
	if numbers == nil {
		return ""
	}
	const listed = 5
	slices.Sort(numbers)
	numbers = slices.Compact(numbers)
	ports := strings.ReplaceAll(strings.Trim(fmt.Sprint(numbers[:min(len(numbers), listed)]), "[]"), " ", ", ")
	if len(numbers) > listed {
		ports += fmt.Sprintf(" and %d more", len(numbers)-listed)
	}
	return fmt.Sprintf("port %s of %s is private: only the cluster's hosts reach it, because %s", ports, app.GetId(), reason)
}

// WarnOfBypass warns if clients can reach a protected app without a load balancer.
func WarnOfBypass(ctx context.Context, client marathonapi.Client, warnings io.Writer, app marathonapi.App) {
	if !app.IsProtected() {
		return
	}
	for _, port := range PortsOf(ctx, client, app) {
		if port.Access == routing.AccessAnyone || port.Access == routing.AccessBypass {
			fmt.Fprintf(warnings, "warning: port %d of %s is open to anyone who can reach its host, without the protection of its domains. "+
				"Set private: true in its port mapping; on the host's network, close it with a firewall.\n", port.Port, app.GetId())
			return
		}
	}
}

// PortsOf asks the leading master about the ports of an app, if it has any.
func PortsOf(ctx context.Context, client marathonapi.Client, app marathonapi.App) shownPorts {
	if !hasPorts(app) {
		return nil
	}
	return preflight.AppPorts(ctx, client.Service, app.GetId())
}

// explainClosedPorts adds the result of ClosedByDefault to the summary of an app. Closed ports are no problem, so they aren't a reason.
func explainClosedPorts(ctx context.Context, e *explain.Explanation, app marathonapi.App, leader cli.Endpoint) {
	var ports shownPorts
	if !hasPorts(app) || leader.Get(ctx, routing.AppPortsPath+"?app="+url.QueryEscape(app.GetId()), &ports) != nil {
		return
	}
	if sentence := ports.ClosedByDefault(app); sentence != "" {
		e.Summary += " The " + sentence + "."
	}
}

func hasPorts(app marathonapi.App) bool {
	return slices.ContainsFunc(app.Tasks, func(task *pb.Task) bool { return len(task.Ports) > 0 })
}
