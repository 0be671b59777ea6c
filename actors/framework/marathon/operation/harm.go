package operation

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/appdata"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	"github.com/troupe-project/troupe/messages/consequence"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/termination"
)

// This file finds what speaks against a rollback. It restores code and settings, but neither data nor the values of secrets.

// Consequences returns those of a rollback that other changes don't have. Their subjects are apps.
func Consequences(targets []*pb.Target, c Cluster) (all []*consequence.Consequence) {
	add := func(kind, id, format string, args ...any) {
		all = append(all, consequence.New(kind, id, "app "+id+" "+format, args...))
	}
	var replaced []string
	for _, t := range targets {
		earlier := restoredDefinition(t, c)
		if !appdata.Writes(earlier) {
			continue
		}
		writers := laterWriters(t, earlier, targets, c)
		for _, id := range writers {
			replaced = append(replaced, id)
			if ran := lastStarted(id, c); appdata.Writes(ran) && !haveSameImage(earlier, ran, c) {
				add(consequence.RevertImage, t.Id, "runs its earlier image on files that %s may have converted", definition.ImageOf(ran))
			}
		}
		if writers == nil && t.Reason != pb.Target_PREDECESSOR {
			add(consequence.RevertImage, t.Id, "was deleted, and writes again to files that may have changed since")
		}
	}
	for _, t := range targets {
		isLeft := isRemoved(t) && t.Reason != pb.Target_REQUESTED && !slices.Contains(replaced, t.Id)
		if earlier := restoredDefinition(t, c); isLeft && appdata.Writes(lastStarted(t.Id, c)) {
			add(consequence.LeaveData, t.Id, "is deleted, and leaves the files that it has written")
		} else if earlier != nil && leavesExternalVolume(c.Definition(t.Id), earlier) {
			add(consequence.LeaveData, t.Id, "leaves an external volume")
		}
	}
	return all
}

// FailedVersions returns a consequence for each app of a requested rollback that would get a version that has failed.
func FailedVersions(targets []*pb.Target, c Cluster) (all []*consequence.Consequence) {
	for _, t := range targets {
		if version := restoredDefinition(t, c).GetVersion(); version != "" && c.History(t.Id).hasFailed(version) {
			all = append(all, consequence.New(consequence.RestoreFailed, t.Id, "app %s gets its version %s, which has failed", t.Id, version))
		}
	}
	return all
}

// laterWriters returns the existing apps in a rollback whose files a restored definition gets.
func laterWriters(restored *pb.Target, earlier *pb.App, targets []*pb.Target, c Cluster) (ids []string) {
	for _, t := range targets {
		if latest := c.Definition(t.Id); latest != nil && (t == restored || isRemoved(t) && needsResourceOf(latest, earlier)) {
			ids = append(ids, t.Id)
		}
	}
	return ids
}

// lastStarted returns the latest definition of an app if it may have run, and otherwise the stable one; nil if there is none.
func lastStarted(id string, c Cluster) *pb.App {
	app := c.App(id)
	if app == nil {
		return nil
	}
	configuration, last := definition.ConfigurationOf(app.App), app.LastFailure
	hasTask := slices.ContainsFunc(app.Tasks, func(task *pb.Task) bool { return task.GetVersion() >= configuration }) // Versions are times.
	hasFailed := last.GetVersion() >= configuration && !termination.Stored(last.GetTermination(), last.GetMessage()).LacksImage()
	hasReleased := slices.Contains(c.Releases(first(app.Deployments)), id)
	if hasTask || hasFailed || hasReleased || app.Rollout.GetPhase() == pb.RolloutRecord_COMPLETE {
		return app.App
	}
	return c.Version(id, app.Rollout.GetStableVersion())
}

func leavesExternalVolume(latest, earlier *pb.App) bool {
	return slices.ContainsFunc(latest.GetContainer().GetVolumes(), func(v *pb.Volume) bool {
		return v.External != nil && !slices.ContainsFunc(earlier.GetContainer().GetVolumes(), func(other *pb.Volume) bool {
			return other.External.GetName() == v.External.GetName() && other.GetContainerPath() == v.GetContainerPath()
		})
	})
}

// refuseOnlySecrets refuses a rollback that would undo nothing but a change of secrets. It keeps their values, so the old instances would
// continue until their next restart, and then fail.
func refuseOnlySecrets(targets []*pb.Target, c Cluster) *pb.Refused {
	var names []string
	for _, t := range targets {
		latest, earlier := c.Definition(t.Id), restoredDefinition(t, c)
		if !areAlike(withoutRotation(latest), withoutRotation(earlier), c) || latest.GetInstances() != earlier.GetInstances() {
			return nil
		}
		names = append(names, c.ChangedSecrets(t.Id, earlier.GetVersion())...)
	}
	return refuseSecrets(names)
}

// refuseSecrets returns nil if there are no names.
func refuseSecrets(names []string) *pb.Refused {
	if names = distinct(names); names == nil {
		return nil
	}
	return refusal.OnlySecrets(names)
}

func withoutRotation(def *pb.App) *pb.App {
	def = proto.CloneOf(def)
	delete(def.GetLabels(), pb.SecretsLabel)
	return def
}
