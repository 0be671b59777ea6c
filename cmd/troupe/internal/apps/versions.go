package apps

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/builtin"
)

// versions contains all definitions of an app, newest first.
type versions struct {
	Versions    []string
	Definitions []map[string]any
	// Failed contains the versions whose deployment was not completed.
	Failed []string
	// DeletedAt is when an earlier app with this ID was deleted; empty if there is none.
	DeletedAt string
	// Authors contains the principals by version, as far as they are known.
	Authors map[string]string
	// Images contains NAME@DIGEST by version, as far as they are known.
	Images map[string][]string
}

func (p marathonAddress) versions(ctx context.Context, id string) (versions, error) {
	var found versions
	if err := p.Get(ctx, builtin.AppPath(id, "/versions?embed=definitions"), &found); err != nil {
		return found, err
	}
	for _, version := range found.Versions[len(found.Definitions):] { // Other Marathon implementations list only the names.
		var definition map[string]any
		if err := p.Get(ctx, builtin.AppPath(id, "/versions/"+version), &definition); err != nil {
			return found, err
		}
		found.Definitions = append(found.Definitions, definition)
	}
	for _, definition := range found.Definitions {
		delete(definition, "version")
		delete(definition, "versionInfo")
		if HasComputedInstances(definition) {
			delete(definition, "instances")
		}
	}
	return found, nil
}

// lastWorkingVersion returns the newest version before the current one that worked and differs from it; empty: there is
// none. Versions of a deleted app with the same ID don't count, because they may use other data. Versions without
// instances count only for an app that is stopped, and not if they were never started although another one was.
func (v versions) lastWorkingVersion(stopped bool) string {
	var untried string
	for i, version := range v.Versions {
		switch {
		case i == 0 || !v.isComplete(i) || reflect.DeepEqual(v.Definitions[i], v.Definitions[0]) && !v.hasOtherImages(i, 0):
		case !v.isStopped(i), stopped && v.wasStarted(i):
			return version
		case stopped:
			untried = cmp.Or(untried, version)
		}
	}
	return untried
}

// until omits the versions after one. The rollback of another app can add one to the app that has waited for it.
func (v versions) until(version string) versions {
	for len(v.Versions) > 1 && v.Versions[0] > version { // Versions are times.
		v.Versions, v.Definitions = v.Versions[1:], v.Definitions[1:]
	}
	return v
}

// changesTo names the fields in which a version differs from the current one, as the end of a sentence.
func (v versions) changesTo(version string) string {
	var paths []string
	for _, difference := range cli.Differences(v.Definitions[0], v.Definitions[slices.Index(v.Versions, version)]) {
		paths = append(paths, difference.Path)
	}
	if v.hasOtherImages(slices.Index(v.Versions, version), 0) && !slices.Contains(paths, "container.docker.image") {
		paths = append(paths, "the digest of its image")
	}
	if paths == nil {
		return ""
	}
	return ", which changes " + strings.Join(paths, ", ")
}

// beforeScaling returns the newest working version with another configuration, if the given one differs from the current one
// only in its number of instances; empty otherwise.
func (v versions) beforeScaling(version string) string {
	at := slices.Index(v.Versions, version)
	for i := at; i < len(v.Versions); i++ {
		switch same := v.haveSameConfiguration(0, i); {
		case !same && i == at:
			return ""
		case !same && v.isComplete(i) && !v.isStopped(i):
			return v.Versions[i]
		}
	}
	return ""
}

// haveSameConfiguration reports whether two versions differ at most in their numbers of instances.
func (v versions) haveSameConfiguration(i, j int) bool {
	a, b := maps.Clone(v.Definitions[i]), maps.Clone(v.Definitions[j])
	delete(a, "instances")
	delete(b, "instances")
	return reflect.DeepEqual(a, b) && !v.hasOtherImages(i, j)
}

// isComplete reports whether the ith version belongs to the existing app, and its deployment hasn't failed.
func (v versions) isComplete(i int) bool {
	return v.Versions[i] > v.DeletedAt && !slices.Contains(v.Failed, v.Versions[i])
}

// isStopped reports whether the ith version runs nothing.
func (v versions) isStopped(i int) bool {
	return i < len(v.Definitions) && IsStopped(v.Definitions[i])
}

// wasStarted reports whether an earlier version had instances with the configuration of the ith one.
func (v versions) wasStarted(i int) bool {
	for j := i + 1; j < len(v.Versions); j++ {
		if v.isComplete(j) && !v.isStopped(j) && v.haveSameConfiguration(i, j) {
			return true
		}
	}
	return false
}

