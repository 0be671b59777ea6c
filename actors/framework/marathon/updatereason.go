package marathon

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appstate"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/text"
)

// This file explains what a deployment waits for, and what earlier ones have left behind.

// explainDeployment adds the release, canaries, pulls or other apps for which the app's deployment waits.
func (d *diagnosis) explainDeployment() {
	of := d.locks[d.id]
	if of == nil {
		return
	}
	if of.halted {
		d.block(appstate.Halted, "it was not rolled back, because the previous definition is less restricted; its instances keep running").
			Advise("Apply a corrected definition.").Then("Or give up the new restrictions, such as a password", reason.Cancel, d.id)
	}
	switch progress := d.status.Rollout; {
	case len(progress.Releases) > 0:
		d.explainRelease(progress.Releases[0])
	case len(progress.Canaries) > 0:
		d.explainCanaries(progress)
	case len(progress.Pulls) > 0:
		first, more := progress.Pulls[0], values.IfText(len(progress.Pulls) > 1, fmt.Sprintf("; %d pulls are unfinished", len(progress.Pulls)))
		host := cmp.Or(hostLabel(d.hostName(first.Host), first.Host), "an agent")
		d.block("pulling", fmt.Sprintf("waiting for %s to pull image '%s'%s", host, first.Image, more)).OfTask(first.TaskId).
			Advise("The old instances run until then.").Then("Keep them", reason.RollBack, d.id)
	default:
		if awaited := slices.DeleteFunc(of.awaitedBy(d.id), func(id string) bool { return !d.sees(id) }); len(awaited) > 0 {
			d.block(appstate.Dependency, "its update waits for "+strings.Join(awaited, ", ")).Then("Explain that app", reason.Explain, awaited[0])
		}
	}
}

// awaitedBy returns the apps that the deployment is changing, if the turn of an app comes in a later step.
func (d *deployment) awaitedBy(id string) []string {
	plan := d.record.GetDeployment()
	isLater := slices.ContainsFunc(plan.GetSteps()[min(int(plan.GetCurrentStep()), len(plan.GetSteps())):], func(step *pb.Step) bool {
		return slices.ContainsFunc(step.GetActions(), func(action *pb.Action) bool { return action.GetApp() == id })
	})
	if !isLater || d.open[id] {
		return nil
	}
	return values.SortedKeys(d.open)
}

// blockAtGate adds a reason about a release or canaries, which can belong to another app of the deployment. The format names that app.
func (d *diagnosis) blockAtGate(code, owner, format string, args ...any) *reason.Reason {
	one := d.block(code, fmt.Sprintf(format, append([]any{values.IfText(owner != d.id, " of "+owner)}, args...)...))
	one.Subject = owner
	return one
}

func (d *diagnosis) explainRelease(release *pb.Run) {
	state := release.State + " on " + hostLabel(d.hostName(release.Host), release.Host)
	if release.State == runWaiting {
		state = "waiting: " + release.Message
	}
	if one := d.blockAtGate(appstate.Release, release.AppId, "the release%s is %s", state); release.TaskId != "" {
		one.OfTask(release.TaskId).Then("Show its output", reason.TaskLogs, release.TaskId)
	} else {
		one.Then("Abort the deployment", reason.Cancel, d.id)
	}
}

func (d *diagnosis) explainCanaries(progress *pb.Rollout) {
	own := ordered.First(progress.Canaries, func(c *pb.CanaryStatus) bool { return c.AppId == d.id })
	incomplete := ordered.First(progress.Canaries, func(c *pb.CanaryStatus) bool { return c.Ready < c.Instances })
	owner := cmp.Or(incomplete, own, progress.Canaries[0]).AppId
	var one *reason.Reason
	switch {
	case incomplete != nil:
		one = d.blockAtGate(appstate.Canary, owner, "%[2]d of %[3]d canaries%[1]s ready", incomplete.Ready, incomplete.Instances)
	case progress.PromotionAt != "":
		one = d.blockAtGate(appstate.Canary, owner, "canaries%s ready, promotion at %s", progress.PromotionAt)
		one.Until = progress.PromotionAt
	default:
		one = d.blockAtGate(appstate.Canary, owner, "canaries%s ready, waiting for promotion")
	}
	switch {
	case slices.ContainsFunc(progress.Canaries, failsRequests):
		one.Advise("The canaries fail more requests than the other instances.")
	case incomplete != nil && progress.Phase == pb.RolloutRecord_FAILED:
		one.Advise("The canaries weren't ready in time. Apply a corrected definition.")
	case incomplete != nil:
		one.Advise("Wait until the canaries are ready.")
	default:
		one.Then("Promote the canaries", reason.Promote, owner)
	}
	one.Then("Abort the deployment", reason.Cancel, owner)
	for _, traffic := range own.GetTraffic() {
		d.note(appstate.CanaryTraffic, describeTraffic(traffic))
	}
}

func failsRequests(canaries *pb.CanaryStatus) bool {
	return slices.ContainsFunc(canaries.Traffic, (*pb.VersionTraffic).GetFailing)
}

func describeTraffic(t *pb.VersionTraffic) string {
	name := "traffic of version " + t.Version
	if t.Canary {
		name = "traffic of the canary"
	}
	if t.Requests == 0 {
		return name + ": no requests"
	}
	return fmt.Sprintf("%s: %.0f requests, %.0f errors (%.1f%%), median %.0f ms, 95%% within %.0f ms",
		name, t.Requests, t.Errors, 100*t.Errors/t.Requests, t.MedianMillis, t.P95Millis)
}

// rolloutFailures completes the text of a failed rollout.
var rolloutFailures = map[pb.RolloutRecord_Reason]string{
	pb.RolloutRecord_CRASHED:     ", because new instances keep failing",
	pb.RolloutRecord_NOT_READY:   ", because a new instance wasn't ready in time",
	pb.RolloutRecord_NO_IMAGE:    ", because its image can't be pulled",
	pb.RolloutRecord_SCALED_DOWN: ", because the app was scaled down before a new instance was ready",
}

// explainLeftovers adds the updates that have failed or were interrupted, and the instances that leave their hosts.
func (d *diagnosis) explainLeftovers() {
	progress := d.status.Rollout
	if progress.Phase == pb.RolloutRecord_FAILED || progress.Phase == pb.RolloutRecord_STALLED {
		verdict, counts := "its rollout has "+strings.ToLower(progress.Phase.String())+rolloutFailures[progress.Reason], map[string]int32{}
		for _, slots := range progress.Held {
			counts[slots.Version] += slots.Count
		}
		for _, version := range values.SortedKeys(counts) {
			verdict += fmt.Sprintf("; version %s stays in %d of the instances", version, counts[version])
		}
		d.note(appstate.RolloutFailed, verdict)
	}
	if abort := progress.Abort; abort != nil {
		one := d.note(appstate.Failed, "its last deployment was aborted at "+abort.GetTimestamp()+": "+text.FirstLine(abort.GetReason()))
		if one.OfTask(abort.GetTaskId()); d.locks[d.id] == nil {
			one.Advise("It has its previous definition. Fix the new one and apply it again.")
		}
	}
	if d.hasInterruptedUpdate(d.a) {
		d.reasons = append(d.reasons, appstate.InterruptedUpdate(d.id))
	}
	for _, i := range d.a.instances {
		if i.record.GetLeaving() != nil {
			d.note("leaving", "an instance is leaving "+i.hostLabel()).OfTask(i.taskID).
				Advise("It stops when its upgradeStrategy allows that, normally when its replacement is ready.")
		}
	}
}
