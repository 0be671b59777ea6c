package compose

import (
	"fmt"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
)

// The loader looks for cycles along every path, which takes exponential time. It therefore checks a model without the dependencies.

// removeDependencies removes depends_on from the services of a normalized model.
func removeDependencies(model map[string]any) {
	services, _ := model["services"].(map[string]any)
	for _, service := range services {
		if fields, isMapping := service.(map[string]any); isMapping {
			delete(fields, "depends_on")
		}
	}
}

// restoreDependencies checks the dependencies of the written project, and copies them to the model.
func (p *Project) restoreDependencies() error {
	restore := func(services, written types.Services) {
		for name, service := range services {
			service.DependsOn = written[name].DependsOn
			services[name] = service
		}
	}
	restore(p.model.Services, p.written.Services)
	restore(p.model.DisabledServices, p.written.DisabledServices)

	var path []string
	isChecked := map[string]bool{} // false while a service is on the path
	var check func(name string) error
	check = func(name string) error {
		if checked, seen := isChecked[name]; checked {
			return nil
		} else if seen {
			return fmt.Errorf("service %q is in a dependency cycle: %s -> %[1]s", name, strings.Join(path[slices.Index(path, name):], " -> "))
		}
		isChecked[name], path = false, append(path, name)
		needed := p.model.Services[name].DependsOn
		for _, other := range sortedKeys(needed) {
			var err error
			_, isActive := p.model.Services[other]
			switch inactive, isInactive := p.model.DisabledServices[other]; {
			case isActive:
				err = check(other)
			case !isInactive:
				err = fmt.Errorf("service %q depends on undefined service %q", name, other)
			case needed[other].Required:
				err = fmt.Errorf("service %q depends on %q, which is left out; add one of its profiles to COMPOSE_PROFILES: %s",
					name, other, strings.Join(inactive.Profiles, ", "))
			}
			if err != nil {
				return err
			}
		}
		isChecked[name], path = true, path[:len(path)-1]
		return nil
	}
	for _, name := range sortedKeys(p.model.Services) {
		if err := check(name); err != nil {
			return err
		}
	}
	return nil
}
