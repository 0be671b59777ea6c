package operation

import (
	"cmp"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/rollout"
	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// This file decides whether a part has succeeded or failed. During an update, the phase of the app's rollout determines the result. The
// operation counts tasks and failures itself in two cases: for scaling, and for the startup of an app that had no instances.

const (
	// Tolerated is the number of consecutive failures of new tasks after which a part has failed.
	Tolerated = rollout.Tolerated
	// FirstMoments is how long the tasks of a new app without checks must run before the app counts as deployed. Marathon's minimum
	// running time doesn't cover this case, because it applies only if there are old instances.
	FirstMoments = 3 * time.Second
	// releaseStopTime limits the wait for the end of an aborted release, whose host may be lost.
	releaseStopTime = time.Minute
	// atGate is the value of Target.Old while the timeout doesn't apply. The end of that wait thus counts as progress.
	atGate = -1
)

// judge ends a deploying part if all its apps are done, or one has failed.
func (o *operation) judge(part *pb.Part) {
	if slices.ContainsFunc(part.Aborts, func(d *pb.GatedDeployment) bool { return o.cluster.HasActiveRelease(d.Id) }) && !o.hasPassed(part.Since, releaseStopTime) {
		return // The release may still use other apps.
	}
	var open []*pb.Target
	for _, t := range part.Targets {
		if t.Done {
			continue
		}
		app, version, deploymentID := o.cluster.App(t.Id), t.Version, t.DeploymentId
		var failure *pb.Failure
		if t.Done, failure = o.outcome(t, app); failure != nil {
			failure.AppId = t.Id
			o.fail(part, failure)
			return
		}
		if t.Version != version || t.DeploymentId != deploymentID { // It now waits for another change, which may already have ended.
			o.cluster.WakeAfter(instant)
		}
		old := max(app.CountRunning(t.Version, false), int32(rollout.Count(app.GetRollout().GetHeld()))) // Restarts in held slots are no progress.
		if endsByItself(app.GetRollout()) {
			old = atGate
		}
		if ready := app.GetRollout().GetReady(); ready != t.Ready || old != t.Old || old == atGate {
			t.Ready, t.Old, part.Since, part.Hold, part.Failure = ready, old, o.now(), nil, nil
		}
		if lost := app.GetLastFailure().GetTimestamp(); o.Request.Rollback && endedWithHost(app) && lost > part.Since && lost <= o.now() {
			part.Since = lost // The replacement gets the whole timeout.
		}
		if !t.Done {
			open = append(open, t)
		}
	}
	switch {
	case open == nil && slices.ContainsFunc(part.Targets, o.isPaused):
		part.State, part.Failure = pb.Part_PAUSED, nil
	case open == nil:
		part.State, part.Failure = pb.Part_SUCCEEDED, nil
	case o.hasTimedOut(part), o.isBlocked(open):
		o.stall(part, open)
	}
}

// isBlocked reports whether apps wait for a dependency whose rollout has failed, because its instances don't become ready.
func (o *operation) isBlocked(open []*pb.Target) bool {
	var isLate, isAwaited bool
	for _, t := range open {
		app := o.cluster.App(t.Id)
		if r := app.GetRollout(); !r.IsAtGate() && !o.scalesStable(t, app) {
			isLate, isAwaited = isLate || r.GetReason() == pb.RolloutRecord_NOT_READY, isAwaited || r.GetPhase() == pb.RolloutRecord_PENDING
		}
	}
	return isLate && isAwaited
}

func (o *operation) isPaused(t *pb.Target) bool {
	return t.Goal == pb.Target_DEPLOYED && o.cluster.App(t.Id).GetRollout().AwaitsPromotion()
}

// stall handles a part without progress. The part fails only if a rollback follows and no hold applies. Without a rollback, the part
// continues with a noted failure, so that clients stop waiting. The timeout begins again when a lost host has returned.
func (o *operation) stall(part *pb.Part, open []*pb.Target) {
	rollsBack := o.Request.Rollback && part.Undoes == nil
	if rollsBack {
		awaitedHost := part.Hold != nil && part.Hold.Kind == pb.Hold_LOST_HOST
		for _, t := range open {
			if part.Hold = o.holdOf(t); part.Hold != nil {
				return
			}
		}
		if awaitedHost {
			part.Since = o.now()
			o.cluster.WakeAfter(o.Request.Timeout.AsDuration())
			return
		}
	}
	d := o.cluster.Deployment(part.DeploymentId)
	isReached := func(t *pb.Target) bool { return d.StepOf(t.Id, isUpdate) <= d.GetCurrentStep() } // Later apps wait for these.
	isLate := func(t *pb.Target) bool {
		app := o.cluster.App(t.Id)
		return isReached(t) && (app == nil || !o.isComplete(app) || unreadyCanaries(app) != nil)
	}
	id := cmp.Or(ordered.First(open, isLate), ordered.First(open, isReached), open[0]).Id
	failure := &pb.Failure{Kind: pb.Failure_STALLED, AppId: id, Task: o.cluster.App(id).GetLastFailure()}
	failure.Cause = o.cluster.DescribeChecks(id)
	if o.noteFailure(part, failure); rollsBack || o.undoesStall(part, open) {
		o.fail(part, failure)
	}
}

// outcome reports whether an app has reached its goal, or why it won't.
func (o *operation) outcome(t *pb.Target, app *pb.AppStatus) (done bool, failure *pb.Failure) {
	d := o.cluster.Deployment(t.DeploymentId)
	switch t.Goal {
	case pb.Target_NONE:
		return true, nil
	case pb.Target_REMOVED:
		if app != nil {
			return false, &pb.Failure{Kind: pb.Failure_REPLACED}
		}
		return d == nil || d.GetCurrentStep() > 1, nil // Deletions are the first step.
	case pb.Target_STOPPED:
		if app.GetApp().GetInstances() > 0 {
			return false, &pb.Failure{Kind: pb.Failure_REPLACED}
		}
		return !slices.ContainsFunc(app.GetTasks(), (*pb.Task).IsLive) && len(d.Affected()) != 1, nil
	}
	abort := app.GetRollout().GetAbort()
	if app == nil {
		abort = o.cluster.Abort(t.DeploymentId)
	}
	switch {
	case abort != nil && abort.GetDeploymentId() == t.DeploymentId:
		return false, &pb.Failure{Kind: pb.Failure_ABORTED, Abort: abort}
	case app == nil:
		return false, &pb.Failure{Kind: pb.Failure_DELETED}
	case !t.Pod, app.Rollout.IsAtGate(), len(app.Deployments) == 0 && isRollingOut(t, app):
		return o.outcomeOfApp(t, app)
	case len(app.Deployments) > 0 && hasFailed(app.Rollout, app.Rollout.GetFailures()):
		return false, crashOf(app, app.Rollout.GetFailures())
	}
	return len(app.Deployments) == 0, nil
}

// outcomeOfApp is outcome for an existing app that is being deployed. Versions are times, so a later version compares greater.
func (o *operation) outcomeOfApp(t *pb.Target, app *pb.AppStatus) (done bool, failure *pb.Failure) {
	definition := app.App
	if !slices.Contains(app.Deployments, t.DeploymentId) && definition.GetVersion() < t.Version { // An identical definition makes no new version.
		t.Repeated, t.Version, t.DeploymentId = true, definition.GetVersion(), cmp.Or(first(app.Deployments), t.DeploymentId)
		t.Retry = t.Retry || t.Before.GetFailures() > 0 && t.Before.GetCurrent() > 0
	}
	if applies, done, failure := o.outcomeOfScaling(t, app); applies {
		return done, failure
	}
	deploying := slices.Contains(app.Deployments, t.DeploymentId)
	failures, hasCrashed := failuresOf(t, app, deploying)
	isNew := t.Before.GetRunning() == 0
	switch {
	case deploying && app.Rollout.IsAtGate():
		return app.Rollout.AwaitsPromotion(), nil
	case !deploying && definition.GetVersion() > t.Version:
		return o.outcomeOfReplaced(t, app)
	case !deploying && len(app.Deployments) > 0: // Another deployment continues the change.
		t.DeploymentId = app.Deployments[0]
		return false, nil
	case !t.Repeated && isInterrupted(app), !deploying && isRollingOut(t, app) && len(app.Rollout.Held) > 0:
		return false, &pb.Failure{Kind: pb.Failure_INTERRUPTED}
	case launchesNothing(t, definition):
		return !deploying, nil
	case app.Rollout.GetAbandoned() > 0:
		return false, crashOf(app, app.Rollout.Abandoned)
	case isRollingOut(t, app): // The end of its deployment, which a user can force, is no success.
		if hasFailed(app.Rollout, failures) || hasCrashed && isNew {
			return false, crashOf(app, failures)
		}
		return false, nil
	case !deploying && t.Repeated && failures > 0 && app.Rollout.GetReady() == 0:
		return false, crashOf(app, failures)
	case !deploying && t.Repeated && app.LastFailure.GetVersion() != t.Version, !deploying && !t.Repeated && !isNew:
		return true, nil
	case hasFailed(app.Rollout, failures), hasCrashed && (isNew || t.Repeated && !deploying):
		return false, crashOf(app, failures)
	case deploying:
		return false, nil
	}
	return o.hasSettled(t, app), nil
}

// isRollingOut reports whether a change has begun a rollout that isn't complete.
func isRollingOut(t *pb.Target, app *pb.AppStatus) bool {
	phase := app.Rollout.GetPhase()
	return !t.Repeated && definition.ConfigurationOf(app.App) != t.Before.GetConfiguration() && phase > pb.RolloutRecord_PENDING && phase != pb.RolloutRecord_COMPLETE
}

// hasFailed reports whether a change has failed, given its number of consecutive task failures. The phase of an incomplete rollout takes
// precedence over that number.
func hasFailed(r *pb.Rollout, failures int32) bool {
	switch r.GetPhase() {
	case pb.RolloutRecord_PROGRESSING, pb.RolloutRecord_STALLED:
		return false
	case pb.RolloutRecord_FAILED: // The operation has its own timeout.
		return failures > 0 && r.Reason != pb.RolloutRecord_NOT_READY
	}
	return failures >= Tolerated
}

// launchesNothing reports whether a change only stops instances, so that no failure counts against it.
func launchesNothing(t *pb.Target, def *pb.App) bool {
	if def.IsComputed() || def.RunsItself() {
		return false
	}
	return def.GetInstances() == 0 || def.GetInstances() < t.Before.GetInstances() && definition.ConfigurationOf(def) == t.Before.Configuration
}

// failuresOf returns the number of consecutive failures that count against a change, and whether a task has crashed since the change
// began.
func failuresOf(t *pb.Target, app *pb.AppStatus, deploying bool) (count int32, hasCrashed bool) {
	last := app.LastFailure
	isKnown := last.GetTaskId() == t.Before.GetFailedTask()
	// While an app waits for its step, it still has the count of its previous configuration, or of a deleted app with its ID.
	isFormer := deploying && definition.ConfigurationOf(app.App) != t.Before.GetConfiguration() && last.GetVersion() < t.Version
	if isFormer || endedWithHost(app) || t.Retry && (isKnown || slices.Contains(t.Before.GetTasks(), last.GetTaskId())) {
		return 0, false
	}
	return app.Rollout.GetFailures(), !isKnown && last.GetVersion() == t.Version && (last.GetState() == "TASK_FAILED" || last.GetState() == "TASK_ERROR")
}

// hasSettled reports whether the instances of an app without a deployment have shown that they work.
func (o *operation) hasSettled(t *pb.Target, app *pb.AppStatus) bool {
	running, wanted := app.CountRunning(t.Version, true), app.App.GetInstances()
	if app.App.IsComputed() { // The change doesn't fail if some instances lack resources.
		wanted = min(wanted, running)
	}
	switch {
	case app.App.IsChecked(false):
		return !t.Retry || !t.Repeated || app.Rollout.GetReady() >= wanted
	case app.Finished >= wanted, app.LastFailure.GetVersion() == t.Version && app.LastFailure.GetState() == "TASK_FINISHED":
		return true
	case t.Repeated && app.Running+app.Finished >= wanted:
	case running+app.Finished < wanted:
		t.RunningSince = ""
		return false
	}
	t.RunningSince = cmp.Or(t.RunningSince, o.now())
	return o.hasPassed(t.RunningSince, FirstMoments)
}

// outcomeOfReplaced is outcome for an app that has a later version than the target. If the later version only scales or restarts the app,
// the target waits for that version instead.
func (o *operation) outcomeOfReplaced(t *pb.Target, app *pb.AppStatus) (done bool, failure *pb.Failure) {
	h := o.cluster.History(t.Id)
	own, latest := h.index(t.Version), h.index(app.App.GetVersion())
	isSame := own >= 0 && latest >= 0 && h.haveSameConfiguration(own, latest)
	continuesRollout := isSame && isRollingOut(t, app) // The deployment that scales an app can end before its rollout.
	if !continuesRollout && !slices.Contains(h.Failed, t.Version) {
		return true, nil
	}
	isRestored := !continuesRollout && definition.ConfigurationOf(app.App) < t.Version
	if !isSame || isRestored || !h.IsComplete(latest) || h.IsStopped(latest) {
		return false, &pb.Failure{Kind: pb.Failure_REPLACED}
	}
	t.Version, t.DeploymentId = app.App.GetVersion(), cmp.Or(first(app.Deployments), t.DeploymentId)
	return false, nil
}

func crashOf(app *pb.AppStatus, count int32) *pb.Failure {
	return &pb.Failure{Kind: pb.Failure_CRASHED, AppId: app.App.GetId(), Task: app.LastFailure, Count: count}
}
