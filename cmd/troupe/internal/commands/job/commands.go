// Package job contains the commands for Chronos' API.
package job

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/api/tasklogs"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/imageapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/jobs"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/taskoutput"
)

// Commands returns the commands of this package.
func Commands() []*cobra.Command {
	parent := &cobra.Command{
		Use:   "job",
		Short: "Manage scheduled jobs on Chronos",
		Long:  "Manage scheduled jobs, which Chronos runs (see troupe chronos).",
	}
	parent.AddCommand(
		newListCommand(), newAddCommand(), newRunCommand(), newHistoryCommand(), newLogsCommand(), newImportCommand(),
		newKillCommand(), newDeleteCommand(),
	)
	return []*cobra.Command{parent}
}

const aName = "a job name"

// change contains the flags of commands that change a job.
type change struct {
	jobs.Client
	quiet *bool
}

func defineChange(set *flags.Set) change {
	return change{jobs.Client{Flags: jobs.ChronosService.Define(set)}, set.BoolP("quiet", "q", false, "don't print the state of the job after the change")}
}

// report prints the result of a change.
func (c change) report(command *cobra.Command, name, result string) error {
	if *c.quiet {
		return nil
	}
	_, err := fmt.Fprintf(command.OutOrStdout(), "%s: %s\n", cli.Printable(name), cli.Printable(result))
	return err
}

func newKillCommand() *cobra.Command {
	command := &cobra.Command{Use: "kill NAME", Short: "Kill the running tasks of a job, and cancel its waiting runs", Args: cli.Arguments(1, 1, aName)}
	way := defineChange(flags.On(command.Flags()))
	command.ValidArgsFunction = way.Complete
	command.RunE = func(command *cobra.Command, args []string) error {
		if _, err := way.Send(command.Context(), "DELETE", "task/kill/"+url.PathEscape(args[0]), nil); err != nil {
			return cli.ForScripts(err)
		}
		return way.report(command, args[0], "tasks killed")
	}
	return command
}

func newDeleteCommand() *cobra.Command {
	command := &cobra.Command{Use: "delete NAME", Short: "Delete a job and kill its running tasks", Args: cli.Arguments(1, 1, aName)}
	way := defineChange(flags.On(command.Flags()))
	command.ValidArgsFunction = way.Complete
	command.RunE = func(command *cobra.Command, args []string) error {
		before, _ := way.Status(command.Context(), args[0]) // The original Chronos has no status. The deletion reports other errors.
		if _, err := way.Send(command.Context(), "DELETE", "job/"+url.PathEscape(args[0]), nil); err != nil {
			return cli.ForScripts(err)
		}
		err := way.report(command, args[0], "deleted")
		for _, name := range before.GetDependents() {
			result := "no longer runs after " + args[0]
			if dependent, err := way.Status(command.Context(), name); err == nil {
				result += ". " + jobs.NextRun(dependent)
			}
			err = cmp.Or(err, way.report(command, name, result))
		}
		return err
	}
	return command
}

func newRunCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "run NAME [ARGUMENT...]",
		Short: "Run a job now, regardless of its schedule",
		Long:  "Run a job now, regardless of its schedule, even if it is disabled. Arguments are appended to its command.",
		Example: `  troupe job run backup
  troupe job run backup -- --full`,
		Args: cli.Arguments(1, cli.Any, aName),
	}
	way := defineChange(flags.On(command.Flags()))
	command.ValidArgsFunction = way.Complete
	command.RunE = func(command *cobra.Command, args []string) error {
		path := "job/" + url.PathEscape(args[0]) + "?arguments=" + url.QueryEscape(strings.Join(args[1:], " "))
		if _, err := way.Send(command.Context(), "PUT", path, nil); err != nil {
			return cli.ForScripts(err)
		}
		return way.report(command, args[0], "due now")
	}
	return command
}

func newAddCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "add NAME --command=COMMAND --schedule=SCHEDULE | add --file=JOB.json",
		Short: "Create a scheduled job, or replace its definition",
		Long: `Run a command on a schedule, or after other jobs. An existing job with the same name is replaced.

A schedule is a cron expression, such as "30 2 * * *", or an ISO 8601 repeating interval, such as R/2026-03-01T02:30:00Z/P1D.`,
		Example: `  troupe job add backup --schedule='30 2 * * *' --zone=Europe/Berlin --command='backup /srv'
  troupe job add report --after=backup --command=./report
  troupe job add --file=backup.json`,
		Args: cli.Arguments(0, 1, ""),
	}
	set := flags.On(command.Flags())
	way := defineChange(set)
	file := command.Flags().String("file", "", "file with the job definition in Chronos' JSON; -: standard input")
	after := command.Flags().StringSlice("after", nil, "run after these jobs, instead of on a schedule")
	image := command.Flags().String("image", "", "Docker image to run the command in")
	group := command.Flags().String("group", "", "group of the job, such as /shop, which decides who can manage it and which secrets it can use")
	volumes := command.Flags().StringArray("volume", nil, "named volume, NAME:PATH[:ro]; the job runs on its host; can be repeated")
	values := map[string]any{
		"command":          set.Text("command", "", "shell command to run"),
		"schedule":         set.Text("schedule", "", "cron expression or ISO 8601 repeating interval"),
		"scheduleTimeZone": set.Text("zone", "", "time zone of the schedule, such as Europe/Berlin (default: UTC)"),
		"cpus":             set.Float64("cpus", 0.1, "CPUs"),
		"mem":              set.Megabytes("mem", 128, "memory"),
		"disk":             set.Megabytes("disk", 256, "disk space"),
		"retries":          set.Uint("retries", 2, "number of retries after a failure"),
		"runAsUser":        set.Text("user", "", "user to run the command as"),
	}
	network, secrets, build := defineNetwork(set), cli.DefineSecretFlag(set), imageapi.DefineBuild(set)
	env := set.Variables("env", "environment variable")
	named := map[string]string{"scheduleTimeZone": "zone", "runAsUser": "user"}
	command.RunE = func(command *cobra.Command, args []string) error {
		if err := set.Refused(); err != nil {
			return cli.UsageError{Err: err}
		}
		job := map[string]any{}
		if *file != "" {
			var err error
			if job, err = cli.ReadDefinition(*file, command.InOrStdin(), "job"); err != nil {
				return err
			}
		}
		if len(args) == 1 {
			job["name"] = args[0]
		}
		for field, value := range values {
			flag := cmp.Or(named[field], field)
			if set.Changed(flag) {
				job[field] = value
			}
		}
		if len(*after) > 0 {
			job["parents"] = *after
		}
		for _, name := range slices.Sorted(maps.Keys(env)) {
			jobs.SetVariable(job, map[string]any{"name": name, "value": env[name]})
		}
		if *group != "" {
			jobs.SetGroup(job, *group)
		}
		if err := cmp.Or(addSecrets(job, secrets), addContainer(job, *image, *volumes)); err != nil {
			return cli.UsageError{Err: err}
		}
		kind := "iso8601"
		switch {
		case job["name"] == nil:
			return cli.UsageError{Err: errors.New("missing job name: set it as an argument, or as \"name\" in the file")}
		case job["parents"] != nil && job["schedule"] != nil:
			return cli.UsageError{Err: errors.New("--schedule and --after can't be used together")}
		case job["parents"] != nil:
			kind = "dependency"
		case job["schedule"] == nil:
			return cli.UsageError{Err: errors.New("flag --schedule or --after is required")}
		}
		built, err := buildImage(command, way.Client, build, job)
		if err != nil {
			return err
		}
		if err := network.apply(command.Context(), job, *group, built != nil, way.Client); err != nil {
			return err
		}
		if _, err := way.Send(command.Context(), "POST", kind, job); err != nil {
			return cli.ForScripts(err)
		}
		if built != nil {
			if err := built.MoveTag(command.Context()); err != nil {
				return err
			}
		}
		name := fmt.Sprint(job["name"])
		added, err := way.Status(command.Context(), name)
		if err != nil {
			return way.report(command, name, "added") // The Chronos of another program doesn't show the next run.
		}
		noteHostNetwork(command.ErrOrStderr(), added.Job)
		return way.report(command, name, strings.TrimPrefix(strings.TrimSuffix(jobs.NextRun(added), "."), "It "))
	}
	return command
}

// addSecrets implements --env_secret.
func addSecrets(job map[string]any, flag cli.SecretFlag) error {
	variables, err := flag.Read()
	for _, v := range variables {
		jobs.SetVariable(job, map[string]any{"name": v.Name, "secret": v.Secret})
	}
	return err
}

func newLogsCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{
		Use:   "logs NAME",
		Short: "Print the output of a run of a job",
		Long: `Print the output of the last run of a job, or of an earlier one. With --follow, continue until the run finishes. With --since, --until
or --grep, search all runs whose output is still on a host.

--chronos is the address of the job's Chronos, and --master that of the cluster, whose agents have the files. --credential is for the
cluster; the credentials for Chronos come from CHRONOS_CREDENTIAL, or from its address.`,
		Example: `  troupe job logs backup
  troupe job logs backup --back=1
  troupe job logs backup --since=7d --grep=ERROR`,
		Args: cli.Arguments(1, 1, aName),
	})
	set := flags.On(command.Flags())
	way, logs := jobs.Client{Flags: jobs.ChronosService.DefineAddress(set)}, taskoutput.DefineLogs(command)
	back := set.Uint("back", 0, "number of runs to go back from the last one")
	way.Flags.Cluster = cli.AtLeader(command, set, nil, func(command *cobra.Command, leader cli.Endpoint, args []string) error {
		oneRun := func() error {
			job, err := way.Status(command.Context(), args[0])
			if err != nil {
				return err
			}
			runs := slices.Concat(job.Past, job.Runs)
			if *back >= uint(len(runs)) {
				return cli.NotFound(fmt.Errorf("%s has no run that far back; %d runs are kept", args[0], len(runs)))
			}
			return logs.Print(command.Context(), leader, "", runs[len(runs)-1-int(*back)].TaskId, "")
		}
		if options := taskoutput.Of(command); options.Searches() && !logs.Follow() && !set.Changed("back") {
			return options.Search(command.Context(), leader, tasklogs.Query{Job: args[0]}, oneRun)
		}
		return oneRun()
	})
	command.ValidArgsFunction = way.Complete
	return command
}