// IsStopped reports whether the definition of an app has 0 instances, and runs nothing until somebody scales it.
func IsStopped(definition map[string]any) bool {
	return fmt.Sprint(definition["instances"]) == "0" && !HasComputedInstances(definition) && !IsReleaseStep(definition)
}

// IsReleaseStep reports whether an app only runs as a release.
func IsReleaseStep(definition map[string]any) bool {
	release, has := definition["release"].(map[string]any)
	return has && release["cmd"] == nil && release["args"] == nil
}

// hasOtherImages reports whether the ith version is known to have other images than the jth.
func (v versions) hasOtherImages(i, j int) bool {
	own := v.Images[v.Versions[i]]
	return own != nil && !slices.Equal(own, v.Images[v.Versions[j]])
}

func newAppVersionsCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "versions ID",
		Short: "List the versions of an app, what changed in each, and whether it worked",
		Args:  cli.Arguments(1, 1, "an app id"),
	}
	set := flags.On(command.Flags())
	way, listing := defineMarathonPlace(set), cli.DefineListing(set)
	command.ValidArgsFunction = way.complete
	command.RunE = func(command *cobra.Command, args []string) error {
		return listing.Print(command, func(ctx context.Context) (cli.Listed, error) {
			app, err := way.app(ctx, args[0])
			if err != nil {
				return cli.Listed{}, err
			}
			found, err := way.versions(ctx, args[0])
			all := found.described(len(app.Deployments) > 0)
			return cli.Listed{Objects: all, Names: found.Versions, Table: func(out io.Writer) error { return printVersions(out, all) }}, err
		})
	}
	return command
}

// shownVersion is a version of an app with its changes.
type shownVersion struct {
	Version string           `json:"version"`
	Result  string           `json:"result"`
	Changes []cli.Difference `json:"changes"`
	Author  string           `json:"author,omitempty"`
	Images  []string         `json:"images,omitempty"`
	// Stopped means that the version has no instances. It is not a Result, because programs know only three of those.
	Stopped bool `json:"stopped,omitempty"`
}

// described returns all versions with their results; deploying means that the newest has none yet.
func (v versions) described(deploying bool) []shownVersion {
	all := make([]shownVersion, len(v.Versions))
	for i, version := range v.Versions {
		all[i] = shownVersion{Version: version, Result: "worked", Author: v.Authors[version], Images: v.Images[version], Changes: []cli.Difference{}}
		switch {
		case slices.Contains(v.Failed, version):
			all[i].Result = "failed"
		case i == 0 && deploying:
			all[i].Result = "deploying"
		case v.isStopped(i):
			all[i].Stopped = true
		}
		if i+1 < len(v.Definitions) {
			all[i].Changes = append(all[i].Changes, cli.Differences(v.Definitions[i+1], v.Definitions[i])...)
		}
	}
	return all
}

func printVersions(out io.Writer, all []shownVersion) error {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	header := "VERSION\tRESULT\tCHANGES"
	hasAuthors := slices.ContainsFunc(all, func(version shownVersion) bool { return version.Author != "" })
	if hasAuthors {
		header += "\tAUTHOR"
	}
	hasImages := slices.ContainsFunc(all, func(version shownVersion) bool { return version.Images != nil })
	if hasImages {
		header += "\tIMAGE"
	}
	fmt.Fprintln(table, header)
	for i, version := range all {
		if version.Stopped {
			version.Result = "stopped"
		}
		var changes []string
		for _, difference := range version.Changes {
			changes = append(changes, difference.String())
		}
		switch {
		case i == len(all)-1:
			changes = []string{"created"}
		case changes == nil && version.Images != nil && all[i+1].Images != nil && !slices.Equal(version.Images, all[i+1].Images):
			changes = []string{"other image"}
		case changes == nil:
			changes = []string{"restarted"}
		}
		for _, change := range changes {
			if change = cli.Printable(change); hasAuthors {
				change += "\t" + cli.Printable(version.Author)
			}
			if hasImages {
				change += "\t" + cli.Printable(shortDigests(version.Images))
			}
			fmt.Fprintf(table, "%s\t%s\t%s\n", version.Version, version.Result, change)
			version.Version, version.Result, version.Author, version.Images = "", "", "", nil
		}
	}
	return table.Flush()
}

func newAppRollbackCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "rollback ID [VERSION]",
		Short: "Restore the last version of an app that worked, or a specific one",
		Args:  cli.Arguments(1, 2, "an app id"),
	}
	way := defineRollouts(flags.On(command.Flags()))
	command.ValidArgsFunction = way.complete
	command.RunE = func(command *cobra.Command, args []string) error {
		defer way.watchInterruptions(command)()
		return way.rollBack(command, args[0], strings.Join(args[1:], ""), len(args) == 1)
	}
	return command
}

