// Package appstate describes the state of an app or a pod in one word. Marathon's API and the commands both use it, because earlier
// versions of Marathon report no state.
package appstate

import (
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/termination"
)

// The results of Of.
const (
	Failing   = "failing" // A new instance of the deployment has failed, or a failed instance isn't replaced.
	Deploying = "deploying"
	Idle      = "idle" // Marathon has scaled the app to 0.
	Suspended = "suspended"
	Finished  = "finished"
	Waiting   = "waiting" // Some instances are missing.
	Running   = "running"
)

// Of returns the state of an app.
func Of(status *pb.AppStatus) string {
	app := status.App
	wanted, deploying := app.GetInstances(), len(status.Deployments) > 0
	switch {
	case status.Rollout.GetAbandoned() > 0:
		return Failing
	// A failure before the app was scaled doesn't count for that deployment.
	case deploying && HasFailed(status) && status.LastFailure.GetVersion() == app.GetVersion() && !hasRecovered(status):
		return Failing
	case deploying:
		return Deploying
	case wanted == 0 && (app.GetEveryAgent() || app.Autoscale != nil):
		return Idle
	case wanted == 0:
		return Suspended
	case status.Finished >= wanted:
		return Finished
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
