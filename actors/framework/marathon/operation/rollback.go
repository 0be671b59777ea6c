package operation

import (
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/appdata"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/task"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/termination"
)

// This file decides what a rollback restores. An app whose update is complete keeps its new version, which may already have changed its
// data. The exception is an app that is related to a restored app, for example by an image, a port or a revision.

// secretsWait is how long a rollback waits for the client to restore secrets. The versions of apps don't contain their values.
const secretsWait = 10 * time.Second

// fail ends a part, or lets it wait for its rollback.
func (o *operation) fail(part *pb.Part, failure *pb.Failure) {
	part.State, part.Since, part.Hold = pb.Part_FAILED, o.now(), nil
	o.noteFailure(part, failure)
	switch {
	case part.Undoes != nil || !o.isFaultOfVersion(failure):
	case o.Request.Rollback:
		part.State = pb.Part_FAILING
	default:
		for _, t := range portPartners(part) {
			o.note(pb.Note_MOVED_PORT, t.Id)
		}
		o.returnPredecessors(part)
	}
}

// noteFailure records a failure, and which updates are complete at its time.
func (o *operation) noteFailure(part *pb.Part, failure *pb.Failure) {
	part.Failure = failure
	for _, t := range part.Targets {
		app := o.cluster.App(t.Id)
		t.Complete = t.Id != failure.AppId && app != nil && !wasUndone(t, app) && o.isComplete(app)
	}
}

// isFaultOfVersion reports whether the new version has caused a failure, as opposed to another request. It is false for a halted
// deployment, which only a user's request may end.
func (o *operation) isFaultOfVersion(failure *pb.Failure) bool {
	if failure.Kind == pb.Failure_ABORTED {
		return failure.Abort.GetAppId() != "" && o.cluster.Deployment(failure.Abort.GetDeploymentId()) == nil
	}
	return failure.Kind == pb.Failure_CRASHED || failure.Kind == pb.Failure_STALLED
}

// isComplete reports whether all instances of an app are ready, and its deployment has reached it.
func (o *operation) isComplete(app *pb.AppStatus) bool {
	d := o.cluster.Deployment(first(app.Deployments))
	return app.Rollout.GetReady() >= app.App.GetInstances() && d.StepOf(app.App.GetId(), isUpdate) <= d.GetCurrentStep()
}

// wasUndone reports whether the abort of its deployment has given an app its previous definition.
func wasUndone(t *pb.Target, app *pb.AppStatus) bool {
	return app.Rollout.GetAbort() != nil && app.Rollout.Abort.GetDeploymentId() == t.DeploymentId
}

// undo adds the rollback of a failing part. It waits while the client restores secrets, or a new instance is starting on a volume.
func (o *operation) undo(n int) {
	part := o.Parts[n]
	targets := slices.Concat(part.Targets, o.inheritedTargets(part))
	if revised := o.Request.Revision.GetSecrets(); len(revised) > 0 && slices.ContainsFunc(targets, o.isRevised) {
		part.Secrets, part.SecretsRestored = revised, true
	}
	if len(part.Secrets) > 0 && !part.SecretsRestored && !o.hasPassed(part.Since, secretsWait) {
		return
	}
	reasons := o.toRestore(part, targets)
	for _, t := range targets {
		if _, isRestored := reasons[t.Id]; isRestored && o.isStartingOnVolume(t) {
			part.Hold = &pb.Hold{Kind: pb.Hold_STARTING_ON_VOLUME, AppId: t.Id}
			return
		}
	}
	part.State, part.Hold = pb.Part_FAILED, nil
	rollback := &pb.Part{Undoes: new(int32(n)), SecretsRestored: part.SecretsRestored}
	withdrawn := o.withdrawnVersions(part)
	var deleted, undone []string
	for _, t := range targets {
		reason, isRestored := reasons[t.Id]
		if !isRestored {
			if o.mayHaveConverted(part, t) {
				o.note(pb.Note_NEW_IMAGE_ON_VOLUME, t.Id)
			}
			continue
		}
		if t.Before == nil {
			deleted, undone = append(deleted, t.Id), append(undone, t.Id)
		} else if restored := o.restoring(part, t, reason, slices.Concat(withdrawn, o.uncommittedVersions(t.Id))); restored != nil {
			rollback.Targets, undone = append(rollback.Targets, restored), append(undone, t.Id)
		}
	}
	rollback.Targets = append(rollback.Targets, o.returning(part, undone)...)
	for _, id := range deleted {
		t := removal(id, false)
		t.Reason, rollback.Targets = reasons[id], append(rollback.Targets, t)
	}
	if rollback.Targets != nil {
		o.add(rollback)
	}
}

