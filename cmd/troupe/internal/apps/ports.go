package apps

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/marathonapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/preflight"
	"github.com/troupe-project/troupe/messages/routing"
)

// privateField is the field of a port mapping that closes it to clients outside the cluster; see routing.PrivatePortsLabel.
const privateField = "private"

// portMappings returns those of a definition.
func portMappings(app map[string]any) (mappings []map[string]any) {
	container, _ := app["container"].(map[string]any)
	list, _ := container["portMappings"].([]any)
	for _, entry := range list {
		if mapping, isObject := entry.(map[string]any); isObject {
			mappings = append(mappings, mapping)
		}
	}
	return mappings
}

// keepPrivate makes the port of --port private if the app is new, or if it has a private port.
func (f appFlags) keepPrivate(ctx context.Context, app map[string]any, marathon marathonAddress) error {
	if *f.port == 0 {
		return nil
	}
	existing, err := marathon.App(ctx, fmt.Sprint(app["id"]))
	if err != nil && !cli.IsNotFound(err) {
		return err
	}
	if err != nil || slices.ContainsFunc(existing.Container.PortMappings, func(m marathonapi.PortMapping) bool { return m.Private }) {
		portMappings(app)[0][privateField] = true
	}
	return nil
}

// clientsOf contains the words for who can reach a port: for a table, and for a sentence.
var clientsOf = map[routing.PortAccess]struct{ short, long string }{
	routing.AccessHost:      {"its host", "only to its host"},
	routing.AccessCluster:   {"cluster", "only to the cluster's hosts, because it is private"},
	routing.AccessProtected: {"cluster", "only to the cluster's hosts, because its domains are protected"},
	routing.AccessFirewall:  {"as firewall allows", "to the clients that the firewall of its host allows"},
	routing.AccessAnyone:    {"anyone", "to anyone who can reach its host"},
	routing.AccessBypass:    {"anyone, despite firewall", "to anyone who can reach its host, despite the host's firewall"},
}

// shownPorts describes who can reach the ports of an app.
type shownPorts []routing.AppPort

// find returns the entry for a port of a task; zero if it is unknown.
func (all shownPorts) find(task string, port int) routing.AppPort {
	if at := slices.IndexFunc(all, func(p routing.AppPort) bool { return p.TaskID == task && int(p.Port) == port }); at >= 0 {
		return all[at]
	}
	return routing.AppPort{}
}

// column returns the clients of a task's ports. It names the ports only if they differ.
func (all shownPorts) column(task string, ports []int) string {
	var clients, named []string
	for _, port := range ports {
		if words, isKnown := clientsOf[all.find(task, port).Access]; isKnown {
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

// reportPorts prints who can reach the ports of an app's instances.
func (f rollouts) reportPorts(command *cobra.Command, id string) {
	if *f.quiet || *f.detach {
		return
	}
	app, err := f.App(command.Context(), id)
	if err != nil { // report has handled errors.
		return
	}
	all := portsOf(command.Context(), f.api, app)
	var sentences []string
	addresses := map[string][]string{} // by sentence
	for _, task := range app.Tasks {
		for _, number := range task.Ports {
			port := all.find(task.ID, number)
			sentence := clientsOf[port.Access].long
			if sentence == "" {
				continue
			}
			if port.Isolated && port.Access != routing.AccessHost {
				sentence += "; closed to confined apps of other groups"
			}
			if addresses[sentence] == nil {
				sentences = append(sentences, sentence)
			}
			addresses[sentence] = append(addresses[sentence], fmt.Sprint(task.Host, ":", number))
		}
	}
	const listed = 3
	for _, sentence := range sentences {
		ports := strings.Join(addresses[sentence][:min(len(addresses[sentence]), listed)], ", ")
		if more := len(addresses[sentence]) - listed; more > 0 {
			ports += fmt.Sprintf(" and %d more", more)
		}
		fmt.Fprintf(command.ErrOrStderr(), "port %s: open %s\n", cli.Printable(ports), sentence)
	}
}

// warnOfBypass warns if clients can reach a protected app without a load balancer.
func warnOfBypass(ctx context.Context, client marathonapi.Client, warnings io.Writer, app marathonapi.App) {
	if !app.IsProtected() {
		return
	}
	for _, port := range portsOf(ctx, client, app) {
		if port.Access == routing.AccessAnyone || port.Access == routing.AccessBypass {
			fmt.Fprintf(warnings, "warning: port %d of %s is open to anyone who can reach its host, without the protection of its domains. "+
				"Set private: true in its port mapping; on the host's network, close it with a firewall.\n", port.Port, app.ID)
			return
		}
	}
}

// portsOf asks the leading master about the ports of an app, if it has any.
func portsOf(ctx context.Context, client marathonapi.Client, app marathonapi.App) shownPorts {
	for _, task := range app.Tasks {
		if len(task.Ports) > 0 {
			return preflight.AppPorts(ctx, client.Service, app.ID)
		}
	}
	return nil
}
