package program

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/troupe/internal/commands/slurm"
)

// eachFlag visits the flags of all commands, except those that have the flags of another program: the daemons, and Slurm's commands.
func eachFlag(visit func(command *cobra.Command, flag *pflag.Flag)) {
	var descend func(command *cobra.Command)
	descend = func(command *cobra.Command) {
		command.LocalFlags().VisitAll(func(flag *pflag.Flag) {
			if !flag.Hidden {
				visit(command, flag)
			}
		})
		for _, child := range command.Commands() {
			if isDaemon := !command.HasParent() && slices.Contains(services, child.Name()); !isDaemon && !slurm.IsCommand(child.Name()) {
				descend(child)
			}
		}
	}
	descend(newRootCommand(nil))
}

// kindOf returns the kind of value that a flag takes, regardless of its range and whether it can be repeated.
func kindOf(flag *pflag.Flag) string {
	switch kind := flag.Value.Type(); {
	case strings.HasPrefix(kind, "string"):
		return "text"
	case strings.Contains(kind, "int"):
		return "integer"
	default:
		return kind
	}
}

// otherMeaning lists the released flags whose names mean something else in other commands. Don't add to it: choose another name.
var otherMeaning = strings.Split("apply --build, plan --build, apply --instances, plan --instances, context set --ssl_enabled, "+
	"invite --master, local --chronos, local --marathon, local --masters, execute --task, "+
	"simulate --chronos, simulate --marathon, simulate --masters, simulate --network, simulate --volumes", ", ")

func TestSameNameSameKindOfValue(t *testing.T) {
	commands := map[string]map[string]string{} // a command, by the name of the flag and its kind
	unused := slices.Clone(otherMeaning)
	eachFlag(func(command *cobra.Command, flag *pflag.Flag) {
		if at := slices.Index(unused, strings.TrimPrefix(command.CommandPath(), "troupe ")+" --"+flag.Name); at >= 0 {
			unused = slices.Delete(unused, at, at+1)
			return
		}
		name := strings.ReplaceAll(flag.Name, "-", "_")
		if commands[name] == nil {
			commands[name] = map[string]string{}
		}
		commands[name][kindOf(flag)] = command.CommandPath()
	})
	for _, name := range slices.Sorted(maps.Keys(commands)) {
		if len(commands[name]) > 1 {
			t.Errorf("--%s takes different kinds of values: %v", name, commands[name])
		}
	}
	if len(unused) > 0 {
		t.Errorf("these flags don't exist: %q", unused)
	}
	for name, kind := range map[string]string{"timeout": "duration", "expires": "duration", "mem": "size", "env": "variable", "group": "text"} {
		if commands[name][kind] == "" {
			t.Errorf("--%s is no %s: %v", name, kind, commands[name])
		}
	}
}

func TestAllDurationsHaveTheSameSpellings(t *testing.T) {
	eachFlag(func(command *cobra.Command, flag *pflag.Flag) {
		if kindOf(flag) != "duration" {
			return
		}
		// Some commands report invalid values only when they run, so the test looks for a new value.
		for _, value := range []string{"7m", "1h30m", "17secs", "2.5hrs", "3d"} {
			before := flag.Value.String()
			if err := flag.Value.Set(value); err != nil || flag.Value.String() == before {
				t.Errorf("%s --%s=%s is refused: %v", command.CommandPath(), flag.Name, value, err)
			}
		}
	})
}

func TestHelpSpellsFlagsWithDashes(t *testing.T) {
	underscored, seen := regexp.MustCompile(`(?m)^ +(-\w, )?--\w+_.*|.*\[=true.*`), map[*cobra.Command]bool{}
	eachFlag(func(command *cobra.Command, _ *pflag.Flag) {
		if !seen[command] {
			seen[command] = true
			for _, line := range underscored.FindAllString(command.UsageString(), -1) {
				t.Errorf("%s: %s", command.CommandPath(), line)
			}
		}
	})
	if master, _, _ := newRootCommand(nil).Find([]string{"master"}); !strings.Contains(master.UsageString(), "--work_dir") {
		t.Error("the master's help lacks Mesos' spelling --work_dir")
	}
}

// Each command of `troupe app` with --group gets the same argument from both spellings.
func TestGroupAsValueOrArgument(t *testing.T) {
	for _, name := range []string{"logs", "rollback", "delete", "versions", "restart", "stop", "start"} {
		for args, want := range map[string]string{
			"--group=shop": "", "--group shop": "", "shop --group": "", "--group": "expected an app id", "--group=shop a b": "unexpected argument",
		} {
			command, _, _ := newRootCommand([]string{"app"}).Find([]string{"app", name})
			err := command.ParseFlags(strings.Fields(args))
			if err == nil {
				err = command.ValidateArgs(command.Flags().Args())
			}
			if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
				t.Errorf("troupe app %s %s: %v, want %q", name, args, err, want)
			}
		}
	}
}
