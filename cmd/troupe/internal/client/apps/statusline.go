package apps

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// This file shows what an operation is waiting for.

const (
	statusInterval = 500 * time.Millisecond
	// maxDescribed limits the number of apps that an update of the line reads from Marathon.
	maxDescribed = 10
)

type statusLine struct {
	*Change
	text    atomic.Pointer[string]
	hide    func() // nil while it is hidden
	updated time.Time
}

func (c *Change) newStatusLine() *statusLine {
	line := &statusLine{Change: c, updated: time.Now()}
	line.text.Store(new("waiting for the deployment"))
	return line
}

// end hides the line until the next update, so that the command can print.
func (l *statusLine) end() {
	if l.hide != nil {
		l.hide()
		l.hide = nil
	}
}

// update refreshes the line. It prefers the first app with a known reason for its delay, because the other apps may only be waiting for
// that app.
func (l *statusLine) update(ctx context.Context) {
	if l.hide == nil {
		l.hide = cli.ShowActivity(func() string { return *l.text.Load() })
	}
	if time.Since(l.updated) < statusInterval {
		return
	}
	l.updated = time.Now()
	waits, _ := ReadWaits(ctx, l.API) // The next request reports errors.
	var texts []string
	for _, part := range l.Op.Parts {
		switch {
		case part.State == pb.Part_FAILING && part.Hold != nil:
			l.text.Store(new("the rollback waits, because " + describeHold(part.Hold)))
			return
		case part.State == pb.Part_WAITING && part.Since != "":
			texts = append(texts, "waiting until "+listOf(part.Awaited)+" is healthy")
		}
		for _, t := range part.Targets {
			if part.State != pb.Part_DEPLOYING || t.Done || len(texts) >= maxDescribed {
				continue
			}
			text, hasReason := l.describe(ctx, t, waits)
			if texts = append(texts, text); hasReason {
				l.text.Store(&text)
				return
			}
		}
	}
	if texts != nil {
		l.text.Store(&texts[0])
	}
}

// describe returns a line with the progress of an app. hasReason reports whether a reason for its delay is known.
func (c *Change) describe(ctx context.Context, t *pb.Target, waits map[string]string) (text string, hasReason bool) {
	id := cli.Printable(t.Id)
	if t.Goal != pb.Target_DEPLOYED {
		return "waiting for the instances of " + id + " to exit", false
	}
	app, err := c.App(ctx, t.Id, marathonapi.EmbedRollout)
	if err != nil { // It can be a pod.
		return id + ": waiting for the deployment", false
	}
	if last := c.statuses[statusKey(t)]; last != "" && app.Version > t.Version { // Its rollback has just begun.
		return id + ": " + last, false
	}
	check, old := app.FailedCheck(), app.OldInstances(t.Version)
	if app.Rollout.Ready >= app.Instances && !app.Rollout.IsAtGate() { // All other instances are about to stop.
		check, old = "", max(0, app.TasksRunning-app.Rollout.Ready)
	} else if check != "" {
		check = "its health check fails: " + check
	}
	reason := cmp.Or(app.LostHost(), pullProgress(ctx, c.API, app, t.Version), app.Rollout.Pulling(), waits[app.ID], check,
		app.Rollout.Refusal(), app.UnreachableHost())
	status, prefix := reason, fmt.Sprintf("%s: %d of %d new instances ready; ", id, app.Rollout.Ready, app.Instances)
	switch gate := app.Gate(); {
	case gate != "" && reason != "" && len(app.Rollout.Canaries) > 0:
		status, prefix = gate+"; "+reason, id+": "
	case gate != "":
		c.statuses[statusKey(t)] = cli.Printable(gate)
		app.ID = app.GateOwner() // The line is about the app that has the release or the canaries.
		return cli.Printable(app.ID + ": " + app.Gate()), reason != ""
	case reason == "":
		status = fmt.Sprintf("%d old instances still running", old)
		if awaited := awaitedApps(ctx, c.API, app); awaited != "" {
			status, prefix = "its update waits for "+awaited, id+": "
		}
	}
	c.statuses[statusKey(t)] = cli.Printable(status)
	return prefix + c.statuses[statusKey(t)], reason != ""
}

// statusKey distinguishes the update of an app from its rollback.
func statusKey(t *pb.Target) string { return t.Id + " " + t.Version }

// pullProgress returns the agent's last report about the image of a new task that hasn't started, or "".
func pullProgress(ctx context.Context, client marathonapi.Client, app marathonapi.App, version string) string {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second) // The agent may be unreachable from here.
	defer cancel()
	for _, task := range app.Tasks {
		if task.Version != version || task.State != "TASK_STAGING" && task.State != "TASK_STARTING" {
			continue
		}
		if lines := lastOutput(ctx, client, task.ID); len(lines) > 0 && strings.HasPrefix(lines[len(lines)-1], "Pulling image ") {
			return "p" + lines[len(lines)-1][1:]
		}
	}
	return ""
}

// awaitedApps lists the apps that the deployment is updating before app; empty if the update of app has begun.
func awaitedApps(ctx context.Context, client marathonapi.Client, app marathonapi.App) string {
	if len(app.Dependencies) == 0 || len(app.Deployments) == 0 {
		return ""
	}
	d, _ := client.Deployment(ctx, app.Deployments[0].ID) // The next request reports errors.
	var ids []string
	for _, action := range d.CurrentActions {
		if action.App != "" && d.StepOf(app.ID) > d.CurrentStep && !slices.Contains(ids, action.App) {
			ids = append(ids, action.App)
		}
	}
	return strings.Join(ids, ", ")
}

func describeHold(hold *pb.Hold) string {
	if hold.Kind == pb.Hold_LOST_HOST {
		return cli.Printable(hold.AppId) + " waits for a lost host, or for the end of an old instance"
	}
	return "the new version of " + cli.Printable(hold.AppId) + " is still starting on a volume, whose files it may be upgrading"
}
