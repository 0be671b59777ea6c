package apps

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/builtin"
	"github.com/troupe-project/troupe/messages/text"
)

const (
	// tolerated is the number of consecutive failures of new tasks after which a command gives up.
	tolerated = 3
	// firstMoments is how long tasks of a new app are watched. Marathon makes new instances wait only if there are old
	// ones to protect.
	firstMoments = 3 * time.Second
)

// rollouts contains the flags of commands that replace the configuration of an app. Such a command fails if the new
// instances do.
type rollouts struct {
	marathonAddress
	detach, rollback *bool
	timeout          *time.Duration
}

func defineRollouts(set *flags.Set) rollouts {
	return rollouts{
		marathonAddress: defineMarathonChange(set),
		detach:          set.Bool("detach", false, "don't wait until the change is complete"),
		rollback:        set.Bool("rollback", false, "if new instances fail, restore the last version that worked"),
		timeout:         set.Duration("timeout", 10*time.Minute, "how long to wait without progress; 0: no limit"),
	}
}

// awaiting returns the defaults of the flags, for a command without them.
func (p marathonAddress) awaiting() rollouts {
	return rollouts{marathonAddress: p, detach: new(bool), rollback: new(bool), timeout: new(10 * time.Minute)}
}

// rollout is one change of an app or a pod.
type rollout struct {
	rollouts
	out    io.Writer // for messages
	id     string
	pod    bool
	before shownApp
	wanted map[string]any // its definition in a file, if any
	begun  begunDeployment
	step   int                  // of the app in a deployment whose later steps aren't awaited; 0: all are
	again  bool                 // The definition is that of an earlier change, which may be incomplete.
	retry  bool                 // The cause of earlier failures may be gone, so only those of new tasks count.
	seen   map[string]time.Time // when running tasks of the new version were first seen
	// hasOtherSecrets means that a rollback has restored secrets, so earlier failures don't count for the restored version.
	hasOtherSecrets bool
	// withdrawn are the versions that a rollback skips, because another app has failed with them. follows means that it restores
	// the app although its change is complete. See planRollback.
	withdrawn []string
	follows   bool
	// outdated are the tasks that existed before retryNow.
	outdated []string
	// others is the number of rollouts that are awaited at the same time. They share the status line and the requests.
	others int
	app    shownApp // its latest state
	done   bool
	// pull is the progress of a new instance's image, as of pullRead.
	pull     string
	pullRead time.Time
	// unreachable is the last message of reportUnreachable.
	unreachable string
}

// rollOut changes an app, and waits until new instances have replaced the old ones.
func (f rollouts) rollOut(command *cobra.Command, method, id string, body any) error {
	defer f.watchInterruptions(command)()
	return f.rollOutAt(command, method, id, "", body)
}

// rollOutAt is like rollOut for a request below the path of the app.
func (f rollouts) rollOutAt(command *cobra.Command, method, id, below string, body any) error {
	r, err := f.beginRollout(command, method, id, below, body)
	if err != nil {
		return err
	}
	return r.finish(command)
}

// beginRollout is like rollOutAt, but doesn't wait.
func (f rollouts) beginRollout(command *cobra.Command, method, id, below string, body any) (r *rollout, err error) {
	ctx := command.Context()
	r = &rollout{rollouts: f, out: command.ErrOrStderr(), id: id, seen: map[string]time.Time{}}
	if r.before, err = f.rolloutOf(ctx, id); err != nil && !cli.IsNotFound(err) {
		return nil, err
	}
	r.begun, err = r.beginAt(ctx, method, below, body)
	return r, err
}

// finish waits for a change that has begun, and prints its result.
func (r *rollout) finish(command *cobra.Command) (err error) {
	ctx := command.Context()
	r.reportOpened(ctx, r.out, r.before)
	if !*r.detach {
		err = r.await(ctx)
	}
	if err == nil {
		return cmp.Or(r.report(command, r.id), r.reportDomains(command, r.id))
	}
	failed, isFailure := errors.AsType[*rolloutFailure](err)
	if !isFailure {
		return err
	}
	return cli.ForScripts(cli.NotRunning(r.conclude(ctx, failed)))
}

