package program

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// firstCommands are the commands that a new team needs, in the order of use. `troupe --help` lists only these, so that it fits on one
// screen.
var firstCommands = [][2]string{
	{"host add", "Install a cluster on your servers, through SSH"},
	{"secret set", "Store a password or key"},
	{"plan", "Show what a compose.yaml would change"},
	{"apply", "Deploy a compose.yaml"},
	{"app list", "List the apps and their instances"},
	{"app logs", "Print the output of an app"},
	{"exec", "Run a command inside an instance"},
	{"app rollback", "Return to the last version that worked"},
	{"trouble", "Show problems, and the next step for each"},
	{"alert add", "Send problems to a chat or by email"},
	{"snapshot setup", "Back up the volumes and the cluster every night"},
	{"ui", "Open the web UI"},
}

// topics contains all commands for `troupe help all`.
var topics = []struct{ title, commands string }{
	{"Deploy apps and jobs", "apply plan app job batch secret image volume edit export import explain schema"},
	{"Inspect and debug tasks", "trouble why logs exec forward cp files cat tail attach ps top tasks execute kill events ui"},
	{"Manage hosts", "host agents drain deactivate reactivate masters invite join revoke cert config flags log-level"},
	{"Alerts and backups", "alert forget snapshot backup restore move"},
	{"Users and teams", "context login logout access token quota"},
	{"Run daemons", "local master agent marathon chronos batch-queue dns lb"},
	{"Write frameworks", "simulate actors trace benchmark"},
	{"This program", "help version man completion"},
	{"For users of Mesos", "migrate frameworks teardown offers roles weights reserve unreserve maintenance resolve init-wrapper"},
}

func printOverview(out io.Writer, root *cobra.Command) {
	fmt.Fprintf(out, "%s\n\nUsage: troupe COMMAND [flags]\n\n", wrap(root.Long))
	for _, command := range firstCommands {
		fmt.Fprintf(out, "  %-15s %s\n", command[0], command[1])
	}
	fmt.Fprint(out, "\n`troupe COMMAND --help` describes a command, and `troupe help all` lists all of them.\n")
}

func printTopics(out io.Writer, root *cobra.Command) {
	for i, topic := range topics {
		if i > 0 {
			fmt.Fprintln(out)
		}
		fmt.Fprintln(out, topic.title+":")
		for name := range strings.FieldsSeq(topic.commands) {
			if command, _, _ := root.Find([]string{name}); command != root {
				fmt.Fprintf(out, "  %-12s %s\n", name, command.Short)
			}
		}
	}
}

func newHelpCommand() *cobra.Command {
	return &cobra.Command{
		Use: "help [COMMAND | all]", Short: "Describe a command, or list all commands",
		ValidArgsFunction: func(help *cobra.Command, args []string, _ string) (names []string, _ cobra.ShellCompDirective) {
			if parent, rest, _ := help.Root().Find(args); len(rest) == 0 {
				for _, command := range parent.Commands() {
					if command.IsAvailableCommand() {
						names = append(names, cobra.CompletionWithDesc(command.Name(), command.Short))
					}
				}
			}
			return names, cobra.ShellCompDirectiveNoFileComp
		},
		RunE: func(help *cobra.Command, args []string) error {
			if slices.Equal(args, []string{"all"}) {
				printTopics(help.OutOrStdout(), help.Root())
				return nil
			}
			command, _, _ := help.Root().Find(args)
			if command == help.Root() && len(args) > 0 {
				return unknownCommand(command, args)
			}
			command.InitDefaultHelpFlag()
			return command.Help()
		},
	}
}
