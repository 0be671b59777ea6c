package operation

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/appdata"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// Successors returns the apps that take over a port, a domain or data from a removed app, sorted by ID. They start only after the
// removed app has stopped. The maps contain the definitions before and after a change, by ID.
func Successors(removed *pb.App, before, after map[string]*pb.App) (found []*pb.Successor) {
	for _, id := range slices.Sorted(maps.Keys(after)) {
		if resource, takes := takeover(removed, before[id], after[id]); takes && id != removed.GetId() {
			found = append(found, &pb.Successor{Id: id, Resource: resource})
		}
	}
	return found
}

// takeover returns the first resource that the change of an app takes from a removed app. Ports and host paths count only if the
// removed app is a Compose service. Other apps may share them, for example a folder for logs.
func takeover(removed, before, after *pb.App) (resource pb.Successor_Resource, takes bool) {
	isService := removed.IsComposeService()
	switch {
	case isService && appid.Parent(removed.GetId()) == appid.Parent(after.GetId()) && haveCommon(fixedPorts(removed), without(fixedPorts(after), fixedPorts(before))):
		return pb.Successor_PORT, true
	case haveCommon(routesOf(removed), routesOf(after)):
		return pb.Successor_DOMAIN, true
	}
	for _, mount := range appdata.Mounts(after) {
		_, wrote := appdata.MountOf(before, mount.Name)
		conflicts := func(theirs appdata.Mount) bool { return theirs.Name == mount.Name && !(theirs.Shared && mount.Shared) }
		if !wrote && slices.ContainsFunc(appdata.Mounts(removed), conflicts) {
			return pb.Successor_VOLUME, true
		}
	}
	return pb.Successor_HOST_PATH, isService && haveCommon(appdata.HostPaths(removed), without(appdata.HostPaths(after), appdata.HostPaths(before)))
}

// needsResourceOf reports whether an app could only be created after a removed app has stopped.
func needsResourceOf(app, removed *pb.App) bool {
	_, takes := takeover(removed, nil, app)
	return takes
}

// routesOf returns the TCP ports of an app, and its domains and redirects with their paths, in the form in which Marathon compares them.
func routesOf(a *pb.App) (routes []string) {
	for _, port := range a.GetTcp() {
		routes = append(routes, fmt.Sprint("port ", port.GetPort()))
	}
	for _, label := range []string{pb.DomainLabel, pb.RedirectLabel} {
		for _, item := range splitList(strings.ToLower(a.GetLabels()[label])) {
			address, path, _ := strings.Cut(item, "/")
			name, _, _ := strings.Cut(address, ":")
			routes = append(routes, name+"/"+strings.TrimSuffix(path, "/"))
		}
	}
	return routes
}
