package namedvolume

import (
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-project/troupe/messages/pattern"
)

// This file recognizes the paths at which a program keeps its data.

var dataVariable = pattern.Of(`(?i)(DATA|DATABASE|DB|STORAGE)_?(DIR|DIRECTORY|FOLDER|PATH|FILE|ROOT)?$`)

// IsDataVariable reports whether a variable has a usual name for the path of a program's data, such as PGDATA.
func IsDataVariable(name string) bool { return dataVariable().MatchString(name) }

// ImagePaths describes where an image keeps its data, and where it listens.
type ImagePaths struct {
	// Volumes are the paths that it declares with VOLUME.
	Volumes []string `json:"volumes"`
	// Variables contains the absolute paths in its data variables, by name.
	Variables map[string]string `json:"variables,omitempty"`
	// Ports are the TCP ports that it declares with EXPOSE, in ascending order.
	Ports []int `json:"ports,omitempty"`
	// Digest is that of a stored image in its registry; empty if it has none, or isn't stored.
	Digest string `json:"digest,omitempty"`
}

// PathsOfImage returns the paths in the configuration of an image.
func PathsOfImage(volumes map[string]struct{}, env []string) *ImagePaths {
	paths := &ImagePaths{Volumes: append([]string{}, slices.Sorted(maps.Keys(volumes))...), Variables: map[string]string{}}
	for _, variable := range env {
		if name, value, _ := strings.Cut(variable, "="); IsDataVariable(name) && path.IsAbs(value) {
			paths.Variables[name] = path.Clean(value)
		}
	}
	return paths
}

// WithPorts adds the exposed ports in the configuration of an image, and returns paths.
func (paths *ImagePaths) WithPorts(exposed map[string]struct{}) *ImagePaths {
	for port := range exposed { // any order: the result is sorted
		if number, err := strconv.ParseUint(strings.TrimSuffix(port, "/tcp"), 10, 16); err == nil {
			paths.Ports = append(paths.Ports, int(number))
		}
	}
	slices.Sort(paths.Ports)
	return paths
}

var systemPaths = []string{"/dev", "/proc", "/sys", "/run", "/var/run", "/lib/modules", "/etc/localtime", "/etc/timezone"}

// IsSystemPath reports whether a clean path of a host has no data that an app must find again.
func IsSystemPath(name string) bool {
	return name == "/" || slices.ContainsFunc(systemPaths, func(system string) bool { return strings.HasPrefix(name+"/", system+"/") })
}

// WrittenHostPath returns the clean hostPath of a mount with which an app can write data; empty for other mounts. A relative one is in the sandbox.
func WrittenHostPath(hostPath, mode string) string {
	if hostPath == "" || strings.EqualFold(mode, "RO") || IsSystemPath(path.Clean(hostPath)) {
		return ""
	}
	return path.Clean(hostPath)
}
