package program

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/messages/pattern"
)

// helpWidth is the maximum line length of descriptions.
const helpWidth = 100

func printHelp(command *cobra.Command, _ []string) {
	if !command.HasParent() {
		printOverview(command.OutOrStdout(), command)
		return
	}
	about := cmp.Or(command.Long, command.Short)
	fmt.Fprintf(command.OutOrStdout(), "%s\n\n%s", withDashes(command, wrap(about)), command.UsageString())
}

// wrap fills paragraphs up to helpWidth. Indented lines stay unchanged.
func wrap(text string) string {
	var lines []string
	filling := false
	for line := range strings.SplitSeq(text, "\n") {
		if line == "" || line[0] == ' ' {
			lines, filling = append(lines, line), false
			continue
		}
		for word := range strings.FieldsSeq(line) {
			last := len(lines) - 1
			if filling && utf8.RuneCountInString(lines[last])+1+utf8.RuneCountInString(word) <= helpWidth {
				lines[last] += " " + word
			} else {
				lines, filling = append(lines, word), true
			}
		}
	}
	return strings.Join(lines, "\n")
}

// printUsage replaces cobra's usage text, which has one list of all flags.
func printUsage(command *cobra.Command) error {
	var text strings.Builder
	fmt.Fprintf(&text, "Usage:\n  %s\n", command.UseLine())
	if command.HasAvailableSubCommands() {
		fmt.Fprintf(&text, "  %s [command]\n", command.CommandPath())
	}
	if len(command.Aliases) > 0 {
		fmt.Fprintf(&text, "\nAliases:\n  %s\n", command.NameAndAliases())
	}
	if command.HasExample() {
		fmt.Fprintf(&text, "\nExamples:\n%s\n", command.Example)
	}
	if command.HasAvailableSubCommands() {
		text.WriteString("\nCommands:\n")
	}
	for _, child := range command.Commands() {
		if child.IsAvailableCommand() {
			fmt.Fprintf(&text, "  %-*s %s\n", child.NamePadding(), child.Name(), child.Short)
		}
	}
	for _, section := range flags.Sections(command.LocalFlags()) {
		fmt.Fprintf(&text, "\n%s:\n%s", cmp.Or(section.Title, "Flags"), flagUsages(section.Flags))
	}
	if command.HasAvailableSubCommands() {
		fmt.Fprintf(&text, "\nUse \"%s [command] --help\" for more information about a command.\n", command.CommandPath())
	}
	_, err := fmt.Fprint(command.OutOrStderr(), withDashes(command, text.String()))
	return err
}

// flagUsages is like FlagUsages, without [=true|false] after switches and without the placeholder for an optional value.
func flagUsages(set *pflag.FlagSet) string {
	plain := pflag.NewFlagSet("", pflag.ContinueOnError)
	set.VisitAll(func(flag *pflag.Flag) {
		shown := *flag
		if flag.NoOptDefVal == "true" {
			shown.Value, shown.NoOptDefVal = struct{ pflag.Value }{flag.Value}, "" // hides the method IsBoolFlag
		}
		plain.AddFlag(&shown)
	})
	return plain.FlagUsages()
}

var underscoredFlag = pattern.Of(`--[a-z0-9]+(_[a-z0-9]+)+`)

// withDashes spells the flags of a command in a text with dashes. Both spellings work. The daemons keep the underscores, as in Mesos
// and in their configuration files.
func withDashes(command *cobra.Command, text string) string {
	if command.HasParent() && !command.Parent().HasParent() && slices.Contains(services, command.Name()) {
		return text
	}
	return underscoredFlag().ReplaceAllStringFunc(text, func(name string) string {
		if dashed := strings.ReplaceAll(name, "_", "-"); command.Flags().Lookup(dashed[2:]) != nil {
			return dashed
		}
		return name // a flag of another program
	})
}
