package apps

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/actors/framework/marathon/operation"
	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/builtin"
	"github.com/troupe-project/troupe/cmd/troupe/internal/marathonapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/target"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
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

	history operation.History
}

// VersionFormat is the layout of Marathon's versions. Times in UTC sort as text.
const VersionFormat = "2006-01-02T15:04:05.000Z"

func readVersions(ctx context.Context, client marathonapi.Client, id string) (versions, error) {
	var found versions
	if err := client.Get(ctx, builtin.AppPath(id, "/versions?embed=definitions"), &found); err != nil {
		return found, err
	}
	for _, version := range found.Versions[len(found.Definitions):] { // Other Marathon implementations list only the names.
		definition, err := client.AppVersion(ctx, id, version)
		if err != nil {
			return found, err
		}
		found.Definitions = append(found.Definitions, definition)
	}
	found.history = operation.History{Failed: found.Failed, DeletedAt: found.DeletedAt, Images: found.Images}
	for i, definition := range found.Definitions {
		typed := &pb.App{}
		text, _ := json.Marshal(definition) // It was decoded from JSON.
		if err := decodeMessage(text, typed); err != nil {
			return found, fmt.Errorf("unexpected version of %s: %w", id, err)
		}
		typed.Version, found.history.Versions = &found.Versions[i], append(found.history.Versions, typed)
		delete(definition, "version")
		delete(definition, "versionInfo")
		if HasComputedInstances(definition) {
			delete(definition, "instances")
		}
	}
	return found, nil
}

// changesTo names the fields in which a version differs from the current one, as the end of a sentence.
func (v versions) changesTo(version string, keepsSize bool) string {
	var paths []string
	for _, difference := range cli.Differences(v.Definitions[0], v.Definitions[slices.Index(v.Versions, version)]) {
		if !keepsSize || difference.Path != "instances" {
			paths = append(paths, difference.Path)
		}
	}
	if v.history.HasOtherImages(slices.Index(v.Versions, version), 0) && !slices.Contains(paths, "container.docker.image") {
		paths = append(paths, "the digest of its image")
	}
	if paths == nil {
		return ""
	}
	return ", which changes " + strings.Join(paths, ", ")
}

// isStopped reports whether the ith version runs nothing.
func (v versions) isStopped(i int) bool {
	return i < len(v.Definitions) && IsStopped(v.Definitions[i])
}

// IsStopped reports whether the definition of an app has 0 instances, and runs nothing until it is scaled.
func IsStopped(definition map[string]any) bool {
	return fmt.Sprint(definition["instances"]) == "0" && !HasComputedInstances(definition) && !IsReleaseStep(definition)
}

// IsReleaseStep reports whether an app only runs as a release.
func IsReleaseStep(definition map[string]any) bool {
	return marathonapi.SpecOf(definition).HasOnlyRelease()
}

func newAppVersionsCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{
		Use:   "versions ID",
		Short: "List the versions of an app, what changed in each, and whether it worked",
		Args:  cli.Arguments(1, 1, "an app id"),
	})
	set := flags.On(command.Flags())
	way, listing := defineMarathonPlace(set), cli.DefineListing(set)
	isGroup := command.Flags().Bool("group", false, "list the revisions of the Compose project with this ID")
	command.ValidArgsFunction = way.complete
	command.RunE = func(command *cobra.Command, args []string) error {
		return listing.Print(command, func(ctx context.Context) (cli.Listed, error) {
			if *isGroup {
				return way.listRevisions(ctx, command.ErrOrStderr(), appid.Absolute(args[0]))
			}
			app, err := way.App(ctx, args[0])
			if err != nil {
				return cli.Listed{}, err
			}
			found, err := readVersions(ctx, way.api, args[0])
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
	isGroup := command.Flags().Bool("group", false, "restore the apps and jobs of the Compose project with this ID")
	revision := command.Flags().Int("revision", 0, "with --group, the number of the revision (default: the former one)")
	yes := command.Flags().BoolP("yes", "y", false, "with --group, don't ask for confirmation")
	prune := command.Flags().Bool("prune", false, "with --group, remove the apps and jobs that later revisions have added")
	command.Flag("force").Usage += "; with --group, also restore the services that the plan skips"
	command.ValidArgsFunction = way.complete
	command.RunE = func(command *cobra.Command, args []string) error {
		switch {
		case command.Flags().Changed("revision") && (!*isGroup || *revision < 1):
			return cli.UsageError{Err: errors.New("--revision needs --group, and a number from `troupe app versions --group`")}
		case *prune && !*isGroup:
			return cli.UsageError{Err: errors.New("--prune needs --group")}
		case *isGroup && len(args) > 1:
			return cli.UsageError{Err: errors.New("with --group, name the revision with --revision=N")}
		case *isGroup:
			return cli.ForScripts(way.rollBackProject(command, appid.Absolute(args[0]), *revision, *prune, *yes))
		}
		defer way.watchInterruptions(command)()
		return way.rollBack(command, args[0], strings.Join(args[1:], ""), len(args) == 1)
	}
	return command
}

// rollBack restores a version of an app, or the last one that worked.
func (f rollouts) rollBack(command *cobra.Command, id, version string, last bool) error {
	ctx := command.Context()
	var found versions
	if last {
		var err error
		if found, err = readVersions(ctx, f.api, id); err != nil {
			return err
		}
		if version = found.history.LastWorking(found.isStopped(0)); version == "" {
			return errors.New(id + " has no earlier version that worked" + mentionPrune(ctx, f.api, id))
		}
	}
	if former, err := f.AppVersion(ctx, id, version); err == nil { // The rollback reports errors.
		if err := f.confirmEffects(command, former); err != nil {
			return err
		}
	}
	request := requestFor("rollback", id, false)
	request.Version = cmp.Or(version, " ") // An empty argument names no version.
	c, err := f.start(ctx, command.ErrOrStderr(), request)
	if cli.IsNotFound(err) {
		return fmt.Errorf("%w%s", err, mentionPrune(ctx, f.api, id))
	} else if err != nil {
		return err
	}
	if last && !*f.quiet {
		keepsSize := c.op.Parts[0].Targets[0].Change.GetKind() == pb.AppChange_RESTORE // The app was scaled after its failed update.
		fmt.Fprintf(c.out, "%s: restoring version %s%s\n", cli.Printable(id), cli.Printable(version), cli.Printable(found.changesTo(version, keepsSize)))
		if earlier := found.history.BeforeScaling(version); earlier != "" {
			fmt.Fprintf(c.out, "%s: this only undoes the scaling; to undo the last update: troupe app rollback %[1]s %s\n", cli.Printable(id), cli.Printable(earlier))
		}
	}
	app := c.before[request.Apps[0]]
	if len(app.Secrets) > 0 && app.Labels[pb.SecretsLabel] > version { // Both are times.
		found, _ := readRevisions(ctx, f.api, appid.Parent(app.ID), "") // It only decides about a note.
		if r := revisionWithKey(found, app.Labels[pb.SecretsLabel]); r == nil || r.State == pb.Revision_COMMITTED {
			fmt.Fprintf(c.out, "%s: its secrets keep their new values; to restore one: troupe secret rollback NAME\n", cli.Printable(id))
		}
	}
	c.printIncluded(app.ID)
	all := []error{c.followAndReport(command)}
	if all[0] == nil {
		return f.reportDomains(command, id)
	}
	for _, name := range slices.Sorted(maps.Keys(app.Secrets)) {
		if cli.StatusOf(all[0]) == cli.StatusNotRunning {
			all = append(all, fmt.Errorf("this rollback keeps the value of the secret %s; if that is the cause: troupe secret rollback %[1]s", cli.Printable(app.Secrets[name].Source)))
		}
	}
	return errors.Join(all...)
}

// printIncluded names the other apps that the rollback of the app id affects.
func (c *Change) printIncluded(id string) {
	const port = ", because a published port returns to its former service"
	for _, part := range c.op.Parts {
		for _, t := range part.Targets {
			switch {
			case t.Goal == pb.Target_STOPPED:
				fmt.Fprintln(c.out, cli.Printable(t.Id+": stopping"+port+"; to start it with the next apply, add --instances=file"))
			case t.Reason == pb.Target_PREDECESSOR:
				fmt.Fprintln(c.out, cli.Printable(t.Id+": creating it again, because it was renamed in the same deployment"))
			case t.Reason == pb.Target_RELATED:
				fmt.Fprintln(c.out, cli.Printable(t.Id+": restoring version "+t.RestoredVersion+port))
			case t.Reason == pb.Target_INCOMPLETE:
				fmt.Fprintln(c.out, cli.Printable(t.Id+": restoring version "+t.RestoredVersion+", because its update with "+id+" is incomplete"))
			}
		}
	}
	for _, other := range c.notes(pb.Note_HOLDS_PORT) {
		fmt.Fprintf(c.out, "warning: %s publishes a port of this version, so %s needs another host; to free the port: troupe app stop %[1]s\n", cli.Printable(other), cli.Printable(id))
	}
}
