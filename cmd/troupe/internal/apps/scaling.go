package apps

import (
	"context"
	"fmt"
	"io"

	"github.com/troupe-project/troupe/cluster/api/explain"
	"github.com/troupe-project/troupe/cmd/troupe/cli"
)

// scalingNotes are Marathon's explanations of everyAgent, autoscale and priority.
type scalingNotes []struct{ Kind, Text, Advice string }

// embedScaling requests them for an app or pod.
const embedScaling = "?embed=scaling"

func (notes scalingNotes) print(out io.Writer) {
	for _, note := range notes {
		fmt.Fprintln(out, cli.Printable(note.Text))
	}
}

func (notes scalingNotes) explain(e *explain.Explanation) {
	for _, note := range notes {
		e.Because(note.Kind, note.Text, note.Advice)
	}
}

// computed reports whether Marathon determines the number of the app's instances.
func (a appFields) computed() bool { return a.EveryAgent || a.Autoscale != nil }

// HasComputedInstances reports whether Marathon determines the number of instances of a definition.
func HasComputedInstances(definition map[string]any) bool {
	return definition["everyAgent"] == true || definition["autoscale"] != nil
}

// appOrPod returns an app with its scaling notes, or else the corresponding facts about the pod with that ID.
func (p marathonAddress) appOrPod(ctx context.Context, id string) (shownApp, error) {
	app, err := p.appWith(ctx, id, embedScaling+"&embed=app.rollout&"+embedDomains+"&"+embedUnusedVolumes)
	if !cli.IsNotFound(err) {
		return app, err
	}
	var status struct {
		ID        string
		Spec      struct{ Scaling struct{ Instances int } }
		Instances []struct{ Status string }
		Scaling   scalingNotes
	}
	if p.Get(ctx, (&Definition{ID: id, Pod: true}).path()+"::status"+embedScaling, &status) != nil {
		return app, err
	}
	pod := appFields{ID: status.ID, Instances: status.Spec.Scaling.Instances, Scaling: status.Scaling}
	for _, instance := range status.Instances {
		if instance.Status == "STABLE" || instance.Status == "DEGRADED" {
			pod.TasksRunning++
		}
	}
	return shownApp{appFields: pod}, nil
}
