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

// marathonAddress configures how the commands for apps access Marathon.
type marathonAddress struct {
	api
	force *bool // nil for commands that change nothing
	quiet *bool // as force
}

// api is the name under which the client is embedded. Its own would hide the field Client of cli.Service.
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
		apps, err := p.apps(ctx, "")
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
	app, err := p.rolloutOf(command.Context(), id)
	state := fmt.Sprintf("%s, %d of %d instances", app.status(nil), app.TasksRunning, app.Instances)
	if app.Rollout.awaitsPromotion() {
		state = app.status(nil) + ". " + promotionAdvice(app.ID)
	}
	if cli.IsNotFound(err) {
		state, err = "deleted", nil
	}
	if err == nil {
		_, err = fmt.Fprintf(command.OutOrStdout(), "%s: %s\n", cli.Printable(appid.Absolute(id)), state)
	}
	return err
}

func (p marathonAddress) apps(ctx context.Context, query string) ([]shownApp, error) {
	return builtin.Apps[shownApp](ctx, p.MarathonClient, query)
}

func (p marathonAddress) app(ctx context.Context, id string) (shownApp, error) {
	return p.appWith(ctx, id, "")
}

func (p marathonAddress) appWith(ctx context.Context, id, query string) (shownApp, error) {
	var found struct{ App shownApp }
	err := p.Get(ctx, builtin.AppPath(id, query), &found)
	if err == nil && found.App.ID == "" { // "" requests the list of all apps, and * that of a group.
		err = cli.UsageError{Err: fmt.Errorf("invalid app id %q", id)}
	}
	return found.App, err
}

// lookAgain is the interval at which a command checks whether a deployment is complete.
const lookAgain = marathonapi.PollInterval

// minRunningTime is how long new instances without health checks must run before old instances are stopped.
const minRunningTime = "10s"

// begunDeployment is the response to a change.
type begunDeployment struct{ DeploymentID, Version string }

// begin makes a change. It returns a *lockedError if another deployment is in the way.
func (p marathonAddress) begin(ctx context.Context, method, path string, body any) (begun begunDeployment, err error) {
	path, text, _ := strings.Cut(path, "?")
	query, err := url.ParseQuery(text)
	if err != nil {
		return begun, err
	}
	query.Set("minRunningTime", minRunningTime)
	if *p.force || method == http.MethodDelete {
		query.Set("force", strconv.FormatBool(*p.force))
	}
	err = p.Call(ctx, method, path+"?"+query.Encode(), body, &begun)
	return begun, p.explainConflict(ctx, err)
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
	return p.await(ctx, begun)
}

// await waits until a deployment is complete.
func (p marathonAddress) await(ctx context.Context, begun begunDeployment) error {
	var what atomic.Pointer[string]
	what.Store(new("waiting for the deployment"))
	defer cli.ShowActivity(func() string { return *what.Load() })()
	advice := "`troupe app list` shows its progress"
	interrupted := func() error { return fmt.Errorf("the deployment continues; %s: %w", advice, context.Cause(ctx)) }
	for gated := false; ; {
		deployments, err := p.Deployments(ctx)
		if ctx.Err() != nil {
			return interrupted()
		}
		if err != nil {
			return err
		}
		at := slices.IndexFunc(deployments, func(d builtin.Deployment) bool { return d.ID == begun.DeploymentID })
		switch {
		case at < 0 && gated:
			return p.checkAborted(ctx, begun.DeploymentID)
		case at < 0, p.gateOf(ctx, deployments[at]).Rollout.awaitsPromotion():
			return nil
		}
		if deployments[at].IsAtGate() {
			gated = true
			if err := p.checkAborted(ctx, begun.DeploymentID); err != nil { // A halted deployment stays in the list.
				return err
			}
		}
		advice = cancelAdvice(deployments[at])
		waits, err := p.waits(ctx)
		if err != nil && ctx.Err() == nil {
			return err
		}
		progress := fmt.Sprintf("waiting for the deployment, step %d of %d", deployments[at].CurrentStep, deployments[at].TotalSteps)
		for _, app := range deployments[at].AffectedApps {
			if waits[app] != "" {
				progress += "; " + cli.Printable(app) + " is " + waits[app]
			} else if found, err := p.app(ctx, app); err == nil && found.describeWait() != "" {
				progress += "; " + found.describeWait()
			}
		}
		what.Store(&progress)
		if !sleep.For(ctx, lookAgain) {
			return interrupted()
		}
	}
}