// beginAt sends the change. It replaces a deployment that only waits for new instances that fail.
func (r *rollout) beginAt(ctx context.Context, method, below string, body any) (begunDeployment, error) {
	begun, err := r.marathonAddress.begin(ctx, method, builtin.AppPath(r.id, below), body)
	if locked, is := errors.AsType[*lockedError](err); is && r.before.stuck(locked) {
		fmt.Fprintf(r.out, "%s: replacing the deployment in progress, because its new instances fail\n", r.id)
		return r.withForce().begin(ctx, method, builtin.AppPath(r.id, below), body)
	}
	return begun, err
}

// stuck reports whether the deployment in progress affects only this app, and makes no progress because its tasks fail.
func (a shownApp) stuck(locked *lockedError) bool { return a.isFailing() && locked.isOwn() }

// isFailing reports whether the app's new instances fail, or its release or canary has halted the deployment.
func (a shownApp) isFailing() bool {
	return a.isHalted() || a.Rollout.Failures > 0 && !a.Rollout.isAtGate()
}

// rolloutFailure is the reason why a change has not led to running instances.
type rolloutFailure struct {
	reason string
	app    shownApp
	over   bool   // Another change has replaced this one.
	abort  *abort // set if Marathon has undone it
}

func (f *rolloutFailure) Error() string { return f.reason }

// await returns a *rolloutFailure if the new instances don't run.
func (r *rollout) await(ctx context.Context) error {
	_, err := awaitRollouts(ctx, []*rollout{r})
	return err
}

// awaitRollouts waits for the apps of one deployment. It returns at the first error, with its rollout, because the
// deployment doesn't continue without that app.
func awaitRollouts(ctx context.Context, all []*rollout) (*rollout, error) {
	r, err := follow(ctx, slices.Clone(all))
	if _, failed := errors.AsType[*rolloutFailure](err); err != nil && !failed && ctx.Err() != nil {
		var deployment builtin.Deployment
		if !r.pod {
			deployment.AffectedApps = []string{r.id}
		}
		return r, fmt.Errorf("the deployment continues; %s: %w", cancelAdvice(deployment), context.Cause(ctx))
	}
	if err == nil {
		awaitSharers(ctx, all)
	}
	return r, err
}

func follow(ctx context.Context, open []*rollout) (*rollout, error) {
	if len(open) == 0 {
		return nil, nil
	}
	var doing atomic.Pointer[string]
	doing.Store(new("waiting for the deployment"))
	timeout, others := *open[0].timeout, open[0].others
	if others == 0 {
		defer cli.ShowActivity(func() string { return *doing.Load() })()
	}
	since := time.Now()
	for {
		for _, r := range open {
			progressed, err := r.look(ctx)
			if err != nil {
				return r, err
			}
			if progressed {
				since = time.Now()
			}
		}
		if open = slices.DeleteFunc(open, func(r *rollout) bool { return r.done }); len(open) == 0 {
			return nil, nil
		}
		if others > 0 {
			for _, r := range open {
				r.reportUnreachable()
			}
		}
		waits, err := open[0].waits(ctx)
		if err != nil {
			return open[0], err
		}
		reason := func(r *rollout) string {
			check := r.app.failedCheck()
			if check != "" {
				check = "its health check fails: " + check
			}
			return cmp.Or(r.app.lostHost(), r.pull, r.app.Rollout.pulling(), waits[r.app.ID], check, r.app.unreachableHost())
		}
		r := open[max(0, slices.IndexFunc(open, func(r *rollout) bool { return reason(r) != "" }))] // The others wait for it.
		status := cmp.Or(reason(r), fmt.Sprintf("%d old instances still running", r.old()))
		doing.Store(new(fmt.Sprintf("%s: %d of %d new instances ready; %s", r.id, r.app.Rollout.Ready, r.app.Instances, cli.Printable(status))))
		if earlier := r.awaitedApps(ctx); earlier != "" && reason(r) == "" {
			status = "its update waits for " + earlier
			doing.Store(new(r.id + ": " + cli.Printable(status)))
		}
		if gate := r.app.gate(); gate != "" {
			if status = gate; reason(r) != "" && len(r.app.Rollout.Canaries) > 0 {
				status += "; " + reason(r)
			}
			doing.Store(new(r.id + ": " + cli.Printable(status)))
		}
		if timeout > 0 && time.Since(since) > timeout {
			return r, &rolloutFailure{reason: fmt.Sprintf("no progress for %v: %s", timeout, status), app: r.app}
		}
		if !sleep.For(ctx, lookAgain*time.Duration(min(others+len(open), 31))) {
			return r, context.Cause(ctx)
		}
	}
}

