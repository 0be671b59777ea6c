package volume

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

	"github.com/troupe-project/troupe/actors/framework/marathon/operation"
	"github.com/troupe-project/troupe/cluster/restoreplan"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/builtin"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/volumes"
	"github.com/troupe-project/troupe/messages/marathon/appstate"
)

// This file checks whether the apps of restored volumes run.

// launchTime is how long Marathon may take to launch an app after its volume was switched. An app that takes longer is waiting for
// something else.
const launchTime = 15 * time.Second

// volumeUser is an app that Marathon launches again after the restore of its volume.
type volumeUser struct {
	marathonapi.Client
	timeout     time.Duration // without progress; 0: no limit
	id          string
	before, app marathonapi.App
	host        string               // of the restored volume
	seen        map[string]time.Time // when running tasks were first seen
}

// launchError is the reason why an app doesn't run on the restored files.
type launchError struct {
	reason string
	app    marathonapi.App
}

func (e *launchError) Error() string { return e.reason }

// explain returns the reason with the last output of the task.
func (u *volumeUser) explain(ctx context.Context, failed *launchError) string {
	explanation := u.id + ": " + failed.reason
	if failure := failed.app.GetLastFailure(); failure.GetTaskId() != "" && failure.GetVersion() == failed.app.GetVersion() {
		explanation += apps.QuoteOutput(ctx, u.Client, failure.GetTaskId())
	}
	return explanation
}

// beforeRestore is the state that a restore is compared with.
type beforeRestore struct {
	volumes []marathonapi.Volume
	apps    []restoreplan.App
	sets    []marathonapi.App // the apps with members
	// isMove is true if the volumes are moved instead of restored, so that their files don't change.
	isMove bool
}

func readBeforeRestore(ctx context.Context, c volumes.Client) (before beforeRestore, err error) {
	before.volumes, _ = c.Volumes(ctx) // The restore reports this error.
	before.apps, err = builtin.Apps[restoreplan.App](ctx, c.MarathonClient, "")
	if err == nil && slices.ContainsFunc(before.apps, func(app restoreplan.App) bool { return app.Members != nil }) {
		before.sets, err = c.Apps(ctx)
		before.sets = slices.DeleteFunc(before.sets, func(app marathonapi.App) bool { return app.GetMembers() == 0 })
	}
	return before, err
}

func (b beforeRestore) wasRunning(id string) bool {
	return slices.ContainsFunc(b.apps, func(app restoreplan.App) bool { return app.ID == id && app.TasksRunning > 0 })
}

// awaitUsers waits until the apps of restored volumes run. It returns an error if an app fails, or if an app that was running can't be
// launched again. The error contains the commands that undo the restore. If an app wasn't running before and still waits, awaitUsers only
// prints a warning.
func awaitUsers(ctx context.Context, c volumes.Client, timeout time.Duration, out, warnings io.Writer, before beforeRestore,
	restored []marathonapi.Volume) error {
	now, err := c.Volumes(ctx)
	if err != nil {
		return err
	}
	var users []*volumeUser
	for _, volume := range restored {
		for _, id := range volume.Apps {
			if slices.ContainsFunc(users, func(u *volumeUser) bool { return u.id == id }) {
				continue
			}
			u := &volumeUser{Client: c.Client, timeout: timeout, id: id, host: volume.Host, seen: map[string]time.Time{}}
			if u.before, err = c.App(ctx, id, marathonapi.EmbedRollout); err == nil && u.before.GetInstances() > 0 {
				users = append(users, u)
			} else if err != nil && !cli.IsNotFound(err) && cli.StatusOf(cli.ForScripts(err)) != cli.StatusRefused { // It can be in another group.
				return err
			}
		}
	}
	for _, u := range users {
		if at := slices.IndexFunc(now, func(v marathonapi.Volume) bool {
			return v.MemberOf == u.id && v.IsOfOtherMember(restored[0]) && v.State == "unavailable"
		}); at >= 0 { // The database may need that member to become healthy.
			fmt.Fprintln(warnings, cli.Printable(fmt.Sprintf("warning: %s still lacks the member %s: %s", u.id, now[at].MemberName, now[at].Problem)))
			continue
		}
		waiting := absentVolume(u.id, restored[0], now)
		if waiting == "" {
			if waiting, err = u.awaitLaunched(ctx); err == nil && waiting != "" && before.wasRunning(u.id) {
				err = &launchError{reason: cli.Printable(waiting + "; see `troupe why " + u.id + "`")}
			}
		}
		if failed, is := errors.AsType[*launchError](err); is {
			advice := undoAdvice(users, before.volumes, restored, now)
			if before.isMove {
				advice = moveBackAdvice(before.volumes, restored[max(0, slices.IndexFunc(restored, func(v marathonapi.Volume) bool { return slices.Contains(v.Apps, u.id) }))])
			}
			return cli.NotRunning(errors.New(u.explain(ctx, failed) + "\n" + cli.Printable(advice)))
		} else if cli.IsNotFound(err) {
			fmt.Fprintln(warnings, cli.Printable("note: "+u.id+" was renamed or deleted meanwhile; see `troupe app list`"))
		} else if err != nil {
			return err
		} else if waiting != "" {
			fmt.Fprintln(warnings, cli.Printable(fmt.Sprintf("warning: %s hasn't started on the restored files: %s; see `troupe why %[1]s`", u.id, waiting)))
		} else {
			fmt.Fprintln(out, cli.Printable(u.id+": "+u.app.StatusAndCount()))
		}
	}
	return nil
}

