package apply

import (
	"context"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cmd/troupe/internal/apps"
	"github.com/troupe-project/troupe/messages/marathon"
)

// A deployment orders only the apps that it changes. This file extends that order to the other services of a Compose project.

// dependencyGraph contains the planned services of a project, by ID.
type dependencyGraph map[string]apps.PlannedService

func newDependencyGraph(services []definition, planned []apps.PlannedService) dependencyGraph {
	g := dependencyGraph{}
	for i, one := range services {
		if one.fromCompose {
			g[one.id] = planned[i]
		}
	}
	return g
}

// all returns the apps on which a service depends, directly or through others.
func (g dependencyGraph) all(id string) []any {
	found := slices.Clone(listAt(g[id].After, "dependencies"))
	for i := 0; i < len(found); i++ {
		for _, next := range listAt(g[fmt.Sprint(found[i])].After, "dependencies") {
			if !slices.Contains(found, next) {
				found = append(found, next)
			}
		}
	}
	return found
}

// launches reports whether the plan starts instances of a service.
func (g dependencyGraph) launches(id any) bool {
	s := g[fmt.Sprint(id)]
	return s.After != nil && (s.Before == nil || s.Restart || instancesOf(s.After) > instancesOf(s.Before))
}

// awaited returns the services that must be healthy before a service or its release steps start, and that its deployment doesn't
// wait for. It omits those whose health may depend on another change.
func (g dependencyGraph) awaited(id string, steps []string) (found []string) {
	if !g.launches(id) && !slices.Contains(g[id].Releases(), id) {
		return nil
	}
	for _, dependent := range append([]string{id}, steps...) {
		started, _ := field(g[dependent].After, "labels", marathon.StartAfterLabel).(string)
		for _, dependency := range listAt(g[dependent].After, "dependencies") {
			other := fmt.Sprint(dependency)
			if !slices.Contains(strings.Split(started, ","), path.Base(other)) && len(listAt(g[other].After, "healthChecks")) > 0 &&
				!g.launches(other) && !slices.ContainsFunc(g.all(other), g.launches) {
				found = append(found, other)
			}
		}
	}
	return found
}

// awaitDependencies waits until the unchanged dependencies of some changes are healthy. results contains those of earlier calls, by ID.
func (p planner) awaitDependencies(ctx context.Context, out io.Writer, changes []change, results map[string]error) error {
	for _, c := range changes {
		for _, id := range c.awaited {
			if _, isKnown := results[id]; !isKnown {
				results[id] = p.marathon.AwaitHealthy(ctx, out, id)
			}
			if results[id] != nil {
				return fmt.Errorf("%w\n%s: %w", notDone(changes...), c.title(), results[id])
			}
		}
	}
	return nil
}

// failedSteps returns the optional release steps of a complete change that have failed, with the reasons, by ID.
func (p planner) failedSteps(ctx context.Context, changes []change, begun *apps.Change) (map[string]string, error) {
	if !slices.ContainsFunc(changes, func(c change) bool { return c.steps != nil || c.after["release"] != nil }) {
		return nil, nil
	}
	return p.marathon.FailedSteps(ctx, begun)
}
