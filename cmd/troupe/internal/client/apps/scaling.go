package apps

import (
	"context"

	"github.com/troupe-project/troupe/cluster/explain"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
)

func explainScaling(e *explain.Explanation, notes []marathonapi.ScalingNote) {
	for _, note := range notes {
		e.Because(note.Kind, note.Text, note.Advice)
	}
}

// HasComputedInstances reports whether Marathon determines the number of instances of a definition.
func HasComputedInstances(definition map[string]any) bool {
	return definition["everyAgent"] == true || definition["autoscale"] != nil
}

// appOrPod returns an app with its scaling notes, or else the corresponding facts about the pod with that ID.
func appOrPod(ctx context.Context, client marathonapi.Client, id string) (marathonapi.App, error) {
	app, err := client.App(ctx, id, marathonapi.EmbedScaling, marathonapi.EmbedRollout, marathonapi.EmbedDomains, marathonapi.EmbedUnusedVolumes)
	if !cli.IsNotFound(err) {
		return app, err
	}
	status, other := client.Pod(ctx, id, marathonapi.EmbedScaling)
	if other != nil {
		return app, err
	}
	pod := marathonapi.App{Spec: marathonapi.Spec{ID: status.ID, Instances: status.Spec.Scaling.Instances}, Scaling: status.Scaling}
	for _, instance := range status.Instances {
		if instance.Status == "STABLE" || instance.Status == "DEGRADED" {
			pod.TasksRunning++
		}
	}
	return pod, nil
}
