package operation

import (
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/appdata"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// This file chooses what a rollback restores. Its callers only say which updates it may undo: failure.go those of a failed part, and
// restore.go those of an app, a deployment or a project. harm.go finds the consequences of the result.
//
// An app whose update is complete keeps its new version, which may already have changed its data. The exception is an app that is related
// to a restored app, for example by an image, a port, a rename or a revision.

// rollback is a return to earlier versions.
type rollback struct {
	cluster Cluster
	// updates are the changes that it may undo. A removal among them is undone if it has a definition.
	updates []*pb.Target
	// requested contains the apps that a user has named, with the changes that restore them.
	requested map[string]*pb.Target
	// revised contains the apps that return even if their updates are complete.
	revised map[string]bool
	// isCanceled means that a user has canceled the updates. isExact prefers the versions directly before them.
	isCanceled, isExact bool

	// The other fields are set only after a failure.
	failure *pb.Failure
	// secrets get their former values back.
	secrets []string
	// By app: the versions that aren't restored, and the one that is preferred.
	withdrawn map[string][]string
	baselines map[string]string
	// inherited contains the apps that an uncommitted revision had changed before.
	inherited map[string]*pb.RevisedApp
}

// choose returns the changes of the rollback, and the apps that stay because their new images may have converted their files.
func (r *rollback) choose() (targets []*pb.Target, converted []string) {
	reasons := r.reasons()
	var removals []*pb.Target
	var undone []string
	for _, t := range r.updates {
		reason, isIncluded := reasons[t.Id]
		switch {
		case !isIncluded:
			if r.mayHaveConverted(t) {
				converted = append(converted, t.Id)
			}
			continue
		case r.requested[t.Id] != nil:
			targets = append(targets, r.requested[t.Id])
		case t.Before != nil:
			restored := r.restoring(t, reason)
			if restored == nil {
				continue
			}
			targets = append(targets, restored)
		case reason == pb.Target_RELATED && r.failure == nil: // It works, and only has to return its port.
			targets = append(targets, &pb.Target{Id: t.Id, Goal: pb.Target_STOPPED, Change: scaling(t.Id, 0), Reason: reason})
		default:
			removed := removal(t.Id, t.Pod)
			removed.Reason, removals = reason, append(removals, removed)
		}
		undone = append(undone, t.Id)
	}
	return slices.Concat(targets, r.returning(undone), removals), converted
}

// reasons returns the apps that the rollback includes, with the reasons.
func (r *rollback) reasons() map[string]pb.Target_Reason {
	reasons := map[string]pb.Target_Reason{}
	var restored, kept, steps []*pb.Target
	include := func(t *pb.Target, reason pb.Target_Reason) { reasons[t.Id], restored = reason, append(restored, t) }
	for _, t := range r.updates {
		app := r.cluster.App(t.Id)
		isUndone, isSettled := app == nil || wasUndone(t, app), t.Same && !t.Before.GetDeploying() && !r.revised[t.Id]
		switch {
		case r.requested[t.Id] != nil:
			include(t, pb.Target_REQUESTED)
		case t.Goal != pb.Target_DEPLOYED, t.Pod && !r.isCanceled, !isUndone && app.App.GetVersion() > t.Version, r.mayHaveConverted(t):
		case r.isCanceled:
			include(t, pb.Target_REQUESTED)
		case usesSecret(app.GetApp(), r.secrets) && (t.Complete || isUndone):
			include(t, pb.Target_USES_SECRET)
		case isUndone && app != nil && r.inherited[t.Id] != nil: // The abort has returned it to an uncommitted version.
			include(t, pb.Target_REVISED)
		case isUndone:
			restored = append(restored, t)
		case !t.Complete && isSettled && len(r.revised) > 0: // It fails with a committed version.
		case !t.Complete:
			include(t, pb.Target_INCOMPLETE)
		case r.isReversibleSuccessor(app.App):
			include(t, pb.Target_PREDECESSOR)
		case r.revised[t.Id]:
			include(t, pb.Target_REVISED)
		case app.App.RunsItself():
			steps = append(steps, t)
		default:
			kept = append(kept, t)
		}
	}
	for i := 0; i < len(restored); i++ {
		other := restored[i]
		kept = slices.DeleteFunc(kept, func(t *pb.Target) bool {
			follows := r.isService(t) && (r.isService(other) && r.sharesImage(t, other) || tradePorts(t, other))
			if follows {
				include(t, pb.Target_RELATED)
			}
			return follows
		})
	}
	for _, step := range steps {
		isNeeded := slices.ContainsFunc(kept, func(t *pb.Target) bool { return r.isService(t) && r.sharesImage(step, t) })
		if step.Before != nil && r.blamesImages() && !isNeeded {
			reasons[step.Id] = pb.Target_RELATED
		}
	}
	return reasons
}

func (r *rollback) isService(t *pb.Target) bool { return r.cluster.Definition(t.Id).IsComposeService() }

// blamesImages reports whether instances have failed. An abort undoes only versions whose instances never ran.
func (r *rollback) blamesImages() bool {
	return r.failure != nil && r.failure.Kind != pb.Failure_ABORTED
}

// sharesImage reports whether two updated apps have the same image, and the rollback distrusts it.
func (r *rollback) sharesImage(a, b *pb.Target) bool {
	imageOf := func(t *pb.Target) string { return digestOrName(definition.ImageOf(r.cluster.Definition(t.Id))) }
	return a.Before != nil && b.Before != nil && r.blamesImages() && imageOf(a) == imageOf(b)
}

// mayHaveConverted reports whether a revised app has become ready on a writable volume with a new image. A database may then have
// converted its files. For a user's request, only a complete update counts; the others have a consequence.
func (r *rollback) mayHaveConverted(t *pb.Target) bool {
	app := r.cluster.App(t.Id)
	isWriting := appdata.Writes(app.GetApp()) && app.App.GetInstances() > 0
	if !r.revised[t.Id] || !isWriting || wasUndone(t, app) || r.isReversibleSuccessor(app.App) {
		return false
	}
	d := r.cluster.Deployment(first(app.Deployments))
	isReached := d.StepOf(t.Id, isUpdate) <= d.GetCurrentStep() && !app.Rollout.IsAtGate()
	isBetweenCrashes := t.Id == r.failure.GetAppId() && !app.App.IsChecked(false)
	wasReady := r.failure != nil && isReached && !isBetweenCrashes && app.Rollout.GetReady() > 0
	if !t.Complete && !wasReady {
		return false
	}
	version := t.Before.GetVersion()
	if a := r.inherited[t.Id]; a != nil {
		version = a.FormerVersion
	}
	former := r.cluster.Version(t.Id, version)
	return former == nil || !haveSameImage(former, app.App, r.cluster)
}

// isReversibleSuccessor reports whether an app has replaced another app in a rename that can be undone. Undoing it matters, because the
// restored apps may use the former name. A rename can't be undone once another image has started on the data.
func (r *rollback) isReversibleSuccessor(app *pb.App) bool {
	return slices.ContainsFunc(r.updates, func(former *pb.Target) bool {
		return isSuccessor(former, app) && (!appdata.Writes(app) || haveSameImage(former.Definition, app, r.cluster))
	})
}

func isSuccessor(former *pb.Target, app *pb.App) bool {
	return former.Definition != nil && !slices.Contains(former.Partners, app.GetId()) && needsResourceOf(app, former.Definition)
}

// restoring returns the change that undoes an update; nil if no earlier version has worked.
func (r *rollback) restoring(t *pb.Target, reason pb.Target_Reason) *pb.Target {
	h, before := r.cluster.History(t.Id).until(t.Version), t.Before.GetVersion()
	h.Failed = slices.Concat(h.Failed, r.withdrawn[t.Id])
	version := h.LastWorking(t.Before.GetInstances() == 0)
	hasOtherSecrets := len(h.Versions) > 0 && usesSecret(h.Versions[0], r.secrets)
	wasWorking := !t.Before.GetDeploying() && !slices.Contains(r.withdrawn[t.Id], before)
	switch baseline := r.baselines[t.Id]; {
	case h.index(baseline) >= 0 && !slices.Contains(h.Crashed, baseline):
		version = baseline
	case r.isExact && h.index(before) > 0 && h.IsComplete(h.index(before)), r.isCanceled && version == "":
		version = before
	case hasOtherSecrets && (version == "" || wasWorking): // The secret has caused its failures.
		version = before
	}
	at := h.index(version)
	if at < 0 {
		return nil
	}
	restored := restoration(t.Id, t.Pod, version, reason)
	restored.Retry = hasOtherSecrets
	if step := h.Versions[at]; hasOtherSecrets && step.RunsItself() && step.IsComposeService() { // The step may have stored the new secrets, so it runs again.
		step = proto.CloneOf(step)
		step.Version, step.VersionInfo, step.Labels[pb.SecretsLabel] = nil, nil, timeText(r.cluster.Now())
		restored.Change, restored.Reason = &pb.AppChange{App: step, Kind: pb.AppChange_RESTORE}, pb.Target_REPEATED
	}
	return restored
}

func restoration(id string, pod bool, version string, reason pb.Target_Reason) *pb.Target {
	change := &pb.AppChange{App: reference(id, pod), Fields: []string{"id", "version"}}
	change.App.Version = &version
	return &pb.Target{Id: id, Pod: pod, Change: change, Reason: reason, RestoredVersion: version}
}

// restoredDefinition returns the definition that a target of a rollback gives its app; nil if it removes or stops the app.
func restoredDefinition(t *pb.Target, c Cluster) *pb.App {
	switch {
	case t.Goal != pb.Target_DEPLOYED:
		return nil
	case t.Change.Kind == pb.AppChange_RESTORE:
		return t.Change.App
	}
	return c.Version(t.Id, t.RestoredVersion)
}

// returning returns the targets that recreate the deleted apps. It omits an app with a successor that exists and is not in undone.
func (r *rollback) returning(undone []string) (targets []*pb.Target) {
	for _, former := range r.updates {
		id := former.Definition.GetId()
		if former.Definition == nil || r.cluster.App(former.Id) != nil || r.cluster.App(id) != nil {
			continue
		}
		isReplaced := slices.ContainsFunc(r.updates, func(t *pb.Target) bool {
			app := r.cluster.App(t.Id)
			return app != nil && !slices.Contains(undone, t.Id) && isSuccessor(former, app.App)
		})
		if !isReplaced {
			writers := slices.Concat(former.Partners, undone, []string{former.Id})
			change := &pb.AppChange{App: former.Definition, Kind: pb.AppChange_RESTORE, AcceptedWriters: writers}
			targets = append(targets, &pb.Target{Id: id, Pod: former.Pod, Change: change, Reason: pb.Target_PREDECESSOR})
		}
	}
	return targets
}

// wasUndone reports whether the abort of its deployment has given an app its previous definition.
func wasUndone(t *pb.Target, app *pb.AppStatus) bool {
	return app.Rollout.GetAbort() != nil && app.Rollout.Abort.GetDeploymentId() == t.DeploymentId
}

// tradePorts reports whether one of two changes adds a fixed port that the other one removes.
func tradePorts(a, b *pb.Target) bool {
	takes := func(taker, giver *pb.Target) bool {
		return haveCommon(without(taker.Ports, taker.Before.GetPorts()), without(giver.Before.GetPorts(), giver.Ports))
	}
	return takes(a, b) || takes(b, a)
}

// digestOrName returns the digest of an image, or its name if it has no digest. The services of one build have different repositories, but
// the same digest.
func digestOrName(image string) string { return image[strings.IndexByte(image, '@')+1:] }

// haveSameImage reports whether two stored definitions run the same image.
func haveSameImage(a, b *pb.App, c Cluster) bool {
	imageOf := func(def *pb.App) string {
		name := definition.ImageOf(def)
		return cmp.Or(first(slices.DeleteFunc(c.Images(def), func(image string) bool { return !isSameImage(image, name) })), name)
	}
	return isSameImage(imageOf(a), imageOf(b))
}
