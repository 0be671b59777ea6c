package operation

import (
	"cmp"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/appdata"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/task"
	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/termination"
)

// This file decides whether and when a failed part is rolled back.
//
// With StartOperation.rollback, the apps of a revision form one part, which returns to the last versions that worked. These still have
// their secrets, because only a commit replaces those. By default, the parts stay independent. They return together, only to the state
// before the operation, and only if that is certainly harmless.

// secretsWait is how long a rollback waits for the client to restore secrets. The versions of apps don't contain their values.
const secretsWait = 10 * time.Second

// fail ends a part, or lets it wait for its rollback.
func (o *operation) fail(part *pb.Part, failure *pb.Failure) {
	part.State, part.Since, part.Hold = pb.Part_FAILED, o.now(), nil
	o.noteFailure(part, failure)
	switch {
	case part.Undoes != nil || !o.isFaultOfVersion(failure):
	case o.Request.Rollback || o.Request.RollbackIfHarmless:
		part.State = pb.Part_FAILING
	default:
		o.keep(part)
	}
}

// noteFailure records a failure, and which updates are complete at its time.
func (o *operation) noteFailure(part *pb.Part, failure *pb.Failure) {
	part.Failure = failure
	o.noteComplete(part, failure)
	t := targetOf(part.Targets, failure.AppId)
	if isRestart := t.Change.GetKind() == pb.AppChange_RESTART; !isRestart || failure.Kind != pb.Failure_STALLED || o.changesDefinition(t) {
		failure.WorkingVersion = o.cluster.History(t.Id).LastWorking(false)
	}
}

func (o *operation) noteComplete(part *pb.Part, failure *pb.Failure) {
	for _, t := range part.Targets {
		app := o.cluster.App(t.Id)
		t.Complete = t.Id != failure.AppId && app != nil && !wasUndone(t, app) && o.isComplete(app)
	}
}

