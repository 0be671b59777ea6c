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

// changesTo names the fields in which a version differs from the current one, as the end of a sentence.
func (v versions) changesTo(version string) string {
	var paths []string
	for _, difference := range cli.Differences(v.Definitions[0], v.Definitions[slices.Index(v.Versions, version)]) {
		paths = append(paths, difference.Path)
	}
	if paths == nil {
		return ""
	}
	return ", which changes " + strings.Join(paths, ", ")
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
	own := maps.Clone(v.Definitions[i])
	for j := i + 1; j < len(v.Versions); j++ {
		own["instances"] = v.Definitions[j]["instances"]
		if v.isComplete(j) && !v.isStopped(j) && reflect.DeepEqual(own, v.Definitions[j]) && !v.hasOtherImages(i, j) {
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
			all[i].Result = "stopped"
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
		var changes []string
		for _, difference := range version.Changes {
			changes = append(changes, difference.String())
		}
		switch {
		case i == len(all)-1:
			changes = []string{"created"}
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
		version := args[len(args)-1]
		if len(args) == 1 {
			found, err := way.versions(command.Context(), args[0])
			if err != nil {
				return err
			}
			if version = found.lastWorkingVersion(found.isStopped(0)); version == "" {
				return errors.New(args[0] + " has no earlier version that worked")
			}
			if !*way.quiet {
				fmt.Fprintf(command.ErrOrStderr(), "%s: restoring version %s%s\n", cli.Printable(args[0]), cli.Printable(version), cli.Printable(found.changesTo(version)))
			}
		}
		var former map[string]any
		if way.Get(command.Context(), builtin.AppPath(args[0], "/versions/"+url.PathEscape(version)), &former) == nil { // The rollback reports errors.
			if err := way.confirmEffects(command, former); err != nil {
				return err
			}
		}
		return way.rollOut(command, "PUT", args[0], map[string]any{"version": version})
	}
	return command
}