// reportUnreachable prints once that the change waits for an unreachable host. Concurrent rollouts have no status line, and this
// wait can be long.
func (r *rollout) reportUnreachable() {
	if reason := cmp.Or(r.app.lostHost(), r.app.unreachableHost()); reason != "" && reason != r.unreachable {
		r.unreachable = reason
		fmt.Fprintf(r.out, "%s: %s\n", r.id, cli.Printable(reason))
	}
}

// look reads the state of the app, and reports whether its instances have changed.
func (r *rollout) look(ctx context.Context) (progressed bool, err error) {
	ready, old := r.app.Rollout.Ready, r.old()
	r.app, err = r.read(ctx)
	if aborted := r.aborted(ctx, cli.IsNotFound(err)); aborted != nil {
		return false, aborted
	} else if cli.IsNotFound(err) {
		return false, &rolloutFailure{reason: "it was deleted meanwhile", over: true}
	} else if err != nil {
		return false, err
	}
	if r.pullRead.IsZero() { // Most tasks start before the first status line.
		r.pullRead = time.Now()
	} else if r.others == 0 && time.Since(r.pullRead) >= time.Second {
		r.pull, r.pullRead = r.pullProgress(ctx), time.Now()
	}
	if r.done, err = r.outcome(ctx, r.app); !r.done && err == nil && r.step > 0 {
		var d builtin.Deployment
		d, err = r.deployment(ctx, r.begun.DeploymentID)
		r.done = d.CurrentStep > r.step
	}
	return r.app.Rollout.Ready != ready || r.old() != old || r.app.Rollout.isBounded(), err
}

// old returns the number of running instances of other versions.
func (r *rollout) old() int { return len(r.app.running(r.begun.Version, false)) }

// pullProgress returns the agent's last report about the image of a new task that hasn't started, or "".
func (r *rollout) pullProgress(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second) // The agent may be unreachable from here.
	defer cancel()
	for _, task := range r.app.Tasks {
		if task.Version != r.begun.Version || task.State != "TASK_STAGING" && task.State != "TASK_STARTING" {
			continue
		}
		if lines := r.lastOutput(ctx, task.ID); len(lines) > 0 && strings.HasPrefix(lines[len(lines)-1], "Pulling image ") {
			return "p" + lines[len(lines)-1][1:]
		}
	}
	return ""
}

// outcome reports whether the change is complete, or why it has failed.
func (r *rollout) outcome(ctx context.Context, app shownApp) (done bool, err error) {
	if r.pod && !app.Rollout.isAtGate() {
		return r.podOutcome(app)
	}
	deploying := app.has(r.begun.DeploymentID)
	if !deploying && app.Version < r.begun.Version { // An identical definition makes no new version. Versions are times.
		r.again, r.begun.Version = true, app.Version
		r.retry = r.retry || r.before.Rollout.Failures > 0 && len(r.before.running(app.Version, true)) > 0
		if len(app.Deployments) > 0 {
			r.begun.DeploymentID, deploying = app.Deployments[0].ID, true
		}
	}
	if deploying && app.Rollout.isAtGate() { // Marathon aborts the deployment if the gate fails.
		return app.Rollout.awaitsPromotion(), nil
	}
	// While an app waits for its step, its previous configuration may still be failing. Versions are times.
	isFormer := deploying && app.VersionInfo.LastConfigChangeAt != r.before.VersionInfo.LastConfigChangeAt &&
		app.LastTaskFailure.Version != "" && app.LastTaskFailure.Version < r.begun.Version
	if isFormer || r.retry && r.isOutdated(app.LastTaskFailure.TaskID) {
		app.Rollout.Failures = 0
	}
	failure := app.LastTaskFailure
	hasFailed := failure.Version == r.begun.Version
	crashed := hasFailed && failure.TaskID != r.before.LastTaskFailure.TaskID && slices.Contains([]string{"TASK_FAILED", "TASK_ERROR"}, failure.State) &&
		!(r.retry && r.isOutdated(failure.TaskID))
	switch created := r.before.TasksRunning == 0; {
	case !deploying && app.Version > r.begun.Version:
		return r.outcomeOfReplaced(ctx, app)
	case !deploying && len(app.Deployments) > 0: // Another deployment continues the change.
		r.begun.DeploymentID = app.Deployments[0].ID
		return false, nil
	case !r.again && app.isInterrupted():
		return true, &rolloutFailure{reason: interruptedUpdate + ". " + resumeAdvice(r.id), over: true}
	case app.Instances == 0 && !app.computed() && !app.isReleaseStep(): // Earlier failures don't prevent a stop.
		return !deploying, nil
	case !deploying && r.again && app.Rollout.Failures > 0 && app.Rollout.Ready == 0:
		return true, &rolloutFailure{reason: r.failureText(app), app: app}
	case !deploying && r.again && !hasFailed, !deploying && !r.again && !created:
		return true, nil
	case app.Rollout.Failures >= tolerated, crashed && (created || r.again && !deploying):
		return false, &rolloutFailure{reason: r.failureText(app), app: app}
	case deploying:
		return false, nil
	}
	settled := 0
	for _, id := range app.running(r.begun.Version, true) {
		if r.seen[id].IsZero() {
			r.seen[id] = time.Now()
		}
		if time.Since(r.seen[id]) >= firstMoments {
			settled++
		}
	}
	exited := hasFailed && failure.State == "TASK_FINISHED"
	checked := app.isChecked()
	if app.computed() { // The change doesn't fail if some instances lack resources.
		app.Instances = min(app.Instances, len(app.running(r.begun.Version, true)))
	}
	if checked && r.retry && r.again { // No deployment has waited for the checks.
		return app.Rollout.Ready >= app.Instances, nil
	}
	return settled+app.TasksFinished >= app.Instances || exited || checked, nil
}