// holdOf returns why an app without progress must not be rolled back yet; nil if it can be.
func (o *operation) holdOf(t *pb.Target) *pb.Hold {
	app := o.cluster.App(t.Id)
	// An old task that doesn't end is usually on a host whose loss isn't known yet.
	isUnreachable := func(task *pb.Task) bool {
		return task.GetState() == "TASK_UNREACHABLE" || task.GetState() == "TASK_KILLING" && task.GetVersion() < definition.ConfigurationOf(app.App)
	}
	hasLostTask := app.GetLastFailure().GetTaskId() != t.Before.GetFailedTask() && endedWithHost(app) && o.awaitsReplacement(t, app)
	switch {
	case hasLostTask || slices.ContainsFunc(app.GetTasks(), isUnreachable):
		return &pb.Hold{Kind: pb.Hold_LOST_HOST, AppId: t.Id}
	case o.isStartingOnVolume(t):
		return &pb.Hold{Kind: pb.Hold_STARTING_ON_VOLUME, AppId: t.Id}
	}
	return nil
}

// awaitsReplacement reports whether an app still lacks the task of its last failure, and has no sign that the host has returned.
func (o *operation) awaitsReplacement(t *pb.Target, app *pb.AppStatus) bool {
	if slices.ContainsFunc(app.Tasks, func(task *pb.Task) bool {
		return task.GetState() == "TASK_RUNNING" && task.GetHost() == app.LastFailure.GetHost()
	}) {
		return false
	}
	if canaries := unreadyCanaries(app); canaries != nil {
		return app.CountRunning(t.Version, true) < canaries.Instances
	}
	if app.Rollout.GetPhase() == pb.RolloutRecord_PENDING { // It has only old instances.
		return app.Running+app.Finished < t.Before.GetInstances()
	}
	return !o.isComplete(app) && !hasStartingTask(t, app)
}

// endedWithHost reports whether the last failure of an app is the loss or the reboot of a host.
func endedWithHost(app *pb.AppStatus) bool {
	last := app.GetLastFailure()
	end := termination.Stored(last.GetTermination(), last.GetMessage())
	// A stored failure has no reason, but the built-in executor reports a cause unless it has died. That usually means a reboot, so it
	// counts against the version only if it happens repeatedly.
	isBuiltIn := definition.Settings{}.OwnExecutor(app.GetApp()) == ""
	executorDied := end.GetCause() == "" && isBuiltIn && app.GetRollout().GetFailures() < Tolerated
	return task.LostWithHost(mesos.TaskState(mesos.TaskState_value[last.GetState()]), end, executorDied)
}

func (o *operation) isStartingOnVolume(t *pb.Target) bool {
	app := o.cluster.App(t.Id)
	return hasStartingTask(t, app) && appdata.Writes(app.App) && app.Rollout.GetFailures() < Tolerated
}

// hasStartingTask reports whether a task of the awaited configuration runs, and isn't ready.
func hasStartingTask(t *pb.Target, app *pb.AppStatus) bool {
	var started int32
	for _, task := range app.GetTasks() {
		if task.IsLive() && task.GetState() != "TASK_STAGING" && task.GetVersion() >= definition.ConfigurationOf(app.App) {
			started++
		}
	}
	return started > 0 && app.App.GetVersion() <= t.Version && started+app.Finished > app.Rollout.GetReady()
}

