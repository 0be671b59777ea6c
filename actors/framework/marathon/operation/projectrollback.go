package operation

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	"github.com/troupe-project/troupe/messages/consequence"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// This file finds the revision to which a project returns, and the apps that differ from it.

// PlanRollback returns the changes that restore the revision with a number; 0 means the former one. The apps of later revisions have
// entries without After. They stay unless the request removes them.
func (p Project) PlanRollback(number uint32, c Cluster) (*pb.RollbackPlan, *pb.Refused) {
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
	plan, uncommitted := &pb.RollbackPlan{Revision: proto.CloneOf(target)}, p.uncommitted(c)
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
		plan.Apps = append(plan.Apps, restored)
	}
	for _, def := range p.laterApps(target, c) {
		plan.Apps = append(plan.Apps, &pb.RestoredApp{Before: def})
	}
	for _, r := range p.Revisions {
		if r.Number > target.Number {
			plan.Releases = append(plan.Releases, r.Releases...)
		}
	}
	plan.Releases = distinct(plan.Releases)
	return plan, nil
}

// Restoring returns a copy of a request for a rollback with its changes, and their consequences.
func (p Project) Restoring(request *pb.StartOperation, c Cluster) (*pb.StartOperation, []*consequence.Consequence, *pb.Refused) {
	plan, refused := p.PlanRollback(request.Revision.Restores, c)
	if refused != nil {
		return nil, nil, refused
	}
	request = proto.CloneOf(request)
	secrets := p.SecretsSince(plan.Revision.Key)
	for _, a := range plan.Revision.Apps {
		request.Revision.Apps, secrets = append(request.Revision.Apps, a.Id), append(secrets, c.ChangedSecrets(a.Id, a.Version)...)
	}
	var targets []*pb.Target
	for _, a := range plan.Apps {
		if a.After != nil {
			change := &pb.AppChange{App: a.After, Kind: pb.AppChange_RESTORE, AcceptedWriters: request.Revision.Apps}
			request.Changes, targets = append(request.Changes, change), append(targets, &pb.Target{Id: a.After.GetId(), Change: change})
		}
	}
	for _, id := range request.Remove {
		if !slices.ContainsFunc(plan.Apps, func(a *pb.RestoredApp) bool { return a.Before.GetId() == id && a.After == nil }) {
			return nil, nil, refusal.Outdated("The plan of the rollback doesn't remove %s; run the command again", id)
		}
		targets = append(targets, &pb.Target{Id: id, Goal: pb.Target_REMOVED, Reason: pb.Target_REVISED})
	}
	if len(targets)+len(request.Revision.ChangedJobs) == 0 {
		refused = refuseSecrets(secrets)
	}
	return request, append(Consequences(targets, c), FailedVersions(targets, c)...), refused
}

// SecretsSince returns the secrets that the commits after a key or a version have changed.
func (p Project) SecretsSince(since string) (names []string) {
	for _, r := range p.GetRevisions() {
		if isCommitted(r) && r.Key > since { // Both are times.
			names = append(names, r.Secrets...)
		}
	}
	return names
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
	for _, id := range distinct(ids) {
		later = append(later, c.Definition(id))
	}
	return later
}

func (p Project) numbered(number uint32) *pb.Revision {
	return p.newest(func(r *pb.Revision) bool { return r.Number == number })
}

// former returns the current revision of a partly applied project, the target of a partial rollback of 0.4.0, and otherwise the revision
// before the current one. It skips the revisions that a rollback has left.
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

// wasRejected reports whether an app that a revision has changed crashed soon afterward, or was back at an earlier version when a later
// revision began. The rollback of a single app creates no revision.
func (p Project) wasRejected(r, later *pb.Revision, c Cluster) bool {
	return slices.ContainsFunc(r.Apps, func(a *pb.RevisedApp) bool {
		entry := appOf(later, a.Id)
		found := c.Version(a.Id, cmp.Or(entry.GetFormerVersion(), entry.GetVersion()))
		is := func(version string) bool { return areAlike(found, c.Version(a.Id, version), c) }
		isEarlier := func(version string) bool { return version < a.Version && is(version) } // Versions are times.
		hasCrashed := slices.Contains(c.History(a.Id).Crashed, a.Version)
		return a.Changed && (hasCrashed || !is(a.Version) && slices.ContainsFunc(p.Versions(a.Id), isEarlier))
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
