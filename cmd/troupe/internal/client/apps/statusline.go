package apps

import (
	"cmp"
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appstate"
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
			text, hasReason := l.describe(ctx, t)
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
func (c *Change) describe(ctx context.Context, t *pb.Target) (text string, hasReason bool) {
	id := cli.Printable(t.Id)
	if t.Goal != pb.Target_DEPLOYED {
		return "waiting for the instances of " + id + " to exit", false
	}
	app, err := c.App(ctx, t.Id, marathonapi.EmbedRollout, marathonapi.EmbedDiagnosis)
	if err != nil { // It can be a pod.
		return id + ": waiting for the deployment", false
	}
	if last := c.statuses[statusKey(t)]; last != "" && app.GetVersion() > t.Version { // Its rollback has just begun.
		return id + ": " + last, false
	}
	gate, awaited := app.Reason(appstate.Release, appstate.Canary), app.Reason(appstate.Dependency)
	obstacle := app.Obstacle(appstate.Release, appstate.Canary, appstate.Dependency)
	status := cmp.Or(launchProgress(ctx, c.API, app, t.Version), obstacle.GetText())
	prefix, hasReason := fmt.Sprintf("%s: %d of %d new instances ready; ", id, app.Rollout.GetReady(), app.GetInstances()), status != ""
	switch {
	case gate.GetCode() == appstate.Canary && hasReason:
		status, prefix = gate.Text+"; "+status, id+": "
	case gate != nil: // All apps of the deployment report it, but the line is about its own app.
		status, prefix, hasReason = gate.Text, id+": ", gate.Subject == t.Id
	case hasReason:
	case awaited != nil:
		status, prefix = awaited.Text, id+": "
	case app.Rollout.GetReady() >= app.GetInstances(): // All other instances are about to stop.
		status = fmt.Sprintf("%d old instances still running", max(0, app.Running-app.Rollout.GetReady()))
	default:
		status = fmt.Sprintf("%d old instances still running", app.CountRunning(t.Version, false))
	}
	c.statuses[statusKey(t)] = cli.Printable(status)
	return prefix + c.statuses[statusKey(t)], hasReason
}

// statusKey distinguishes the update of an app from its rollback.
func statusKey(t *pb.Target) string { return t.Id + " " + t.Version }

// launchProgress returns the last output of a new task that hasn't started, or "". Only its agent writes it, as during a pull.
func launchProgress(ctx context.Context, client marathonapi.Client, app marathonapi.App, version string) string {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second) // The agent may be unreachable from here.
	defer cancel()
	for _, task := range app.Tasks {
		if task.GetVersion() != version || task.GetState() != "TASK_STAGING" && task.GetState() != "TASK_STARTING" {
			continue
		}
		if lines := lastOutput(ctx, client, task.GetId()); len(lines) > 0 {
			return lines[len(lines)-1]
		}
	}
	return ""
}

func describeHold(hold *pb.Hold) string {
	if hold.Kind == pb.Hold_LOST_HOST {
		return cli.Printable(hold.AppId) + " waits for a lost host, or for the end of an old instance"
	}
	return "the new version of " + cli.Printable(hold.AppId) + " is still starting on a volume, whose files it may be upgrading"
}
