package effects

import (
	"fmt"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/appdata"
	"github.com/troupe-project/troupe/messages/consequence"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// This file compares a new app with the apps that the files no longer list.

// maxNamed limits the number of former apps or volumes that one rule names for a new app.
const maxNamed = 3

// leftDataWarnings warns if a new app gets an empty volume, or has none, while the data of a former app stays behind.
func leftDataWarnings(c *pb.PlannedChange, formers []former) (warnings []*pb.VolumeEffect) {
	program := appdata.Command(c.After).Program().Name
	if len(appdata.Mounts(c.After)) == 0 {
		left := describeLeft(formers, "of %s, because it lacks the volume %s", func(f former, _ appdata.Mount) bool { return f.removed && f.program == program })
		if left != "" {
			warnings = append(warnings, appdata.Consequence(consequence.LeaveData, c.After.GetId(), "starts without the data %s", left))
		}
	}
	for _, effect := range c.Volumes {
		if !effect.Empty {
			continue
		}
		empty, _ := appdata.MountOf(c.After, effect.Name)
		// A former app that isn't removed keeps using its data. That data matters only if the new app runs the same program with a volume
		// at the same path.
		left := describeLeft(formers, "of %s, which stays in the volume %s", func(f former, mount appdata.Mount) bool {
			return f.removed || f.program == program && mount.Path == empty.Path
		})
		if left != "" {
			warning := appdata.Consequence(consequence.LeaveData, empty.Name, "starts without the data %s; to continue with it, first copy it to %s "+
				"with `troupe volume backup` and `troupe volume restore`", left, empty.Name)
			warning.Empty, warnings = true, append(warnings, warning)
		}
	}
	return warnings
}

// describeLeft lists the selected volumes that former apps leave behind; empty if there are none. The arguments of format are the app's ID
// and the volume's name.
func describeLeft(formers []former, format string, selects func(former, appdata.Mount) bool) string {
	var items []string
	for _, f := range formers {
		for _, name := range f.LeftVolumes {
			switch mount, _ := appdata.MountOf(f.app, name); {
			case !selects(f, mount):
			case len(items) == maxNamed:
				return strings.Join(items, ", ") + ", and of further volumes"
			default:
				items = append(items, fmt.Sprintf(format, f.Id, name))
			}
		}
	}
	return strings.Join(items, ", and ")
}

// takeoverWarnings warns if a new app writes to the files of a former app that still runs, or takes them over under another host name.
func takeoverWarnings(created *pb.App, formers []former) (warnings []*pb.VolumeEffect) {
	hostPaths := appdata.HostPaths(created)
	for _, f := range formers {
		for _, at := range hostPaths {
			if stopsFirst := f.removed && len(f.Successors) > 0; !stopsFirst && slices.Contains(f.hostPaths, at) {
				warnings = append(warnings, appdata.Consequence(consequence.SecondWriter, at,
					"writes to %s at the same time as %s; if that is its former name, delete that app first", at, f.Id))
			}
		}
		switch taken := commonVolume(created, f.app); {
		case !f.removed || taken == "":
		case f.app.GetMembers() > 0:
			warnings = append(warnings, appdata.Consequence(consequence.LoseMajority, f.Id, "replaces all members of %s at once, under other names; "+
				"a database that stores the names of its members, as Patroni and etcd do, then stays down. Keep the former name", f.Id))
		case hasStableHostname(f.app) && hasStableHostname(created) && appdata.Parameter(created, "hostname") == "":
			warnings = append(warnings, &pb.VolumeEffect{Name: taken, Warning: true, Text: fmt.Sprintf("gets another host name than %s; "+
				"if it finds its files by that name, as RabbitMQ does, set hostname to the output of `troupe exec %[1]s -- hostname`", f.Id)})
		}
		if len(warnings) >= maxNamed {
			break
		}
	}
	return warnings
}

// hasStableHostname reports whether an app with a named volume keeps its container's host name across restarts.
func hasStableHostname(a *pb.App) bool {
	return a.GetInstances() <= 1 && slices.ContainsFunc(a.Networks, func(network *pb.Network) bool { return network.GetMode() != "host" })
}

// secondWriter returns the field and the text of a refusal if a new app would run the same program on the same files as a former app that
// isn't removed. Different arguments or variables make no exception, because the user can declare both apps in one file.
func secondWriter(created *pb.App, formers []former) (path, text string) {
	program := appdata.Command(created).Program().Name
	for _, own := range appdata.Mounts(created) {
		if first, _ := appdata.MountOf(created, own.Name); own != first {
			continue
		}
		for _, f := range formers {
			if f.removed || f.program != program {
				continue
			}
			if theirs, writes := appdata.MountOf(f.app, own.Name); writes && theirs.Path == own.Path && !(theirs.Shared && own.Shared) {
				return own.Field(),
					fmt.Sprintf("%s already writes to the volume %s, and a second copy of its program can destroy the data. If you have renamed it, "+
						"use `troupe apply --prune`, or delete %[1]s first; the volume keeps its data. To run both, declare them in one file", f.Id, own.Name)
			}
		}
	}
	return "", ""
}
