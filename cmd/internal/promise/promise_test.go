package promise

import (
	"os"
	"strings"
	"testing"
)

func TestExceptionsHaveUpgradeSteps(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/changes.md")
	if err != nil {
		t.Fatal(err)
	}
	text := strings.Join(strings.Fields(string(page)), " ")
	for _, e := range parseExceptions(exceptionsFile) {
		if e.step == "" || !strings.Contains(text, e.step) {
			t.Errorf("%s: docs/reference/changes.md doesn't contain the step %q", e.line, e.step)
		}
		if _, err := os.Stat("released/" + e.kind + ".txt"); err != nil && e.kind != "api" {
			t.Errorf("%s: unknown kind %q", e.line, e.kind)
		}
	}
}

func TestVerify(t *testing.T) {
	exceptions := parseExceptions("# a comment\nstep: use --b\nflags: troupe --a exists\napi: F: removed\n")
	for _, c := range []struct {
		broken []string
		want   string
	}{
		{[]string{"troupe --a exists"}, ""},
		{[]string{"troupe --a exists", "F: removed"}, "broken promise: flags: F: removed"},
		{nil, "unnecessary exception: flags: troupe --a exists"},
	} {
		got := ""
		if err := verify("flags", c.broken, exceptions); err != nil {
			got, _, _ = strings.Cut(err.Error(), "\n")
		}
		if got != c.want {
			t.Errorf("%q: got %q, want %q", c.broken, got, c.want)
		}
	}
}
