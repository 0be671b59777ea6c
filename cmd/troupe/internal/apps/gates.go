package apps

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/api/explain"
	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/builtin"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/text"
)

// progress is the state of an app's new instances, and of the releases and canaries for which its deployment waits.
type progress struct {
	Ready, Failures int
	NeverHealthy    bool
	Releases        []struct{ AppID, State, Message, TaskID, Host string }
	Canaries        []canaries
	Pulls           []struct{ Image, Host, TaskID string }
	PromotionAt     string
	Abort           *abort
}

type canaries struct {
	AppID            string
	Instances, Ready int
	Traffic          []versionTraffic
}

// versionTraffic contains the requests that load balancers have sent to a version since the canaries have been ready.
type versionTraffic struct {
	Version                                   string
	Canary                                    bool
	Requests, Errors, MedianMillis, P95Millis float64
}

func (t versionTraffic) String() string {
	name := "version " + t.Version
	if t.Canary {
		name = "the canary"
	}
	if t.Requests == 0 {
		return name + ": no requests"
	}
	return fmt.Sprintf("%s: %.0f requests, %.0f errors (%.1f%%), median %.0f ms, 95%% within %.0f ms", name, t.Requests, t.Errors, 100*t.Errors/t.Requests, t.MedianMillis, t.P95Millis)
}

// traffic returns a line for each version of the app while it has canaries.
func (a shownApp) traffic() (lines []string) {
	for _, c := range a.Rollout.Canaries {
		for _, t := range c.Traffic {
			if c.AppID == a.ID {
				lines = append(lines, "traffic of "+t.String())
			}
		}
	}
	return lines
}

// abort is the reason why a deployment was undone.
type abort struct{ DeploymentID, AppID, Reason, TaskID, Timestamp string }

// isAtGate reports whether the deployment waits for a release or canaries. Ready and Failures then refer to old instances.
func (p progress) isAtGate() bool { return len(p.Releases)+len(p.Canaries) > 0 }

// awaitsPromotion reports whether only `troupe app promote` continues the deployment.
func (p progress) awaitsPromotion() bool {
	return len(p.Canaries) > 0 && p.PromotionAt == "" && !slices.ContainsFunc(p.Canaries, canaries.areIncomplete)
}

func (c canaries) areIncomplete() bool { return c.Ready < c.Instances }

// gate describes the release or canaries for which the deployment of an app waits; empty if there are none.
func (a shownApp) gate() string {
	p := a.Rollout
	of := func(id string) string {
		if id == a.ID {
			return ""
		}
		return " of " + id
	}
	switch at := slices.IndexFunc(p.Canaries, canaries.areIncomplete); {
	case len(p.Releases) > 0 && p.Releases[0].State == "waiting":
		return "the release" + of(p.Releases[0].AppID) + " is waiting: " + p.Releases[0].Message
	case len(p.Releases) > 0:
		return "the release" + of(p.Releases[0].AppID) + " is " + p.Releases[0].State + " on " + p.Releases[0].Host
	case len(p.Canaries) == 0:
		return ""
	case at >= 0:
		return fmt.Sprintf("%d of %d canaries%s ready", p.Canaries[at].Ready, p.Canaries[at].Instances, of(p.Canaries[at].AppID))
	}
	ready := "canaries ready"
	if !slices.ContainsFunc(p.Canaries, func(c canaries) bool { return c.AppID == a.ID }) {
		ready = "canaries" + of(p.Canaries[0].AppID) + " ready"
	}
	if p.PromotionAt != "" {
		return ready + ", promotion at " + p.PromotionAt
	}
	return ready + ", waiting for promotion"
}

// pulling describes the pulls for which a deployment waits; empty if there are none.
func (p progress) pulling() string {
	if len(p.Pulls) == 0 {
		return ""
	}
	first := fmt.Sprintf("waiting for %s to pull image '%s'", cmp.Or(p.Pulls[0].Host, "an agent"), p.Pulls[0].Image)
	if len(p.Pulls) == 1 {
		return first
	}
	return fmt.Sprintf("%s; %d pulls are unfinished", first, len(p.Pulls))
}

func promotionAdvice(id string) string {
	return fmt.Sprintf("Continue with `troupe app promote %s`, or abort with `troupe app cancel %[1]s`.", cli.Printable(id))
}

// aborts returns the known aborts, oldest first; nil if they can't be read. Other versions of Marathon return deployments
// instead.
func (p marathonAddress) aborts(ctx context.Context) (all []*abort) {
	p.Get(ctx, "/v2/deployments?aborted=true", &all)
	return slices.DeleteFunc(all, func(a *abort) bool { return a.DeploymentID == "" })
}

// isHalted reports whether Marathon has stopped the app's deployment after a failure without undoing it.
func (a shownApp) isHalted() bool {
	abort := a.Rollout.Abort
	return abort != nil && slices.ContainsFunc(a.Deployments, func(d struct{ ID string }) bool { return d.ID == abort.DeploymentID })
}

func haltAdvice(id string) string {
	return "It was not rolled back, because the previous definition is less restricted; its instances keep running. " +
		"Apply a corrected definition. To give up the new restrictions instead, such as a password: troupe app cancel " + cli.Printable(id)
}

