package operation

import (
	"cmp"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/appdata"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// This file plans the return to an earlier revision. It changes code and settings, but no data.

// PlanRollback returns the changes that restore the revision with a number; 0 means the former one. With force, it skips no app.
// The apps of later revisions have entries without After. They stay unless the request removes them.
func (p Project) PlanRollback(number uint32, force bool, c Cluster) (*pb.RollbackPlan, *pb.Refused) {
	target := p.numbered(number)
	if number == 0 {
		target = p.former(c)
	}
	switch {
	case target == nil && number == 0:
		return nil, refusal.Invalid("%s has no earlier revision that worked; see `troupe app versions --group %[1]s`", p.Group)
	case target == nil:
		return nil, refusal.NotFound("%s has no revision %d; see `troupe app versions --group %[1]s`", p.Group, number)
	case !isCommitted(target):
		return nil, refusal.Invalid("Revision %d of %s has never been current; to try it again, apply its files", number, p.Group)
	}
	plan, uncommitted, later := &pb.RollbackPlan{Revision: proto.CloneOf(target)}, p.uncommitted(c), p.laterApps(target, c)
	for _, a := range target.Apps {
		latest, earlier := c.Definition(a.Id), c.Version(a.Id, a.Version)
		if a.Version == "" {
			continue
		} else if earlier == nil {
			return nil, refusal.Conflict("Marathon no longer has the version of %s in revision %d; apply the files of that revision instead", a.Id, target.Number)
		}
		restored := &pb.RestoredApp{Before: latest, After: withSizeOf(latest, earlier)}
		// The time of a secret's change matters only while it selects a prepared value.
		if areAlike(latest, restored.After, c) || !slices.Contains(uncommitted, a.Id) && areAlike(withoutRotation(latest), withoutRotation(restored.After), c) {
			continue
		}
		if !force {
			restored.Skipped = cmp.Or(obstacle(latest, restored.After, c), takeoverObstacle(restored, later, c))
		}
		plan.Apps = append(plan.Apps, restored)
	}
	restored := plan.Apps
	for _, def := range later {
		removal := &pb.RestoredApp{Before: def}
		if !force {
			removal.Skipped = removalObstacle(def, restored, c)
		}
		plan.Apps = append(plan.Apps, removal)
	}
	for _, r := range p.Revisions {
		if r.Number > target.Number {
			plan.Releases = append(plan.Releases, r.Releases...)
		}
	}
	plan.Releases = slices.Compact(slices.Sorted(slices.Values(plan.Releases)))
	return plan, nil
}

// CheckRollback refuses a request that removes other apps than its plan allows. It also refuses a plan that skips a deleted app, because
// the restored apps may connect to that one.
func CheckRollback(plan *pb.RollbackPlan, remove []string) *pb.Refused {
	for _, a := range plan.Apps {
		if a.Before == nil && a.Skipped != "" {
			return refusal.Conflict("Revision %d needs %s, which only a forced rollback restores, because %s", plan.Revision.Number, a.After.GetId(), a.Skipped)
		}
	}
	for _, id := range remove {
		if !slices.ContainsFunc(plan.Apps, func(a *pb.RestoredApp) bool { return a.Before.GetId() == id && a.After == nil && a.Skipped == "" }) {
			return refusal.Outdated("The plan of the rollback doesn't remove %s; run the command again", id)
		}
	}
	return nil
}

// laterApps returns the existing apps that the revisions after the target have added.
func (p Project) laterApps(target *pb.Revision, c Cluster) (later []*pb.App) {
	var ids []string
	for _, r := range p.Revisions {
		for _, a := range r.Apps {
			if r.Number > target.Number && a.Version != "" && appOf(target, a.Id) == nil && c.Definition(a.Id) != nil {
				ids = append(ids, a.Id)
			}
		}
	}
	for _, id := range slices.Compact(slices.Sorted(slices.Values(ids))) {
		later = append(later, c.Definition(id))
	}
	return later
}

func (p Project) numbered(number uint32) *pb.Revision {
	return p.newest(func(r *pb.Revision) bool { return r.Number == number })
}

// former returns the current revision of a partly applied project, the target of a partial rollback, and otherwise the revision before the
// current one. It skips the revisions that a rollback has left.
func (p Project) former(c Cluster) *pb.Revision {
	origin := p.newest(isCommitted)
	if p.uncommitted(c) != nil {
		return origin
	}
	if len(origin.GetSkipped()) > 0 {
		return p.numbered(origin.Restores)
	}
	for origin.GetRestores() != 0 {
		origin = p.numbered(origin.Restores)
	}
	return p.newest(func(r *pb.Revision) bool {
		hasLeft := func(later *pb.Revision) bool {
			return isCommitted(later) && later.Restores != 0 && later.Restores < r.Number && r.Number < later.Number
		}
		return isCommitted(r) && r.Number < origin.GetNumber() && p.newest(hasLeft) == nil && !p.wasRejected(r, origin, c)
	})
}

// wasRejected reports whether an app that a revision has changed was back at an earlier version when a later revision began.
// The rollback of a single app creates no revision.
func (p Project) wasRejected(r, later *pb.Revision, c Cluster) bool {
	return slices.ContainsFunc(r.Apps, func(a *pb.RevisedApp) bool {
		entry := appOf(later, a.Id)
		found := c.Version(a.Id, cmp.Or(entry.GetFormerVersion(), entry.GetVersion()))
		is := func(version string) bool { return areAlike(found, c.Version(a.Id, version), c) }
		isEarlier := func(version string) bool { return version < a.Version && is(version) } // Versions are times.
		return a.Changed && !is(a.Version) && slices.ContainsFunc(p.Versions(a.Id), isEarlier)
	})
}

// withSizeOf returns a copy of an earlier definition with the present numbers of instances and members. latest can be nil.
func withSizeOf(latest, earlier *pb.App) *pb.App {
	earlier = proto.CloneOf(earlier)
	if latest != nil && latest.RunsItself() == earlier.RunsItself() && definition.HasMembers(latest) == definition.HasMembers(earlier) {
		definition.SetInstances(earlier, latest.GetInstances())
		earlier.Members = latest.Members
		definition.AdjustAnonymousVolumes(earlier)
	}
	return earlier
}

func withoutRotation(def *pb.App) *pb.App {
	def = proto.CloneOf(def)
	delete(def.GetLabels(), pb.SecretsLabel)
	return def
}

// obstacle returns why an app is restored only with force; empty if nothing speaks against it.
func obstacle(latest, earlier *pb.App, c Cluster) string {
	switch {
	case latest == nil && appdata.Writes(earlier):
		return "it was deleted, and would write to its volume again"
	case latest == nil:
		return ""
	case !slices.Equal(volumesOf(latest), volumesOf(earlier)):
		return "its volumes would change"
	case appdata.Writes(latest) && !isSameImage(mainImage(latest, c), mainImage(earlier, c)):
		return "its image would change on a writable volume"
	case c.LiftsRestrictions(latest, earlier):
		return "it would lose a restriction"
	}
	if warning := c.SeparationWarning(latest, earlier); warning != "" {
		return "it " + warning
	}
	return ""
}

// takeoverObstacle is like obstacle, but compares an app with the later apps whose place it takes.
func takeoverObstacle(restored *pb.RestoredApp, later []*pb.App, c Cluster) string {
	for _, def := range later {
		if c.TakesOver(restored, def) && c.LiftsRestrictions(def, restored.After) {
			return "it would lose a restriction of " + def.GetId()
		}
	}
	return ""
}

// removalObstacle returns why a later app is removed only with force; empty if nothing speaks against it.
func removalObstacle(def *pb.App, restored []*pb.RestoredApp, c Cluster) string {
	if appdata.Writes(def) || definition.Resident(def) {
		return "it has data on a volume"
	}
	for _, a := range restored {
		if a.Skipped != "" && c.TakesOver(a, def) {
			return a.After.GetId() + " doesn't take its place"
		}
	}
	return ""
}

func mainImage(def *pb.App, c Cluster) string {
	for _, image := range c.Images(def) {
		if isSameImage(image, definition.ImageOf(def)) {
			return image
		}
	}
	return ""
}

// volumesOf describes the mounts whose data outlives the tasks.
func volumesOf(def *pb.App) (mounts []string) {
	for _, v := range def.GetContainer().GetVolumes() {
		if v.Persistent != nil || v.External != nil || v.GetHostPath() != "" {
			mounts = append(mounts, fmt.Sprintln(v.GetContainerPath(), v.GetMode(), v.GetHostPath(), v.Persistent.GetName(), v.External.GetName()))
		}
	}
	slices.Sort(mounts)
	return mounts
}
