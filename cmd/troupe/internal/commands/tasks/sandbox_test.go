package tasks

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// Arguments and flags select the same values. Missing arguments are first the framework, then the file.
func TestFileNames(t *testing.T) {
	for line, want := range map[string]string{
		"f t a":                          "f t a",
		"t a":                            " t a",
		"t":                              " t stdout",
		"f t --file=a":                   "f t a",
		"t --file=a":                     " t a",
		"f --task=t --file=a":            "f t a",
		"a --task=t":                     " t a",
		"t a --framework=f":              "f t a",
		"--framework=f --task=t":         "f t stdout",
		"f t a --task=other":             "f t a",
		"--framework=f --task=t file://": "f t file://",
	} {
		command := &cobra.Command{}
		f := defineSandboxFlags(command)
		if err := command.ParseFlags(strings.Fields(line)); err != nil {
			t.Fatal(err)
		}
		err := f.take(command.Flags().Args())
		if got := *f.framework + " " + *f.task + " " + *f.file; err != nil || got != want {
			t.Errorf("%s: got %q, %v; want %q", line, got, err, want)
		}
	}
}