// printRollout prints the last abort of an app, and its runs, canaries and leaving instances.
func (a shownApp) printRollout(out io.Writer) {
	if abort := a.Rollout.Abort; abort != nil {
		fmt.Fprintf(out, "last deployment aborted at %s: %s\n", abort.Timestamp, cli.Printable(text.FirstLine(abort.Reason)))
	}
	for _, release := range a.Rollout.Releases {
		if release.TaskID != "" {
			fmt.Fprintf(out, "release: %s on %s\n", cli.Printable(release.TaskID), cli.Printable(release.Host))
		}
	}
	for _, line := range a.oneOffs {
		fmt.Fprintln(out, cli.Printable(line))
	}
	for _, task := range a.Tasks {
		if task.Canary {
			fmt.Fprintf(out, "canary: %s on %s\n", cli.Printable(task.ID), cli.Printable(task.Host))
		}
		if task.Leaving {
			fmt.Fprintf(out, "leaving: %s on %s\n", cli.Printable(task.ID), cli.Printable(task.Host))
		}
	}
	for _, line := range a.traffic() {
		fmt.Fprintln(out, cli.Printable(line))
	}
}

// explainRollout adds the reasons that concern releases, canaries and moves.
func (a shownApp) explainRollout(e *explain.Explanation) {
	switch p := a.Rollout; {
	case len(p.Releases) > 0:
		advice := "Abort the deployment: troupe app cancel " + a.ID
		if task := p.Releases[0].TaskID; task != "" {
			advice = "Show its output: " + text.ShellLine("troupe", "logs", "--follow", task)
		}
		e.Because("release", a.gate(), advice)
	case len(p.Canaries) > 0:
		e.Because("canary", strings.Join(append([]string{a.gate()}, a.traffic()...), "; "), promotionAdvice(a.ID))
	case len(p.Pulls) > 0:
		e.Because("pulling", p.pulling(), "The old instances run until then. To keep them: troupe app rollback "+a.ID).Task = p.Pulls[0].TaskID
	case p.Abort != nil:
		advice := "It has its previous definition. Fix the new one and apply it again."
		if a.isHalted() {
			advice = haltAdvice(a.ID)
		}
		e.Because("failed", "its last deployment was aborted at "+p.Abort.Timestamp+": "+text.FirstLine(p.Abort.Reason), advice).Task = p.Abort.TaskID
	}
	for _, task := range a.Tasks {
		if task.Leaving {
			e.Because("leaving", "an instance is leaving "+task.Host, "It stops when its upgradeStrategy allows that, normally when its replacement is ready.").Task = task.ID
		}
	}
}

// explainNotCreated explains a new app that an abort has deleted. For other apps, it returns the error of the request.
func (p marathonAddress) explainNotCreated(ctx context.Context, id string, missing error) (*explain.Explanation, error) {
	if rest.CodeOf(missing) != calls.CodeNotCreated {
		return nil, missing
	}
	for _, a := range slices.Backward(p.aborts(ctx)) {
		if strings.HasSuffix(missing.Error(), a.Reason) {
			e := &explain.Explanation{About: "app", ID: appid.Absolute(id), Name: appid.Absolute(id), Summary: "It doesn't exist."}
			e.Because("failed", "it was not created, because "+text.FirstLine(a.Reason), "Fix its definition and apply it again.").Task = a.TaskID
			return e, nil
		}
	}
	return nil, missing
}

// oneOffs returns a line for each unfinished one-off command of an app. Other versions of Marathon have none.
func (p marathonAddress) oneOffs(ctx context.Context, id string) (lines []string) {
	var found struct {
		Runs []struct{ ID, DeploymentID, State, Message, TaskID, Host, EndedAt string }
	}
	p.Get(ctx, "/v2/runs?"+url.Values{"appId": {id}}.Encode(), &found)
	for _, run := range found.Runs {
		switch {
		case run.DeploymentID != "" || run.EndedAt != "":
		case run.TaskID == "":
			lines = append(lines, "one-off command: "+run.ID+" is waiting: "+run.Message)
		default:
			lines = append(lines, "one-off command: "+run.TaskID+" on "+run.Host)
		}
	}
	return lines
}

// gateOf returns an app of a deployment that waits at a gate, with the state of the gate; otherwise an empty app.
func (p marathonAddress) gateOf(ctx context.Context, d builtin.Deployment) (app shownApp) {
	if d.IsAtGate() && len(d.AffectedApps) > 0 {
		app, _ = p.rolloutOf(ctx, d.AffectedApps[0])
	}
	return app
}

// checkAborted returns an error if a deployment was aborted.
func (p marathonAddress) checkAborted(ctx context.Context, deployment string) error {
	for _, a := range p.aborts(ctx) {
		if a.DeploymentID == deployment {
			return cli.ForScripts(cli.NotRunning(errors.New("the deployment was aborted: " + cli.Printable(text.FirstLine(a.Reason)))))
		}
	}
	return nil
}

func newAppPromoteCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "promote ID",
		Short: "Continue a deployment whose canaries are ready",
		Long: `Continue the deployment of an app whose canaries are ready, and wait until it is complete. The canaries become regular instances. This
also promotes the canaries of other apps in the same step of the deployment. To abort instead, use troupe app cancel.`,
		Args: cli.Arguments(1, 1, "an app id"),
	}
	set := flags.On(command.Flags())
	way := defineRollouts(set)
	set.Lookup("force").Usage = "promote the canaries even if they aren't ready"
	command.ValidArgsFunction = way.complete
	command.RunE = func(command *cobra.Command, args []string) error {
		ctx := command.Context()
		app, err := way.rolloutOf(ctx, args[0])
		switch {
		case err != nil:
			return err
		case len(app.Rollout.Canaries) == 0:
			return cli.ForScripts(cli.Refused(fmt.Errorf("%s has no canaries to promote: %s", app.ID, cmp.Or(app.gate(), "it is "+app.status(nil)))))
		case slices.ContainsFunc(app.Rollout.Canaries, canaries.areIncomplete) && !*way.force:
			return cli.ForScripts(cli.Refused(fmt.Errorf("%s: only %s; wait, or use --force", app.ID, app.gate())))
		}
		return way.rollOut(command, app.ID, requestFor("promote", app.ID, false))
	}
	return command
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