// toRestore returns the apps that the rollback of a part includes, with the reasons.
func (o *operation) toRestore(part *pb.Part, targets []*pb.Target) map[string]pb.Target_Reason {
	reasons := map[string]pb.Target_Reason{}
	definitions := map[string]*pb.App{}
	revisesApps := o.revisesApps()
	var restored, kept, steps []*pb.Target
	for _, t := range targets {
		app := o.cluster.App(t.Id)
		definitions[t.Id] = app.GetApp()
		isUndone := app == nil || wasUndone(t, app)
		switch {
		case t.Goal != pb.Target_DEPLOYED || t.Pod, !isUndone && app.App.GetVersion() > t.Version, o.mayHaveConverted(part, t):
		case part.SecretsRestored && usesSecret(app.GetApp(), part.Secrets) && (t.Complete || isUndone):
			reasons[t.Id], restored = pb.Target_USES_SECRET, append(restored, t)
		case isUndone && app != nil && o.inherited(t.Id) != nil: // The abort has returned it to an uncommitted version.
			reasons[t.Id], restored = pb.Target_REVISED, append(restored, t)
		case isUndone:
			restored = append(restored, t)
		case !t.Complete && t.Same && !t.Before.GetDeploying() && !o.isRevised(t) && revisesApps: // It fails with a committed version.
		case !t.Complete:
			reasons[t.Id], restored = pb.Target_INCOMPLETE, append(restored, t)
		case isReversibleSuccessor(part, app.App):
			reasons[t.Id], restored = pb.Target_PREDECESSOR, append(restored, t)
		case o.isRevised(t):
			reasons[t.Id], restored = pb.Target_REVISED, append(restored, t)
		case app.App.RunsItself():
			steps = append(steps, t)
		default:
			kept = append(kept, t)
		}
	}
	// An abort undoes only versions whose instances never ran. It therefore doesn't affect complete apps with the same image.
	sharesImage := func(a, b *pb.Target) bool {
		return a.Before != nil && b.Before != nil && part.Failure.Kind != pb.Failure_ABORTED && digestOrName(definition.ImageOf(definitions[a.Id])) == digestOrName(definition.ImageOf(definitions[b.Id]))
	}
	for i := 0; i < len(restored); i++ {
		other := restored[i]
		kept = slices.DeleteFunc(kept, func(t *pb.Target) bool {
			follows := definitions[t.Id].IsComposeService() && (definitions[other.Id].IsComposeService() && sharesImage(t, other) || tradePorts(t, other))
			if follows {
				reasons[t.Id], restored = pb.Target_RELATED, append(restored, t)
			}
			return follows
		})
	}
	for _, step := range steps {
		if step.Before != nil && part.Failure.Kind != pb.Failure_ABORTED && !slices.ContainsFunc(kept, func(t *pb.Target) bool {
			return definitions[t.Id].IsComposeService() && sharesImage(step, t)
		}) {
			reasons[step.Id] = pb.Target_RELATED
		}
	}
	return reasons
}

// isReversibleSuccessor reports whether an app has replaced another app in a rename that can be undone. Undoing it matters, because the
// restored apps may use the former name. A rename can't be undone once another image has started on the data.
func isReversibleSuccessor(part *pb.Part, app *pb.App) bool {
	return slices.ContainsFunc(part.Targets, func(former *pb.Target) bool {
		return former.Definition != nil && isSuccessor(former, app) && canRevertTo(app, former.Definition)
	})
}

func canRevertTo(successor, former *pb.App) bool {
	return !appdata.Writes(successor) || definition.ImageOf(successor) == definition.ImageOf(former)
}

func isSuccessor(former *pb.Target, app *pb.App) bool {
	return !slices.Contains(former.Partners, app.GetId()) && needsResourceOf(app, former.Definition)
}

// withdrawnVersions returns the versions that a rollback skips: the part's version, and the earlier unsuccessful versions of the failed
// app. All apps of a deployment get the same version, so the list applies to all apps.
func (o *operation) withdrawnVersions(part *pb.Part) []string {
	withdrawn := []string{part.Version}
	failed := part.Targets[slices.IndexFunc(part.Targets, func(t *pb.Target) bool { return t.Id == part.Failure.AppId })]
	h := o.cluster.History(failed.Id).until(failed.Version)
	working := h.LastWorking(failed.Before.GetInstances() == 0)
	for i, definition := range h.Versions {
		if working != "" && definition.GetVersion() > working && (i == 0 || !h.IsComplete(i)) {
			withdrawn = append(withdrawn, definition.GetVersion())
		}
	}
	return withdrawn
}