// changesDefinition reports whether a target that has begun does more than scale or restart its app.
func (o *operation) changesDefinition(t *pb.Target) bool {
	if t.Goal != pb.Target_DEPLOYED || t.Change == nil || t.Same {
		return false
	}
	return t.Before == nil || !areAlike(o.cluster.Version(t.Id, t.Before.Version), o.cluster.Version(t.Id, t.Version), o.cluster)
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

// keep ends a failed part without a rollback. It only recreates the apps that the part has deleted, if their successors don't exist.
func (o *operation) keep(part *pb.Part) {
	part.State, part.Hold = pb.Part_FAILED, nil
	for _, t := range o.portPartners(part) {
		o.note(pb.Note_MOVED_PORT, t.Id)
	}
	if targets := (&rollback{cluster: o.cluster, updates: part.Targets}).returning(nil); targets != nil {
		o.add(&pb.Part{Undoes: new(int32(slices.Index(o.Parts, part))), Targets: targets})
	}
}

// undo adds the rollback of a failing part. It waits while the client restores secrets, or a new instance is starting on a volume.
func (o *operation) undo(n int) {
	part := o.Parts[n]
	r := o.rollbackOf(part)
	targets, converted := r.choose()
	if !o.Request.Rollback && !o.isHarmless(part, r, targets, converted) {
		o.keep(part)
		return
	}
	if len(part.Secrets) > 0 && r.secrets == nil && !o.hasPassed(part.Since, secretsWait) {
		return
	}
	for _, t := range r.updates {
		if targetOf(targets, t.Id) != nil && o.isStartingOnVolume(t) {
			part.Hold = &pb.Hold{Kind: pb.Hold_STARTING_ON_VOLUME, AppId: t.Id}
			return
		}
	}
	part.State, part.Hold = pb.Part_FAILED, nil
	for _, id := range converted {
		o.note(pb.Note_NEW_IMAGE_ON_VOLUME, id)
	}
	for _, other := range o.siblings(part) {
		if other.State == pb.Part_WAITING {
			skip(other, &pb.Failure{Kind: pb.Failure_CANCELED})
		} else if IsOpen(other) || hasSucceeded(other) {
			other.State, other.Hold = pb.Part_FAILED, nil
			other.Failure = &pb.Failure{Kind: pb.Failure_REPLACED, AppId: other.Targets[0].Id}
		}
	}
	if targets != nil {
		o.add(&pb.Part{Undoes: new(int32(n)), Targets: targets, SecretsRestored: r.secrets != nil})
	}
}

func targetOf(targets []*pb.Target, id string) *pb.Target {
	return ordered.First(targets, func(t *pb.Target) bool { return t.Id == id })
}

// isRevised reports whether the operation's revision, or an uncommitted one before it, changes an app.
func (o *operation) isRevised(t *pb.Target) bool {
	isInherited := slices.ContainsFunc(o.Inherited, func(a *pb.RevisedApp) bool { return a.Id == t.Id })
	return isInherited || !t.Same && slices.Contains(o.Request.Revision.GetApps(), t.Id)
}

// siblings returns the other parts that the default rollback of a part ends, because they change the same revision.
func (o *operation) siblings(failed *pb.Part) (parts []*pb.Part) {
	isChanged := func(t *pb.Target) bool { return !t.Same && o.isRevised(t) }
	if o.Request.Rollback || !slices.ContainsFunc(failed.Targets, isChanged) {
		return nil
	}
	for _, part := range o.Parts {
		if part != failed && part.Undoes == nil && slices.ContainsFunc(part.Targets, isChanged) {
			parts = append(parts, part)
		}
	}
	return parts
}

// rollbackOf describes the rollback of a part with a failure.
func (o *operation) rollbackOf(part *pb.Part) *rollback {
	r := &rollback{
		cluster: o.cluster, updates: slices.Clone(part.Targets), failure: part.Failure, isExact: !o.Request.Rollback,
		revised: map[string]bool{}, withdrawn: map[string][]string{},
		baselines: map[string]string{}, inherited: map[string]*pb.RevisedApp{},
	}
	for _, other := range o.siblings(part) {
		if other.Version != "" { // It has begun.
			o.noteComplete(other, part.Failure)
			r.updates = append(r.updates, other.Targets...)
		}
	}
	if o.Request.Rollback {
		o.addEarlierAttempts(r, part)
	}
	for _, t := range r.updates {
		if o.isRevised(t) && (o.Request.Rollback || !t.Same) {
			r.revised[t.Id] = true
		}
	}
	return r
}

// addEarlierAttempts extends a rollback to the unsuccessful versions and uncommitted revisions before a failed part, and to its secrets.
func (o *operation) addEarlierAttempts(r *rollback, part *pb.Part) {
	if part.SecretsRestored {
		r.secrets = part.Secrets
	}
	if slices.ContainsFunc(part.Targets, o.isRevised) {
		r.secrets = o.Request.Revision.GetSecrets()
		for _, a := range o.Inherited {
			r.inherited[a.Id] = a
			if app := o.cluster.App(a.Id); app != nil && targetOf(part.Targets, a.Id) == nil {
				r.updates = append(r.updates, &pb.Target{Id: a.Id, Version: a.Version, Before: beforeOf(app), Complete: true})
			}
		}
	}
	withdrawn := o.withdrawnVersions(part)
	for _, t := range r.updates {
		if r.withdrawn[t.Id] = slices.Clone(withdrawn); o.isRevised(t) {
			r.baselines[t.Id] = o.Baselines[t.Id]
		}
		for _, def := range o.cluster.History(t.Id).Versions {
			if a := r.inherited[t.Id]; a != nil && def.GetVersion() > a.FormerVersion { // Versions are times.
				r.withdrawn[t.Id] = append(r.withdrawn[t.Id], def.GetVersion())
			}
		}
	}
}

// withdrawnVersions returns the versions that a rollback skips: the part's version, and the earlier unsuccessful versions of the failed
// app. All apps of a deployment get the same version, so the list applies to all apps.
func (o *operation) withdrawnVersions(part *pb.Part) []string {
	withdrawn := []string{part.Version}
	failed := targetOf(part.Targets, part.Failure.AppId)
	h := o.cluster.History(failed.Id).until(failed.Version)
	working := h.LastWorking(failed.Before.GetInstances() == 0)
	for i, definition := range h.Versions {
		if working != "" && definition.GetVersion() > working && (i == 0 || !h.IsComplete(i)) {
			withdrawn = append(withdrawn, definition.GetVersion())
		}
	}
	return withdrawn
}

// undoesStall reports whether a part without progress is rolled back by default. That needs an instance that fails its checks. Without one,
// the part only waits for room, a host or the end of a grace period.
func (o *operation) undoesStall(part *pb.Part, open []*pb.Target) bool {
	isHeld := slices.ContainsFunc(open, func(t *pb.Target) bool { return o.holdOf(t) != nil })
	if !o.Request.RollbackIfHarmless || part.Undoes != nil || isHeld || !o.cluster.FailsChecks(part.Failure.AppId) {
		return false
	}
	r := o.rollbackOf(part)
	targets, converted := r.choose()
	return o.isHarmless(part, r, targets, converted)
}

// isHarmless reports whether a part is rolled back by default, given what the rollback would do. Otherwise, it notes the reason, unless
// there is nothing to return to.
func (o *operation) isHarmless(part *pb.Part, r *rollback, targets []*pb.Target, converted []string) bool {
	isUpdate := o.Request.Revision.GetRestores() == 0 && o.Request.Kind != pb.StartOperation_ROLLBACK &&
		slices.ContainsFunc(part.Targets, o.changesDefinition)
	isUndone := part.Failure.Kind == pb.Failure_ABORTED && targets == nil && converted == nil
	if !isUpdate || isUndone || targetOf(part.Targets, part.Failure.AppId).Pod || o.isNew(part) {
		return false
	}
	part.Kept = o.harmOf(r, targets, converted)
	return part.Kept == ""
}

// isNew reports whether a part creates its project, or has only new apps without one.
func (o *operation) isNew(part *pb.Part) bool {
	var all []*pb.Target
	for _, one := range o.Parts {
		all = append(all, one.Targets...)
	}
	existed := func(id string) bool { return targetOf(all, id) == nil || targetOf(all, id).Before != nil }
	hasFormer := slices.ContainsFunc(part.Targets, func(t *pb.Target) bool { return t.Before != nil })
	return !hasFormer && !slices.ContainsFunc(o.Request.Revision.GetApps(), existed)
}

// harmOf returns why a default rollback isn't certainly harmless; empty if it is.
func (o *operation) harmOf(r *rollback, targets []*pb.Target, converted []string) string {
	if len(o.Request.Revocable) > 0 || slices.ContainsFunc(r.updates, o.usedChangedSecret) {
		return "a secret has changed"
	}
	var hasReleased, isServing bool
	for _, t := range r.updates {
		app, restored := o.cluster.App(t.Id), targetOf(targets, t.Id)
		hasReleased = hasReleased || len(o.cluster.Releases(t.DeploymentId)) > 0
		isServing = isServing || !t.Complete && app.CountRunning(t.Version, false) > 0
		isChanged := !t.Same && app != nil && !wasUndone(t, app)
		isLeft := isChanged && t.Id == r.failure.AppId && restored == nil
		isEarlier := restored.GetRestoredVersion() != "" && restored.RestoredVersion != t.Before.GetVersion()
		if isLeft || isEarlier || isRemoved(t) && t.Before.GetDeploying() {
			return t.Id + " didn't work before this change either"
		}
	}
	for _, one := range Consequences(targets, o.cluster) {
		converted = append(converted, one.Subject)
	}
	switch {
	case converted != nil:
		return "a new image has started on the files of " + converted[0]
	case hasReleased && !isServing && targets != nil:
		return "a release has run, and no old instance serves"
	}
	return o.cluster.Objection(targets)
}

// usedChangedSecret reports whether an app used one of the request's secrets before the change. A secret that only the new definitions
// use doesn't affect a rollback.
func (o *operation) usedChangedSecret(t *pb.Target) bool {
	return t.Before != nil && usesSecret(o.cluster.Version(t.Id, t.Before.Version), o.Request.Secrets)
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

// portPartners returns the updated services that have exchanged a published port with a service whose update has failed or was undone.
func (o *operation) portPartners(part *pb.Part) (partners []*pb.Target) {
	failed := cmp.Or(part.Failure.GetAbort().GetAppId(), part.Failure.GetAppId())
	isUpdated := func(t *pb.Target) bool { // A release step can fail before the service on which it depends is ready.
		app := o.cluster.App(t.Id)
		hasStarted := app.CountRunning(t.Version, true) > 0 && !wasUndone(t, app)
		return t.Complete || hasStarted && t.Id != failed
	}
	for _, t := range part.Targets {
		if isUpdated(t) && slices.ContainsFunc(part.Targets, func(other *pb.Target) bool {
			return !isUpdated(other) && !isRemoved(other) && tradePorts(t, other)
		}) {
			partners = append(partners, t)
		}
	}
	return partners
}
