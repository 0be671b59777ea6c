package compose

import (
	"fmt"
	"maps"
	"path"
	"slices"

	"github.com/troupe-project/troupe/cmd/internal/document"
	"github.com/troupe-project/troupe/messages/namedvolume"
)

// This file reads definitions of apps in their JSON form.

// object is an object in the JSON form of a definition.
type object = map[string]any

func field(value any, names ...string) any    { return document.Field(value, names...) }
func listAt(value any, names ...string) []any { return document.ListAt(value, names...) }

func sortedKeys[M ~map[string]V, V any](of M) []string { return slices.Sorted(maps.Keys(of)) }

func without(all, others []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(one string) bool { return slices.Contains(others, one) })
}

func distinct(all []string) []string { return slices.Compact(slices.Sorted(slices.Values(all))) }

func count(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}

// Writes reports whether a service can write to files that outlive its tasks.
func Writes(id string, fields map[string]any) bool {
	return len(document.WrittenVolumes(id, fields))+len(writtenHostPaths(fields)) > 0
}

// writtenHostPaths returns the paths of the host with data to which an app can write.
func writtenHostPaths(fields object) (paths []string) {
	for _, volume := range listAt(fields, "container", "volumes") {
		hostPath, _ := field(volume, "hostPath").(string)
		mode, _ := field(volume, "mode").(string)
		if source := namedvolume.WrittenHostPath(hostPath, mode); path.IsAbs(source) {
			paths = append(paths, source)
		}
	}
	return paths
}

func setsHostname(fields object) bool {
	return slices.ContainsFunc(listAt(fields, "container", "docker", "parameters"), func(parameter any) bool { return field(parameter, "key") == "hostname" })
}
