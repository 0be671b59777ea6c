// Package slurm translates the commands of Slurm to requests to the batch queue.
//
// A job of Slurm is a gang with one task for each node. The first task runs the script, and the others keep their resources for
// the steps that srun starts. optionTable decides which options are translated, ignored or refused.
package slurm

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/batchjobs"
	"github.com/troupe-project/troupe/messages/text"
)

// program is one of Slurm's commands. define adds its options, and returns the function that runs it.
type program struct {
	name, short string
	define      func(set *pflag.FlagSet) func(call invocation) error
	onlyReads   bool
}

func programs() []program {
	return []program{
		{name: "sbatch", short: "Submit a script", define: defineSbatch},
		{name: "srun", short: "Run tasks in the current job, or in a new one", define: defineSrun},
		{name: "salloc", short: "Keep resources for srun while a local command runs", define: defineSalloc},
		{name: "squeue", short: "List waiting and running jobs", define: defineSqueue, onlyReads: true},
		{name: "sacct", short: "List jobs with their results", define: defineSacct, onlyReads: true},
		{name: "sacctmgr", short: "List your accounts", define: defineSacctmgr, onlyReads: true},
		{name: "sshare", short: "List your accounts, without shares", define: defineSshare, onlyReads: true},
		{name: "scancel", short: "Cancel or signal jobs", define: defineScancel},
		{name: "sinfo", short: "Show the state of the hosts", define: defineSinfo, onlyReads: true},
		{name: "scontrol", short: "Show jobs, hosts and settings, or requeue a job", define: defineScontrol},
	}
}

// The names of the only cluster and its only partition, and the version of Slurm that the tests compare with.
const (
	clusterName  = "troupe"
	partition    = "all"
	slurmVersion = "22.05.8"
)

// IsCommand reports whether a name of the binary is one of Slurm's commands.
func IsCommand(name string) bool {
	return slices.ContainsFunc(programs(), func(p program) bool { return p.name == name })
}

// invocation is a running command with the words that aren't options.
type invocation struct {
	*cobra.Command
	args []string
	// settings contains the options from the variables and the command line. It is set only for sbatch, srun and salloc, which apply the
	// options themselves.
	settings []setting
}

// value returns the last value that is set for an option.
func (call invocation) value(name string) (value string) {
	for _, s := range call.settings {
		if s.name == name {
			value = s.value
		}
	}
	return value
}

// client connects to the cluster of the environment, the current context or this host.
func (call invocation) client() (batchjobs.Client, error) {
	set := flags.On(pflag.NewFlagSet("", pflag.ContinueOnError))
	master, way := cli.DefineMasterFlags(set), cli.DefineAccessFlags(set)
	leader, err := master.Leader(call.Context(), way)
	return batchjobs.Client{Leader: leader}, err
}

// configVariable contains the directory with the contexts of the job's submitter. Scripts often change HOME or XDG_CONFIG_HOME for
// their programs, and their steps must still find the cluster and the credential.
const configVariable = "TROUPE_BATCH_CONFIG_HOME"

// keepContexts uses the contexts of the enclosing job, or else passes the present ones on to child processes.
func keepContexts() {
	cli.PinConfigDir(os.Getenv(configVariable))
	if dir, err := cli.ConfigDir(); err == nil {
		os.Setenv(configVariable, dir)
	}
}

// Commands returns subcommands of `troupe batch`: env, and hidden ones for Slurm's commands. tasks returns new instances of the
// commands for tasks, of which srun needs exec.
func Commands(tasks func() []*cobra.Command) []*cobra.Command {
	all := []*cobra.Command{newEnvCommand(), newSessionCommand(tasks)}
	for _, p := range programs() {
		command := &cobra.Command{Use: p.name, Short: p.short, Hidden: true, DisableFlagParsing: true, RunE: p.run}
		if p.onlyReads {
			target.Reader(command)
		}
		all = append(all, command)
	}
	return all
}

