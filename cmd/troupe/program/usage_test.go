package program

import (
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/internal/flags"
)

// The help must be readable: each flag fits on a line, and long lists of flags have sections.
func TestFlagHelp(t *testing.T) {
	const longest, most = 130, 25
	var check func(command *cobra.Command)
	check = func(command *cobra.Command) {
		for _, section := range flags.Sections(command.LocalFlags()) {
			count := 0
			section.Flags.VisitAll(func(flag *pflag.Flag) {
				count++
				if n := utf8.RuneCountInString(flag.Usage); n == 0 || n > longest {
					t.Errorf("%s --%s: help has %d characters, want 1 to %d", command.CommandPath(), flag.Name, n, longest)
				}
				if strings.Contains(flag.Usage, "`") {
					t.Errorf("%s --%s: the help has backticks, whose text would replace the type", command.CommandPath(), flag.Name)
				}
			})
			if count > most {
				t.Errorf("%s: %d flags in section %q; divide it with flags.Set.Section", command.CommandPath(), count, section.Title)
			}
		}
		for _, child := range command.Commands() {
			check(child)
		}
	}
	check(newRootCommand(nil))
}

func TestWrap(t *testing.T) {
	long := "A paragraph that is longer than one line is filled up to the maximum length of a line, whatever\nits line breaks are.\n\nA list:\n  indented lines stay\n  as they are"
	want := "A paragraph that is longer than one line is filled up to the maximum length of a line, whatever its\nline breaks are.\n\nA list:\n  indented lines stay\n  as they are"
	if got := wrap(long); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

// The first help fits on a screen of 24 lines, and `troupe help all` has each command once.
func TestOverviewAndTopics(t *testing.T) {
	help := func(args ...string) (*cobra.Command, string) {
		var output strings.Builder
		root := newRootCommand(args)
		root.SetOut(&output)
		root.SetArgs(args)
		if err := root.Execute(); err != nil {
			t.Fatal(err)
		}
		return root, output.String()
	}
	root, overview := help("--help")
	if lines := strings.Count(overview, "\n"); lines > 22 {
		t.Errorf("%d lines:\n%s", lines, overview)
	}
	for _, first := range firstCommands {
		if found, _, _ := root.Find(strings.Fields(first[0])); found.CommandPath() != "troupe "+first[0] {
			t.Errorf("troupe %s does not exist", first[0])
		}
	}
	_, all := help("help", "all")
	for _, command := range root.Commands() {
		if count := strings.Count(all, "\n  "+command.Name()+" "); count != 1 && !command.Hidden {
			t.Errorf("troupe %s is in %d topics", command.Name(), count)
		}
	}
	_, daily := help("help", "commands")
	if lines := strings.Count(daily, "\n"); lines > 40 || !strings.Contains(daily, "\n  apply ") || strings.Contains(daily, "\n  invite ") {
		t.Errorf("troupe help commands has %d lines:\n%s", lines, daily)
	}
	for _, topic := range topics[1:] {
		first, _, _ := strings.Cut(topic.sections[0].commands, " ")
		if _, text := help("help", topic.name); !strings.Contains(text, "\n  "+first+" ") || !strings.Contains(daily, "\n  "+topic.name+" ") {
			t.Errorf("troupe help %s is not announced, or lacks %s:\n%s", topic.name, first, text)
		}
		if found, _, _ := root.Find([]string{topic.name}); found != root {
			t.Errorf("the topic %s hides the help of a command", topic.name)
		}
	}
	if _, text := help("help", "app", "logs"); !strings.Contains(text, "troupe app logs") {
		t.Errorf("troupe help app logs:\n%s", text)
	}
}
