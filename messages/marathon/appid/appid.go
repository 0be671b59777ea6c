// Package appid parses the IDs of Marathon's apps, pods and groups, which are absolute paths: /shop/web is in the group
// /shop.
package appid

import (
	"path"
	"strconv"
	"strings"
)

// Absolute converts an ID to an absolute path. Clients may omit the first slash, or repeat slashes.
func Absolute(id string) string { return Under("/", id) }

// Under resolves an ID in a group. An ID that begins with a slash is absolute.
func Under(group, id string) string {
	if path.IsAbs(id) {
		return path.Clean(id)
	}
	return path.Join("/", group, id)
}

// Parent returns the group that contains an app or group. The parent of the root is the root.
func Parent(id string) string { return path.Dir(id) }

// TopLevel returns the first part of an ID, without slashes: shop for /shop/front/web.
func TopLevel(id string) string {
	name, _, _ := strings.Cut(strings.TrimPrefix(id, "/"), "/")
	return name
}

// Inside reports whether an ID is in a group or its subgroups.
func Inside(id, group string) bool {
	if group == "/" {
		return id != "/"
	}
	rest, found := strings.CutPrefix(id, group)
	return found && strings.HasPrefix(rest, "/")
}

// ResolveDependency resolves a dependency of a group. As in Marathon, it is relative to the group itself, so ../db is its
// sibling. A plain db also means the sibling, since a group contains all of its own apps anyway.
func ResolveDependency(group, name string) string {
	if outside := Under(group, name); !Inside(outside, group) {
		return outside
	}
	return Under(Parent(group), name)
}

// Volume returns the absolute name of a volume that an app names: data in /shop/db is /shop/data.
func Volume(app, name string) string { return Under(Parent(app), name) }

// MaxMembers is the largest number of members of an app.
const MaxMembers = 15

// Member returns the name of a member, or of its volume: member 1 of /shop/etcd is /shop/etcd-1.
func Member(name string, number int32) string { return name + "-" + strconv.Itoa(int(number)) }

// Volumes is like Volume for an app that can have members, each of which has its own volume.
func Volumes(app, name string, members int32) []string {
	if members <= 0 {
		return []string{Volume(app, name)}
	}
	names := make([]string, min(members, MaxMembers))
	for n := range names {
		names[n] = Member(Volume(app, name), int32(n))
	}
	return names
}
