package marathon

import (
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// The actions of a deployment.
const (
	startApplication   = "StartApplication"
	stopApplication    = "StopApplication"
	scaleApplication   = "ScaleApplication"
	restartApplication = "RestartApplication"
	releaseApplication = pb.ReleaseAction
	canaryApplication  = pb.CanaryAction
)

// moves reports whether the action launches or kills tasks to reach the app's target state.
func moves(action *pb.Action) bool {
	return action.GetAction() == scaleApplication || action.GetAction() == restartApplication
}

// isGate reports whether the action tries a new version, and aborts the deployment if that fails.
func isGate(action *pb.Action) bool {
	return action.GetAction() == releaseApplication || action.GetAction() == canaryApplication
}

// layer contains the actions for apps that don't depend on each other, in the order of their steps.
type layer struct{ releases, canaries, updates, ownSteps []*pb.Action }

// plan orders the changes: deleted apps are stopped first, then new apps are created, and finally all apps are scaled
// or updated, each after its dependencies, its release and its canaries.
func (m *Marathon) plan(changes []definition.Change, groups map[string]*pb.GroupRecord) *pb.Deployment {
	d := &pb.Deployment{}
	g := graphOf(changes, groups)
	prerequisites := m.prerequisites(changes, g)
	if slices.ContainsFunc(changes, func(c definition.Change) bool { return c.After.IsComposeService() }) {
		g = newGraph(m.reachableApps(changes, groups), groups) // Services also wait for the dependencies of unchanged ones.
	} else if len(prerequisites) > 0 {
		g = newGraph(g.apps, groups)
	}
	depths, _ := g.walk() // Changes with cycles are rejected earlier.
	var stop, start []*pb.Action
	var layers []layer
	layerOf := func(id string) *layer {
		for len(layers) <= depths[id] {
			layers = append(layers, layer{})
		}
		return &layers[depths[id]]
	}
	for _, id := range values.SortedKeys(prerequisites) {
		l := layerOf(id)
		l.releases = append(l.releases, action(releaseApplication, id))
	}
	for _, c := range changes {
		if c.Unchanged() {
			continue
		}
		if definition.IsPod(c.Before) || definition.IsPod(c.After) {
			d.AffectedPods = append(d.AffectedPods, c.ID)
		} else {
			d.AffectedApps = append(d.AffectedApps, c.ID)
		}
		switch {
		case c.After == nil && c.Before == nil: // The app existed neither before nor after the change.
		case c.After == nil:
			stop = append(stop, action(stopApplication, c.ID))
		default:
			if c.Before == nil {
				start = append(start, action(startApplication, c.ID))
			}
			l := layerOf(c.ID)
			if prerequisites[c.ID] == "" && m.needsRelease(c) {
				l.releases = append(l.releases, action(releaseApplication, c.ID))
			}
			if m.needsCanaries(c) {
				l.canaries = append(l.canaries, action(canaryApplication, c.ID))
			}
			if c.Asked.GetOwnStep() {
				l.ownSteps = append(l.ownSteps, action(kindOf(c), c.ID))
			} else {
				l.updates = append(l.updates, action(kindOf(c), c.ID))
			}
		}
	}
	carryOver(layers, g)
	steps := [][]*pb.Action{stop, start}
	for _, l := range layers {
		steps = append(steps, l.releases, l.canaries, l.updates)
		steps = slices.AppendSeq(steps, slices.Chunk(l.ownSteps, 1))
	}
	for _, actions := range steps {
		if len(actions) > 0 {
			d.Steps = append(d.Steps, &pb.Step{Actions: actions})
		}
	}
	d.TotalSteps = new(int32(len(d.Steps)))
	return d
}

// graphOf returns the dependencies between the new definitions.
func graphOf(changes []definition.Change, groups map[string]*pb.GroupRecord) *graph {
	apps := map[string]*pb.App{}
	for _, c := range changes {
		if c.After != nil {
			apps[c.ID] = c.After
		}
	}
	return newGraph(apps, groups)
}

func hasAction(steps []*pb.Step, kind, id string) bool {
	return slices.ContainsFunc(steps, func(step *pb.Step) bool {
		return slices.ContainsFunc(step.Actions, func(a *pb.Action) bool { return a.GetAction() == kind && a.GetApp() == id })
	})
}

// affected returns the apps and pods that the deployment changes.
func affected(d *pb.DeploymentRecord) []string {
	return d.GetDeployment().Affected()
}

// named converts the names of actions on pods to the API format. It modifies the steps.
func named(actions []*pb.Action, pods []string) {
	for _, action := range actions {
		if slices.Contains(pods, action.GetApp()) {
			action.Pod, action.App = action.App, nil
			action.Action = new(strings.Replace(action.GetAction(), "Application", "Pod", 1))
		}
	}
}

func action(kind, id string) *pb.Action { return &pb.Action{Action: &kind, App: &id} }

func kindOf(c definition.Change) string {
	if c.Before == nil || c.After.GetInstances() == 0 || !c.Restart && !c.Resumes && !c.OtherImage && definition.SameConfiguration(c.Before, c.After) {
		return scaleApplication
	}
	return restartApplication
}
