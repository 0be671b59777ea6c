// Package appstate describes the state of an app or a pod in one word, and names the codes of its reasons. Only Marathon calls Of. Clients
// get the result with the embeds state and diagnosis.
package appstate

import (
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/termination"
)

// The results of Of.
const (
	Down      = "down"    // No instance is running.
	Failing   = "failing" // A new instance of the deployment has failed, a failed instance isn't replaced, or instances keep failing.
	Unhealthy = "unhealthy"
	Deploying = "deploying"
	Idle      = "idle"     // Marathon has scaled the app to 0.
	Sleeping  = "sleeping" // The next request starts an instance.
	Suspended = "suspended"
	Finished  = "finished"
	Waiting   = "waiting" // Some instances are missing.
	Running   = "running"
)

// The codes of the reasons that clients look for. docs/reference/api.md lists all.
const (
	Canary        = "canary"
	CanaryTraffic = "canary_traffic"
	CheckFails    = "unhealthy"
	Delay         = "delay"
	Dependency    = "dependency"
	Failed        = "failed"
	Halted        = "halted"
	Interrupted   = "interrupted"
	NotRestarted  = "not_restarted"
	PortUnserved  = "port_unserved"
	Release       = "release"
	RolledBack    = "rolled_back"
	RolloutFailed = "rollout_failed"
	Starting      = "starting"
	Unreachable   = "unreachable"
	Volume        = "volume"
)

// InterruptedUpdate describes an app whose deployment another change has ended.
func InterruptedUpdate(id string) *reason.Reason {
	return reason.New(Interrupted, id, "its update was interrupted, so instances of an earlier version still run").
		Advise("To complete it, apply its file again.").Then("Or restart it", reason.Restart, id)
}

// Of returns the state of an app. isUnstable means that the app hasn't recovered from its last failure.
func Of(status *pb.AppStatus, isUnstable bool) string {
	app, failed := status.App, HasFailed(status)
	wanted, deploying := app.GetInstances(), len(status.Deployments) > 0
	// A failure before the app was scaled doesn't count for that deployment.
	failsToDeploy := deploying && failed && status.LastFailure.GetVersion() == app.GetVersion() && !hasRecovered(status)
	isAbandoned := status.Rollout.GetAbandoned() > 0
	switch {
	case deploying || isAbandoned:
	case app.IsAsleep():
		return Sleeping
	case wanted == 0 && app.IsComputed():
		return Idle
	case wanted == 0:
		return Suspended
	case status.Finished >= wanted:
		return Finished
	}
	switch {
	case status.Running == 0 && (failed || isAbandoned || !deploying):
		return Down
	case isAbandoned, failsToDeploy, failed && isUnstable:
		return Failing
	case deploying:
		return Deploying
	case status.Unhealthy > 0:
		return Unhealthy
	case status.Running+status.Finished < wanted:
		return Waiting
	}
	return Running
}

// hasRecovered reports whether all instances of an app's latest definition are ready. Its deployment may still wait for other apps.
func hasRecovered(status *pb.AppStatus) bool {
	r := status.Rollout
	return (r.GetPhase() == pb.RolloutRecord_PROGRESSING || r.GetPhase() == pb.RolloutRecord_COMPLETE) && r.Failures == 0 && r.Ready >= status.App.GetInstances()
}

// HasFailed reports whether an app should have instances, and one with its current configuration has failed. A kill on request, as
// in a drain, is not a failure. Neither is the exit of an instance that is allowed to finish.
func HasFailed(status *pb.AppStatus) bool {
	failure, app := status.LastFailure, status.App
	switch state := failure.GetState(); {
	case state == "", app.GetInstances() == 0:
		return false
	case state == "TASK_KILLED" && failure.Termination.GetCause() != termination.Unhealthy, state == "TASK_FINISHED" && status.Finished > 0:
		return false
	}
	return failure.GetVersion() == app.GetVersion() || failure.GetVersion() == app.GetVersionInfo().GetLastConfigChangeAt()
}
