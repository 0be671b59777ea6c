package operation

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// This file decides when and how a part begins.

// isReady reports whether a waiting part can begin. If the part can never begin, isReady skips it.
func (o *operation) isReady(part *pb.Part) bool {
	ready, removes := true, slices.ContainsFunc(part.Targets, isRemoved)
	for _, n := range part.After {
		switch earlier := o.Parts[n]; {
		case IsOpen(earlier):
			ready = false
		case !hasSucceeded(earlier), earlier.State == pb.Part_PAUSED && removes: // The old version may still need the removed apps.
			failure := &pb.Failure{Kind: pb.Failure_HELD_BACK, AppId: cmp.Or(earlier.Failure.GetAbort().GetAppId(), earlier.Failure.GetAppId())}
			if len(earlier.Targets) > 0 && !slices.ContainsFunc(earlier.Targets, func(t *pb.Target) bool { return t.Id == failure.AppId }) {
				failure.AppId = earlier.Targets[0].Id
			}
			skip(part, failure)
			return false
		}
	}
	if !ready {
		return false
	}
	for _, id := range part.Awaited {
		if !o.awaitHealth(part, id) {
			return false
		}
	}
	return true
}

// awaitHealth reports whether an app has a healthy instance, or has finished after it was healthy. If the app won't become healthy,
// awaitHealth skips the part.
func (o *operation) awaitHealth(part *pb.Part, id string) bool {
	part.Since = cmp.Or(part.Since, o.now())
	app := o.cluster.App(id)
	switch rollout := app.GetRollout(); {
	case app.GetHealthy() > 0, rollout.GetReady() > 0 && !rollout.GetNeverHealthy(), app.GetApp().GetInstances() == 0:
		return true
	case rollout.GetNeverHealthy() && len(app.Tasks) == 0:
		skip(part, &pb.Failure{Kind: pb.Failure_NEVER_HEALTHY, AppId: id})
	case rollout.GetFailures() >= Tolerated, rollout.GetAbandoned() > 0:
		skip(part, crashOf(app, rollout.GetFailures()))
	case rollout.GetPhase() == pb.RolloutRecord_FAILED, o.hasTimedOut(part):
		skip(part, &pb.Failure{Kind: pb.Failure_STALLED, AppId: id})
	}
	return false
}

func skip(part *pb.Part, why *pb.Failure) {
	part.State, part.Failure = pb.Part_SKIPPED, why
	dropDefinitions(part)
}

// dropDefinitions removes the definitions that a part no longer needs. This keeps the operation small, which is stored at each step.
func dropDefinitions(part *pb.Part) {
	for _, t := range part.Targets {
		if t.Change != nil {
			t.Change = &pb.AppChange{Kind: t.Change.Kind}
		}
	}
}

// begin returns the step that begins a part; nil if it is skipped.
func (o *operation) begin(part *pb.Part) *Step {
	step := &Step{IsAutomatic: part.Undoes != nil, Secrets: o.Request.Secrets}
	for _, d := range part.Aborts {
		if o.cluster.Deployment(d.Id) != nil {
			step.Cancel = append(step.Cancel, &pb.CancelDeployment{Id: d.Id, Force: true})
		}
	}
	change := cmp.Or(proto.CloneOf(o.Request.Settings), &pb.ChangeApps{})
	var changed []string
	for _, t := range part.Targets {
		app := o.cluster.App(t.Id)
		isOther := app != nil && t.Before != nil && definition.ConfigurationOf(app.App) != t.Before.Configuration
		switch {
		case isRemoved(t) && isOther && part.Undoes == nil && o.Request.Kind != pb.StartOperation_DELETE:
			skip(part, &pb.Failure{Kind: pb.Failure_REPLACED, AppId: t.Id})
			return nil
		case app == nil && (isRemoved(t) || t.Goal == pb.Target_STOPPED):
			t.Change = nil
		case isOther && o.Request.Kind == pb.StartOperation_RESTART && t.Change.GetKind() == pb.AppChange_RESTART: // Another change has already replaced the instances.
			t.Change, t.Goal = nil, pb.Target_NONE
		}
		t.Before = beforeOf(app)
		if t.Retry && app != nil && !t.Pod {
			step.Retry = append(step.Retry, t.Id)
		}
		if app != nil && (usesSecret(app.App, o.Request.Secrets) || part.SecretsRestored || o.Request.Kind == pb.StartOperation_START) {
			for _, task := range app.Tasks { // These tasks began with another secret or before a repair, so their failures don't count.
				t.Before.Tasks = append(t.Before.Tasks, task.GetId())
			}
		}
		if t.Change != nil {
			change.Changes = append(change.Changes, t.Change)
			if !t.Same && t.Goal != pb.Target_NONE {
				changed = append(changed, t.Id)
			}
		}
	}
	switch {
	case part.Undoes != nil:
		change.Force, change.Images, change.KeepImages = true, nil, false
		step.Change, step.Failure = change, o.Parts[part.GetUndoes()].Failure
	case change.Changes != nil:
		if change.Force = change.Force || o.Request.Deployment != ""; !change.Force {
			blocking, failing := o.conflictingDeployments(changed)
			change.Force = blocking == nil && failing != nil
			isRollback := o.Request.Kind == pb.StartOperation_ROLLBACK
			part.ReplacedFailing = change.Force && !isRollback && !slices.ContainsFunc(part.Targets, isRemoved)
		}
		step.Change = change
	case o.Request.Kind == pb.StartOperation_PROMOTE:
		step.Promote = &pb.PromoteDeployment{Id: part.Targets[0].DeploymentId, Force: change.Force}
	}
	return step
}

