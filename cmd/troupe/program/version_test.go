package program

import (
	"regexp"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/messages/version"
)

// The first line keeps the format that scripts read.
func TestVersionCommand(t *testing.T) {
	number := regexp.QuoteMeta(version.Number)
	for flag, want := range map[string]string{
		"--short=false": `^troupe, compatible with Mesos 1\.12\.0 \(commit \w+, go[^)]+\)\nversion ` + number + `\n$`,
		"--short":       `^` + number + `\n$`,
	} {
		var out strings.Builder
		command := newVersionCommand()
		command.SetOut(&out)
		command.SetArgs([]string{flag})
		if err := command.Execute(); err != nil || !regexp.MustCompile(want).MatchString(out.String()) {
			t.Errorf("%s: got %q and %v, want %s", flag, &out, err, want)
		}
	}
}
