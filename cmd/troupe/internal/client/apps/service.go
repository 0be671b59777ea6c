package apps

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cmd/troupe/internal/client/builtin"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// Definition is an app or a pod, in the format of Marathon's API.
type Definition struct {
	ID     string
	Pod    bool
	Fields map[string]any
	// VersionInfo is the version with which the definition was compared before it is applied.
	VersionInfo map[string]any
	// ConfiguredAt is the version of the last change of an existing one that replaces tasks.
	ConfiguredAt string
	// Version is the latest version of an existing one. Unlike ConfiguredAt, pods also have it.
	Version string

	// applied is the number of instances in the file that was applied last; nil if there was none.
	applied any
}

// TheSame is the result of DifferenceTo if there is no difference.
const TheSame = "the same"

// shownOnly contains fields that describe an app's status, or repeat another field in an older format.
var shownOnly = []string{
	"version", "versionInfo", "tasks", "tasksStaged", "tasksRunning", "tasksHealthy", "tasksUnhealthy", "tasksFinished", "deployments", "lastTaskFailure",
	"taskStats", "tasksStats", "readinessCheckResults", "storeUrls",
}

// IsStatus reports whether a field of an app describes its status.
func IsStatus(name string) bool { return slices.Contains(shownOnly, name) }

// olderForms contains fields that Marathon before 1.5 returns in addition to those that replaced them.
var olderForms = map[string]string{"ports": "portDefinitions", "uris": "fetch"}

func newService(definition map[string]any, pod bool) *Definition {
	if spec, state := definition["spec"].(map[string]any); pod && state {
		definition = spec // Groups also contain the status of their pods.
	}
	s := &Definition{Pod: pod, Fields: definition}
	s.ID, _ = definition["id"].(string)
	info, _ := definition["versionInfo"].(map[string]any)
	s.applied = info["appliedInstances"]
	s.ConfiguredAt, _ = info["lastConfigChangeAt"].(string)
	s.Version, _ = definition["version"].(string)
	for _, name := range shownOnly {
		delete(definition, name)
	}
	for older, newer := range olderForms {
		if definition[newer] != nil {
			delete(definition, older)
		}
	}
	maps.DeleteFunc(definition, func(_ string, value any) bool { return value == nil })
	return s
}

// Path returns the path of the app or pod in Marathon's API.
func (s *Definition) Path() string {
	if s.Pod {
		return "/v2/pods" + appid.Absolute(s.ID)
	}
	return builtin.AppPath(s.ID, "")
}

// Instances returns the configured number of instances.
func (s *Definition) Instances() int {
	holder := s.Fields
	if s.Pod {
		holder, _ = holder["scaling"].(map[string]any)
	}
	number, found := holder["instances"].(float64)
	if !found {
		return 1
	}
	return int(number)
}

// Scaled returns a change of only the number of instances. Pods are always sent completely.
func (s *Definition) Scaled(instances int) *Definition {
	if s.Pod {
		return s.With(instances)
	}
	return &Definition{ID: s.ID, Fields: map[string]any{"instances": instances}}
}

// With returns the service with another number of instances.
func (s *Definition) With(instances int) *Definition {
	changed := &Definition{ID: s.ID, Pod: s.Pod, Fields: maps.Clone(s.Fields)}
	if s.Pod {
		scaling := map[string]any{"kind": "fixed"}
		if before, there := s.Fields["scaling"].(map[string]any); there {
			scaling = maps.Clone(before) // There may be a maxInstances.
		}
		scaling["instances"] = instances
		changed.Fields["scaling"] = scaling
	} else {
		changed.Fields["instances"] = instances
	}
	return changed
}

// DifferenceTo describes what the present service of the same name lacks. Defaults that each Marathon instance adds are
// not differences.
func (s *Definition) DifferenceTo(present *Definition) string {
	if present == nil {
		return fmt.Sprintf("not imported; instances there: %d", s.Instances())
	}
	var names []string
	for name, value := range s.Fields {
		if name != "instances" && name != "scaling" && !covers(present.Fields[name], value) {
			names = append(names, name)
		}
	}
	if names == nil {
		return TheSame
	}
	slices.Sort(names)
	return "differences in " + strings.Join(names, ", ")
}

