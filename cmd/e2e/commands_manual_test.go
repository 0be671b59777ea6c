package e2e

import (
	"flag"
	"os"
	account "os/user"
	"regexp"
	"strings"
	"testing"
)

const manual = "../../docs/reference/cli.md"

// The commands in the manual have the documented output, when they are run in order on one cluster. -rewrite updates
// the manual.
func TestManual(t *testing.T) {
	t.Parallel()
	content, err := os.ReadFile(manual)
	if err != nil {
		t.Fatal(err)
	}
	s := newCommandScript(t)
	t.Cleanup(func() { s.shell("troupe kill web") }) // in case an earlier command has failed
	var written strings.Builder
	lines := strings.SplitAfter(string(content), "\n")
	commands, inConsole := 0, false
	for i := 0; i < len(lines); {
		line := lines[i]
		i++
		written.WriteString(line)
		switch {
		case strings.HasPrefix(line, "```"):
			inConsole = line == "```console\n"
			continue
		case !inConsole || !strings.HasPrefix(line, "$ "):
			continue
		}
		commands++
		shown := ""
		for ; i < len(lines) && !strings.HasPrefix(lines[i], "$ ") && !strings.HasPrefix(lines[i], "```"); i++ {
			shown += lines[i]
		}
		output := s.shell(strings.TrimPrefix(line, "$ "))
		if got, want := inGeneral(output), inGeneral(shown); got == want {
			output = shown // Else each rewriting would change the times.
		} else if !rewriting() {
			t.Errorf("%s%s\nwant\n%s", line, got, want)
		}
		written.WriteString(output)
	}
	if commands < 8 {
		t.Errorf("%d commands found", commands)
	}
	if rewriting() {
		if err := os.WriteFile(manual, []byte(written.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

func rewriting() bool { return flag.Lookup("rewrite").Value.String() == "true" }

var (
	blanks = regexp.MustCompile(` +`)
	times  = regexp.MustCompile(`\d{4}-\d\d-\d\d \d\d:\d\d:\d\d`)
)

// inGeneral leaves out what depends on who runs a command, and when.
func inGeneral(output string) string {
	if self, err := account.Current(); err == nil {
		output = strings.ReplaceAll(output, " "+self.Username+" ", " root ")
	}
	return blanks.ReplaceAllString(times.ReplaceAllString(output, "2030-01-01 00:00:00"), " ")
}