// describeWait returns why a deployment waits for the existing instances of an app; empty if no reason is known.
func (a shownApp) describeWait() string {
	switch {
	case a.lostHost() != "":
		return cli.Printable(a.ID) + " is " + a.lostHost()
	case a.failedCheck() != "":
		return "health check of " + cli.Printable(a.ID) + " fails: " + a.failedCheck()
	}
	return ""
}

// cancelAdvice returns advice on how to end a deployment.
func cancelAdvice(d builtin.Deployment) string {
	if len(d.AffectedApps) == 0 {
		return "use --force with another change to replace it"
	}
	return "run `troupe app cancel " + cli.Printable(d.AffectedApps[0]) + "` to cancel it and roll back"
}

// lockedError is the rejection of a change because of deployments in progress.
type lockedError struct {
	error
	ids         []string
	deployments []builtin.Deployment // as far as they still exist
}

// isOwn reports whether the deployment in progress affects only the app or pod to be changed.
func (l *lockedError) isOwn() bool {
	return len(l.deployments) == 1 && len(l.deployments[0].AffectedApps)+len(l.deployments[0].AffectedPods) == 1
}

// explainConflict adds details to the error if a change was rejected because of another deployment: its ID, and what it
// is waiting for.
func (p marathonAddress) explainConflict(ctx context.Context, refused error) error {
	conflict, is := errors.AsType[*builtin.Refusal](refused)
	if _, isExplained := errors.AsType[*lockedError](refused); !is || isExplained || len(conflict.Deployments) == 0 {
		return refused
	}
	locked := &lockedError{error: refused}
	for _, d := range conflict.Deployments {
		locked.ids = append(locked.ids, d.ID)
	}
	return p.explainLock(ctx, locked)
}

func (p marathonAddress) explainLock(ctx context.Context, locked *lockedError) error {
	waits, err := p.waits(ctx)
	if err != nil {
		return locked
	}
	all, _ := p.Deployments(ctx) // Marathon's message is sufficient.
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
		return locked
	}
	next := cancelAdvice(locked.deployments[0])
	if app := p.gateOf(ctx, locked.deployments[0]); app.Rollout.awaitsPromotion() {
		next = "its canaries are ready: run `troupe app promote " + cli.Printable(app.ID) + "` to continue it, " + next
	}
	locked.error = fmt.Errorf("%s. %s, or use --force to replace it with this change", text, strings.ToUpper(next[:1])+next[1:])
	return cli.ForScripts(cli.Refused(locked))
}

// waiting is an app in the launch queue.
type waiting struct {
	App, Pod      struct{ ID string }
	Count         int
	VolumeProblem string
	Delay         struct {
		TimeLeftSeconds int
		Overdue         bool
	}
	ProcessedOffersSummary struct {
		ProcessedOffersCount    int
		RejectSummaryLastOffers []struct {
			Reason              string
			Declined, Processed int
		}
	}
}

func (p marathonAddress) queue(ctx context.Context) ([]waiting, error) {
	var found struct{ Queue []waiting }
	err := p.Get(ctx, "/v2/queue", &found)
	return found.Queue, err
}

// waits returns what the apps in the launch queue are waiting for, by their IDs.
func (p marathonAddress) waits(ctx context.Context) (map[string]string, error) {
	queue, err := p.queue(ctx)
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
