package apps

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/builtin"
	"github.com/troupe-project/troupe/cmd/troupe/internal/marathonapi"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// marathonAddress is a client with the flags of the commands that change apps. Functions that don't need the flags take a
// marathonapi.Client.
type marathonAddress struct {
	api
	force *bool // nil for commands that change nothing
	quiet *bool // nil like force
}

// api renames the embedded client. A field named Client would hide the field Client of cli.Service.
type api = marathonapi.Client

var marathon = builtin.Marathon

func clientOf(service cli.Service) marathonAddress {
	return marathonAddress{api: marathonapi.Of(service)}
}

func defineMarathonPlace(set *flags.Set) marathonAddress {
	return clientOf(marathon.Define(set))
}

// marathonAt returns the Marathon at an address, which gets no credentials.
func marathonAt(address string) marathonAddress {
	at := marathon
	at.Address = address
	return clientOf(at)
}

// complete returns the IDs of the apps as shell completions for a command's first argument, without the leading slash,
// which users don't type.
func (p marathonAddress) complete(command *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
	if len(args) > 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	return cli.CompleteFrom(func(ctx context.Context) (ids []string, err error) {
		apps, err := p.Apps(ctx)
		for _, app := range apps {
			ids = append(ids, strings.TrimPrefix(app.ID, "/"))
		}
		return ids, err
	})(command, args, typed)
}

// defineMarathonChange defines the flags of commands that change apps.
func defineMarathonChange(set *flags.Set) marathonAddress {
	p := defineMarathonPlace(set)
	p.force = set.Bool("force", false, "replace deployments that are in progress")
	p.quiet = set.BoolP("quiet", "q", false, "don't print the state of the app after the change")
	return p
}

// changeApp is like change for a command, which then prints the state of the app.
func (p marathonAddress) changeApp(command *cobra.Command, id, method, path string, body any) error {
	if err := p.change(command.Context(), method, path, body); err != nil {
		return err
	}
	return p.report(command, id)
}

// report prints the state of an app after a change.
func (p marathonAddress) report(command *cobra.Command, id string) error {
	if *p.quiet {
		return nil
	}
	app, err := p.App(command.Context(), id, marathonapi.EmbedRollout)
	state := fmt.Sprintf("%s, %d of %d instances", app.Status(nil), app.TasksRunning, app.Instances)
	if app.Rollout.AwaitsPromotion() {
		state = app.Status(nil) + ". " + promotionAdvice(app.ID, app.Rollout)
	}
	if cli.IsNotFound(err) {
		state, err = "deleted", nil
	}
	if err == nil {
		_, err = fmt.Fprintf(command.OutOrStdout(), "%s: %s\n", cli.Printable(appid.Absolute(id)), state)
	}
	return err
}

// begunDeployment is the response to a change.
type begunDeployment struct{ DeploymentID string }

// begin makes a change. It returns a *lockedError if another deployment is in the way.
func (p marathonAddress) begin(ctx context.Context, method, path string, body any) (begun begunDeployment, err error) {
	path, text, _ := strings.Cut(path, "?")
	query, err := url.ParseQuery(text)
	if err != nil {
		return begun, err
	}
	query.Set("minRunningTime", marathonapi.MinRunningTime)
	if *p.force || method == http.MethodDelete {
		query.Set("force", strconv.FormatBool(*p.force))
	}
	err = p.Call(ctx, method, path+"?"+query.Encode(), body, &begun)
	return begun, explainConflict(ctx, p.api, err)
}

// change makes a change, and waits until its deployment is complete. An app can be deleted during its own deployment.
func (p marathonAddress) change(ctx context.Context, method, path string, body any) error {
	begun, err := p.begin(ctx, method, path, body)
	removes := method == http.MethodDelete && !strings.HasPrefix(path, "/v2/deployments/")
	if locked, is := errors.AsType[*lockedError](err); is && removes && locked.isOwn() {
		begun, err = p.withForce().begin(ctx, method, path, body)
	}
	if err != nil {
		return err
	}
	return awaitDeployment(ctx, p.api, begun)
}

