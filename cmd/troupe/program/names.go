package program

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cmd/troupe/internal/commands/slurm"
	"github.com/troupe-project/troupe/cmd/troupe/internal/commands/tasks"
)

// arguments converts the name with which the program was called to a subcommand, and adapts the arguments: mesos-slave
// means `troupe agent`.
func arguments(args []string) []string {
	called := filepath.Base(args[0])
	if called == "mesos" {
		return mesosArguments(args[1:])
	}
	if called == "marathon-lb" || called == "marathon_lb.py" {
		return append([]string{"lb"}, args[1:]...)
	}
	if slurm.IsCommand(called) {
		return append([]string{"batch", called}, args[1:]...)
	}
	name, isMesos := strings.CutPrefix(called, "mesos-")
	if name == "marathon" || name == "chronos" {
		return append([]string{name}, args[1:]...)
	}
	if !isMesos {
		return args[1:]
	}
	command := []string{name}
	switch name {
	case "slave":
		command = []string{"agent"}
	case "execute":
		command = []string{name, "--exit_status=" + tasks.ExitAlwaysOK}
	case "ps":
		command = []string{name, "--mesos"}
	case "dns":
		return append(command, dnsArguments(args[1:])...)
	}
	return append(command, args[1:]...)
}

// dnsArguments handles the arguments of Mesos-DNS, whose flags can have a single dash: -config=config.json. -v=1 means
// more log messages.
func dnsArguments(args []string) []string {
	args = slices.Clone(args)
	for i, arg := range args {
		flag := strings.TrimLeft(arg, "-")
		switch {
		case flag == "v=0":
			args[i] = "--logging_level=INFO"
		case strings.HasPrefix(flag, "v="):
			args[i] = "--logging_level=DEBUG"
		case len(flag) > 1 && arg != flag:
			args[i] = "--" + flag
		}
	}
	return args
}

// mesosArguments handles the program mesos. Its newer version has grouped commands (mesos agent list), and the older
// one runs the program mesos-NAME.
func mesosArguments(args []string) []string {
	if len(args) > 0 && args[0] == "ps" {
		return arguments(append([]string{"mesos-ps"}, args[1:]...))
	}
	if len(args) < 2 || strings.HasPrefix(args[1], "-") {
		return args
	}
	switch args[0] + " " + args[1] {
	case "agent list", "framework list", "framework inspect", "task list", "task inspect":
		return append([]string{"mesos"}, args...)
	case "task attach":
		args = slices.DeleteFunc(slices.Clone(args[2:]), func(arg string) bool { return arg == "--no-stdin" }) // This is the only way to attach.
		return append([]string{"attach"}, args...)
	case "task exec":
		return execArguments(args[2:])
	}
	return args
}

// execArguments disables the input and the terminal by default. Everything after the task is the command, even if it
// begins with a dash.
func execArguments(args []string) []string {
	command := []string{"exec", "--interactive=false", "--tty=false"}
	for i, arg := range args {
		if !strings.HasPrefix(arg, "-") {
			command = append(command, arg, "--")
			return append(command, args[i+1:]...)
		}
		command = append(command, arg)
	}
	return command
}
