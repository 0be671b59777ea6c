package program

import (
	"fmt"
	"io"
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
	{"logs", "Print the output of an app, a job or a project"},
	{"exec", "Run a command inside an instance"},
	{"app rollback", "Return to the last version that worked"},
	{"trouble", "Show problems, and the next step for each"},
	{"alert add", "Send problems to a chat or by email"},
	{"snapshot setup", "Back up the volumes and the cluster every night"},
	{"ui", "Open the web UI"},
}

// topic is a list of commands for `troupe help NAME`. No command has its name.
type topic struct {
	name, about string
	sections    []section
}

type section struct{ title, commands string }

// topics contains each command once. The first topic has the commands for daily work.
var topics = []topic{
	{"commands", "Commands for daily work", []section{
		{"Deploy", "apply plan app job batch secret volume image"},
		{"Inspect", "trouble why logs exec forward top ui"},
		{"Run the cluster", "host snapshot alert context access token"},
	}},
	{"definitions", "Edit, export and convert the definitions of apps and jobs", []section{
		{"Definitions", "edit export import explain schema"},
	}},
	{"debugging", "Inspect single tasks, their files, and the daemons", []section{
		{"Tasks", "tasks ps execute attach kill events"},
		{"Files of tasks", "cp files cat tail"},
		{"Running daemons", "flags log-level scrape-config"},
	}},
	{"hosts", "Manage hosts by hand, and restore a cluster", []section{
		{"Hosts by hand", "agents drain deactivate reactivate masters invite join revoke cert config forget"},
		{"The masters' state", "backup restore move"},
	}},
	{"teams", "Log in, and share resources between teams", []section{
		{"Teams", "login logout quota roles weights"},
	}},
	{"daemons", "Run a local cluster, or a single daemon", []section{
		{"Daemons", "local master agent marathon chronos batch-queue dns lb"},
	}},
	{"sdk", "Test, observe and measure your own frameworks", []section{
		{"Write frameworks", "simulate actors trace benchmark"},
	}},
	{"from-mesos", "Migrate from Mesos, and use its operations", []section{
		{"For users of Mesos", "migrate frameworks teardown offers reserve unreserve maintenance resolve init-wrapper"},
	}},
	{"program", "Version, man pages and shell completion", []section{
		{"This program", "help version man completion"},
	}},
}

func printOverview(out io.Writer, root *cobra.Command) {
	fmt.Fprintf(out, "%s\n\nUsage: troupe COMMAND [flags]\n\n", wrap(root.Long))
	for _, command := range firstCommands {
		fmt.Fprintf(out, "  %-15s %s\n", command[0], command[1])
	}
	fmt.Fprint(out, "\n`troupe COMMAND --help` describes a command, and `troupe help commands` lists more of them.\n")
}

// printTopic prints a topic or all of them, and reports whether the name is known.
func printTopic(out io.Writer, root *cobra.Command, name string) bool {
	var sections []section
	for _, topic := range topics {
		if name == topic.name || name == "all" {
			sections = append(sections, topic.sections...)
		}
	}
	for i, section := range sections {
		if i > 0 {
			fmt.Fprintln(out)
		}
		fmt.Fprintln(out, section.title+":")
		for name := range strings.FieldsSeq(section.commands) {
			if command, _, _ := root.Find([]string{name}); command != root {
				fmt.Fprintf(out, "  %-12s %s\n", name, command.Short)
			}
		}
	}
	if name == topics[0].name {
		fmt.Fprintln(out, "\nFor other commands, run `troupe help TOPIC`:")
		for _, topic := range topics[1:] {
			fmt.Fprintf(out, "  %-12s %s\n", topic.name, topic.about)
		}
		fmt.Fprintf(out, "  %-12s %s\n", "all", "All commands")
	}
	return sections != nil
}

func newHelpCommand() *cobra.Command {
	return &cobra.Command{
		Use: "help [COMMAND | TOPIC]", Short: "Describe a command, or list the commands of a topic",
		Example: "  troupe help commands\n  troupe help app logs",
		ValidArgsFunction: func(help *cobra.Command, args []string, _ string) (names []string, _ cobra.ShellCompDirective) {
			if len(args) == 0 {
				for _, topic := range topics {
					names = append(names, cobra.CompletionWithDesc(topic.name, topic.about))
				}
			}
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
			if len(args) == 1 && printTopic(help.OutOrStdout(), help.Root(), args[0]) {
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