// restoring returns the target that restores an app of a failed part; nil if no earlier version has worked.
func (o *operation) restoring(part *pb.Part, t *pb.Target, reason pb.Target_Reason, withdrawn []string) *pb.Target {
	h := o.cluster.History(t.Id).until(t.Version)
	h.Failed = slices.Concat(h.Failed, withdrawn)
	version := h.LastWorking(t.Before.GetInstances() == 0)
	hasOtherSecrets := part.SecretsRestored && len(h.Versions) > 0 && usesSecret(h.Versions[0], part.Secrets)
	if hasOtherSecrets && (version == "" || !t.Before.GetDeploying() && !slices.Contains(withdrawn, t.Before.GetVersion())) { // The secret has caused its failures.
		version = t.Before.GetVersion()
	}
	if baseline := o.Baselines[t.Id]; o.isRevised(t) && h.index(baseline) >= 0 {
		version = baseline
	}
	at := h.index(version)
	if at < 0 {
		return nil
	}
	restored := restoration(t.Id, version, reason)
	restored.Retry = hasOtherSecrets
	if step := h.Versions[at]; hasOtherSecrets && step.RunsItself() && step.IsComposeService() { // The step may have stored the new secrets, so it runs again.
		step = proto.CloneOf(step)
		step.Version, step.VersionInfo, step.Labels[pb.SecretsLabel] = nil, nil, o.now()
		restored.Change, restored.Reason = &pb.AppChange{App: step, Kind: pb.AppChange_RESTORE}, pb.Target_REPEATED
	}
	return restored
}

func restoration(id, version string, reason pb.Target_Reason) *pb.Target {
	change := &pb.AppChange{App: &pb.App{Id: &id, Version: &version}, Fields: []string{"id", "version"}}
	return &pb.Target{Id: id, Change: change, Reason: reason, RestoredVersion: version}
}

// returnPredecessors adds a part that recreates the apps that a part has deleted, if their successors don't exist.
func (o *operation) returnPredecessors(part *pb.Part) {
	if targets := o.returning(part, nil); targets != nil {
		o.add(&pb.Part{Undoes: new(int32(slices.Index(o.Parts, part))), Targets: targets})
	}
}

// returning returns the targets that recreate the deleted predecessors of a part. It omits a predecessor with a successor that exists and
// is not in undone.
func (o *operation) returning(part *pb.Part, undone []string) (targets []*pb.Target) {
	for _, former := range part.Targets {
		id := former.Definition.GetId()
		if former.Definition == nil || o.cluster.App(former.Id) != nil || o.cluster.App(id) != nil {
			continue
		}
		isReplaced := slices.ContainsFunc(part.Targets, func(t *pb.Target) bool {
			app := o.cluster.App(t.Id)
			return app != nil && !slices.Contains(undone, t.Id) && isSuccessor(former, app.App)
		})
		if !isReplaced {
			change := &pb.AppChange{App: former.Definition, Kind: pb.AppChange_RESTORE, AcceptedWriters: slices.Concat(former.Partners, undone, []string{former.Id})}
			targets = append(targets, &pb.Target{Id: id, Change: change, Reason: pb.Target_PREDECESSOR})
		}
	}
	return targets
}

