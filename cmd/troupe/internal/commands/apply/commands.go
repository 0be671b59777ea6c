// Package apply contains the commands that compare definitions in files with a cluster, and apply them.
package apply

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/jobs"
)

// Commands returns the commands of this package.
func Commands() []*cobra.Command {
	return []*cobra.Command{newPlanCommand(), newApplyCommand(), newEditCommand(), newExportCommand(), newImportCommand(), newSchemaCommand(), newExplainCommand()}
}

// statusDifferent is the exit status of `troupe plan --detailed-exitcode` if there are changes.
const statusDifferent = 2

// common contains the flags of both commands.
type common struct {
	planner
	variables, variableFiles *[]string
	instances, output        *string
	prune, allowEmpty        *bool
	composeFile              *string
	compose                  composeFlags
	content                  []string
	builder                  builder
}

func definePlanner(set *flags.Set) planner {
	master, access := cli.DefineMasterFlags(set), cli.DefineAccessFlags(set)
	leader := func(ctx context.Context) (cli.Endpoint, error) { return master.Leader(ctx, access) }
	cluster := cli.ClusterOf(set, master, access)
	return planner{marathon: apps.DefineDeclared(set, cluster), chronos: jobs.DefineChronos(set).In(cluster), leader: leader}
}

func defineCommon(set *flags.Set) *common {
	c := &common{
		planner:       definePlanner(set),
		variables:     set.FlagSet.StringArray("var", nil, "value for ${var.NAME} in the files, NAME=VALUE; can be repeated"),
		variableFiles: set.FlagSet.StringArray("var-file", nil, "file with values for ${var.NAME}, as NAME: VALUE lines; can be repeated"),
		instances:     set.Text("instances", "auto", "auto: keep the number to which somebody has scaled an app; file: always use that of the file"),
		output:        set.StringP("output", "o", "text", "output format: text or json"),
		prune:         set.Bool("prune", false, "remove apps, pods and jobs that the files don't contain, in the groups that they define"),
		allowEmpty:    set.Bool("allow-empty", false, "accept files without apps and jobs, so that --prune can remove everything in a group"),
		composeFile:   set.Path("compose", "", "Compose file whose services become apps, in addition to the other files"),
		compose:       defineCompose(set),
	}
	set.BoolVar(&c.pull, "pull", "ask the registries for the tags of all images, and deploy those that have changed")
	c.builder.define(set)
	defer set.Section("Compose files")()
	set.FlagSet.StringArrayVar(&c.content, "content", nil, "read-only path of the project to deploy from now on, instead of its volume; can be repeated")
	return c
}

// changes reads the files and compares them with the cluster.
func (c *common) changes(command *cobra.Command, set *flags.Set, paths []string) ([]change, error) {
	if err := errors.Join(set.OneOf("instances", "auto", "file"), set.OneOf("output", "text", "json")); err != nil {
		return nil, cli.UsageError{Err: err}
	}
	c.force = *c.instances == "file"
	defer func() { c.facts = nil }() // The changes outdate them.
	values, err := readVariables(os.Environ(), *c.variableFiles, *c.variables)
	if err != nil {
		return nil, err
	}
	sources, err := readSources(paths, command.InOrStdin())
	if err != nil {
		return nil, err
	}
	sources, converted, err := c.convertCompose(command, paths, sources)
	if err != nil {
		return nil, err
	}
	c.project = converted
	found, err := readDefinitions(sources, values, converted)
	if err != nil {
		return nil, err
	}
	found.warn(command.ErrOrStderr())
	if len(found.all) == 0 && !*c.allowEmpty {
		if *c.composeFile != "" {
			paths = append(slices.Clone(paths), *c.composeFile)
		}
		return nil, fmt.Errorf("no definitions in %s; if that is intended, set --allow-empty", strings.Join(paths, ", "))
	}
	if err := c.builder.resolve(command.Context(), &c.planner, command.ErrOrStderr(), found.all); err != nil {
		return nil, err
	}
	if c.withoutCluster {
		return nil, c.check(command, found)
	}
	c.plannedBuilds = c.builder.planned
	changes, err := c.plan(command.Context(), found, *c.prune)
	if err != nil {
		return nil, err
	}
	changes = append(c.builder.planned, changes...)
	if converted != nil {
		c.outline = converted.outline()
		printProjectNotes(command.ErrOrStderr(), converted.Project)
	}
	if *c.output == "json" {
		return changes, writeJSON(target.Verbatim(command.OutOrStdout()), changes)
	}
	return changes, printChanges(command.OutOrStdout(), changes)
}

// check reports all mistakes in the definitions, without a cluster.
func (c *common) check(command *cobra.Command, found definitions) error {
	empty, stop, err := c.offline()
	if err != nil {
		return err
	}
	defer stop()
	if _, err := empty.plan(command.Context(), found, false); err != nil {
		return err
	}
	_, err = fmt.Fprintln(command.OutOrStdout(), count(len(found.all), "valid definition"))
	return err
}

