package apply

import (
	"fmt"
	"slices"

	"github.com/troupe-project/troupe/cmd/troupe/internal/apps"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// A release step runs once in each deployment that needs it, even if it doesn't change. This file finds the steps of a change, so
// that all changes with the same step are deployed together.

// releaseStep is a release that the plan runs.
type releaseStep struct {
	id         string
	definition object // nil if it isn't in the files
}

// plannedReleases returns the releases that run before other apps. Marathon lists each one only for the first app that needs it.
func plannedReleases(services []definition, planned []apps.PlannedService) (found []releaseStep) {
	for i, service := range planned {
		for _, id := range service.Releases() {
			if id == services[i].id { // Its own change connects it with the apps that depend on it.
				continue
			}
			step := releaseStep{id: id}
			if at := slices.IndexFunc(services, func(one definition) bool { return one.id == id }); at >= 0 {
				step.definition = planned[at].After
			}
			found = append(found, step)
		}
	}
	return found
}

// findSteps adds the releases on which a definition depends, directly or through other releases.
func (c *change) findSteps(definition object, releases []releaseStep) {
	for _, dependency := range listAt(definition, "dependencies") {
		needed := fmt.Sprint(dependency)
		for _, step := range releases {
			if (step.id == needed || appid.Inside(step.id, needed)) && !slices.Contains(c.steps, step.id) {
				c.steps, c.indirect = append(c.steps, step.id), append(c.indirect, listAt(step.definition, "dependencies")...)
				c.findSteps(step.definition, releases)
			}
		}
	}
}
