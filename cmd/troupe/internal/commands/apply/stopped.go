package apply

import (
	"fmt"
	"strings"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/document"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
)

// checkStopped refuses to run a release step or start a service of a Compose project while a service that it depends on is stopped.
// Marathon would run it at once, because an app with 0 instances is ready.
func checkStopped(services []definition, planned []apps.PlannedService) error {
	position := map[string]int{}
	for i, one := range services {
		if one.fromCompose {
			position[one.id] = i
		}
	}
	var stopped, needing []string // Dependencies come first.
	seen := map[string]bool{}
	var visit func(id, release string)
	visit = func(id, release string) {
		at, isService := position[id]
		if !isService {
			return
		}
		for _, dependency := range listAt(planned[at].After, "dependencies") {
			needed := fmt.Sprint(dependency)
			if seen[needed] {
				continue
			}
			seen[needed] = true
			visit(needed, release)
			if i, is := position[needed]; is && apps.IsStopped(planned[i].After) && document.Instances(services[i].fields) > 0 {
				stopped, needing = append(stopped, needed), append(needing, release)
			}
		}
	}
	for _, service := range planned {
		for _, release := range service.Releases() {
			visit(release, release)
		}
	}
	for i, service := range planned {
		if (service.Before == nil || apps.IsStopped(service.Before)) && document.Instances(service.After) > 0 {
			visit(services[i].id, services[i].id)
		}
	}
	if stopped == nil {
		return nil
	}
	return cli.Refused(fmt.Errorf("the change runs %s, which depends on stopped services; first run `troupe app start %s`, or start all services with --instances=file",
		strings.Join(distinct(needing), " and "), strings.Join(stopped, " && troupe app start ")))
}