// paths requires a file or folder, unless there is a Compose file.
func (c *common) paths(command *cobra.Command, args []string) error {
	if c := command.Flags().Lookup("compose"); c != nil && c.Changed {
		return nil
	}
	return cli.Arguments(1, cli.Any, "a file or folder")(command, args)
}

const definitionFormats = `Each file contains Marathon's definitions of apps, pods and groups, or Chronos' definitions of jobs, in YAML or JSON. A folder stands for
all files in it and its subfolders; - is standard input. The services of a Compose file become a group of apps and jobs.`

func newPlanCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{
		Use:   "plan PATH...",
		Short: "Show what files with apps and jobs would change",
		Long:  "Compare definitions in files with the cluster, and show what `troupe apply` would change.\n\n" + definitionFormats,
		Example: `  troupe plan shop/
  troupe plan --var=tag=1.5 --detailed-exitcode shop/
  troupe plan compose.yaml`,
	})
	set := flags.On(command.Flags())
	common := defineCommon(set)
	command.Args = common.paths
	common.builder.dryRun = true
	set.BoolVar(&common.withoutCluster, "offline", "only check the files, by the rules of Marathon and Chronos, without a cluster")
	file := set.Text("save", "", "file for the plan, which troupe apply accepts unless an app has changed meanwhile")
	detailed := set.Bool("detailed-exitcode", false, "exit with status 2 if there are changes other than the number of instances")
	command.RunE = func(command *cobra.Command, args []string) error {
		if !common.withoutCluster {
			defer target.Announce(command.ErrOrStderr())()
		}
		changes, err := common.changes(command, set, args)
		var cluster savedCluster
		if err == nil && *file != "" && !common.withoutCluster {
			cluster, _, err = common.identify(command.Context(), changes)
		}
		if err == nil && *file != "" {
			err = common.save(command.Context(), *file, cluster, changes)
		}
		if err == nil && *detailed && slices.ContainsFunc(changes, func(c change) bool { return c.isOne() && c.Action != scale }) {
			return cli.ExitStatus(statusDifferent)
		}
		return cli.ForScripts(err)
	}
	return command
}

func newApplyCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "apply PATH...",
		Short: "Change apps and jobs to the definitions in files",
		Long: "Create and change apps, pods and jobs as defined in files. Nothing is changed if any definition is invalid.\n\n" + definitionFormats + `

A definition describes an app completely: fields that are missing in the file get their defaults.`,
		Example: `  troupe apply shop/
  troupe plan --save=shop.plan shop/ && troupe apply shop.plan
  troupe apply --prune --var=tag=1.5 shop/
  troupe apply compose.yaml`,
	}
	set := flags.On(command.Flags())
	common := defineCommon(set)
	command.Args = common.paths
	common.marathon.DefineChanges(set)
	command.Flags().BoolP("yes", "y", false, "has no effect; a change that endangers data needs --accept")
	apply := func(ctx context.Context, out io.Writer, changes []change) error {
		if err := refuseTakeovers(changes); err != nil && !common.marathon.IsForced() {
			return err
		}
		defer common.warnOfUnservedPorts(ctx, command.ErrOrStderr())
		if err := common.apply(ctx, out, changes); err != nil {
			return err
		}
		common.reportDomains(ctx, out, command.ErrOrStderr(), changes)
		return nil
	}
	command.RunE = func(command *cobra.Command, args []string) error {
		defer target.Announce(command.ErrOrStderr())()
		var saved *savedPlan
		if len(args) > 0 {
			var err error
			if saved, err = openPlan(args[0]); err != nil {
				return err
			}
		}
		out := command.OutOrStdout()
		if *common.output == "json" {
			out = command.ErrOrStderr() // The plan is the only output for programs.
		}
		if saved != nil {
			if common.pull {
				return cli.UsageError{Err: errors.New("a saved plan contains its images; use --pull with `troupe plan`")}
			}
			if common.builder.always {
				return cli.UsageError{Err: errors.New("a saved plan contains its images, so --build can't be used with it")}
			}
			if len(args) > 1 {
				return cli.UsageError{Err: errors.New("a saved plan can't be applied together with other files")}
			}
			if err := common.checkCluster(command.Context(), saved); err != nil {
				return cli.ForScripts(err)
			}
			if len(saved.Changes) == 0 {
				fmt.Fprintln(out, nothingToChange)
			}
			common.force, common.outline = saved.Force, saved.Project
			ctx, changes := command.Context(), saved.changes()
			if err := errors.Join(common.checkServices(ctx, saved), common.checkJobs(ctx, changes), common.checkVolumes(ctx, saved)); err != nil {
				return cli.ForScripts(err)
			}
			if err := common.updateOutline(ctx, changes); err != nil {
				return cli.ForScripts(err)
			}
			return cli.ForScripts(apply(ctx, out, changes))
		}
		changes, err := common.changes(command, set, args)
		if err != nil {
			return cli.ForScripts(err)
		}
		return cli.ForScripts(apply(command.Context(), out, changes))
	}
	return command
}
