package job

import (
	"context"
	"fmt"
	"io"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/jobs"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/preflight"
	pb "github.com/troupe-project/troupe/messages/chronos"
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

// noteHostNetwork prints a note if a job keeps the deployers of its group from pushing its image.
func noteHostNetwork(out io.Writer, job *pb.Job) {
	if container := job.GetContainer(); jobs.WithholdsImage(job.Group(), container.GetImage(), container.GetNetwork()) {
		fmt.Fprintf(out, "note: the job uses the network of its host, so the deployers of %s can no longer push its image; to avoid that, add --network=%s\n",
			cli.Printable(job.Group()), routing.Name)
	}
}

// apply sets the network of a job from the flags. Without them, it chooses a network if the image is built, or if the job is confined and
// therefore can't use the network of its host.
func (f networkFlags) apply(ctx context.Context, job map[string]any, group string, isBuilt bool, way jobs.Client) error {
	chronos := way.Flags
	container, _ := job["container"].(map[string]any)
	switch {
	case *f.name == "" && *f.groups == "":
		hasNoChoice := container["image"] == nil || container["network"] != nil
		if hasNoChoice || !isBuilt && (group == "" || !way.Confines(ctx, job, group)) {
			return nil
		}
		if preflight.CheckNetwork(ctx, chronos) != nil {
			container["network"] = "BRIDGE"
			return nil
		}
	case *f.name != "" && *f.name != routing.Name:
		return cli.UsageError{Err: fmt.Errorf("flag --network: expected %s, got %q; set other networks in the job's file", routing.Name, *f.name)}
	}
	if err := preflight.RequireNetwork(ctx, chronos); err != nil {
		return err
	}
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
