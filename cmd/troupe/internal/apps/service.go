package apps

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/troupe/internal/builtin"
	"github.com/troupe-project/troupe/cmd/troupe/internal/marathonapi"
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

// theSame is the result of differenceTo if there is no difference.
const theSame = "the same"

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

func (s *Definition) path() string {
	if s.Pod {
		return "/v2/pods" + appid.Absolute(s.ID)
	}
	return builtin.AppPath(s.ID, "")
}

// instances returns the configured number of instances.
func (s *Definition) instances() int {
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

// scaled returns a change of only the number of instances. Pods are always sent completely.
func (s *Definition) scaled(instances int) *Definition {
	if s.Pod {
		return s.with(instances)
	}
	return &Definition{ID: s.ID, Fields: map[string]any{"instances": instances}}
}

// with returns the service with another number of instances.
func (s *Definition) with(instances int) *Definition {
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

// differenceTo describes what the present service of the same name lacks. Defaults that each Marathon instance adds are
// not differences.
func (s *Definition) differenceTo(present *Definition) string {
	if present == nil {
		return fmt.Sprintf("not imported; instances there: %d", s.instances())
	}
	var names []string
	for name, value := range s.Fields {
		if name != "instances" && name != "scaling" && !covers(present.Fields[name], value) {
			names = append(names, name)
		}
	}
	if names == nil {
		return theSame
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

// serviceGroup is a group in the format of /v2/groups.
type serviceGroup struct {
	ID           string
	Dependencies []string
	EnforceRole  bool
	Apps, Pods   []map[string]any
	Groups       []serviceGroup
}

// services contains all services and groups of a Marathon instance.
type services struct {
	all    []*Definition
	groups []serviceGroup
}

func readServices(ctx context.Context, client marathonapi.Client) (services, error) {
	var root serviceGroup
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
	slices.SortFunc(s.all, func(a, b *Definition) int { return cmp.Compare(a.ID, b.ID) })
	var sorted []*Definition
	seen := map[*Definition]bool{}
	var add func(one *Definition)
	add = func(one *Definition) {
		if seen[one] {
			return
		}
		seen[one] = true
		for _, needed := range s.neededBy(one) {
			for _, other := range s.all {
				if within(other.ID, needed) {
					add(other)
				}
			}
		}
		sorted = append(sorted, one)
	}
	for _, one := range s.all {
		add(one)
	}
	s.all = sorted
}

// neededBy returns the apps and groups on which a service or one of its groups depends.
func (s *services) neededBy(one *Definition) []string {
	var names []string
	for _, name := range one.spec().Dependencies {
		names = append(names, appid.Under(appid.Parent(one.ID), name))
	}
	for _, group := range s.groups {
		if within(one.ID, group.ID) {
			for _, name := range group.Dependencies {
				names = append(names, appid.Under(group.ID, name))
			}
		}
	}
	return names
}

// within reports whether an ID is that of the group, or inside the group.
func within(id, group string) bool {
	return id == group || appid.Inside(id, group)
}

func (s *services) collect(group serviceGroup) {
	for _, definition := range group.Apps {
		s.all = append(s.all, newService(definition, false))
	}
	for _, definition := range group.Pods {
		s.all = append(s.all, newService(definition, true))
	}
	for _, below := range group.Groups {
		s.collect(below)
	}
	s.groups = append(s.groups, group)
}

// within returns the services and groups that have one of these names, or are in a group that has one; no names: all.
func (s services) within(names []string) services {
	outside := func(id string) bool {
		return len(names) > 0 && !slices.ContainsFunc(names, func(name string) bool {
			return within(id, appid.Absolute(name))
		})
	}
	s.all = slices.DeleteFunc(s.all, func(one *Definition) bool { return outside(one.ID) })
	s.groups = slices.DeleteFunc(s.groups, func(group serviceGroup) bool { return outside(group.ID) })
	return s
}

func (s services) find(wanted *Definition) *Definition {
	i := slices.IndexFunc(s.all, func(one *Definition) bool { return one.ID == wanted.ID && one.Pod == wanted.Pod })
	if i < 0 {
		return nil
	}
	return s.all[i]
}

// putDefinition changes or creates a service, and waits until its deployment is complete.
func putDefinition(ctx context.Context, client marathonapi.Client, s *Definition, create bool) error {
	method, path := "PUT", s.path()
	if create && s.Pod {
		method, path = "POST", "/v2/pods"
	}
	if err := client.Call(ctx, method, path+"?minRunningTime="+marathonapi.MinRunningTime, s.Fields, nil); err != nil {
		return err
	}
	for {
		deployments, err := client.Deployments(ctx)
		if err != nil || !slices.ContainsFunc(deployments, func(d marathonapi.Deployment) bool { return d.Affects(s.ID) }) {
			return err
		}
		if !sleep.For(ctx, marathonapi.PollInterval) {
			return fmt.Errorf("the deployment of %s continues without this command: %w", s.ID, context.Cause(ctx))
		}
	}
}
