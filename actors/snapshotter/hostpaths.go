package snapshotter

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/snapshots"
	"github.com/troupe-project/troupe/messages/trouble"
)

// A path of a host to which an app or a job writes is scheduled, saved and pruned like a volume with the name HOST:PATH. It has its own
// jobs, so a path that can't be read doesn't cost the volumes of its app their snapshots.

// withPaths returns a survey whose volumes include its host paths.
func (s *Snapshotter) withPaths(survey *snapshots.Surveyed) *snapshots.Surveyed {
	if len(survey.Paths) == 0 {
		return survey
	}
	all := &snapshots.Surveyed{Agents: survey.Agents, Volumes: slices.Clone(survey.Volumes), Error: survey.Error}
	for _, v := range survey.Paths {
		v = proto.CloneOf(v)
		if v.Agent == nil {
			s.locate(v, survey.Agents)
		}
		v.Name = snapshots.PathName(v.Agent.GetHost(), v.Path)
		v.PersistenceId = v.Name
		v.Policy = &snapshots.Policy{
			Off: snapshots.IsWithin(v.Path, s.settings().SkippedPaths...), Live: snapshots.IsWithin(v.Path, s.settings().LivePaths...),
		}
		all.Volumes = append(all.Volumes, v)
	}
	return all
}

// locate gives a path the host of its last snapshot. A new leading master doesn't know the ended tasks of a stopped app or of a job.
func (s *Snapshotter) locate(v *snapshots.Volume, agents []*snapshots.Agent) {
	for _, one := range slices.Backward(s.catalog.snapshots) {
		if one.Path != v.Path || isForeign(one, s.settings()) {
			continue
		}
		v.Unused, v.Agent = false, ordered.First(agents, func(agent *snapshots.Agent) bool { return agent.Host == one.Host })
		if v.Agent == nil {
			v.Agent, v.Problem = &snapshots.Agent{Host: one.Host}, "no agent on "+one.Host+" is connected"
		}
		return
	}
}

func isHostPath(v *snapshots.Volume) bool { return v.Path != "" }

// nounOf returns the name of a volume or a host path for messages.
func nounOf(v *snapshots.Volume) string {
	if isHostPath(v) {
		return "host path " + v.Name
	}
	return "volume " + v.Name
}

// pathsOf returns the host paths to which the apps of a named volume write.
func (s *Snapshotter) pathsOf(v *snapshots.Volume) (paths []*snapshots.Volume) {
	for _, other := range s.survey.Volumes {
		if !isHostPath(v) && isHostPath(other) && haveCommonApp(v, other) {
			paths = append(paths, other)
		}
	}
	return paths
}

func haveCommonApp(a, b *snapshots.Volume) bool {
	return slices.ContainsFunc(a.Apps, func(app string) bool { return slices.Contains(b.Apps, app) })
}

// gapTrouble reports what the latest snapshot of a host path lacks.
func (s *Snapshotter) gapTrouble(v *snapshots.Volume, latest *snapshots.Snapshot) *trouble.Trouble {
	if latest == nil || v.Policy.GetOff() || s.settings().ReadOnly {
		return nil
	}
	gaps := latest.Gaps(s.settings(), func(path string) bool { return s.volume(snapshots.PathName(latest.Host, path)) != nil })
	if len(gaps) == 0 {
		return nil
	}
	t := troubleOf(v, "snapshot_partial", trouble.Severity_WARNING)
	t.Since, t.Next, t.Text = float64(latest.Time), "troupe snapshot setup --help", strings.Join(gaps, "; ")
	return t
}
