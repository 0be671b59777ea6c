package apps

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/builtin"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/consent"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// Marathon is a client with the flags of the commands that change apps. Functions that don't need the flags take a
// marathonapi.Client.
type Marathon struct {
	API
	Force *bool // nil for commands that change nothing
	Quiet *bool // nil like force
	// Consent has the consequences that the user accepts for all changes of the command.
	Consent *consent.Consent
}

// API renames the embedded client. A field named Client would hide the field Client of cli.Service.
type API = marathonapi.Client

// MarathonService describes how commands find Marathon.
var MarathonService = builtin.Marathon

// ClientOf returns a client without the flags for changes.
func ClientOf(service cli.Service) Marathon {
	return Marathon{API: marathonapi.Of(service), Consent: &consent.Consent{}}
}

// DefineMarathon defines the flags for the connection to Marathon.
func DefineMarathon(set *flags.Set) Marathon {
	return ClientOf(MarathonService.Define(set))
}

// MarathonAt returns the Marathon at an address, which gets no credentials.
func MarathonAt(address string) Marathon {
	at := MarathonService
	at.Address = address
	return ClientOf(at)
}

// Complete returns the IDs of the apps as shell completions for a command's first argument, without the leading slash,
// which users don't type.
func (p Marathon) Complete(command *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
	if len(args) > 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	return cli.CompleteFrom(func(ctx context.Context) (ids []string, err error) {
		apps, err := p.Summaries(ctx)
		for _, app := range apps {
			ids = append(ids, strings.TrimPrefix(app.GetId(), "/"))
		}
		return ids, err
	})(command, args, typed)
}

// DefineMarathonChange defines the flags of commands that change apps.
func DefineMarathonChange(set *flags.Set) Marathon {
	p := DefineMarathon(set)
	p.Force = set.Bool("force", false, "replace deployments that are in progress")
	p.Quiet = set.BoolP("quiet", "q", false, "don't print the state of the app after the change")
	p.Consent = consent.Define(set)
	return p
}

// begunDeployment is the response to a change.
type begunDeployment struct{ DeploymentID string }

// begin makes a change. It returns a *LockedError if another deployment is in the way.
func (p Marathon) begin(ctx context.Context, method, path string, body any) (begun begunDeployment, err error) {
	path, text, _ := strings.Cut(path, "?")
	query, err := url.ParseQuery(text)
	if err != nil {
		return begun, err
	}
	query.Set("minRunningTime", marathonapi.MinRunningTime)
	if *p.Force || method == http.MethodDelete {
		query.Set("force", strconv.FormatBool(*p.Force))
	}
	err = p.Consent.Do(ctx, func(ctx context.Context) error { return p.Call(ctx, method, path+"?"+query.Encode(), body, &begun) })
	return begun, explainConflict(ctx, p.API, err)
}

// ChangeAndWait makes a change, and waits until its deployment is complete. An app can be deleted during its own deployment.
func (p Marathon) ChangeAndWait(ctx context.Context, method, path string, body any) error {
	begun, err := p.begin(ctx, method, path, body)
	if locked, is := errors.AsType[*LockedError](err); is && method == http.MethodDelete && locked.isOwn() {
		begun, err = p.withForce().begin(ctx, method, path, body)
	}
	if err != nil {
		return err
	}
	return awaitDeployment(ctx, p.API, begun)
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
		at := slices.IndexFunc(deployments, func(d *pb.Deployment) bool { return d.GetId() == begun.DeploymentID })
		switch {
		case at < 0 && gated:
			return checkAborted(ctx, client, begun.DeploymentID)
		case at < 0, gateOf(ctx, client, deployments[at]).AwaitsPromotion():
			return nil
		}
		if marathonapi.IsAtGate(deployments[at]) {
			gated = true
			if err := checkAborted(ctx, client, begun.DeploymentID); err != nil { // A halted deployment stays in the list.
				return err
			}
		}
		advice = cancelAdvice(deployments[at])
		progress := fmt.Sprintf("waiting for the deployment, step %d of %d", deployments[at].GetCurrentStep(), deployments[at].GetTotalSteps()) +
			describeObstacles(ctx, client, deployments[at])
		what.Store(&progress)
		if !sleep.For(ctx, marathonapi.PollInterval) {
			return interrupted()
		}
	}
}

// describeObstacles returns a clause for each of the first apps of a deployment that has a blocking reason.
func describeObstacles(ctx context.Context, client marathonapi.Client, d *pb.Deployment) (clauses string) {
	for _, id := range d.AffectedApps[:min(len(d.AffectedApps), maxDescribed)] {
		if app, _ := client.App(ctx, id, marathonapi.EmbedDiagnosis); app.Obstacle() != nil { // A deleted app has none.
			clauses += "; " + cli.Printable(id) + " is " + app.Status()
		}
	}
	return clauses
}

// cancelAdvice returns advice on how to end a deployment.
func cancelAdvice(d *pb.Deployment) string {
	if len(d.AffectedApps) == 0 {
		return "use --force with another change to replace it"
	}
	return "run `troupe app cancel " + cli.Printable(d.AffectedApps[0]) + "` to cancel it and roll back"
}

// LockedError is the rejection of a change because of deployments in progress.
type LockedError struct {
	error
	deployments []*pb.Deployment // as far as they still exist
}

// isOwn reports whether the deployment in progress affects only the app or pod to be changed.
func (l *LockedError) isOwn() bool {
	return len(l.deployments) == 1 && len(l.deployments[0].Affected()) == 1
}

// explainConflict adds details to the error if a change was rejected because of another deployment: its ID, and what it
// is waiting for.
func explainConflict(ctx context.Context, client marathonapi.Client, refused error) error {
	conflict, is := errors.AsType[*builtin.Refusal](refused)
	if !is || len(conflict.Deployments) == 0 {
		return refused
	}
	var ids []string
	for _, d := range conflict.Deployments {
		ids = append(ids, d.ID)
	}
	locked := &LockedError{error: refused}
	all, _ := client.Deployments(ctx) // Marathon's message is sufficient.
	text := "another deployment is in progress"
	for _, d := range all {
		if !slices.Contains(ids, d.GetId()) {
			continue
		}
		locked.deployments = append(locked.deployments, d)
		text += " (" + d.GetId() + ") for " + listOf(d.Affected()) + describeObstacles(ctx, client, d)
	}
	if len(locked.deployments) == 0 {
		return cli.ForScripts(cli.Refused(locked))
	}
	next := cancelAdvice(locked.deployments[0])
	if d := locked.deployments[0]; gateOf(ctx, client, d).AwaitsPromotion() {
		next = "its canaries are ready: run `troupe app promote " + cli.Printable(d.AffectedApps[0]) + "` to continue it, " + next
	}
	locked.error = fmt.Errorf("%s. %s, or use --force to replace it with this change", text, strings.ToUpper(next[:1])+next[1:])
	return cli.ForScripts(cli.Refused(locked))
}
