package migrate

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cluster/zookeeper"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/messages/text"
)

var (
	// privateDirectories have other formats than those of troupe agent, and mesos-agent needs them if it returns.
	privateDirectories = []string{"runtime_dir", "docker_store_dir", "fetcher_cache_dir"}
	// takeoverFlags turn off the checks that Mesos lacks, and that its running executors or its way back could fail.
	takeoverFlags = map[string]string{"private_task_files": "false", "verify_executors": "false"}
	// confidentialFlags can contain passwords.
	confidentialFlags = []string{"docker_config", "executor_environment_variables"}
)

// placeholder replaces a value that the user must copy, as in the result of zookeeper.Hide. The agent doesn't start with it.
const placeholder = "***"

// reportAgentCommands prints the command that replaces each Mesos agent.
func (daemons Daemons) reportAgentCommands(out io.Writer, agents []agent) {
	agents = slices.DeleteFunc(slices.Clone(agents), func(a agent) bool { return a.flags == nil || isTroupe(a.flags) })
	if len(agents) == 0 {
		return
	}
	slices.SortStableFunc(agents, func(a, b agent) int { return cmp.Compare(a.Hostname, b.Hostname) })
	fmt.Fprintf(out, "\nCommands of the new agents; replace any %s with the value in the old agent's configuration:\n", placeholder)
	known := daemons.agentFlags()
	for _, a := range agents {
		flags := maps.Clone(a.flags)
		maps.Copy(flags, takeoverFlags)
		fmt.Fprintf(out, "  %s:\n    %s\n", cli.Printable(a.Hostname), cli.Printable(daemons.agentCommand(known, flags)))
	}
}

// agentFlags returns the flags of troupe agent, with their defaults.
func (daemons Daemons) agentFlags() *pflag.FlagSet {
	commands := daemons.Commands([]string{"agent"})
	return commands[slices.IndexFunc(commands, func(c *cobra.Command) bool { return c.Name() == "agent" })].Flags()
}

// agentCommand returns a command with all settings of a Mesos agent that have an effect and differ from the defaults.
func (daemons Daemons) agentCommand(known *pflag.FlagSet, values map[string]string) string {
	words, omitted := []string{"troupe", "agent"}, slices.Concat(privateDirectories, daemons.Unsupported("agent", values))
	for _, name := range slices.Sorted(maps.Keys(values)) {
		flag, value := known.Lookup(name), values[name]
		if flag == nil || flag.Hidden || value == flag.DefValue || slices.Contains(omitted, name) {
			continue
		}
		isUnreadable := flag.Value.Type() == "json" && !json.Valid([]byte(value))
		if isUnreadable || slices.Contains(confidentialFlags, name) {
			value = placeholder
		}
		words = append(words, "--"+name+"="+zookeeper.Hide(value))
	}
	return text.ShellLine(words...)
}
