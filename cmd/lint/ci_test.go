package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// runScript runs Bash in an empty directory. $ROOT is the repository.
func runScript(t *testing.T, script string) string {
	t.Helper()
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	command := exec.Command("bash", "-euc", script)
	command.Dir, command.Env = t.TempDir(), append(os.Environ(), "ROOT="+root, "GIT_CONFIG_GLOBAL=/dev/null")
	output, err := command.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, output)
	}
	return string(output)
}

// A call of Slow in a helper or a subtest would skip a test that `task slow` doesn't find.
func TestSlowTestsAreListed(t *testing.T) {
	unlisted := runScript(t, `grep -rlE --include='*_test.go' 'hosttest\.Slow\(' "$ROOT" | xargs awk '
		/^func / { name = $2 }
		/hosttest\.Slow\(/ && !(name ~ /^Test/ && /^\thosttest\.Slow\(t, "[a-z]+"\)/) { print FILENAME ":" FNR }'`)
	if unlisted != "" {
		t.Errorf("call Slow directly in a test, with a literal area:\n%s", unlisted)
	}
	if hosts := runScript(t, `"$ROOT/.ci/slow" | grep ^hosts:`); !strings.Contains(hosts, " TestHostCommands ") {
		t.Errorf("the list has %q", hosts)
	}
}

func TestReleaseCheckContinues(t *testing.T) {
	got := runScript(t, `
		commit() { git add .; git -c user.name=test -c user.email=test@example.com commit --quiet --allow-empty --message=change; }
		part() { "$ROOT/.ci/once" "$1" sh -c "printf '$2 ' >&2; exit $3" > /dev/null || printf 'failed '; }
		git init --quiet --initial-branch=main; commit
		part a first 0; part b second 1
		part a repeated 0; part b continued 0
		touch file; part a changed 0; part c uncommitted 0
		rm file; part c clean 0
		commit; part a committed 0`)
	if want := "first second failed continued changed uncommitted clean committed "; got != want {
		t.Errorf("the parts have printed %q, want %q", got, want)
	}
}

// Without CI, hosttest.Need would skip the tests that lack a program, and their part would count as passed.
func TestReleaseCheckRunsAsCI(t *testing.T) {
	got := runScript(t, `git init --quiet --initial-branch=main; touch file; env -u CI "$ROOT/.ci/once" part sh -c 'echo "CI=$CI"'`)
	if !strings.HasPrefix(got, "CI=true\n") {
		t.Errorf("the part has printed %q", got)
	}
}

func TestReportOfTests(t *testing.T) {
	got := runScript(t, `awk -v skipped=skipped -f "$ROOT/.ci/report.awk" <<'END'; cat skipped
=== RUN   TestPasses
    a_test.go:1: hidden
=== RUN   TestPasses/part
    a_test.go:2: needs root
=== RUN   TestFails
    a_test.go:3: wrong
--- PASS: TestPasses (0.00s)
    --- SKIP: TestPasses/part (0.00s)
--- FAIL: TestFails (0.00s)
=== RUN   TestHangs
panic: test timed out
FAIL	example	1s
END`)
	const want = `--- FAIL: TestFails (0.00s)
    a_test.go:3: wrong
--- UNFINISHED: TestHangs
panic: test timed out
FAIL	example	1s
example TestPasses/part needs root
`
	if got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
