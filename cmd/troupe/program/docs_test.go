package program

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Every command must be described in the documentation.
func TestCommandsAreDocumented(t *testing.T) {
	pages, err := filepath.Glob("../../../docs/*/*.md")
	if err != nil || len(pages) == 0 {
		t.Fatal("no docs", err)
	}
	var docs []byte
	for _, page := range pages {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		docs = append(docs, text...)
	}
	var check func(command *cobra.Command)
	check = func(command *cobra.Command) {
		if command.Hidden {
			return
		}
		if !regexp.MustCompile(`\b` + regexp.QuoteMeta(command.CommandPath()) + `\b`).Match(docs) {
			t.Errorf("`%s` is missing in docs; most commands are in docs/reference/cli.md", command.CommandPath())
		}
		for _, below := range command.Commands() {
			check(below)
		}
	}
	for _, command := range newRootCommand(nil).Commands() {
		if name := command.Name(); name != "version" && name != "man" {
			check(command)
		}
	}
}

// Both spellings work, but a reader searches the help for that of the page.
func TestDocsSpellFlagsLikeTheHelp(t *testing.T) {
	root, dashed := newRootCommand(nil), map[string]bool{}
	eachFlag(func(_ *cobra.Command, flag *pflag.Flag) { dashed[strings.ReplaceAll(flag.Name, "-", "_")] = true })
	for _, name := range services {
		daemon, _, _ := root.Find([]string{name})
		daemon.Flags().VisitAll(func(flag *pflag.Flag) { delete(dashed, flag.Name) })
	}
	pages, err := filepath.Glob("../../../docs/*/*.md")
	if err != nil || len(pages) == 0 || !dashed["dry_run"] {
		t.Fatal("no docs or no flags", err)
	}
	underscored := regexp.MustCompile(`--([a-z]+_\w+)`)
	for _, page := range pages {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, found := range underscored.FindAllStringSubmatch(string(text), -1) {
			if dashed[found[1]] {
				t.Errorf("%s: write %s with dashes", filepath.Base(page), found[0])
			}
		}
	}
}

// A registry stores images. The help for the masters uses this word only in the names of Mesos' flags.
func TestHelpCallsTheRegistryState(t *testing.T) {
	word := regexp.MustCompile(`(?i)(^|\s)registry\b.*`)
	var check func(command *cobra.Command)
	check = func(command *cobra.Command) {
		help := strings.Join([]string{command.Short, command.Long, command.Example, command.Flags().FlagUsages()}, "\n")
		for _, found := range word.FindAllString(help, -1) {
			t.Errorf("the help of `%s` must call it the masters' state: %s", command.CommandPath(), found)
		}
		for _, below := range command.Commands() {
			check(below)
		}
	}
	for _, command := range newRootCommand(nil).Commands() {
		if slices.Contains([]string{"master", "masters", "backup", "restore"}, command.Name()) {
			check(command)
		}
	}
}
