package program

import (
	"fmt"
	"runtime"
	"strconv"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/internal/promise"
)

// Released commands, their aliases, flags and defaults don't change.
func TestReleasedCommands(t *testing.T) {
	t.Setenv("HOME", "") // Some defaults are below it, except for root.
	var facts []string
	var describe func(command *cobra.Command)
	describe = func(command *cobra.Command) {
		path := command.CommandPath()
		facts = append(facts, path)
		for _, alias := range command.Aliases {
			facts = append(facts, path+" has the alias "+alias)
		}
		command.LocalFlags().VisitAll(func(flag *pflag.Flag) {
			if flag.Name == "workers" && flag.DefValue == strconv.Itoa(runtime.GOMAXPROCS(0)) {
				flag.DefValue = "CPUS"
			}
			facts = append(facts, fmt.Sprintf("%s --%s=%s", path, flag.Name, flag.DefValue))
			if flag.Shorthand != "" {
				facts = append(facts, fmt.Sprintf("%s -%s is --%s", path, flag.Shorthand, flag.Name))
			}
			if flag.NoOptDefVal != "" {
				facts = append(facts, fmt.Sprintf("%s --%s without a value is %s", path, flag.Name, flag.NoOptDefVal))
			}
		})
		for _, child := range command.Commands() {
			describe(child)
		}
	}
	describe(newRootCommand(nil))
	promise.Check(t, "commands", facts)
}
