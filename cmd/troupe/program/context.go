package program

import (
	"errors"
	"os"
	"slices"

	"github.com/mattn/go-isatty"
	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/target"
)

// prepareContext applies the rules for --context that all commands share.
func prepareContext(command *cobra.Command, _ []string) error {
	target.OnlyReads.Store(target.IsReader(command))
	set := command.Flags()
	flag := set.Lookup("context")
	if flag == nil || target.IsReader(command) || set.Changed("master") {
		return nil
	}
	if flag.Changed && flag.Value.String() == "" { // A script's variable may be unset.
		if contexts, err := cli.ReadContexts(); err == nil && len(contexts.Contexts) > 1 { // The command reports errors.
			return cli.UsageError{Err: errors.New("flag --context is empty, and this computer has several contexts; name one from `troupe context`")}
		}
	}
	if flag.Changed || os.Getenv("TROUPE_CONTEXT") != "" {
		command.SetErr(target.Adviser{Out: command.ErrOrStderr()})
		if isatty.IsTerminal(os.Stdout.Fd()) { // Files and pipes can receive data.
			command.SetOut(target.Adviser{Out: command.OutOrStdout()})
		}
	}
	return nil
}

// advisedCommands implements target.Commands.
func advisedCommands() map[string]bool {
	all := map[string]bool{}
	var add func(parent *cobra.Command)
	add = func(parent *cobra.Command) {
		for _, command := range parent.Commands() {
			isService := !parent.HasParent() && slices.Contains(services, command.Name())
			all[command.CommandPath()] = command.Flags().Lookup("context") != nil && !isService
			add(command)
		}
	}
	add(newRootCommand(nil))
	return all
}
