package operation

import (
	"maps"
	"path"
	"slices"
	"strings"

	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/namedvolume"
)

// Takeover is what an app gets from a removed one, which must therefore stop first.
type Takeover int

// The kinds of Takeover. If several apply, the first one counts.
const (
	None Takeover = iota
	Port
	Domain
	Volume // a named volume, or a path of the host
)

// Successor is an app that takes over something from a removed one.
type Successor struct {
	ID    string
	Takes Takeover
}

// Successors returns the apps that replace a removed one, sorted by ID. The maps contain the definitions before and after a change,
// by ID. Definitions need absolute IDs, but no defaults.
func Successors(removed *pb.App, before, after map[string]*pb.App) (found []Successor) {
	for _, id := range slices.Sorted(maps.Keys(after)) {
		if takes := takeover(removed, before[id], after[id]); takes != None && id != removed.GetId() {
			found = append(found, Successor{id, takes})
		}
	}
	return found
}

// takeover returns what the change of an app takes from a removed one. Services of Compose never overlap on a port or a path of the
// host. Other apps may, for example on a folder for logs.
func takeover(removed, before, after *pb.App) Takeover {
	isService := isComposeService(removed)
	switch {
	case isService && appid.Parent(removed.GetId()) == appid.Parent(after.GetId()) && haveCommon(fixedPorts(removed), without(fixedPorts(after), fixedPorts(before))):
		return Port
	case haveCommon(routesOf(removed), routesOf(after)):
		return Domain
	case isService && haveCommon(writtenPaths(removed), without(writtenPaths(after), writtenPaths(before))):
		return Volume
	}
	for _, name := range without(writtenVolumes(after, false), writtenVolumes(before, false)) {
		if slices.Contains(writtenVolumes(removed, false), name) && slices.Contains(slices.Concat(writtenVolumes(removed, true), writtenVolumes(after, true)), name) {
			return Volume
		}
	}
	return None
}

// writtenVolumes returns the named volumes to which an app can write, or only those that it doesn't share.
func writtenVolumes(a *pb.App, onlyUnshared bool) (names []string) {
	for _, volume := range a.GetContainer().GetVolumes() {
		if name := volume.GetPersistent().GetName(); name != "" && isWritable(volume) && !(onlyUnshared && volume.Persistent.GetShared()) {
			names = append(names, appid.Volumes(a.GetId(), name, a.GetMembers())...)
		}
	}
	return names
}

// writtenPaths returns the paths of the host with data to which an app can write.
func writtenPaths(a *pb.App) (paths []string) {
	for _, volume := range a.GetContainer().GetVolumes() {
		if source := namedvolume.WrittenHostPath(volume.GetHostPath(), volume.GetMode()); path.IsAbs(source) {
			paths = append(paths, source)
		}
	}
	return paths
}

// writesData reports whether an app can write to files that outlive its tasks.
func writesData(a *pb.App) bool {
	return writtenPaths(a) != nil || slices.ContainsFunc(a.GetContainer().GetVolumes(), func(volume *pb.Volume) bool {
		return (volume.Persistent != nil || volume.External != nil) && isWritable(volume)
	})
}

func isWritable(volume *pb.Volume) bool { return !strings.EqualFold(volume.GetMode(), "RO") }

// routesOf returns the domains and redirects of an app with their paths, in the form in which Marathon compares them.
func routesOf(a *pb.App) (routes []string) {
	for _, label := range []string{pb.DomainLabel, pb.RedirectLabel} {
		for _, item := range splitList(strings.ToLower(a.GetLabels()[label])) {
			address, path, _ := strings.Cut(item, "/")
			name, _, _ := strings.Cut(address, ":")
			routes = append(routes, name+"/"+strings.TrimSuffix(path, "/"))
		}
	}
	return routes
}
