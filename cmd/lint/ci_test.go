package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// runScript runs Bash in an empty directory. $ROOT is the repository.
func runScript(t *testing.T, script string) string {
	t.Helper()
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	os.ReadDir(filepath.Join(root, ".ci")) // After a change of a script, go test then doesn't use a cached result.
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

// newRepository starts a script in a repository with the packages a and b.
const newRepository = `
	commit() { git add .; git -c user.name=test -c user.email=test@example.com commit --quiet --message=change; }
	git init --quiet --initial-branch=main
	mkdir a b docs; echo 'module example.com/m' > go.mod; echo 'package a' > a/a.go; echo 'package b' > b/b.go; commit
`

func TestReleaseCheckContinues(t *testing.T) {
	hosttest.Long(t)
	got := runScript(t, newRepository+`
		# part PACKAGE LABEL [COMMAND]
		part() { LABEL=$2 RUN=${3:-true} "$ROOT/.ci/once" "$1" sh -c 'printf "$LABEL " >&2; eval "$RUN"' "./$1" ${FLAG:-} > /dev/null ||
			printf 'failed '; }
		part a first; part b second false
		part a repeated; part b continued
		touch docs/page.md; echo >> b/b.go; commit; part a unaffected; part b affected
		FLAG=-v part a flag
		echo >> a/a.go; part a uncommitted; commit; part a committed 'echo >> a/a.go'; git checkout --quiet .; part a undisturbed
		part a repeated`)
	if want := "first second failed continued affected flag uncommitted committed undisturbed "; got != want {
		t.Errorf("the parts have printed %q, want %q", got, want)
	}
}

// Without CI, hosttest.Need would skip the tests that lack a program, and their part would count as passed.
func TestReleaseCheckRunsAsCI(t *testing.T) {
	hosttest.Long(t)
	got := runScript(t, newRepository+`env -u CI "$ROOT/.ci/once" part sh -c 'echo "CI=$CI"'`)
	if !strings.HasPrefix(got, "CI=true\n") {
		t.Errorf("the part has printed %q", got)
	}
}

// copiedScripts starts a script with a copy of .ci. Its once only runs the command, and go notes its arguments in the file calls.
// A command fails if it matches $FAILING, and then reports its first seed.
const copiedScripts = `
	git init --quiet --initial-branch=main; cp -r "$ROOT/.ci" .; : > .ci/failed-seeds.txt; mkdir bin; PATH=$PWD/bin:$PATH
	for area in history kernel snapshots webui hosts databases other; do
		printf 'func Test%s(t) {\n\thosttest.%s(t, "%s")\n' $area Slow $area
	done > a_test.go
	printf '#!/bin/sh\nshift; exec "$@"' > .ci/once
	cat > bin/go <<-'END'
		#!/bin/bash
		echo "$*" >> calls
		[[ $* =~ ${FAILING:-nothing} ]] || exit 0
		[[ $* =~ seed.([0-9]+) ]] && echo "seed ${BASH_REMATCH[1]} fails"
		exit 1
	END
	printf '#!/bin/sh\nexec "$@"' > bin/nice # It would starve on a busy machine.
	chmod +x bin/*; export TASK=go
`

func TestReleaseCheckRunsEachPartDespiteFailures(t *testing.T) {
	hosttest.Long(t)
	got := runScript(t, copiedScripts+`
		.ci/release | tail -n 1; sort calls > passing
		for failing in Testkernel Testother --quorum; do
			rm calls; FAILING=$failing .ci/release > output || grep -c FAILED output
			sort calls | cmp - passing
		done
		uniq -d passing; grep -cE 'Test(kernel|snapshots|webui|hosts|databases|other)|^race|Largest|Kit' passing
		test $(grep -cE 'seed.1( |$)' passing) = $(.ci/seeds kinds | wc -l)`)
	if want := "release-check: passed after 0 minutes\n2\n2\n2\n9\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestFailedSeedJoinsReleaseCheck(t *testing.T) {
	got := runScript(t, copiedScripts+`
		FAILING='--quorum|TestPromises' .ci/seeds explore quorum sets batch > /dev/null || cut -d' ' -f1 .ci/failed-seeds.txt
		read -r _ seed < .ci/failed-seeds.txt
		FAILING="seed=$seed --seeds=1$" .ci/seeds gate quorum > /dev/null || echo replayed
		echo 'misspelled 7' >> .ci/failed-seeds.txt; .ci/seeds gate sets 2> /dev/null || echo refused`)
	if want := "quorum\nbatch\nreplayed\nrefused\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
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
--- PASS: TestLasts (61.50s)
--- FAIL: TestFails (0.00s)
=== RUN   TestHangs
panic: test timed out
FAIL	example	1s
END`)
	const want = `--- PASS: TestLasts (61.50s)
--- FAIL: TestFails (0.00s)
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
