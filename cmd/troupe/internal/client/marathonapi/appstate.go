package marathonapi

import (
	"fmt"
	"slices"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/target"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appstate"
	"github.com/troupe-project/troupe/messages/termination"
	"github.com/troupe-project/troupe/messages/text"
)

// This file derives the state of an app from its fields, so that all commands describe it in the same way.

// Status describes the state of an app in a few words. waits contains what apps in the launch queue wait for, by ID.
func (a App) Status(waits map[string]string) string {
	switch {
	case a.LostHost() != "":
		return a.LostHost()
	case a.Rollout.IsAtGate():
		return cli.Printable(a.Gate())
	case waits[a.ID] != "":
		return waits[a.ID]
	}
	last, r := a.LastTaskFailure, a.Rollout
	status := &pb.AppStatus{
		App:     &pb.App{Instances: new(int32(a.Instances)), Version: &a.Version, EveryAgent: new(a.IsComputed())},
		Running: int32(a.TasksRunning), Finished: int32(a.TasksFinished), Deployments: make([]string, len(a.Deployments)),
		LastFailure: &pb.TaskFailure{State: &last.State, Version: &last.Version, Termination: a.LastEnd()},
		Rollout: &pb.Rollout{
			Phase: pb.RolloutRecord_Phase(pb.RolloutRecord_Phase_value[r.Phase]), Ready: int32(r.Ready), Failures: int32(r.Failures), Abandoned: int32(r.Abandoned),
		},
	}
	if state := appstate.Of(status); state != appstate.Waiting {
		return state
	}
	return "starting" // The missing instances aren't in the launch queue, so they have been launched.
}

// GateOwner returns the app whose release or canaries Gate describes. It can be another app of the same deployment.
func (a App) GateOwner() string {
	r := a.Rollout
	switch incomplete := slices.IndexFunc(r.Canaries, Canaries.AreIncomplete); {
	case len(r.Releases) > 0:
		return r.Releases[0].AppID
	case incomplete >= 0:
		return r.Canaries[incomplete].AppID
	case len(r.Canaries) == 0 || slices.ContainsFunc(r.Canaries, func(c Canaries) bool { return c.AppID == a.ID }):
		return a.ID
	}
	return r.Canaries[0].AppID
}

// Gate describes the release or canaries for which the deployment of an app waits; empty if there are none.
func (a App) Gate() string {
	r, ofOwner := a.Rollout, ""
	if owner := a.GateOwner(); owner != a.ID {
		ofOwner = " of " + owner
	}
	switch incomplete := slices.IndexFunc(r.Canaries, Canaries.AreIncomplete); {
	case len(r.Releases) > 0 && r.Releases[0].State == "waiting":
		return "the release" + ofOwner + " is waiting: " + r.Releases[0].Message
	case len(r.Releases) > 0:
		return "the release" + ofOwner + " is " + r.Releases[0].State + " on " + target.Host(r.Releases[0].Host)
	case len(r.Canaries) == 0:
		return ""
	case incomplete >= 0:
		return fmt.Sprintf("%d of %d canaries%s ready", r.Canaries[incomplete].Ready, r.Canaries[incomplete].Instances, ofOwner)
	case r.PromotionAt != "":
		return "canaries" + ofOwner + " ready, promotion at " + r.PromotionAt
	}
	return "canaries" + ofOwner + " ready, waiting for promotion"
}

// FailedCheck returns the cause of a failed health check of the first unhealthy instance; empty: none is known.
func (a App) FailedCheck() string {
	for _, task := range a.Tasks {
		for _, result := range task.HealthCheckResults {
			if !result.Alive && result.LastFailureCause != "" {
				return text.FirstLine(result.LastFailureCause)
			}
		}
	}
	return ""
}

// LostHost describes the unreachable host that has the volumes of an instance; empty if there is none.
func (a App) LostHost() string {
	hasVolumes := slices.ContainsFunc(a.Container.Volumes, func(v Mount) bool { return v.Persistent != nil })
	for _, task := range a.Tasks {
		if task.State == "TASK_UNREACHABLE" && (hasVolumes || len(task.LocalVolumes) > 0) {
			return "waiting for the unreachable host " + cli.Printable(target.Host(task.Host)) + ", which has its persistent volumes"
		}
	}
	return ""
}

// UnreachableHost describes the first instance on an unreachable host; empty if there is none.
func (a App) UnreachableHost() string {
	for _, task := range a.Tasks {
		if task.State == "TASK_UNREACHABLE" {
			return "an instance is on the unreachable host " + target.Host(task.Host)
		}
	}
	return ""
}

// OldInstances counts the running tasks that don't have this version.
func (a App) OldInstances(version string) (count int) {
	for _, task := range a.Tasks {
		if task.State == "TASK_RUNNING" && task.Version != version {
			count++
		}
	}
	return count
}

// HasLiveTasks reports whether an app has a task on a reachable host that hasn't ended.
func (a App) HasLiveTasks() bool {
	for _, task := range a.Tasks {
		if slices.Contains([]string{"TASK_STAGING", "TASK_STARTING", "TASK_RUNNING", "TASK_KILLING"}, task.State) {
			return true
		}
	}
	return false
}

// HasOutdatedInstances reports whether instances of an earlier configuration still run.
func (a App) HasOutdatedInstances() bool {
	for _, task := range a.Tasks {
		if task.State == "TASK_RUNNING" && task.Version < a.VersionInfo.LastConfigChangeAt { // Versions are times.
			return true
		}
	}
	return false
}

// IsInterrupted reports whether an app has outdated instances that no deployment replaces. An app with everyAgent never counts, because
// even a complete update leaves its outdated instances on deactivated agents.
func (a App) IsInterrupted() bool {
	return len(a.Deployments) == 0 && a.Instances > 0 && !a.EveryAgent && a.HasOutdatedInstances()
}

// IsHalted reports whether Marathon has stopped the app's deployment after a failure without undoing it.
func (a App) IsHalted() bool {
	abort := a.Rollout.Abort
	return abort != nil && slices.ContainsFunc(a.Deployments, func(d struct{ ID string }) bool { return d.ID == abort.DeploymentID })
}

// IsStoppedService reports whether an app is a service of Compose with 0 instances. This includes release steps.
func (a App) IsStoppedService() bool {
	return a.Labels[pb.ComposeLabel] != "" && a.Instances == 0 && !a.IsComputed()
}

// HasNoReplicas reports whether the file of an app has asked for 0 instances.
func (a App) HasNoReplicas() bool {
	return a.VersionInfo.AppliedInstances != nil && *a.VersionInfo.AppliedInstances == 0
}

// LastEnd returns how the task of LastTaskFailure has ended.
func (a App) LastEnd() *termination.Termination {
	return a.LastTaskFailure.Termination.Or(a.LastTaskFailure.Message)
}