// covers reports whether one JSON value contains everything in the other. Empty values may be missing.
func covers(has, wanted any) bool {
	switch wanted := wanted.(type) {
	case map[string]any:
		object, _ := has.(map[string]any)
		for name, value := range wanted {
			if !covers(object[name], value) {
				return false
			}
		}
		return true
	case []any:
		list, _ := has.([]any)
		return slices.EqualFunc(list, wanted, covers)
	case nil:
		return true
	}
	return has == wanted || has == nil && (wanted == "" || wanted == false || wanted == 0.0)
}

// ServiceGroup is a group in the format of /v2/groups.
type ServiceGroup struct {
	ID           string
	Dependencies []string
	EnforceRole  bool
	Apps, Pods   []map[string]any
	Groups       []ServiceGroup
}

// services contains all services and groups of a Marathon instance.
type services struct {
	Definitions []*Definition
	Groups      []ServiceGroup
}

// ReadServices returns all apps, pods and groups.
func ReadServices(ctx context.Context, client marathonapi.Client) (services, error) {
	var root ServiceGroup
	const query = "/v2/groups?embed=group.groups&embed=group.apps&embed=group.pods"
	if err := client.Get(ctx, query, &root); err != nil {
		return services{}, fmt.Errorf("list apps of %s: %w", client.Name(), err)
	}
	var found services
	found.collect(root)
	found.sort()
	return found, nil
}

// sort orders the services by name, but each after its dependencies.
func (s *services) sort() {
	slices.SortFunc(s.Definitions, func(a, b *Definition) int { return cmp.Compare(a.ID, b.ID) })
	var sorted []*Definition
	seen := map[*Definition]bool{}
	var add func(one *Definition)
	add = func(one *Definition) {
		if seen[one] {
			return
		}
		seen[one] = true
		for _, needed := range s.neededBy(one) {
			first, _ := slices.BinarySearchFunc(s.Definitions, needed, func(d *Definition, id string) int { return cmp.Compare(d.ID, id) })
			for _, other := range s.Definitions[first:] {
				if !strings.HasPrefix(other.ID, needed) {
					break
				} else if Within(other.ID, needed) {
					add(other)
				}
			}
		}
		sorted = append(sorted, one)
	}
	for _, one := range s.Definitions {
		add(one)
	}
	s.Definitions = sorted
}

// neededBy returns the apps and groups on which a service or one of its groups depends.
func (s *services) neededBy(one *Definition) []string {
	var names []string
	own, _ := one.Fields["dependencies"].([]any)
	for _, name := range own {
		names = append(names, appid.Under(appid.Parent(one.ID), fmt.Sprint(name)))
	}
	for _, group := range s.Groups {
		if len(group.Dependencies) > 0 && Within(one.ID, group.ID) {
			for _, name := range group.Dependencies {
				names = append(names, appid.Under(group.ID, name))
			}
		}
	}
	return names
}

// Within reports whether an ID is that of the group, or inside the group.
func Within(id, group string) bool {
	return id == group || appid.Inside(id, group)
}

func (s *services) collect(group ServiceGroup) {
	for _, definition := range group.Apps {
		s.Definitions = append(s.Definitions, newService(definition, false))
	}
	for _, definition := range group.Pods {
		s.Definitions = append(s.Definitions, newService(definition, true))
	}
	for _, below := range group.Groups {
		s.collect(below)
	}
	s.Groups = append(s.Groups, group)
}

// Within returns the services and groups that have one of these names, or are in a group that has one; no names: all.
func (s services) Within(names []string) services {
	outside := func(id string) bool {
		return len(names) > 0 && !slices.ContainsFunc(names, func(name string) bool {
			return Within(id, appid.Absolute(name))
		})
	}
	s.Definitions = slices.DeleteFunc(s.Definitions, func(one *Definition) bool { return outside(one.ID) })
	s.Groups = slices.DeleteFunc(s.Groups, func(group ServiceGroup) bool { return outside(group.ID) })
	return s
}

func (s services) Find(wanted *Definition) *Definition {
	i := slices.IndexFunc(s.Definitions, func(one *Definition) bool { return one.ID == wanted.ID && one.Pod == wanted.Pod })
	if i < 0 {
		return nil
	}
	return s.Definitions[i]
}

// HasComputedInstances reports whether Marathon determines the number of instances of a definition.
func HasComputedInstances(definition map[string]any) bool {
	return definition["everyAgent"] == true || definition["autoscale"] != nil
}
