package apps

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors/framework/marathon/operation"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/builtin"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/sandbox"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/taskoutput"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appstate"
	"github.com/troupe-project/troupe/messages/text"
)

// This file explains why a part of an operation hasn't succeeded: the last output, which instances still serve, and what to do.

// ErrHeldBack means that a part hasn't begun, because an earlier part hasn't succeeded.
var ErrHeldBack = errors.New("an earlier change has not succeeded")

// errorOf explains why the part with index n hasn't succeeded. It returns nil if the part has succeeded, or continues after --detach.
func (c *Change) errorOf(ctx context.Context, n int) error {
	part := c.Op.Parts[n]
	switch {
	case part.State == pb.Part_REFUSED:
		return errors.Join(c.refusalOf(ctx, part), c.explainPredecessors(ctx, c.rollbackOf(n)))
	case part.State == pb.Part_SKIPPED:
		return c.explainSkip(ctx, part.Failure)
	case part.Failure.GetKind() == pb.Failure_REPLACED && c.isRolledBack(part.Failure.AppId): // The part that has failed names its apps.
		return cli.NotRunning(fmt.Errorf("%s: rolled back with its project", cli.Printable(part.Failure.AppId)))
	case part.State == pb.Part_FAILED:
		return cli.NotRunning(c.explainFailure(ctx, n))
	case !operation.IsOpen(part) || *c.Detach:
		return nil
	case part.State == pb.Part_WAITING:
		return ErrHeldBack
	case part.Hold == nil && c.waiting() != nil:
		return cli.NotRunning(errors.Join(c.explainFailure(ctx, n), errors.New(c.continuation())))
	case part.Hold == nil:
		return cli.NotRunning(c.explainFailure(ctx, n))
	}
	return cli.NotRunning(c.explainHold(ctx, part))
}

// isRolledBack reports whether an automatic rollback of the operation includes an app.
func (c *Change) isRolledBack(id string) bool {
	return slices.ContainsFunc(c.Op.Parts, func(part *pb.Part) bool { return part.Undoes != nil && TargetOf(part, id) != nil })
}

func (c *Change) refusalOf(ctx context.Context, part *pb.Part) error {
	return explainConflict(ctx, c.API, builtin.RefusalOf(part.Refusal))
}

func (c *Change) explainSkip(ctx context.Context, f *pb.Failure) error {
	id := cli.Printable(f.AppId)
	var reason string
	switch f.Kind {
	case pb.Failure_HELD_BACK:
		return ErrHeldBack
	case pb.Failure_CANCELED:
		return cli.NotRunning(errors.New("the change was canceled"))
	case pb.Failure_REPLACED:
		return cli.NotRunning(fmt.Errorf("another change of %s has replaced this one before it began", id))
	case pb.Failure_NEVER_HEALTHY:
		reason = "has exited with status 0 and was never healthy; fix it, or change the condition. Show its output: troupe app logs " + id
	case pb.Failure_CRASHED:
		reason = fmt.Sprintf("has %s. Show the cause: troupe why %s", c.reasonOf(ctx, nil, f), id)
	default:
		reason = fmt.Sprintf("isn't healthy after %v. Show the cause: troupe why %s", *c.Timeout, id)
	}
	return cli.NotRunning(fmt.Errorf("its dependency %s %s", id, reason))
}

// explainHold explains a part that Marathon still holds when the command stops waiting.
func (c *Change) explainHold(ctx context.Context, part *pb.Part) error {
	f := cmp.Or(part.Failure, &pb.Failure{Kind: pb.Failure_STALLED, AppId: part.Hold.AppId})
	later := "Marathon rolls it back if its new instances fail."
	if part.State == pb.Part_FAILING {
		later = "Marathon rolls it back when that has ended."
	}
	return fmt.Errorf("%s\nIt was not rolled back, because %s. The deployment continues. %s To see what you can do: troupe why %s",
		c.explain(ctx, TargetOf(part, f.AppId), f), describeHold(part.Hold), later, cli.Printable(part.Hold.AppId))
}

