package apps

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cluster/explain"
	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/text"
)

// Traffic returns a line for each version of the app while it has canaries.
func (a ShownApp) Traffic() (lines []string) {
	for _, c := range a.Rollout.Canaries {
		for _, t := range c.Traffic {
			if c.AppID == a.ID {
				lines = append(lines, "traffic of "+t.String())
			}
		}
	}
	return lines
}

// PromotionAdvice names the commands that continue or abort a deployment with canaries.
func PromotionAdvice(id string, rollout marathonapi.Rollout) string {
	switch areIncomplete := slices.ContainsFunc(rollout.Canaries, marathonapi.Canaries.AreIncomplete); {
	case rollout.HasFailingCanaries():
		return fmt.Sprintf("The canaries fail more requests than the other instances. Abort with `troupe app cancel %s`.", cli.Printable(id))
	case areIncomplete && rollout.Verdict() != "":
		return fmt.Sprintf("The canaries weren't ready in time. Apply a corrected definition, or abort with `troupe app cancel %s`.", cli.Printable(id))
	case areIncomplete:
		return fmt.Sprintf("Wait until the canaries are ready, or abort with `troupe app cancel %s`.", cli.Printable(id))
	}
	return fmt.Sprintf("Continue with `troupe app promote %s`, or abort with `troupe app cancel %[1]s`.", cli.Printable(id))
}

func haltAdvice(id string) string {
	return "It was not rolled back, because the previous definition is less restricted; its instances keep running. " +
		"Apply a corrected definition. To give up the new restrictions instead, such as a password: troupe app cancel " + cli.Printable(id)
}

// explainRollout adds the reasons that concern releases, canaries and moves.
func (a ShownApp) explainRollout(e *explain.Explanation) {
	switch p := a.Rollout; {
	case len(p.Releases) > 0:
		advice := "Abort the deployment: troupe app cancel " + a.ID
		if task := p.Releases[0].TaskID; task != "" {
			advice = "Show its output: " + text.ShellLine("troupe", "logs", "--follow", task)
		}
		e.Because("release", a.Gate(), advice)
	case len(p.Canaries) > 0:
		e.Because("canary", strings.Join(append([]string{a.Gate()}, a.Traffic()...), "; "), PromotionAdvice(a.ID, p))
	case len(p.Pulls) > 0:
		e.Because("pulling", p.Pulling(), "The old instances run until then. To keep them: troupe app rollback "+a.ID).Task = p.Pulls[0].TaskID
	case p.Abort != nil:
		advice := "It has its previous definition. Fix the new one and apply it again."
		if a.IsHalted() {
			advice = haltAdvice(a.ID)
		}
		e.Because("failed", "its last deployment was aborted at "+p.Abort.Timestamp+": "+text.FirstLine(p.Abort.Reason), advice).Task = p.Abort.TaskID
	}
	for _, task := range a.Tasks {
		if task.Leaving {
			e.Because("leaving", "an instance is leaving "+target.Host(task.Host), "It stops when its upgradeStrategy allows that, normally when its replacement is ready.").Task = task.ID
		}
	}
}

// explainNotCreated explains a new app that an abort has deleted. For other apps, it returns the error of the request.
func explainNotCreated(ctx context.Context, client marathonapi.Client, id string, missing error) (*explain.Explanation, error) {
	if rest.CodeOf(missing) != calls.CodeNotCreated {
		return nil, missing
	}
	for _, a := range slices.Backward(client.Aborts(ctx)) {
		if strings.HasSuffix(missing.Error(), a.Reason) {
			e := &explain.Explanation{About: "app", ID: appid.Absolute(id), Name: appid.Absolute(id), Summary: "It doesn't exist."}
			e.Because("failed", "it was not created, because "+text.FirstLine(a.Reason), "Fix its definition and apply it again.").Task = a.TaskID
			return e, nil
		}
	}
	return nil, missing
}

// gateOf returns an app of a deployment that waits at a gate, with the state of the gate; otherwise an empty app.
func gateOf(ctx context.Context, client marathonapi.Client, d marathonapi.Deployment) (app marathonapi.App) {
	if d.IsAtGate() && len(d.AffectedApps) > 0 {
		app, _ = client.App(ctx, d.AffectedApps[0], marathonapi.EmbedRollout)
	}
	return app
}

// checkAborted returns an error if a deployment was aborted.
func checkAborted(ctx context.Context, client marathonapi.Client, deployment string) error {
	for _, a := range client.Aborts(ctx) {
		if a.DeploymentID == deployment {
			return cli.ForScripts(cli.NotRunning(errors.New("the deployment was aborted: " + cli.Printable(text.FirstLine(a.Reason)))))
		}
	}
	return nil
}

// Gates describes the releases and canaries of a planned change; empty if it has none.
func Gates(s PlannedService, id string) []string {
	var gates []string
	for _, app := range s.gates.Releases {
		if app == id {
			gates = append(gates, "runs its release first")
		} else {
			gates = append(gates, "runs "+app+" first")
		}
	}
	switch {
	case s.gates.Canaries == 1:
		gates = append(gates, "starts with 1 canary")
	case s.gates.Canaries > 1:
		gates = append(gates, fmt.Sprintf("starts with %d canaries", s.gates.Canaries))
	}
	return gates
}
