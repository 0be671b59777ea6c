package app

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/secretstore"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/jobs"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/preflight"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/terminal"
	chronospb "github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/diff"
	"github.com/troupe-project/troupe/messages/exposure"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/secrets"
)

// This file contains `troupe app versions --group` and `troupe app rollback --group`.

// shownRevision is a row of the list.
type shownRevision struct {
	Revision uint32   `json:"revision"`
	Time     string   `json:"time"`
	Result   string   `json:"result"`
	Author   string   `json:"author,omitempty"`
	Changes  []string `json:"changes"`
	// Images is indexed by the ID of the app.
	Images map[string][]string `json:"images"`
	// ChangedSince names the apps, jobs and secrets that differ from the current revision.
	ChangedSince []string `json:"changedSince,omitempty"`
}

var revisionResults = map[pb.Revision_State]string{
	pb.Revision_DEPLOYING: "deploying", pb.Revision_PAUSED: "canary", pb.Revision_FAILING: "failed", pb.Revision_FAILED: "failed",
	pb.Revision_REPLACED: "replaced", pb.Revision_COMMITTED: "worked",
}

func noRevisions(group string) error {
	return cli.NotFound(fmt.Errorf("%s has no revisions; `troupe apply` of a Compose file creates them once all servers are upgraded", cli.Printable(group)))
}

func listRevisions(ctx context.Context, p apps.Marathon, log io.Writer, group string) (listed cli.Listed, err error) {
	found, err := apps.ReadRevisions(ctx, p.API, group, "")
	if err != nil || len(found.Revisions) == 0 {
		return listed, cmp.Or(err, noRevisions(group))
	}
	var all []shownRevision
	current := slices.IndexFunc(found.Revisions, func(r *pb.Revision) bool { return r.State == pb.Revision_COMMITTED })
	for i, r := range found.Revisions {
		shown := showRevision(r)
		if i == current {
			others, err := changedSince(ctx, p, group, r)
			if err != nil {
				fmt.Fprintf(log, "warning: failed to compare the jobs and secrets with revision %d: %v\n", r.Number, err)
			}
			shown.Result, shown.ChangedSince = "current", append(found.Modified, others...)
		}
		all, listed.Names = append(all, shown), append(listed.Names, fmt.Sprint(r.Number))
	}
	listed.Objects, listed.Table = all, func(out io.Writer) error { return printRevisions(out, all) }
	return listed, nil
}

func showRevision(r *pb.Revision) shownRevision {
	shown := shownRevision{Revision: r.Number, Time: r.StartedAt, Result: revisionResults[r.State], Author: r.Author, Changes: []string{}, Images: map[string][]string{}}
	if r.GetRecorded() {
		shown.Changes = append(shown.Changes, "found running")
	} else if len(r.Skipped) > 0 {
		shown.Changes = append(shown.Changes, fmt.Sprint("partial rollback to ", r.Restores))
	} else if r.Restores != 0 {
		shown.Changes = append(shown.Changes, fmt.Sprint("rollback to ", r.Restores))
	}
	for _, a := range r.Apps {
		if shown.Images[a.Id] = a.Images; a.Changed {
			shown.Changes = append(shown.Changes, path.Base(a.Id))
		}
	}
	shown.Changes = append(append(shown.Changes, prefixed("job ", r.ChangedJobs)...), prefixed("secret ", r.Secrets)...)
	return shown
}

func prefixed(prefix string, names []string) (all []string) {
	for _, name := range names {
		all = append(all, prefix+name)
	}
	return all
}

func printRevisions(out io.Writer, all []shownRevision) error {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "REVISION\tTIME\tRESULT\tAUTHOR\tCHANGES")
	for _, r := range all {
		fmt.Fprintf(table, "%d\t%s\t%s\t%s\t%s\n", r.Revision, r.Time, r.Result, cli.Printable(cmp.Or(r.Author, "-")), cli.Printable(strings.Join(r.Changes, ", ")))
	}
	for _, r := range all {
		if len(r.ChangedSince) > 0 {
			fmt.Fprintf(table, "changed since revision %d: %s\n", r.Revision, cli.Printable(strings.Join(r.ChangedSince, ", ")))
		}
	}
	return table.Flush()
}

