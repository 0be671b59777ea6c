package effects

import (
	"regexp"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/appdata"
	"github.com/troupe-project/troupe/messages/consequence"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// hostPathWriters contains the apps that write to each path of a host, by the name of their program.
type hostPathWriters map[programOnPath][]*pb.App

type programOnPath struct{ program, path string }

func writersByHostPath(apps []*pb.App) hostPathWriters {
	writers := hostPathWriters{}
	for _, a := range apps {
		for _, at := range appdata.HostPaths(a) {
			key := programOnPath{appdata.Command(a).Program().Name, at}
			writers[key] = append(writers[key], a)
		}
	}
	return writers
}

// warnings warns if an app starts to write to a host path that another app with the same program writes to. This happens after a project
// was copied or renamed.
func (w hostPathWriters) warnings(c *pb.PlannedChange) (warnings []*pb.VolumeEffect) {
	for _, at := range appdata.HostPaths(c.After) {
		if c.After.Pod != nil || slices.Contains(appdata.HostPaths(c.Before), at) {
			continue
		}
		own, named := pinnedHost(c.After), 0
		for _, other := range w[programOnPath{appdata.Command(c.After).Program().Name, at}] {
			if theirs := pinnedHost(other); own != "" && theirs != "" && own != theirs {
				continue
			}
			warnings = append(warnings, appdata.Consequence(consequence.SecondWriter, at, "writes to the same files as %s in %s if both run on one host, "+
				"and otherwise lacks them; if that is its former name, delete that app first", other.GetId(), at))
			if named++; named == maxNamed {
				break
			}
		}
	}
	return warnings
}

// pinnedHost returns the only host that a constraint allows; empty if there is none.
func pinnedHost(a *pb.App) string {
	for _, constraint := range a.Constraints {
		parts := constraint.GetValues()
		if len(parts) != 3 || strings.TrimPrefix(parts[0].GetStringValue(), "@") != "hostname" {
			continue
		}
		switch value := parts[2].GetStringValue(); parts[1].GetStringValue() {
		case "IS", "CLUSTER":
			return value
		case "LIKE":
			if host := strings.ReplaceAll(value, `\`, ""); regexp.QuoteMeta(host) == value {
				return host
			}
		}
	}
	return ""
}