// isChecked reports whether an app certainly has a health check. An image may have none, and is then healthy as soon as it runs.
func (a shownApp) isChecked() bool {
	return slices.ContainsFunc(a.HealthChecks, func(check struct{ Protocol string }) bool { return check.Protocol != "IMAGE" })
}

// isOutdated reports whether the failure of a task says nothing about this change: it had already failed, or it was launched
// with an earlier value of a secret.
func (r *rollout) isOutdated(task string) bool {
	return task == r.before.LastTaskFailure.TaskID || slices.Contains(r.outdated, task)
}

// retryNow makes the rollout ignore the failures of the existing tasks, and ends the delay that they have caused.
func (r *rollout) retryNow(ctx context.Context) {
	r.retry = true
	for _, task := range r.before.Tasks {
		r.outdated = append(r.outdated, task.ID)
	}
	// This fails if no instance is missing. After other errors, the app starts when its delay ends.
	r.Call(ctx, "DELETE", "/v2/queue"+r.before.ID+"/delay", nil, nil)
}

func (r *rollout) failureText(app shownApp) string {
	failure := app.LastTaskFailure
	message := cmp.Or(text.FirstLine(failure.Message), failure.State, "unknown reason")
	if app.Rollout.Failures < 2 {
		return "failed: " + cli.Printable(message)
	}
	return fmt.Sprintf("failed %d times: %s", app.Rollout.Failures, cli.Printable(message))
}

// conclude rolls back if requested, and explains the failure: the last output, which instances still serve, and what to
// do.
func (r *rollout) conclude(ctx context.Context, failed *rolloutFailure) error {
	if failed.abort != nil {
		return r.explainAbort(ctx, failed)
	}
	if failed.over {
		return errors.New(r.id + ": " + failed.reason)
	}
	explanation := r.explain(ctx, failed)
	if r.before.ID == "" && failed.app.Labels[ComposeLabel] != "" {
		explanation += "\nIf you push a corrected image with the same tag, add --pull to the next apply."
	}
	if r.pod { // Marathon can't roll back pods.
		return errors.New(explanation + "\nFix the pod, or restore its previous file, and run the command again.")
	}
	if *r.rollback {
		restored, err := r.restore(ctx)
		if err != nil {
			return fmt.Errorf("%s\nRollback failed: %w", explanation, err)
		}
		return errors.New(explanation + "\n" + r.id + ": " + restored)
	}
	if failed.app.Rollout.isAtGate() {
		return fmt.Errorf("%s\nThe deployment continues, and no old instance has stopped. To abort it: troupe app cancel %s", explanation, r.id)
	}
	// If the command repeats a change, an instance of the failing version may have been running at its start.
	serving, before := len(failed.app.running(r.begun.Version, false)), r.before.TasksRunning-len(r.before.running(r.begun.Version, true))
	switch {
	case failed.app.lostHost() != "":
		return fmt.Errorf("%s\nThe deployment continues when the host returns. To see what else you can do: troupe why %s", explanation, r.id)
	case before == 0 && r.before.ID != "" && r.canRollBack(ctx): // It was stopped, or has failed before.
		explanation += "\nNo old instance is running."
	case before == 0:
		return fmt.Errorf("%s\nFix it and run the command again, or delete the app: troupe app delete --force %s", explanation, r.id)
	case serving == 0:
		explanation += "\nNo old instance is running."
	case serving < before:
		explanation += fmt.Sprintf("\n%d of %d old instances still serve.", serving, before)
	case serving == 1:
		explanation += "\nThe old instance still serves."
	default:
		explanation += fmt.Sprintf("\nThe %d old instances still serve.", serving)
	}
	target := r.id
	// The rollback that is advised for another app can include this one. Without a version, a second one would go further back.
	if r.others > 0 && r.again && len(r.blockedBy(ctx, r.id)) > 0 {
		version, _ := r.versionToRestore(ctx) // The failure matters more.
		target = strings.TrimSpace(target + " " + version)
	}
	return fmt.Errorf("%s Fix it and update again, or go back: troupe app rollback %s", explanation, target)
}