// portPartners returns the completely updated services that have exchanged a published port with a service whose update has failed or was
// undone.
func portPartners(part *pb.Part) (partners []*pb.Target) {
	for _, t := range part.Targets {
		if t.Complete && slices.ContainsFunc(part.Targets, func(other *pb.Target) bool {
			return !other.Complete && !isRemoved(other) && tradePorts(t, other)
		}) {
			partners = append(partners, t)
		}
	}
	return partners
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

// planRestore plans a rollback that a user has requested. If the app's new instances fail, the rollback also restores the other incomplete
// apps of that deployment, and undoes its renames.
func (o *operation) planRestore() *pb.Refused {
	app, refused := o.onlyApp()
	if refused != nil {
		return refused
	}
	id, version := app.App.GetId(), o.Request.Version
	h := o.cluster.History(id)
	if version == "" {
		if version = h.LastWorking(h.IsStopped(0)); version == "" {
			return refuse(invalid, "%s has no earlier version that worked", id)
		}
	}
	part := &pb.Part{Targets: []*pb.Target{restoration(id, version, pb.Target_REQUESTED)}}
	o.add(part)
	if at := h.index(version); at >= 0 { // Otherwise Marathon refuses the change.
		keepScaling(part.Targets[0], app, h)
		o.addPortPartners(part, app.App, h.Versions[at])
	}
	if !isStuck(app) {
		return nil
	}
	planned := setOf(Apps(o.Operation))
	deployed := o.cluster.Deployment(first(app.Deployments)).GetAffectedApps()
	for _, other := range deployed {
		status, h := o.cluster.App(other), o.cluster.History(other)
		switch earlier, former := h.LastWorking(h.IsStopped(0)), o.cluster.Replaced(other); {
		case planned[other] || status == nil:
		case former != nil && earlier == "" && !planned[former.GetId()] && canRevertTo(status.App, former):
			change := &pb.AppChange{App: former, Kind: pb.AppChange_RESTORE, AcceptedWriters: deployed}
			part.Targets = append(part.Targets, &pb.Target{Id: former.GetId(), Change: change, Reason: pb.Target_PREDECESSOR}, removal(other, false))
			planned[former.GetId()] = true
		case earlier != "" && !o.isComplete(status):
			part.Targets = append(part.Targets, restoration(other, earlier, pb.Target_INCOMPLETE))
		}
	}
	return nil
}

// addPortPartners extends the rollback of a Compose service from latest to former. It adds the services that have exchanged a published
// port with that service in their last update. If such a service has no earlier version, it is stopped instead.
func (o *operation) addPortPartners(part *pb.Part, latest, former *pb.App) {
	own := &pb.Target{Before: &pb.Before{Ports: fixedPorts(latest)}, Ports: fixedPorts(former)}
	if !latest.IsComposeService() || slices.Equal(own.Ports, own.Before.Ports) {
		return
	}
	project := appid.Parent(latest.GetId())
	var others []*pb.App
	for _, id := range o.cluster.Apps(project) {
		if other := o.cluster.App(id).GetApp(); id != latest.GetId() && appid.Parent(id) == project && other.IsComposeService() && other.GetInstances() > 0 {
			others = append(others, other)
		}
	}
	for open := []*pb.Target{own}; len(open) > 0; open = open[1:] {
		others = slices.DeleteFunc(others, func(other *pb.App) bool {
			h := o.cluster.History(other.GetId())
			earlier := h.LastWorking(false)
			back, at := &pb.Target{Before: &pb.Before{Ports: fixedPorts(other)}}, h.index(earlier)
			if at >= 0 {
				back.Ports = fixedPorts(h.Versions[at])
			}
			// An update before the restored version is not part of what the rollback undoes. Versions are times.
			if definition.ConfigurationOf(other) <= former.GetVersion() || at > 0 && h.Versions[at-1].GetVersion() <= former.GetVersion() || !tradePorts(back, open[0]) {
				return false
			}
			if open = append(open, back); at >= 0 {
				part.Targets = append(part.Targets, restoration(other.GetId(), earlier, pb.Target_RELATED))
			} else {
				o.add(&pb.Part{Targets: []*pb.Target{{Id: other.GetId(), Goal: pb.Target_STOPPED, Change: scaling(other.GetId(), 0), Reason: pb.Target_RELATED}}})
			}
			return true
		})
	}
	for _, other := range others {
		if tradePorts(own, &pb.Target{Before: &pb.Before{Ports: fixedPorts(other)}}) {
			o.note(pb.Note_HOLDS_PORT, other.GetId())
		}
	}
}
