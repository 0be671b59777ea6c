package operation

import (
	"slices"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/appdata"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// This file contains what differs for the operation of a project's revision. With a rollback, its apps form one part, and a failure
// restores all of them. The former versions still have their secrets, because only a commit replaces those.

func (o *operation) inherited(id string) *pb.RevisedApp {
	return ordered.First(o.Inherited, func(a *pb.RevisedApp) bool { return a.Id == id })
}

// isRevised reports whether the operation's revision, or an uncommitted one before it, changes an app.
func (o *operation) isRevised(t *pb.Target) bool {
	return o.inherited(t.Id) != nil || !t.Same && slices.Contains(o.Request.Revision.GetApps(), t.Id)
}

// revisesApps reports whether isRevised applies to any target, so that the request doesn't only repeat a committed one.
func (o *operation) revisesApps() bool {
	return slices.ContainsFunc(o.Parts, func(part *pb.Part) bool { return slices.ContainsFunc(part.Targets, o.isRevised) })
}

// inheritedTargets returns the apps that the rollback of a part restores, although the request didn't have to change them again.
func (o *operation) inheritedTargets(part *pb.Part) (targets []*pb.Target) {
	if !slices.ContainsFunc(part.Targets, o.isRevised) {
		return nil
	}
	for _, a := range o.Inherited {
		app := o.cluster.App(a.Id)
		if app != nil && !slices.ContainsFunc(part.Targets, func(t *pb.Target) bool { return t.Id == a.Id }) {
			targets = append(targets, &pb.Target{Id: a.Id, Version: a.Version, Before: beforeOf(app), Complete: true})
		}
	}
	return targets
}

// uncommittedVersions returns the versions that an app has got since an uncommitted revision has first changed it.
func (o *operation) uncommittedVersions(id string) (versions []string) {
	if a := o.inherited(id); a != nil {
		for _, def := range o.cluster.History(id).Versions {
			if def.GetVersion() > a.FormerVersion { // Versions are times.
				versions = append(versions, def.GetVersion())
			}
		}
	}
	return versions
}

// mayHaveConverted reports whether an app of the revision has become ready on a writable volume with a new image. A database may then have
// converted its files.
func (o *operation) mayHaveConverted(part *pb.Part, t *pb.Target) bool {
	app := o.cluster.App(t.Id)
	if !o.isRevised(t) || !appdata.Writes(app.GetApp()) || app.App.GetInstances() == 0 || wasUndone(t, app) || isReversibleSuccessor(part, app.App) {
		return false
	}
	d := o.cluster.Deployment(first(app.Deployments))
	isReached := d.StepOf(t.Id, isUpdate) <= d.GetCurrentStep() && !app.Rollout.IsAtGate()
	isBetweenCrashes := t.Id == part.Failure.AppId && !app.App.IsChecked(false)
	if !t.Complete && (!isReached || isBetweenCrashes || app.Rollout.GetReady() == 0) {
		return false
	}
	former := t.Before.GetVersion()
	if a := o.inherited(t.Id); a != nil {
		former = a.FormerVersion
	}
	h := o.cluster.History(t.Id)
	at := h.index(former)
	return at < 0 || definition.ImageOf(h.Versions[at]) != definition.ImageOf(app.App) || h.HasOtherImages(at, 0)
}
