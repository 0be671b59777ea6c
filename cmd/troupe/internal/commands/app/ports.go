package app

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	pb "github.com/troupe-project/troupe/messages/marathon"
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
func (f appFlags) keepPrivate(ctx context.Context, app map[string]any, marathon apps.Marathon) error {
	if *f.port == 0 {
		return nil
	}
	existing, err := marathon.App(ctx, fmt.Sprint(app["id"]))
	if err != nil && !cli.IsNotFound(err) {
		return err
	}
	if err != nil || slices.ContainsFunc(existing.GetContainer().GetPortMappings(), (*pb.PortMapping).GetPrivate) {
		portMappings(app)[0][privateField] = true
	}
	return nil
}

// reportPorts prints who can reach the ports of an app's instances.
func reportPorts(command *cobra.Command, f apps.Rollouts, id string) {
	if *f.Quiet || *f.Detach {
		return
	}
	app, err := f.App(command.Context(), id)
	if err != nil { // report has handled errors.
		return
	}
	all := apps.PortsOf(command.Context(), f.API, app)
	var sentences []string
	addresses := map[string][]string{} // by sentence
	for _, task := range app.Tasks {
		for _, number := range task.Ports {
			port := all.Find(task.GetId(), number)
			sentence := apps.ClientsOf[port.Access].Long
			if sentence == "" {
				continue
			}
			if port.Isolated && port.Access != routing.AccessHost {
				sentence += "; closed to confined apps of other groups"
			}
			if addresses[sentence] == nil {
				sentences = append(sentences, sentence)
			}
			addresses[sentence] = append(addresses[sentence], fmt.Sprint(task.GetHost(), ":", number))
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
