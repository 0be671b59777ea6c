package operation

import (
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/secrets"
)

// This file reads definitions, tasks and deployments.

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
	return rollout.GetAbort() != nil && slices.Contains(app.Deployments, rollout.Abort.GetDeploymentId()) || rollout.GetFailures() > 0 && !rollout.IsAtGate()
}

// isStuck reports whether the app's rollout has failed or stalled, or isFailing.
func isStuck(app *pb.AppStatus) bool {
	phase := app.GetRollout().GetPhase()
	return isFailing(app) || (phase == pb.RolloutRecord_FAILED || phase == pb.RolloutRecord_STALLED) && (!app.Rollout.IsAtGate() || unreadyCanaries(app) != nil)
}

// unreadyCanaries returns the app's own canaries if some of them aren't ready; nil otherwise.
func unreadyCanaries(app *pb.AppStatus) *pb.CanaryStatus {
	return ordered.First(app.Rollout.GetCanaries(), func(c *pb.CanaryStatus) bool { return c.AppId == app.App.GetId() && c.IsIncomplete() })
}

// endsByItself reports whether a deployment waits for a scheduled promotion or a launched release. Marathon limits these waits itself, so
// the operation's timeout doesn't apply.
func endsByItself(r *pb.Rollout) bool {
	return r.GetPromotionAt() != "" || slices.ContainsFunc(r.GetReleases(), func(release *pb.Run) bool { return release.State != "waiting" })
}

// isUpdate reports whether an action does more than store a new app.
func isUpdate(action string) bool { return !strings.HasPrefix(action, "Start") }

// awaits reports whether the current step of a deployment or a later one has an action for an app, or for any app if the ID is empty.
func awaits(d *pb.Deployment, action, id string) bool {
	return slices.ContainsFunc(d.Steps[min(max(int(d.GetCurrentStep())-1, 0), len(d.Steps)):], func(step *pb.Step) bool {
		return slices.ContainsFunc(step.Actions, func(a *pb.Action) bool { return a.GetAction() == action && (id == "" || a.GetApp() == id) })
	})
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
