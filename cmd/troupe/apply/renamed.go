package apply

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/cmd/troupe/internal/compose"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// This file describes what the renaming of an app means for its data. Marathon knows only the removed apps whose volumes are taken over.

// describeRenames relates the apps that the files no longer contain to the new ones. stored contains the existing definitions.
func describeRenames(changes, unlisted []change, declared volumeWriters, stored map[string]map[string]any) {
	var created []*change
	for i := range changes {
		if c := &changes[i]; c.Kind == app && c.Action == create {
			created = append(created, c)
		}
	}
	for i := range unlisted {
		former := &unlisted[i]
		if former.Kind != app {
			continue
		}
		before := stored[former.ID]
		for _, name := range sortedKeys(writtenVolumes(former.ID, before)) {
			if len(declared[name]) > 0 { // Marathon compares the app that takes it over.
				continue
			}
			if c, empty := emptySuccessor(created, *former, before, name); c != nil {
				c.Warnings = append(c.Warnings, fmt.Sprintf("starts without the data of %s, which stays in the volume %s; to continue with it, first copy it to %s "+
					"with `troupe volume backup` and `troupe volume restore`", former.ID, name, empty))
			} else if c := statelessSuccessor(created, *former, before); c != nil {
				c.Warnings = append(c.Warnings, fmt.Sprintf("starts without the data of %s, because it lacks the volume %s", former.ID, name))
			}
			if former.Action == remove {
				former.Note = strings.TrimPrefix(former.Note+"; its volume "+name+" stays", "; ")
			}
		}
		written := writtenHostPaths(before)
		for _, c := range created {
			if !former.first && len(written) > 0 && field(before, "container", "docker", "image") == field(c.after, "container", "docker", "image") {
				for _, at := range writtenHostPaths(c.after) {
					if slices.Contains(written, at) {
						c.Warnings = append(c.Warnings, "writes to "+at+" at the same time as "+former.ID+"; if that is its former name, delete that app first")
					}
				}
			}
			if former.Action == remove && sharesVolume(*c, former.ID, before) && hasStableHostname(before) && hasStableHostname(c.after) && !setsHostname(c.after) {
				c.Warnings = append(c.Warnings, fmt.Sprintf("gets another host name than %s; if it finds its files by that name, as RabbitMQ does, "+
					"set hostname to the output of `troupe exec %[1]s -- hostname`", former.ID))
			}
		}
	}
}

// warnOfSharedPaths warns the apps that start to write to the hostPath of the same program outside the groups of the files, as
// after copying or renaming a project.
func warnOfSharedPaths(changes, unlisted []change, stored map[string]map[string]any) {
	outside := maps.Clone(stored)
	for _, c := range slices.Concat(changes, unlisted) {
		if c.Kind == app {
			delete(outside, c.ID)
		}
	}
	ids := slices.DeleteFunc(sortedKeys(outside), func(id string) bool { return len(writtenHostPaths(outside[id])) == 0 })
	for i := range changes {
		c := &changes[i]
		for _, at := range distinct(writtenHostPaths(c.after)) {
			if c.Kind != app || slices.Contains(writtenHostPaths(stored[c.ID]), at) {
				continue
			}
			for _, id := range ids {
				ours, theirs := compose.PinnedHost(c.after), compose.PinnedHost(outside[id])
				apart := ours != "" && theirs != "" && ours != theirs
				if !apart && programOf(c.after) == programOf(outside[id]) && slices.Contains(writtenHostPaths(outside[id]), at) {
					c.Warnings = append(c.Warnings, fmt.Sprintf("writes to the same files as %s in %s if both run on one host, and otherwise lacks them; "+
						"if that is its former name, delete that app first", id, at))
				}
			}
		}
	}
}

// checkRenames refuses a new app that would write to a volume next to its former self, which the files no longer contain.
// Marathon recognizes a second copy only if its command is unchanged, and it has no new or changed variable.
func checkRenames(changes, unlisted []change, stored map[string]map[string]any) error {
	for _, former := range unlisted {
		if former.Kind != app || former.Action == remove {
			continue
		}
		before := stored[former.ID]
		written := writtenVolumes(former.ID, before)
		for _, name := range sortedKeys(written) {
			for _, c := range changes {
				if c.Kind != app || c.Action != create || programOf(c.after) != programOf(before) {
					continue
				}
				shared, writes := writtenVolumes(c.ID, c.after)[name]
				if writes && !(shared && written[name]) && mountPath(c.ID, c.after, name) == mountPath(former.ID, before, name) {
					return fmt.Errorf("app %s: %s already writes to the volume %s, and a second copy of its program can destroy the data. If you have "+
						"renamed it, add --prune or delete %[2]s first; the volume keeps its data. To run both, declare them in one file", c.ID, former.ID, name)
				}
			}
		}
	}
	return nil
}

// programOf returns the name of an app's image without its registry, folder and version, or else its command.
func programOf(fields object) string {
	image, hasImage := field(fields, "container", "docker", "image").(string)
	if !hasImage {
		return fmt.Sprint(field(fields, "cmd"), listAt(fields, "args"))
	}
	image, _, _ = strings.Cut(path.Base(image), "@")
	image, _, _ = strings.Cut(image, ":")
	return image
}

// emptySuccessor returns the new app that probably replaces a former one, and the empty volume that it gets instead of the
// one with this name; nil if there is none. An app that stays is only replaced by one with the same image and path.
func emptySuccessor(created []*change, former change, before object, name string) (successor *change, empty string) {
	image := field(before, "container", "docker", "image")
	best := -1
	if former.Action != remove {
		best = 2
	}
	for _, c := range created {
		for _, other := range c.empty {
			likeness := 0
			if image != nil && image == field(c.after, "container", "docker", "image") {
				likeness += 2
			}
			if mountPath(c.ID, c.after, other) == mountPath(former.ID, before, name) {
				likeness++
			}
			if likeness > best {
				best, successor, empty = likeness, c, other
			}
		}
	}
	return successor, empty
}

// statelessSuccessor returns a new app without named volumes that has the program of a removed one; nil if there is none.
func statelessSuccessor(created []*change, former change, before object) *change {
	return ordered.First(created, func(c *change) bool {
		return former.Action == remove && programOf(c.after) == programOf(before) && len(writtenVolumes(c.ID, c.after)) == 0
	})
}

// mountPath returns the first path at which an app has a named volume.
func mountPath(id string, fields object, name string) string {
	for _, volume := range listAt(fields, "container", "volumes") {
		if relative, isNamed := field(volume, "persistent", "name").(string); isNamed && appid.Volume(id, relative) == name {
			return path.Clean(fmt.Sprint(field(volume, "containerPath")))
		}
	}
	return ""
}

// sharesVolume reports whether a new app writes to a volume to which another one writes.
func sharesVolume(c change, id string, other object) bool {
	written := writtenVolumes(id, other)
	return slices.ContainsFunc(sortedKeys(writtenVolumes(c.ID, c.after)), func(name string) bool {
		_, found := written[name]
		return found
	})
}

// hasStableHostname reports whether an app with a named volume has a host name of its own that restarts keep.
func hasStableHostname(fields object) bool {
	return instancesOf(fields) <= 1 && slices.ContainsFunc(listAt(fields, "networks"), func(network any) bool { return field(network, "mode") != "host" })
}

func setsHostname(fields object) bool {
	return slices.ContainsFunc(listAt(fields, "container", "docker", "parameters"), func(parameter any) bool { return field(parameter, "key") == "hostname" })
}