// run reports errors in the form and with the exit statuses of Slurm.
func (p program) run(command *cobra.Command, line []string) error {
	keepContexts()
	set := pflag.NewFlagSet(p.name, pflag.ContinueOnError)
	set.Usage = func() {}
	run, version := p.define(set), set.BoolP("version", "V", false, "print the version of Slurm that these commands follow")
	call, submits := invocation{Command: command}, commandLetters[p.name] != ""
	var err error
	usage := set.FlagUsages
	if submits {
		usage = func() string { return set.FlagUsages() + ignoredUsage(p.name) }
		call.settings, call.args = scan(optionsOf(p.name), line, fromCommandLine, "")
		call.settings = append(scanVariables(p.name), call.settings...)
		if *version = call.value("version") != ""; call.value("help")+call.value("usage") != "" {
			err = pflag.ErrHelp
		}
	} else {
		allowAbbreviations(set)
		err = parse(set, line)
		call.args = slices.Clone(set.Args())
		if err == nil && !*version {
			err = applyOptionVariables(set)
		}
	}
	switch {
	case errors.Is(err, pflag.ErrHelp):
		_, err = fmt.Fprintf(command.OutOrStdout(), "%s: %s.\n\nSupported options:\n%s", p.name, p.short, usage())
	case err == nil && *version:
		_, err = fmt.Fprintf(command.OutOrStdout(), "slurm %s (Troupe)\n", slurmVersion)
	case err == nil:
		err = run(call)
	}
	if err == nil || errors.As(err, new(cli.ExitStatus)) {
		return err
	}
	fmt.Fprintf(command.ErrOrStderr(), "%s: error: %v\n", p.name, err)
	if submits && errors.Is(err, errUnsupported) {
		return cli.ExitStatus(255)
	}
	return cli.ExitStatus(1)
}

// allowAbbreviations lets an unambiguous beginning stand for an option, as getopt does. Parsl uses sacct --job.
func allowAbbreviations(set *pflag.FlagSet) {
	var names []string
	set.VisitAll(func(option *pflag.Flag) { names = append(names, option.Name) })
	set.SetNormalizeFunc(func(_ *pflag.FlagSet, given string) pflag.NormalizedName {
		given = cmp.Or(aliases[given], given)
		if matches := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !strings.HasPrefix(name, given) }); len(matches) == 1 {
			given = matches[0]
		}
		return pflag.NormalizedName(given)
	})
}

// exitWith ends a command with the exit status of the user's program.
func exitWith(status int) error {
	if status == 0 {
		return nil
	}
	return cli.ExitStatus(status)
}

func parse(set *pflag.FlagSet, words []string) error {
	err := set.Parse(words)
	if unknown, is := errors.AsType[*pflag.NotExistError](err); is {
		name := "-" + unknown.GetSpecifiedName()
		if len(name) > 2 {
			name = "-" + name
		}
		return fmt.Errorf("the option %s %w; `%s --help` lists those that are", name, errUnsupported, set.Name())
	}
	return err
}

// defineChoice defines an option that supports only some values.
func defineChoice(set *pflag.FlagSet, name, letter, usage string, choices ...string) *string {
	chosen, list := new(""), strings.Join(choices, ", ")
	set.FuncP(name, letter, usage+": "+list, func(value string) error {
		if *chosen = value; !slices.Contains(choices, value) {
			return errors.New("supported values: " + list)
		}
		return nil
	})
	return chosen
}

// definePartition defines --partition for a command that prints a list. The option has no effect, because all jobs run in the only
// partition, whichever one they have named.
func definePartition(set *pflag.FlagSet, letter string) {
	set.StringP("partition", letter, "", "partition; any name selects the only one")
}

// packagedFolder contains the links that the package installs on every host.
const packagedFolder = "/usr/libexec/troupe/slurm"

func newEnvCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "env",
		Short:   "Print the shell command that adds sbatch, squeue and Slurm's other commands to PATH",
		Example: `  eval "$(troupe batch env)"`,
		Args:    cli.NoArguments,
		RunE: func(command *cobra.Command, _ []string) error {
			folder, err := linkFolder()
			if err != nil {
				return fmt.Errorf("create the links for Slurm's commands: %w", err)
			}
			_, err = fmt.Fprintf(command.OutOrStdout(), "export PATH=%s:\"$PATH\"\n", text.ShellLine(folder))
			return err
		},
	}
}

// linkFolder returns a folder with links to this binary: that of the package, or one in the user's cache.
func linkFolder() (string, error) {
	self, err := os.Executable()
	if target, _ := filepath.EvalSymlinks(filepath.Join(packagedFolder, "sbatch")); err != nil || target == self {
		return packagedFolder, err
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	folder := filepath.Join(cache, "troupe", "slurm")
	if err := os.MkdirAll(folder, 0o755); err != nil {
		return "", err
	}
	for _, p := range programs() {
		temporary := filepath.Join(folder, rand.Text()) // Running jobs use the links.
		if err := cmp.Or(os.Symlink(self, temporary), os.Rename(temporary, filepath.Join(folder, p.name))); err != nil {
			return "", err
		}
	}
	return folder, nil
}