// rollBack restores a version of an app, or the last one that worked. If the app's new instances fail, it replaces their
// deployment, and also restores the other apps whose updates that deployment leaves incomplete.
func (f rollouts) rollBack(command *cobra.Command, id, version string, last bool) error {
	ctx := command.Context()
	var notes strings.Builder // They are printed if Marathon accepts the change.
	if last {
		found, err := f.versions(ctx, id)
		if err != nil {
			return err
		}
		if version = found.lastWorkingVersion(found.isStopped(0)); version == "" {
			return errors.New(id + " has no earlier version that worked" + f.mentionPrune(ctx, id))
		}
		if !*f.quiet {
			fmt.Fprintf(&notes, "%s: restoring version %s%s\n", cli.Printable(id), cli.Printable(version), cli.Printable(found.changesTo(version)))
			if earlier := found.beforeScaling(version); earlier != "" {
				fmt.Fprintf(&notes, "%s: this only undoes the scaling; to undo the last update: troupe app rollback %[1]s %s\n", cli.Printable(id), cli.Printable(earlier))
			}
		}
	}
	var former map[string]any
	var partners []portPartner
	if f.Get(ctx, builtin.AppPath(id, "/versions/"+url.PathEscape(version)), &former) == nil { // The rollback reports errors.
		if err := f.confirmEffects(command, former); err != nil {
			return err
		}
		app, err := f.app(ctx, id)
		if err != nil {
			return err
		}
		if partners, err = f.portPartners(command, app, version, former); err != nil {
			return err
		}
		if len(app.Secrets) > 0 && app.Labels[SecretsLabel] > version { // Both are times.
			fmt.Fprintf(&notes, "%s: its secrets keep their new values; to restore one: troupe secret rollback NAME\n", cli.Printable(id))
		}
	}
	own, others := f, f.blockedBy(ctx, id)
	if len(others) > 0 {
		fmt.Fprintf(command.ErrOrStderr(), "%s: replacing the deployment in progress, because its new instances fail\n", cli.Printable(id))
		own.marathonAddress = f.withForce()
	}
	r, err := own.beginRollout(command, "PUT", id, "", map[string]any{"version": version})
	if cli.IsNotFound(err) {
		return fmt.Errorf("%w%s", err, f.mentionPrune(ctx, id))
	} else if err != nil {
		return err
	}
	fmt.Fprint(command.ErrOrStderr(), notes.String())
	all := []error{r.finishWithPartners(command, partners)}
	if cli.StatusOf(all[0]) == cli.StatusNotRunning {
		app, _ := f.app(ctx, id) // The failure matters more.
		for _, name := range slices.Sorted(maps.Keys(app.Secrets)) {
			all = append(all, fmt.Errorf("this rollback keeps the value of the secret %s; if that is the cause: troupe secret rollback %[1]s", cli.Printable(app.Secrets[name].Source)))
		}
	}
	for _, other := range others {
		switch app, err := f.rolloutOf(ctx, other); {
		case cli.IsNotFound(err):
			fmt.Fprintf(command.ErrOrStderr(), "%s: not created, because it has waited for %s\n", cli.Printable(other), cli.Printable(id))
		case err != nil || len(app.Deployments) > 0:
		case app.Rollout.Abort != nil:
			fmt.Fprintf(command.ErrOrStderr(), "%s: keeps its previous version, because it has waited for %s\n", cli.Printable(other), cli.Printable(id))
			all = append(all, f.report(command, other))
		case app.hasOutdatedInstances():
			all = append(all, f.rollBack(command, other, "", true))
		}
	}
	return errors.Join(all...)
}

// blockedBy returns the other apps in the deployment of an app whose new instances fail.
func (p marathonAddress) blockedBy(ctx context.Context, id string) []string {
	app, err := p.rolloutOf(ctx, id)
	if err != nil || len(app.Deployments) == 0 || app.Rollout.Failures == 0 || app.Rollout.isAtGate() {
		return nil
	}
	d, _ := p.deployment(ctx, app.Deployments[0].ID) // Without it, Marathon refuses the rollback.
	if len(d.AffectedPods) > 0 {                     // Pods can't be rolled back.
		return nil
	}
	return slices.DeleteFunc(d.AffectedApps, func(other string) bool { return other == app.ID })
}

// hasOutdatedInstances reports whether instances of an earlier configuration still run.
func (a shownApp) hasOutdatedInstances() bool {
	for _, task := range a.Tasks {
		if task.State == "TASK_RUNNING" && task.Version < a.VersionInfo.LastConfigChangeAt { // Versions are times.
			return true
		}
	}
	return false
}
