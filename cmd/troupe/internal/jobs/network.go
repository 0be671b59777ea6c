package jobs

import (
	"context"
	"fmt"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/preflight"
	"github.com/troupe-project/troupe/messages/routing"
)

// networkFlags put a job on the network "troupe".
type networkFlags struct{ name, groups *string }

func defineNetwork(set *flags.Set) networkFlags {
	return networkFlags{
		set.Text("network", "", "network of the job: troupe, on which it reaches apps by name"),
		set.Text("network_groups", "", "groups whose apps the job reaches on the network troupe, comma-separated (default: the job's group)"),
	}
}

func (f networkFlags) apply(ctx context.Context, job map[string]any, chronos cli.Service) error {
	switch {
	case *f.name == "" && *f.groups == "":
		return nil
	case *f.name != "" && *f.name != routing.Name:
		return cli.UsageError{Err: fmt.Errorf("flag --network: expected %s, got %q; set other networks in the job's file", routing.Name, *f.name)}
	}
	if err := preflight.RequireNetwork(ctx, chronos); err != nil {
		return err
	}
	container, _ := job["container"].(map[string]any)
	if container == nil {
		container = map[string]any{"type": "MESOS"}
	}
	network := map[string]any{"name": routing.Name}
	if *f.groups != "" {
		network["labels"] = []any{map[string]any{"key": routing.GroupsLabel, "value": *f.groups}}
	}
	delete(container, "networkName")
	job["container"], container["network"], container["networkInfos"] = container, "USER", []any{network}
	return nil
}
