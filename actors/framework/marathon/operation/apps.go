package operation

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/secrets"
)

// This file reads definitions, tasks and deployments.

// isStopped reports whether an app runs nothing until it is scaled.
func isStopped(a *pb.App) bool {
	return a.GetInstances() == 0 && !definition.Computed(a) && !definition.RunsItself(a)
}

// fixedPorts returns the host ports that a definition chooses.
func fixedPorts(a *pb.App) (ports []int32) {
	for _, mapping := range a.GetContainer().GetPortMappings() {
		ports = append(ports, mapping.GetHostPort())
	}
	for _, definition := range a.GetPortDefinitions() {
		if a.GetRequirePorts() {
			ports = append(ports, definition.GetPort())
		}
	}
	return without(ports, []int32{0})
}

// secretsOf returns the names of the secrets that an app or a pod refers to, sorted.
func secretsOf(a *pb.App) (names []string) {
	for _, secret := range a.GetSecrets() { // any order: the result is sorted
		names = append(names, secrets.Name(secret.GetSource()))
	}
	for _, secret := range a.GetPod().GetSecrets() { // any order: the result is sorted
		names = append(names, secrets.Name(secret.GetSource()))
	}
	return distinct(names)
}

func usesSecret(a *pb.App, names []string) bool {
	return len(names) > 0 && haveCommon(secretsOf(a), names)
}

// isLive reports whether a task is on a reachable host, and hasn't ended.
func isLive(task *pb.Task) bool {
	return slices.Contains([]string{"TASK_STAGING", "TASK_STARTING", "TASK_RUNNING", "TASK_KILLING"}, task.GetState())
}

// countRunning counts the running tasks of a version if same is true, and those of all other versions otherwise.
func countRunning(app *pb.AppStatus, version string, same bool) (count int32) {
	for _, task := range app.GetTasks() {
		if task.GetState() == "TASK_RUNNING" && (task.GetVersion() == version) == same {
			count++
		}
	}
	return count
}

// isInterrupted reports whether an app has outdated instances that no deployment replaces. An app with everyAgent is exempt, because its
// updates leave old instances on deactivated agents.
func isInterrupted(app *pb.AppStatus) bool {
	return len(app.Deployments) == 0 && app.App.GetInstances() > 0 && !app.App.GetEveryAgent() && slices.ContainsFunc(app.Tasks, func(task *pb.Task) bool {
		return task.GetState() == "TASK_RUNNING" && task.GetVersion() < definition.ConfigurationOf(app.App) // Versions are times.
	})
}

// isFailing reports whether the app's new instances fail, or a release or canary has halted its deployment.
func isFailing(app *pb.AppStatus) bool {
	rollout := app.GetRollout()
	return rollout.GetAbort() != nil && slices.Contains(app.Deployments, rollout.Abort.GetDeploymentId()) || rollout.GetFailures() > 0 && !isAtGate(rollout)
}

// isStuck reports whether the app's rollout has failed or stalled, or isFailing.
func isStuck(app *pb.AppStatus) bool {
	phase := app.GetRollout().GetPhase()
	return isFailing(app) || (phase == pb.RolloutRecord_FAILED || phase == pb.RolloutRecord_STALLED) && (!isAtGate(app.Rollout) || unreadyCanaries(app) != nil)
}

// unreadyCanaries returns the app's own canaries if some of them aren't ready; nil otherwise.
func unreadyCanaries(app *pb.AppStatus) *pb.CanaryStatus {
	return ordered.First(app.Rollout.GetCanaries(), func(c *pb.CanaryStatus) bool { return c.AppId == app.App.GetId() && c.Ready < c.Instances })
}

// isAtGate reports whether a deployment waits for a release or canaries. The rollout's Ready and Failures then count old instances.
func isAtGate(r *pb.Rollout) bool { return len(r.GetReleases())+len(r.GetCanaries()) > 0 }

// awaitsPromotion reports whether all canaries are ready, and wait for a user to promote them.
func awaitsPromotion(r *pb.Rollout) bool {
	return len(r.GetCanaries()) > 0 && r.PromotionAt == "" && !slices.ContainsFunc(r.Canaries, func(c *pb.CanaryStatus) bool { return c.Ready < c.Instances })
}

// endsByItself reports whether a deployment waits for a scheduled promotion or a launched release. Marathon limits these waits itself, so
// the operation's timeout doesn't apply.
func endsByItself(r *pb.Rollout) bool {
	return r.GetPromotionAt() != "" || slices.ContainsFunc(r.GetReleases(), func(release *pb.Run) bool { return release.State != "waiting" })
}

// The actions of deployments that try a new version.
const releaseAction, canaryAction = "ReleaseApplication", "CanaryApplication"

func affected(d *pb.Deployment) []string {
	return slices.Concat(d.GetAffectedApps(), d.GetAffectedPods())
}

// isUpdate reports whether an action does more than store a new app.
func isUpdate(action string) bool { return !strings.HasPrefix(action, "Start") }

// stepOf returns the number of the first step with a matching action for an app or a pod; 0 if there is none. Like CurrentStep, it counts
// from 1.
func stepOf(d *pb.Deployment, id string, matches func(action string) bool) int32 {
	return int32(1 + slices.IndexFunc(d.GetSteps(), func(step *pb.Step) bool {
		return slices.ContainsFunc(step.Actions, func(a *pb.Action) bool { return cmp.Or(a.GetApp(), a.GetPod()) == id && matches(a.GetAction()) })
	}))
}

// awaits reports whether the current step of a deployment or a later one has an action for an app, or for any app if the ID is empty.
func awaits(d *pb.Deployment, action, id string) bool {
	return slices.ContainsFunc(d.Steps[min(max(int(d.GetCurrentStep())-1, 0), len(d.Steps)):], func(step *pb.Step) bool {
		return slices.ContainsFunc(step.Actions, func(a *pb.Action) bool { return a.GetAction() == action && (id == "" || a.GetApp() == id) })
	})
}

// The statuses of refusals.
const notFound, conflict, invalid = 404, 409, 422

func refuse(status int32, format string, args ...any) *pb.Refused {
	return &pb.Refused{Status: status, Message: fmt.Sprintf(format, args...)}
}

func first(all []string) string {
	if len(all) == 0 {
		return ""
	}
	return all[0]
}

func distinct(all []string) []string { return slices.Compact(slices.Sorted(slices.Values(all))) }

func setOf(all []string) map[string]bool {
	set := map[string]bool{}
	for _, one := range all {
		set[one] = true
	}
	return set
}

func without[T comparable](all, others []T) []T {
	return slices.DeleteFunc(slices.Clone(all), func(one T) bool { return slices.Contains(others, one) })
}

func haveCommon[T comparable](a, b []T) bool {
	return slices.ContainsFunc(a, func(one T) bool { return slices.Contains(b, one) })
}

// splitList returns the items of a comma-separated label.
func splitList(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' || r == ' ' })
}
