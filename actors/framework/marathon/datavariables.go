package marathon

import (
	"path"
	"slices"
	"strings"

	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/pattern"
)

// This file warns of variables, such as PGDATA, that make a program look for its data elsewhere, although its volumes stay the same.

// dataVariable matches the usual names of such variables. A new variable may override one of the image, which Marathon doesn't know.
var dataVariable = pattern.Of(`(?i)(DATA|DATABASE|DB|STORAGE)_?(DIR|DIRECTORY|FOLDER|PATH|FILE|ROOT)?$`)

// variableEffects warns if a variable no longer has its path in a mount with data, or if a new one names another place for data.
// The texts contain no values, which can be confidential.
func (m *Marathon) variableEffects(from, to *pb.App) (effects volumeWarnings) {
	if from == nil || to == nil {
		return nil
	}
	kept := slices.DeleteFunc(m.dataPaths(from), func(at string) bool { return !slices.Contains(m.dataPaths(to), at) })
	if len(kept) == 0 { // The changes of mounts have their own warnings.
		return nil
	}
	for _, name := range sortedKeys(from.GetEnv()) {
		before := pathIn(from, name)
		i := slices.IndexFunc(kept, func(at string) bool { return strings.HasPrefix(before+"/", at+"/") })
		if i >= 0 && pathIn(to, name) != before {
			effects.add(kept[i], "may start without its data in %s, because the variable %s no longer has the same path there", kept[i], name)
		}
	}
	for _, name := range sortedKeys(to.GetEnv()) {
		if after := pathIn(to, name); from.GetEnv()[name] == nil && after != "" && !slices.Contains(kept, after) && dataVariable().MatchString(name) {
			effects.add(kept[0], "may start without its data in %s, because the new variable %s names another path", strings.Join(kept, " and "), name)
		}
	}
	return effects
}

// pathIn returns the absolute path that a variable contains; empty if it has another value.
func pathIn(a *pb.App, variable string) string {
	if value := a.GetEnv()[variable].GetStringValue(); path.IsAbs(value) {
		return path.Clean(value)
	}
	return ""
}

// dataPaths returns the absolute paths at which an app writes to a volume that may have data, or to a folder of its host.
func (m *Marathon) dataPaths(a *pb.App) (paths []string) {
	for _, mount := range m.mountsWithData(a) {
		paths = append(paths, mount.path)
	}
	for _, volume := range a.GetContainer().GetVolumes() {
		if !isNamed(volume) && volume.GetMode() != "RO" && (writtenHostPath(volume) != "" || volume.Persistent != nil || volume.External != nil) {
			paths = append(paths, path.Clean(volume.GetContainerPath()))
		}
	}
	return slices.DeleteFunc(paths, func(at string) bool { return !path.IsAbs(at) })
}