// TargetOf returns the target of a part with this ID; nil if there is none.
func TargetOf(part *pb.Part, id string) *pb.Target {
	for _, t := range part.GetTargets() {
		if t.Id == id {
			return t
		}
	}
	return nil
}

// rollbackFailure returns a line of an explanation.
func rollbackFailure(reason string) error { return errors.New("Rollback failed: " + reason) }

func (c *Change) explainFailure(ctx context.Context, n int) error {
	part, rollback := c.Op.Parts[n], c.rollbackOf(n)
	f := part.Failure
	failed := cmp.Or(TargetOf(part, f.Abort.GetAppId()), TargetOf(part, f.AppId))
	explanation := c.explain(ctx, failed, f)
	isVerdict := f.Kind == pb.Failure_CRASHED || f.Kind == pb.Failure_STALLED
	switch {
	case f.Kind == pb.Failure_ABORTED:
		explanation += "\n" + c.describeAbort(ctx, failed)
	case !isVerdict:
		return errors.New(explanation)
	case failed.Pod: // Marathon can't roll back pods.
		explanation += "\nFix the pod, or restore its previous file, and run the command again."
	case !*c.Rollback && !c.isRolledBack(failed.Id):
		explanation += "\n" + c.advise(ctx, part, failed)
	}
	if part.Kept != "" {
		explanation += "\nThe change was not rolled back, because " + strings.TrimSuffix(cli.Printable(part.Kept), ".") + "."
	}
	all := []error{errors.New(explanation)}
	hasRolledBack := rollback.GetState() == pb.Part_SUCCEEDED || rollback.GetState() == pb.Part_PAUSED
	switch restored := TargetOf(rollback, failed.Id); {
	case rollback != nil && !hasRolledBack:
		all = append(all, rollbackFailure(c.explainFailedRollback(ctx, rollback)))
	case restored != nil:
		all = append(all, errors.New(failed.Id+": "+describeRestored(restored)))
	case slices.Contains(c.Notes(pb.Note_NEW_IMAGE_ON_VOLUME), failed.Id):
		all = append(all, errors.New(failed.Id+": "+KeepsNewImage))
	case isVerdict && hasRolledBack && failed.Same:
		all = append(all, errors.New(failed.Id+": It keeps its version, which this command hasn't changed. To find the cause: troupe why "+failed.Id))
	case isVerdict && *c.Rollback && !failed.Pod:
		all = append(all, rollbackFailure("no earlier version worked"))
	}
	for _, t := range part.Targets {
		if t == failed || t.Goal != pb.Target_DEPLOYED || rollback != nil && !hasRolledBack {
			continue
		}
		if outcome := c.describeOther(ctx, part, t, TargetOf(rollback, t.Id), failed.Id); outcome != "" {
			all = append(all, errors.New(t.Id+": "+outcome))
		}
	}
	if hasRolledBack {
		for _, t := range rollback.Targets {
			isUndone := t.RestoredVersion != "" || t.Goal == pb.Target_REMOVED
			if isUndone && TargetOf(part, t.Id) == nil { // Another part or an earlier revision has changed it.
				all = append(all, errors.New(t.Id+": "+describeRestored(t)))
			}
		}
		all = append(all, c.explainPredecessors(ctx, rollback))
	}
	return errors.Join(append(all, c.explainRemoved(ctx, part))...)
}

// explainRemoved names the predecessors that stay removed after a failure.
func (c *Change) explainRemoved(ctx context.Context, part *pb.Part) (err error) {
	for _, t := range part.Targets {
		if !isPredecessor(part, t) || t.Before.GetDeploying() { // An app that was still deploying is the failed result of an earlier rename.
			continue
		}
		if _, missing := c.App(ctx, t.Id); !cli.IsNotFound(missing) {
			continue
		}
		advice := "To get it back, apply its former file with --prune."
		if slices.Contains(c.Deployment(ctx, part.DeploymentId).Affected(), t.Id) {
			advice = "To get it back: troupe app cancel " + cli.Printable(part.Targets[0].Id)
		}
		err = errors.Join(err, fmt.Errorf("app %s: stays removed, and other apps can't reach it by its name. %s", t.Id, advice))
	}
	return err
}