// changedSince names the jobs and secrets that differ from a revision.
func changedSince(ctx context.Context, p apps.Marathon, group string, r *pb.Revision) ([]string, error) {
	stored, err := listSecrets(ctx, p)
	names := prefixed("secret ", laterSecrets(stored, group, r))
	if len(r.Jobs) == 0 || r.GetRecorded() {
		return names, err
	}
	found, other := jobs.Of(p.Cluster).Revision(ctx, group, r.Key)
	return append(prefixed("job ", found.Modified), names...), errors.Join(err, other)
}

func listSecrets(ctx context.Context, p apps.Marathon) (*local.SecretList, error) {
	stored := &local.SecretList{}
	leader, err := p.Leader(ctx)
	if err == nil {
		err = leader.Get(ctx, secretstore.Path, stored)
	}
	return stored, err
}

// laterSecrets returns the secrets of a group whose values were replaced after a revision.
func laterSecrets(stored *local.SecretList, group string, r *pb.Revision) (names []string) {
	for _, one := range stored.Secrets {
		isLater := time.UnixMilli(int64(one.Changed*1000)).UTC().Format(apps.VersionFormat) > r.StartedAt
		if holders := one.Revisions.GetHolders(); holders != nil {
			isLater = slices.Max(holders) > r.Key
		}
		if isLater && one.HasPrevious && secrets.Owner(one.Name) == group {
			names = append(names, one.Name)
		}
	}
	return names
}

// projectRollback is the plan for the return to a revision.
type projectRollback struct {
	*pb.RollbackPlan
	group   string
	jobs    *chronospb.RevisionPrepared
	secrets *local.SecretList
	// laterJobs names the existing jobs that later revisions have added.
	laterJobs []string
	prune     bool
}

// rollBackProject applies an earlier revision as a new one; 0 means the former one.
func rollBackProject(command *cobra.Command, f apps.Rollouts, group string, number int, prune, yes bool) error {
	ctx, out, chronos := command.Context(), command.OutOrStdout(), jobs.Of(f.Cluster)
	found, err := apps.ReadRevisions(ctx, f.API, group, fmt.Sprintf("?newKey=true&rollback=%d", number))
	if err != nil || found.Key == "" {
		return cmp.Or(err, noRevisions(group))
	}
	plan, target := projectRollback{RollbackPlan: found.Rollback, group: group, prune: prune}, found.Rollback.GetRevision()
	if plan.secrets, err = listSecrets(ctx, f.Marathon); err == nil {
		err = f.Consent.Do(ctx, func(ctx context.Context) error { return plan.prepareJobs(ctx, chronos, found, *f.Force) })
	}
	if err = cmp.Or(err, checkSecrets(ctx, f, plan)); err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	if *f.Quiet {
		out = io.Discard
	}
	// Only the user knows whether a later service is a deleted one under a new name. Its work must neither run twice nor end unnoticed.
	if created, kept := plan.print(out); created != nil && kept != nil && !command.Flags().Changed("prune") {
		return cli.Refused(fmt.Errorf("nothing was changed, because %s would run again in addition to the later %s; "+
			"remove the later services with --prune, or keep them with --prune=false", joinTitles(created), joinTitles(kept)))
	}
	if !yes {
		if err := terminal.Confirm("Continue?"); err != nil {
			return err
		}
	}
	started, verbs := &apps.Revision{Group: group, Key: found.Key, Jobs: target.Jobs, Restores: target.Number}, map[string]string{}
	for _, job := range plan.jobs.GetChanges() {
		started.ChangedJobs, verbs[job.After.GetName()] = append(started.ChangedJobs, job.After.GetName()), "restored"
	}
	if prune {
		for _, name := range plan.laterJobs {
			started.ChangedJobs, verbs[name] = append(started.ChangedJobs, name), "removed"
		}
	}
	request := apps.Request{Kind: "apply", Revision: started}
	for _, app := range plan.Apps {
		if app.After != nil {
			request.Restored = append(request.Restored, app.After.GetId())
		} else if prune {
			request.Remove = append(request.Remove, app.Before.GetId())
		}
	}
	started.AwaitedRemovals = request.Remove
	defer watchInterruptions(command, f.Marathon)()
	if err = runAndReport(command, f, request); command.Context().Err() != nil {
		return err
	}
	_, other := f.Conclude(command.Context(), out, chronos, started, verbs, err != nil)
	return errors.Join(err, other)
}