// explain returns the reason of a failure, with the last output of the task.
func (r *rollout) explain(ctx context.Context, failed *rolloutFailure) string {
	explanation := r.id + ": " + failed.reason
	if failure := failed.app.LastTaskFailure; failure.TaskID != "" && failure.Version == failed.app.Version {
		for _, line := range r.lastOutput(ctx, failure.TaskID) {
			explanation += "\n  > " + cli.Printable(line)
		}
	}
	return explanation + r.suggestPushed(ctx, failed.app.Container.Docker.Image)
}

// canRollBack reports whether an earlier version of the app has run.
func (r *rollout) canRollBack(ctx context.Context) bool {
	found, err := r.versions(ctx, r.id)
	return err == nil && found.lastWorkingVersion(false) != ""
}

// versionToRestore returns the last version that worked before the change; empty if there is none.
func (r *rollout) versionToRestore(ctx context.Context) (string, error) {
	versions, err := r.versions(ctx, r.id)
	if err != nil {
		return "", err
	}
	versions.Failed = append(versions.Failed, r.withdrawn...)
	return versions.until(r.begun.Version).lastWorkingVersion(r.before.Instances == 0), nil
}

// restore returns to the last version that worked before the change. If the change created the app, restore deletes it.
func (r *rollout) restore(ctx context.Context) (string, error) {
	version, err := r.versionToRestore(ctx)
	if err != nil {
		return "", err
	}
	if r.before.ID == "" {
		return "Deleted the app, because it has no version that worked.", r.withForce().change(ctx, "DELETE", builtin.AppPath(r.id, ""), nil)
	} else if version == "" {
		return "", errors.New("no earlier version worked")
	}
	return r.restoreVersion(ctx, version, r.hasOtherSecrets)
}

// restoreVersion returns to a version, and waits for its instances. With retry, the failures of existing tasks don't count.
func (r *rollout) restoreVersion(ctx context.Context, version string, retry bool) (result string, err error) {
	back := &rollout{rollouts: r.rollouts, out: r.out, id: r.id, seen: map[string]time.Time{}}
	if back.before, err = r.rolloutOf(ctx, r.id); err != nil {
		return "", err
	}
	if back.begun, err = r.withForce().begin(ctx, "PUT", builtin.AppPath(r.id, ""), map[string]any{"version": version}); err != nil {
		return "", err
	}
	r.reportOpened(ctx, r.out, back.before)
	if retry {
		back.retryNow(ctx)
	}
	if err := back.await(ctx); err != nil {
		return "", fmt.Errorf("version %s was restored, but: %w", version, err)
	}
	return "Restored version " + version + ".", nil
}

// withForce makes changes replace deployments in progress.
func (p marathonAddress) withForce() marathonAddress {
	p.force = new(true)
	return p
}

// rolloutOf returns an app with the progress of its new instances.
func (p marathonAddress) rolloutOf(ctx context.Context, id string) (shownApp, error) {
	return p.appWith(ctx, id, "?embed=app.rollout")
}

func (a shownApp) has(deployment string) bool {
	return slices.ContainsFunc(a.Deployments, func(d struct{ ID string }) bool { return d.ID == deployment })
}

// running returns the running tasks of a version, or of all others.
func (a shownApp) running(version string, of bool) []string {
	var ids []string
	for _, task := range a.Tasks {
		if task.State == "TASK_RUNNING" && (task.Version == version) == of {
			ids = append(ids, task.ID)
		}
	}
	return ids
}
