package app

import (
	"github.com/spf13/cobra"
)

// groupFlag is --group in the commands that take the ID of an app. `--group=shop` and `--group shop` mean the same, although the parser
// sees a flag without a value and an argument in the second.
type groupFlag struct {
	isGroup bool
	id      []string // the value after =, if any
}

// defineGroup defines the flag. acceptGroupID must be called when the command is complete.
func defineGroup(command *cobra.Command, usage string) (isGroup *bool) {
	flag := &groupFlag{}
	command.Flags().VarPF(flag, "group", "", usage).NoOptDefVal = "true"
	return &flag.isGroup
}

func (*groupFlag) Type() string   { return "text" }
func (*groupFlag) String() string { return "false" }

func (f *groupFlag) Set(value string) error {
	f.isGroup, f.id = value != "false", nil
	if value != "true" && value != "false" {
		f.id = []string{value}
	}
	return nil
}

// acceptGroupID passes the value of --group=ID to a command as its first argument.
func acceptGroupID(command *cobra.Command) {
	flag := command.Flags().Lookup("group")
	if flag == nil {
		return
	}
	group, takesArgument := flag.Value.(*groupFlag)
	if !takesArgument {
		return
	}
	check, run := command.Args, command.RunE
	command.Args = func(command *cobra.Command, args []string) error { return check(command, append(group.id, args...)) }
	command.RunE = func(command *cobra.Command, args []string) error { return run(command, append(group.id, args...)) }
}