// absentVolume describes another volume of an app that isn't available on the host of the restored one, as happens while the volumes of a
// lost host are restored one by one. It returns an empty string if there is none.
func absentVolume(app string, restored marathonapi.Volume, all []marathonapi.Volume) string {
	for _, v := range all {
		if v.IsCurrent() && slices.Contains(v.Apps, app) && v.Host != "" && !v.IsOfOtherMember(restored) && (v.State == "unavailable" || v.AgentID != restored.AgentID) {
			return "its volume " + v.Name + " is not available on " + restored.Host
		}
	}
	return ""
}

// awaitLaunched waits for the instances that Marathon launches without a deployment. It returns a *launchError if an instance fails. If
// too few instances are launched, it returns what the app is waiting for.
func (u *volumeUser) awaitLaunched(ctx context.Context) (waiting string, err error) {
	var activity atomic.Pointer[string]
	activity.Store(new("waiting for " + cli.Printable(u.id)))
	defer cli.ShowActivity(func() string { return *activity.Load() })()
	for progressed, active := time.Now(), time.Now(); ; {
		ready := u.app.GetRollout().GetReady()
		if u.app, err = u.App(ctx, u.id, marathonapi.EmbedRollout, marathonapi.EmbedDiagnosis); err != nil {
			return "", err
		}
		done, starting, err := u.launchOutcome(time.Now())
		if done || err != nil {
			return "", err
		}
		if u.app.Rollout.GetReady() > ready {
			progressed = time.Now()
		}
		if starting {
			active = time.Now()
		} else if time.Since(active) > launchTime {
			return u.whyNotLaunched()
		}
		status := fmt.Sprintf("%d of %d instances ready", u.app.Rollout.GetReady(), u.app.GetInstances())
		if check := u.app.Reason(appstate.CheckFails); check != nil {
			status += "; " + cli.Printable(check.Text)
		} else if u.app.Rollout.GetReady() >= u.app.GetInstances() {
			status += "; checking that they keep running"
		}
		activity.Store(new(cli.Printable(u.id) + ": " + status))
		if u.timeout > 0 && time.Since(progressed) > u.timeout {
			return "", &launchError{reason: fmt.Sprintf("no progress for %v: %s", u.timeout, status), app: u.app}
		}
		if !sleep.For(ctx, marathonapi.PollInterval) {
			return "", context.Cause(ctx)
		}
	}
}

// launchOutcome reports whether all instances work, and otherwise whether an instance is starting. The first failure is an error, because
// no old instance serves meanwhile. Instances without a health check must keep running for operation.FirstMoments.
func (u *volumeUser) launchOutcome(now time.Time) (done, starting bool, err error) {
	app := u.app
	isNew := app.LastFailure.GetTaskId() != u.before.LastFailure.GetTaskId()
	isReady := app.Rollout.GetReady() >= app.GetInstances()
	// Other members may fail until they can join the restored one.
	if isNew && app.GetMembers() > 0 && app.LastFailure.GetHost() != u.host {
		return isReady, true, nil
	}
	if failure := app.LastFailure; isNew {
		switch failure.GetState() {
		case "TASK_FAILED", "TASK_ERROR", "TASK_KILLED": // Marathon kills an unhealthy task.
			return false, false, u.launchFailure()
		case "TASK_FINISHED":
			return true, false, nil
		}
	}
	live, unproven := int32(0), false
	for _, task := range app.Tasks {
		if task.GetState() == "TASK_RUNNING" {
			u.seen[task.GetId()] = cmp.Or(u.seen[task.GetId()], now)
			unproven = unproven || !app.IsChecked(false) && now.Sub(u.seen[task.GetId()]) < operation.FirstMoments
		}
		if slices.Contains([]string{"TASK_STAGING", "TASK_STARTING", "TASK_RUNNING"}, task.GetState()) {
			live++
		}
	}
	return isReady && !unproven, unproven || live+app.Finished > app.Rollout.GetReady() && !app.Rollout.IsAtGate(), nil
}

// launchFailure omits the number of failures, which includes those on the former files.
func (u *volumeUser) launchFailure() error {
	return &launchError{reason: apps.DescribeCrash(u.app.LastFailure.GetMessage(), u.app.LastFailure.GetState(), 1), app: u.app}
}

// whyNotLaunched returns what an app is waiting for. The switch has reset the app's launch delay, so a new delay means that a task has
// failed before the command's first request.
func (u *volumeUser) whyNotLaunched() (string, error) {
	if u.app.Reason(appstate.Delay) != nil && u.app.Rollout.GetFailures() > 0 {
		return "", u.launchFailure()
	}
	return cmp.Or(u.app.Obstacle().GetText(), fmt.Sprintf("%d of %d instances were launched", u.app.Rollout.GetReady(), u.app.GetInstances())), nil
}

// undoAdvice returns one command line that gives the apps their former files again, or the reason why there is none.
func undoAdvice(users []*volumeUser, before, restored, now []marathonapi.Volume) string {
	var stop, use, start []string
	for _, u := range users {
		stop, start = append(stop, "troupe app stop "+u.id), append(start, "troupe app start "+u.id)
	}
	for _, volume := range restored {
		var former marathonapi.Volume
		if at := slices.IndexFunc(before, func(v marathonapi.Volume) bool { return v.Name == volume.Name && v.IsCurrent() }); at >= 0 {
			former = before[at]
		}
		at := slices.IndexFunc(now, func(v marathonapi.Volume) bool {
			return v.State != "deleting" && v.Available && v.PersistenceID == former.PersistenceID && v.AgentID == former.AgentID
		})
		if at < 0 {
			return "The restore can't be undone, because no former files of " + volume.Name + " are available. Fix the app, or restore another snapshot or archive"
		}
		use = append(use, "troupe volume use "+now[at].ID)
	}
	return "The app has the restored files. Fix it, or undo the restore: " + strings.Join(slices.Concat(stop, use, start), " && ")
}
