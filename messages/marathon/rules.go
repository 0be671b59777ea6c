package marathon

import (
	"cmp"
	"slices"
)

// This file contains the rules by which both Marathon and its clients read definitions, tasks and deployments. All accept nil.

// IsComputed reports whether Marathon determines the number of an app's instances.
func (a *App) IsComputed() bool { return a.GetEveryAgent() || a.GetAutoscale() != nil }

// CanSleep reports whether an app has no instances while it gets no requests.
func (a *App) CanSleep() bool { return a.GetAutoscale().GetIdleSeconds() > 0 }

// IsAsleep reports whether an app has no instances until its next request.
func (a *App) IsAsleep() bool { return a.CanSleep() && a.GetInstances() == 0 }

// RunsItself reports whether an app consists only of its release. It is then a prerequisite of the apps that depend on
// it, and runs before each of their new versions.
func (a *App) RunsItself() bool {
	return a.GetRelease() != nil && a.Release.Cmd == nil && len(a.Release.Args) == 0
}

// IsStopped reports whether an app runs nothing until it is scaled.
func (a *App) IsStopped() bool { return a.GetInstances() == 0 && !a.IsComputed() && !a.RunsItself() }

// IsComposeService reports whether an app was converted from a Compose file.
func (a *App) IsComposeService() bool { return a.GetLabels()[ComposeLabel] != "" }

// HasNoReplicas reports whether the file that was applied last has asked for 0 instances.
func (a *App) HasNoReplicas() bool {
	info := a.GetVersionInfo()
	return info != nil && info.AppliedInstances != nil && *info.AppliedInstances == 0
}

// IsProtected reports whether the domains of an app require a password or an allowed address.
func (a *App) IsProtected() bool { return a.GetLabels()[PasswordLabel]+a.GetLabels()[AllowLabel] != "" }

// IsStateful reports whether an app has persistent volumes, with or without a name. Its instances can't move.
func (a *App) IsStateful() bool {
	return slices.ContainsFunc(a.GetContainer().GetVolumes(), func(v *Volume) bool { return v.GetPersistent() != nil })
}

// IsChecked reports whether checks determine when an instance is ready. Readiness checks run only during a deployment. An image may have
// no check, and is then healthy as soon as it runs.
func (a *App) IsChecked(inDeployment bool) bool {
	return inDeployment && len(a.GetReadinessChecks()) > 0 ||
		slices.ContainsFunc(a.GetHealthChecks(), func(check *HealthCheck) bool { return !check.IsOfImage() })
}

// IsScheduler reports whether the instances of an app run frameworks.
func (a *App) IsScheduler() bool { return a.GetPod() == nil && a.GetLabels()[FrameworkLabel] == "true" }

// IsOfImage reports whether the check is the HEALTHCHECK of the app's image. If the image has none, it always passes.
func (c *HealthCheck) IsOfImage() bool { return c.GetProtocol() == "IMAGE" }

// IsLive reports whether a task is on a reachable host, and hasn't ended.
func (t *Task) IsLive() bool {
	return slices.Contains([]string{"TASK_STAGING", "TASK_STARTING", "TASK_RUNNING", "TASK_KILLING"}, t.GetState())
}

// CountRunning counts the running tasks of a version if same is true, and those of all other versions otherwise.
func (s *AppStatus) CountRunning(version string, same bool) (count int32) {
	for _, task := range s.GetTasks() {
		if task.GetState() == "TASK_RUNNING" && (task.GetVersion() == version) == same {
			count++
		}
	}
	return count
}

// IsAtGate reports whether a deployment waits for a release or canaries. Ready and Failures then count old instances.
func (r *Rollout) IsAtGate() bool { return len(r.GetReleases())+len(r.GetCanaries()) > 0 }

// AwaitsPromotion reports whether all canaries are ready, and wait for a user to promote them.
func (r *Rollout) AwaitsPromotion() bool {
	return len(r.GetCanaries()) > 0 && r.PromotionAt == "" && !slices.ContainsFunc(r.Canaries, (*CanaryStatus).IsIncomplete)
}

// IsIncomplete reports whether some canaries aren't ready.
func (c *CanaryStatus) IsIncomplete() bool { return c.GetReady() < c.GetInstances() }

// The actions of deployments that try a new version. The original Marathon doesn't have them.
const ReleaseAction, CanaryAction = "ReleaseApplication", "CanaryApplication"

// Affected returns the apps and pods that a deployment changes.
func (d *Deployment) Affected() []string {
	return slices.Concat(d.GetAffectedApps(), d.GetAffectedPods())
}

// StepOf returns the number of the first step with a matching action for an app or a pod; 0 if there is none. Like CurrentStep, it counts
// from 1.
func (d *Deployment) StepOf(id string, matches func(action string) bool) int32 {
	isMatch := func(a *Action) bool { return cmp.Or(a.GetApp(), a.GetPod()) == id && matches(a.GetAction()) }
	return int32(1 + slices.IndexFunc(d.GetSteps(), func(step *Step) bool { return slices.ContainsFunc(step.GetActions(), isMatch) }))
}
