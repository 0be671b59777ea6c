package app

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/preflight"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/routing"
)

// networkFlags choose the network of an app.
type networkFlags struct {
	set    *flags.Set
	name   *string
	labels map[string]*string
}

func defineNetwork(set *flags.Set) networkFlags {
	return networkFlags{set, set.Text("network", "", "network of the instances: troupe, on which apps reach each other by name; bridge; or host"), map[string]*string{
		routing.AliasesLabel: set.Text("network_aliases", "", "further names of the app on the network troupe, comma-separated"),
		routing.GroupsLabel:  set.Text("network_groups", "", "groups of the app on the network troupe, comma-separated (default: the app's group)"),
	}}
}

func (f networkFlags) changesLabels() bool {
	return f.set.Changed("network_aliases") || f.set.Changed("network_groups")
}

func (f networkFlags) changed() bool { return *f.name != "" || f.changesLabels() }

func bridgeNetwork() []any { return []any{map[string]any{"mode": "container/bridge"}} }

func sharedNetwork() []any { return []any{map[string]any{"mode": "container", "name": routing.Name}} }

// sharedEntry returns an app's entry for the network "troupe"; nil if it has none.
func sharedEntry(app map[string]any) map[string]any {
	networks, _ := app["networks"].([]any)
	for _, network := range networks {
		if entry, _ := network.(map[string]any); entry["name"] == routing.Name {
			return entry
		}
	}
	return nil
}

// apply sets the app's network. An app that is already on the network "troupe" keeps its other labels.
func (f networkFlags) apply(ctx context.Context, app map[string]any, marathon apps.Marathon) error {
	switch joins := *f.name == routing.Name || *f.name == "" && f.changesLabels(); {
	case !slices.Contains([]string{"", routing.Name, "bridge", "host"}, *f.name):
		return cli.UsageError{Err: fmt.Errorf("flag --network: expected %s, bridge or host, got %q", routing.Name, *f.name)}
	case !joins && f.changesLabels():
		return cli.UsageError{Err: errors.New("flags --network_aliases and --network_groups require --network=" + routing.Name)}
	case *f.name == "bridge":
		app["networks"] = bridgeNetwork()
	case *f.name == "host":
		app["networks"] = []any{map[string]any{"mode": "host"}}
	case joins && sharedEntry(app) == nil:
		if err := preflight.RequireNetwork(ctx, marathon.Service); err != nil {
			return err
		}
		app["networks"] = sharedNetwork()
	}
	for label, value := range f.labels {
		if !f.set.Changed("network_" + label) {
			continue
		}
		labels := object(sharedEntry(app), "labels")
		if labels[label] = *value; *value == "" {
			delete(labels, label)
		}
	}
	return nil
}

// defaultNetwork returns the network for a new app with an image.
func defaultNetwork(command *cobra.Command, marathon apps.Marathon) []any {
	err := preflight.CheckNetwork(command.Context(), marathon.Service)
	if err == nil {
		return sharedNetwork()
	}
	if !*marathon.Quiet {
		fmt.Fprintf(command.ErrOrStderr(), "note: the app uses the bridge, where other apps can't reach it by name; %v\n", err)
	}
	return bridgeNetwork()
}

func printNames(out io.Writer, n *pb.ServiceNames) {
	if len(n.GetNames()) == 0 {
		return
	}
	line := "names: " + strings.Join(n.GetNames(), ", ")
	if n.GetAddress() != "" {
		line += " (" + n.GetAddress() + ")"
	}
	fmt.Fprintln(out, cli.Printable(line+", for apps in "+strings.Join(n.GetGroups(), ", ")))
}
