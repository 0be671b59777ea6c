package storage

import (
	"path"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/namedvolume"
)

// This file warns of variables, such as PGDATA, that make a program look for its data elsewhere, although its volumes stay the same.

// variableEffects warns if a variable no longer has its path in a mount with data, or if a new one names another place for data.
// The texts contain no values, which can be confidential.
func (v View) variableEffects(from, to *pb.App) (effects volumeEffects) {
	if from == nil || to == nil {
		return nil
	}
	if g := v.LaterVolume(to.GetId()); g != nil && FindsData(to, g) { // It returns to the paths that a restore has undone.
		return nil
	}
	kept := slices.DeleteFunc(v.dataPaths(from), func(at string) bool { return !slices.Contains(v.dataPaths(to), at) })
	if len(kept) == 0 { // The changes of mounts have their own warnings.
		return nil
	}
	for _, name := range values.SortedKeys(from.GetEnv()) {
		before := pathIn(from, name)
		i := slices.IndexFunc(kept, func(at string) bool { return strings.HasPrefix(before+"/", at+"/") })
		if i >= 0 && pathIn(to, name) != before {
			effects.leaves(to.GetId(), "may start without its data in %s, because the variable %s no longer has the same path there", kept[i], name)
		}
	}
	for _, name := range values.SortedKeys(to.GetEnv()) { // A new one may override that of the image, which Marathon doesn't know.
		if after := pathIn(to, name); from.GetEnv()[name] == nil && after != "" && !slices.Contains(kept, after) && namedvolume.IsDataVariable(name) {
			effects.leaves(to.GetId(), "may start without its data in %s, because the new variable %s names another path", strings.Join(kept, " and "), name)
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
func (v View) dataPaths(a *pb.App) (paths []string) {
	for _, mount := range v.mountsWithData(a) {
		paths = append(paths, mount.Path)
	}
	for _, volume := range a.GetContainer().GetVolumes() {
		if !definition.IsNamed(volume) && volume.GetMode() != "RO" && (writtenHostPath(volume) != "" || volume.Persistent != nil || volume.External != nil) {
			paths = append(paths, path.Clean(volume.GetContainerPath()))
		}
	}
	return slices.DeleteFunc(paths, func(at string) bool { return !path.IsAbs(at) })
}