// prepareJobs completes the plan, and gives Chronos its part.
func (plan *projectRollback) prepareJobs(ctx context.Context, chronos jobs.Chronos, found *pb.RevisionsFound, force bool) error {
	var added []string
	for _, r := range found.Revisions {
		if r.Number > plan.Revision.Number && r.State == pb.Revision_COMMITTED {
			added = append(added, r.Jobs...)
		}
	}
	if len(added)+len(plan.Revision.Jobs) == 0 {
		return nil
	}
	stored, err := jobs.All(ctx, chronos)
	plan.laterJobs = nil
	for _, job := range stored {
		if job.Group() == plan.group && slices.Contains(added, job.Name) && !slices.Contains(plan.Revision.Jobs, job.Name) {
			plan.laterJobs = append(plan.laterJobs, job.Name)
		}
	}
	part := jobs.Revision{Force: force, Recorded: plan.Revision.GetRecorded()}
	if len(plan.Revision.Jobs) > 0 {
		part.Restores = plan.Revision.Key
	}
	if plan.prune {
		part.Remove = plan.laterJobs
	}
	if err == nil && (part.Restores != "" || part.Remove != nil) {
		plan.jobs, err = chronos.Prepare(ctx, plan.group, found.Key, part)
	}
	return err
}

func joinTitles(titles []string) string { return cli.Printable(strings.Join(titles, ", ")) }

// checkSecrets returns an error if a restored definition needs a secret that was deleted.
func checkSecrets(ctx context.Context, f apps.Rollouts, plan projectRollback) (err error) {
	var needed []string
	for _, app := range plan.Apps {
		if app.After != nil {
			needed = append(needed, exposure.ReferencesOfApp(app.After).Secrets...)
		}
	}
	for _, job := range plan.jobs.GetChanges() {
		needed = append(needed, exposure.ReferencesOfJob(job.After).Secrets...)
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(needed))) {
		exists := slices.ContainsFunc(plan.secrets.Secrets, func(one *local.SecretInfo) bool { return one.Name == name })
		if !exists && !plan.secrets.Resolvers && !preflight.Hides(ctx, f.Service, secrets.Owner(name)) {
			err = errors.Join(err, fmt.Errorf("revision %d needs the secret %s; create it with: troupe secret set %[2]s", plan.Revision.Number, name))
		}
	}
	return err
}

// print returns the titles of the services that return, and of the later ones that stay.
func (plan projectRollback) print(out io.Writer) (created, kept []string) {
	line := func(format string, args ...any) { fmt.Fprintln(out, cli.Printable(fmt.Sprintf(format, args...))) }
	service := func(title string, exists bool, before, after proto.Message) {
		if !exists {
			created = append(created, title)
			line("+ %s", title)
			return
		}
		line("~ %s", title)
		for _, difference := range diff.Differences(settingsOf(before), settingsOf(after)) {
			line("    %s", difference)
		}
	}
	later := func(title string) {
		if plan.prune {
			line("- %s", title)
			return
		}
		kept = append(kept, title)
		line("note: the %s was added later, and stays; --prune removes it", title)
	}
	line("%s: restoring revision %d of %s", plan.group, plan.Revision.Number, plan.Revision.StartedAt)
	for _, app := range plan.Apps {
		if app.After == nil {
			later("app " + app.Before.GetId())
		} else {
			service("app "+app.After.GetId(), app.Before != nil, app.Before, app.After)
		}
	}
	for _, job := range plan.jobs.GetChanges() {
		service("job "+job.After.GetName(), job.Before != nil, job.Before, job.After)
	}
	for _, name := range plan.laterJobs {
		later("job " + name)
	}
	for _, name := range laterSecrets(plan.secrets, plan.group, plan.Revision) {
		line("note: the secret %s has changed since, and keeps its present value", name)
	}
	for _, id := range plan.Releases {
		line("note: the release of %s has run since, and is not undone", id)
	}
	return created, kept
}

// settingsOf returns the JSON of a definition, without its version.
func settingsOf(definition proto.Message) (fields map[string]any) {
	encoded, _ := protojson.Marshal(definition) // It was decoded from JSON.
	_ = json.Unmarshal(encoded, &fields)
	delete(fields, "version")
	delete(fields, "versionInfo")
	labels, _ := fields["labels"].(map[string]any)
	delete(labels, pb.SecretsLabel)
	return fields
}