func (c *Change) explainFailedRollback(ctx context.Context, rollback *pb.Part) string {
	if rollback.Refusal != nil {
		return c.refusalOf(ctx, rollback).Error()
	}
	t := TargetOf(rollback, rollback.Failure.GetAppId())
	if t == nil || rollback.State == pb.Part_SKIPPED {
		return "it was canceled"
	}
	restored := "its previous definition"
	if t.RestoredVersion != "" {
		restored = "version " + t.RestoredVersion
	}
	return restored + " was restored, but: " + c.explain(ctx, t, rollback.Failure)
}

// explainPredecessors names the removed apps that a rollback creates again.
func (c *Change) explainPredecessors(ctx context.Context, rollback *pb.Part) (err error) {
	for _, t := range rollback.GetTargets() {
		switch {
		case t.Reason != pb.Target_PREDECESSOR || t.Goal == pb.Target_REMOVED || t.RestoredVersion != "":
		case rollback.Refusal != nil || rollback.Failure != nil:
			return fmt.Errorf("app %s: failed to create it again, although no app has replaced it: %s", t.Id, c.explainFailedRollback(ctx, rollback))
		default:
			err = errors.Join(err, fmt.Errorf("app %s: created again, because no app has replaced it", t.Id))
		}
	}
	return err
}

func describeRestored(t *pb.Target) string {
	restored := "Restored version " + t.RestoredVersion + "."
	switch {
	case t.Goal == pb.Target_REMOVED && t.Reason == pb.Target_PREDECESSOR:
		return "Deleted the app, because the one that it has replaced returns."
	case t.Goal == pb.Target_REMOVED && t.Reason == pb.Target_REVISED:
		return "Deleted the app, because the failed revision has added it."
	case t.Goal == pb.Target_REMOVED:
		return "Deleted the app, because it has no version that worked."
	case t.Reason == pb.Target_REPEATED:
		return restored + " It has run again."
	}
	return restored
}

// KeepsNewImage describes an app with the note NEW_IMAGE_ON_VOLUME.
const KeepsNewImage = "keeps its new version, because its new image may have converted the files on its volume"

// describeOther returns what the failure of one app means for the app t in the same deployment; empty if t is unaffected. restored is the
// target for t in the rollback, or nil if the rollback doesn't include t.
func (c *Change) describeOther(ctx context.Context, part *pb.Part, t, restored *pb.Target, failed string) string {
	app, err := c.App(ctx, t.Id, marathonapi.EmbedRollout)
	rollsBack := *c.Rollback || c.isRolledBack(failed)
	incomplete := "not complete, because it is deployed together with " + failed + "."
	switch abort := app.Rollout.GetAbort(); {
	case (restored.GetReason() == pb.Target_RELATED || restored.GetReason() == pb.Target_REVISED) && app.RunsItself():
		return describeRestored(restored) + " What its new version has done is not undone."
	case restored.GetReason() == pb.Target_RELATED:
		return describeRestored(restored) + " It shares its image or a port with a service that was restored."
	case restored.GetReason() == pb.Target_INCOMPLETE:
		return incomplete + " " + describeRestored(restored)
	case restored != nil:
		return describeRestored(restored)
	case slices.Contains(c.Notes(pb.Note_NEW_IMAGE_ON_VOLUME), t.Id):
		return KeepsNewImage
	case cli.IsNotFound(err) && !t.Pod, abort != nil && abort.GetDeploymentId() == t.DeploymentId:
		return "not changed, because it is deployed together with " + failed
	case slices.Contains(c.Notes(pb.Note_MOVED_PORT), t.Id) && part.Failure.Kind != pb.Failure_ABORTED:
		return fmt.Sprintf("has given a published port to %s; to return it: troupe app rollback %s", failed, t.Id)
	case slices.Contains(c.Notes(pb.Note_MOVED_PORT), t.Id):
		advice := "delete " + t.Id
		if t.Before != nil {
			advice = "rollback " + t.Id + " " + t.Before.Version
		}
		return "was already updated, so the move of a published port is incomplete; to return the port: troupe app " + advice
	case t.Complete && rollsBack && t.Before != nil && !t.Repeated:
		return "keeps its new version, because its update is complete"
	case t.Complete:
		return ""
	}
	d := c.Deployment(ctx, t.DeploymentId)
	if !marathonapi.IsAtGate(d) && slices.ContainsFunc(d.GetCurrentActions(), func(a *pb.Action) bool { return a.GetApp() == t.Id }) {
		return "its update continues, because it doesn't wait until " + failed + " is ready."
	}
	return incomplete
}