// awaitDeployment waits until a deployment is complete.
func awaitDeployment(ctx context.Context, client marathonapi.Client, begun begunDeployment) error {
	var what atomic.Pointer[string]
	what.Store(new("waiting for the deployment"))
	defer cli.ShowActivity(func() string { return *what.Load() })()
	advice := "`troupe app list` shows its progress"
	interrupted := func() error { return fmt.Errorf("the deployment continues; %s: %w", advice, context.Cause(ctx)) }
	for gated := false; ; {
		deployments, err := client.Deployments(ctx)
		if ctx.Err() != nil {
			return interrupted()
		}
		if err != nil {
			return err
		}
		at := slices.IndexFunc(deployments, func(d marathonapi.Deployment) bool { return d.ID == begun.DeploymentID })
		switch {
		case at < 0 && gated:
			return checkAborted(ctx, client, begun.DeploymentID)
		case at < 0, gateOf(ctx, client, deployments[at]).Rollout.AwaitsPromotion():
			return nil
		}
		if deployments[at].IsAtGate() {
			gated = true
			if err := checkAborted(ctx, client, begun.DeploymentID); err != nil { // A halted deployment stays in the list.
				return err
			}
		}
		advice = cancelAdvice(deployments[at])
		waits, err := readWaits(ctx, client)
		if err != nil && ctx.Err() == nil {
			return err
		}
		progress := fmt.Sprintf("waiting for the deployment, step %d of %d", deployments[at].CurrentStep, deployments[at].TotalSteps)
		for _, app := range deployments[at].AffectedApps {
			if waits[app] != "" {
				progress += "; " + cli.Printable(app) + " is " + waits[app]
			} else if found, err := client.App(ctx, app); err == nil && describeWait(found) != "" {
				progress += "; " + describeWait(found)
			}
		}
		what.Store(&progress)
		if !sleep.For(ctx, marathonapi.PollInterval) {
			return interrupted()
		}
	}
}

// describeWait returns why a deployment waits for the existing instances of an app; empty if no reason is known.
func describeWait(a marathonapi.App) string {
	switch {
	case a.LostHost() != "":
		return cli.Printable(a.ID) + " is " + a.LostHost()
	case a.FailedCheck() != "":
		return "health check of " + cli.Printable(a.ID) + " fails: " + a.FailedCheck()
	}
	return ""
}

// cancelAdvice returns advice on how to end a deployment.
func cancelAdvice(d marathonapi.Deployment) string {
	if len(d.AffectedApps) == 0 {
		return "use --force with another change to replace it"
	}
	return "run `troupe app cancel " + cli.Printable(d.AffectedApps[0]) + "` to cancel it and roll back"
}

// lockedError is the rejection of a change because of deployments in progress.
type lockedError struct {
	error
	ids         []string
	deployments []marathonapi.Deployment // as far as they still exist
}

// isOwn reports whether the deployment in progress affects only the app or pod to be changed.
func (l *lockedError) isOwn() bool {
	return len(l.deployments) == 1 && len(l.deployments[0].AffectedApps)+len(l.deployments[0].AffectedPods) == 1
}

// explainConflict adds details to the error if a change was rejected because of another deployment: its ID, and what it
// is waiting for.
func explainConflict(ctx context.Context, client marathonapi.Client, refused error) error {
	conflict, is := errors.AsType[*builtin.Refusal](refused)
	if _, isExplained := errors.AsType[*lockedError](refused); !is || isExplained || len(conflict.Deployments) == 0 {
		return refused
	}
	locked := &lockedError{error: refused}
	for _, d := range conflict.Deployments {
		locked.ids = append(locked.ids, d.ID)
	}
	return explainLock(ctx, client, locked)
}

func explainLock(ctx context.Context, client marathonapi.Client, locked *lockedError) error {
	waits, err := readWaits(ctx, client)
	if err != nil {
		return cli.ForScripts(cli.Refused(locked))
	}
	all, _ := client.Deployments(ctx) // Marathon's message is sufficient.
	text := "another deployment is in progress"
	for _, d := range all {
		if !slices.Contains(locked.ids, d.ID) {
			continue
		}
		locked.deployments = append(locked.deployments, d)
		text += " (" + d.ID + ")"
		for _, app := range d.AffectedApps {
			text += "; " + cli.Printable(app) + " is " + cmp.Or(waits[app], "deploying")
		}
	}
	if len(locked.deployments) == 0 {
		return cli.ForScripts(cli.Refused(locked))
	}
	next := cancelAdvice(locked.deployments[0])
	if app := gateOf(ctx, client, locked.deployments[0]); app.Rollout.AwaitsPromotion() {
		next = "its canaries are ready: run `troupe app promote " + cli.Printable(app.ID) + "` to continue it, " + next
	}
	locked.error = fmt.Errorf("%s. %s, or use --force to replace it with this change", text, strings.ToUpper(next[:1])+next[1:])
	return cli.ForScripts(cli.Refused(locked))
}

// readWaits returns what the apps in the launch queue are waiting for, by their IDs.
func readWaits(ctx context.Context, client marathonapi.Client) (map[string]string, error) {
	queue, err := client.Queue(ctx)
	if err != nil {
		return nil, err
	}
	waits := map[string]string{}
	for _, item := range queue {
		if !item.Delay.Overdue {
			waits[item.App.ID] = fmt.Sprintf("delayed for %v because its tasks fail", time.Duration(item.Delay.TimeLeftSeconds+1)*time.Second)
			continue
		}
		if item.VolumeProblem != "" {
			waits[item.App.ID] = "waiting: " + cli.Printable(item.VolumeProblem)
			continue
		}
		text := "waiting for offers"
		for _, reason := range item.ProcessedOffersSummary.RejectSummaryLastOffers {
			if reason.Declined > 0 {
				text += fmt.Sprintf(", %d of them with %s", reason.Declined, reason.Reason)
			}
		}
		waits[item.App.ID] = text
	}
	return waits, nil
}