// record notes the response to the step of a part. begun is nil if the step has no deployment.
func (o *operation) record(part *pb.Part, begun *pb.AppsChanged, refused *pb.Refused) {
	part.State, part.Since = pb.Part_DEPLOYING, o.now()
	part.DeploymentId, part.Version = begun.GetDeploymentId(), begun.GetVersion()
	dropDefinitions(part)
	if refused != nil {
		part.State, part.Refusal = pb.Part_REFUSED, refused
		return
	}
	for _, t := range part.Targets {
		t.DeploymentId, t.Version = part.DeploymentId, part.Version
		if t.Change == nil && o.Request.Kind != pb.StartOperation_PROMOTE {
			t.DeploymentId, t.Version = "", afterAllVersions
		}
	}
}

// afterAllVersions is the version of a target without a change. It sorts after all real versions, so outcomeOfApp treats the target like a
// change that has created no new version.
const afterAllVersions = "~"

func beforeOf(app *pb.AppStatus) *pb.Before {
	if app == nil {
		return nil
	}
	version := app.App.GetVersion()
	return &pb.Before{
		Version: version, Configuration: definition.ConfigurationOf(app.App), Instances: app.App.GetInstances(), Ports: fixedPorts(app.App),
		Running: app.Running, Current: app.CountRunning(version, true), Deploying: len(app.Deployments) > 0,
		Failures: app.Rollout.GetFailures(), FailedTask: app.LastFailure.GetTaskId(),
	}
}

// checkUnlocked refuses an operation before its first step if Marathon would refuse a later one.
func (o *operation) checkUnlocked(changed []string) *pb.Refused {
	blocking, _ := o.conflictingDeployments(changed)
	if blocking == nil || o.Request.Settings.GetForce() {
		return nil
	}
	refused := refusal.Conflict("Another deployment is in progress; wait for it, or use force")
	refused.Deployments = blocking
	return refused
}

// conflictingDeployments returns the deployments of the changed apps. The operation needs force for those in blocking, but not for those
// in replaced.
func (o *operation) conflictingDeployments(changed []string) (blocking, replaced []string) {
	for _, id := range changed {
		for _, deploymentID := range o.cluster.App(id).GetDeployments() {
			switch d := o.cluster.Deployment(deploymentID); {
			case d == nil || slices.Contains(blocking, deploymentID) || slices.Contains(replaced, deploymentID):
			case o.replaces(d):
				replaced = append(replaced, deploymentID)
			default:
				blocking = append(blocking, deploymentID)
			}
		}
	}
	return blocking, replaced
}

// replaces reports whether the operation may replace a deployment without force. It may if the deployment waits for a stuck rollout of
// one of the operation's apps, and no other app would be left half updated. APPLY and DELETE also may if they remove all apps of the
// deployment.
func (o *operation) replaces(d *pb.Deployment) bool {
	targets := map[string]*pb.Target{}
	for _, part := range o.Parts {
		for _, t := range part.Targets {
			targets[t.Id] = t
		}
	}
	isReplaceable := isStuck
	if o.Request.Kind == pb.StartOperation_RESTART { // It corrects no definition, and the instances may only be slow.
		isReplaceable = isFailing
	}
	removesAll, hasAll, fails := true, true, false
	for _, id := range d.Affected() {
		t := targets[id]
		if t != nil && o.scalesStable(t, o.cluster.App(id)) && o.areComplete(without(d.Affected(), []string{id})) {
			return true
		}
		removesAll, hasAll = removesAll && isRemoved(t), hasAll && t != nil
		fails = fails || t != nil && isReplaceable(o.cluster.App(id))
	}
	switch o.Request.Kind {
	case pb.StartOperation_APPLY, pb.StartOperation_DELETE: // Marathon continues the changes of the other apps.
		return removesAll || fails
	case pb.StartOperation_ROLLBACK: // The rollback includes the other incomplete apps. Pods can't be rolled back.
		id := first(o.Request.Apps)
		isUpdating := slices.Contains(d.AffectedApps, id) && !o.cluster.App(id).GetRollout().IsAtGate()
		return (fails || isUpdating) && len(d.AffectedPods) == 0
	case pb.StartOperation_STOP:
		return fails && hasAll && !awaits(d, pb.ReleaseAction, "")
	}
	return fails && (hasAll || len(o.Request.Secrets) > 0)
}

func (o *operation) areComplete(ids []string) bool {
	return !slices.ContainsFunc(ids, func(id string) bool {
		return o.cluster.App(id).GetRollout().GetPhase() != pb.RolloutRecord_COMPLETE
	})
}

func isRemoved(t *pb.Target) bool { return t.GetGoal() == pb.Target_REMOVED }
