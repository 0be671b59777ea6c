package program

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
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