// reasonOf describes a failure of an app.
func (c *Change) reasonOf(ctx context.Context, t *pb.Target, f *pb.Failure) string {
	switch f.Kind {
	case pb.Failure_CRASHED:
		return DescribeCrash(f.Task.GetMessage(), f.Task.GetState(), int(f.Count))
	case pb.Failure_STALLED:
		if c.statuses[statusKey(t)] == "" || !c.isRolledBack(t.Id) { // After a rollback, only the last status line has the reason.
			c.describe(ctx, t)
		}
		return strings.TrimSuffix(fmt.Sprintf("no progress for %v: %s", *c.Timeout, c.statuses[statusKey(t)]), ": ")
	case pb.Failure_ABORTED:
		return "the deployment was aborted: " + cli.Printable(text.FirstLine(f.Abort.GetReason()))
	case pb.Failure_DELETED:
		return "it was deleted meanwhile"
	case pb.Failure_INTERRUPTED:
		return marathonapi.Describe(appstate.InterruptedUpdate(t.Id))
	}
	if t.Goal == pb.Target_STOPPED {
		return "it was started again meanwhile"
	}
	return "another change has replaced this one before it was complete"
}

// DescribeCrash describes the failures of an app's tasks by the last one.
func DescribeCrash(message, state string, count int) string {
	message = cli.Printable(cmp.Or(text.FirstLine(message), state, "unknown reason"))
	if count < 2 {
		return "failed: " + message
	}
	return fmt.Sprintf("failed %d times: %s", count, message)
}

// failedLines is how many lines of each output file of a failed task are printed.
const failedLines = 20

// explain returns the reason for a failure, with the last output of the failed task.
func (c *Change) explain(ctx context.Context, t *pb.Target, f *pb.Failure) string {
	var lines []string
	task := f.Abort.GetTaskId()
	if task == "" && f.Task.GetTaskId() != "" && f.Task.GetVersion() == t.Version {
		task = f.Task.GetTaskId()
	}
	if task != "" {
		if leader, err := c.Leader(ctx); err == nil {
			lines = sandbox.LastLines(ctx, leader, "", task, failedLines, "stdout", "stderr")
		}
	}
	explanation := cli.Printable(t.Id) + ": " + c.reasonOf(ctx, t, f) + quoted(lines)
	if f.Kind != pb.Failure_CRASHED && f.Kind != pb.Failure_STALLED {
		return explanation
	}
	requested := c.requested(t.Id)
	explanation += suggestPushed(ctx, c.API, cmp.Or(append(requested.Tags(), c.Before[t.Id].GetContainer().GetDocker().GetImage())...))
	if t.Before == nil && c.request.Kind == "apply" && requested.Tags() != nil {
		explanation += "\nIf you push a corrected image with the same tag, add --pull to the next apply."
	}
	return explanation
}

// requested returns the definition of an app in the request; empty if there is none.
func (c *Change) requested(id string) Definition {
	if at := slices.Index(c.request.changedApps(), id); at >= 0 && at < len(c.request.Definitions) {
		return Definition{ID: id, Fields: c.request.Definitions[at]}
	}
	return Definition{}
}

// QuoteOutput returns the end of a task's error output, as indented lines that follow a message.
func QuoteOutput(ctx context.Context, client marathonapi.Client, task string) string {
	return quoted(lastOutput(ctx, client, task))
}

func quoted(lines []string) (all string) {
	for _, line := range lines {
		all += "\n  > " + cli.Printable(line)
	}
	return all
}

func (c *Change) describeAbort(ctx context.Context, t *pb.Target) string {
	switch app, err := c.App(ctx, t.Id, marathonapi.EmbedDiagnosis); {
	case app.Reason(appstate.Halted) != nil:
		halted := marathonapi.Describe(app.Reason(appstate.Halted))
		return strings.ToUpper(halted[:1]) + halted[1:]
	case t.Before == nil || cli.IsNotFound(err) && !t.Pod:
		return "The app was not created. Fix it and run the command again."
	}
	return "The app has its previous definition. Fix it and run the command again."
}

// advise returns the state of the old instances and the next step, for a failed app that is not rolled back.
func (c *Change) advise(ctx context.Context, part *pb.Part, t *pb.Target) string {
	app, _ := c.App(ctx, t.Id, marathonapi.EmbedRollout, marathonapi.EmbedDiagnosis) // The failure matters more.
	id := cli.Printable(t.Id)
	serving, before := app.CountRunning(t.Version, false), t.Before.GetRunning()
	if t.Repeated { // An instance of the failing version may have been running at the start.
		before -= t.Before.GetCurrent()
	}
	version, state := part.Failure.GetWorkingVersion(), "No old instance is running."
	switch {
	case app.Rollout.IsAtGate():
		return "The deployment continues, and no old instance has stopped. To abort it: troupe app cancel " + id
	case app.Reason(appstate.Unreachable) != nil && app.IsStateful():
		return "The deployment continues when the host returns. To see what else you can do: troupe why " + id
	case slices.ContainsFunc(part.Targets, func(other *pb.Target) bool { return isPredecessor(part, other) }): // explainRemoved adds how to restore it.
		return "Fix it and run the command again."
	case app.Reason(appstate.NotRestarted) != nil && before <= 0:
		return "Its restart policy doesn't replace failed instances. Change it, or run it again: troupe app start " + id
	case before == 0 && (t.Before == nil || version == ""):
		return "Fix it and run the command again, or delete the app: troupe app delete --force " + id
	case before == 0 || serving == 0:
	case serving < before:
		state = fmt.Sprintf("%d of %d old instances still serve.", serving, before)
	case serving == 1:
		state = "The old instance still serves."
	default:
		state = fmt.Sprintf("The %d old instances still serve.", serving)
	}
	if c.request.Secrets != nil && c.request.Kind == "restart" { // The caller adds how to restore the secret.
		return state
	}
	// The user may first follow the advice for another app, whose rollback can include this app. The advice therefore names a version.
	// Without one, the second rollback would go back too far.
	if t.Repeated && len(c.Op.Parts) > 1 && len(c.Deployment(ctx, t.DeploymentId).GetAffectedApps()) > 1 {
		id += " " + version
	}
	state += " Fix it and update again"
	// Without a verdict, Marathon still protects the deployment.
	if part.Failure.GetKind() == pb.Failure_STALLED && app.Reason(appstate.RolloutFailed) == nil {
		state += " with --force"
	}
	if version == "" {
		return state + ". To see what else you can do: troupe why " + cli.Printable(t.Id)
	}
	return state + ", or go back: troupe app rollback " + id
}

// shownLines is how many lines of the error output of a failed task are printed.
const shownLines = 5

// lastOutput returns the end of a task's error output; nil if it can't be read.
func lastOutput(ctx context.Context, client marathonapi.Client, task string) []string {
	leader, err := client.Leader(ctx)
	if err != nil {
		return nil
	}
	return taskoutput.LastWords(ctx, leader, "", task, shownLines)
}
