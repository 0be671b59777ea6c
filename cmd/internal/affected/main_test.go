package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

var example = map[string]string{
	"go.mod":                  "module example.com/m\n\ngo 1.27\n",
	"docs/guide/start.md":     "",
	"docs/other.md":           "",
	"low/low.go":              "package low",
	"low/low_test.go":         "package low\nfunc TestLow() {}\nfunc TestLower() {}",
	"low/testdata/script.txt": "",
	"web/web.go":              "package web\nimport _ \"example.com/m/low\"",
	"web/static/page.js":      "",
	"web/web_test.go":         "package web\nfunc TestWeb() {}",
	"alone/alone_test.go":     "package alone\nfunc TestAlone() { read(\"../low/testdata/script.txt\") }",
	"cmd/tool/main.go":        "package main\nimport _ \"example.com/m/web\"",
	"cmd/e2e/main_test.go":    "package e2e\nfunc TestMain() { build(\"cmd/tool\") }",
	"cmd/e2e/start_test.go":   "package e2e\nfunc TestStart() { read(\"../../docs\", \"start\"); get(\"/low\") }",
	"docs/guide/end.md":       "",
	"cmd/e2e/plain_test.go":   "package e2e\nfunc TestPlain() {}",
	"cmd/e2e/guide_test.go":   "package e2e\nfunc TestGuide() { print(guide{}) }\ntype guide struct{}",
	"cmd/e2e/pages_test.go":   "package e2e\nfunc (g guide) String() { read(pages) }\nconst pages = \"../../docs/*/*.md\"",
}

func write(t *testing.T, name, text string) {
	t.Helper()
	os.MkdirAll(filepath.Dir(name), 0o755)
	if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

func shell(t *testing.T, script string) {
	t.Helper()
	if output, err := exec.Command("sh", "-ec", script).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", script, err, output)
	}
}

func enterExample(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	for name, text := range example {
		write(t, name, text+"\n")
	}
	shell(t, "git init; git add .; git -c user.name=test -c user.email=test@example.com commit --message=first")
}

func TestChanges(t *testing.T) {
	enterExample(t)
	for change, want := range map[string]string{
		"true":                                    "",
		"echo >> docs/other.md":                   "",
		"echo >> docs/guide/start.md":             "short ./cmd/e2e",
		"touch docs/guide/new.md":                 "short ./cmd/e2e",
		"echo >> low/low.go":                      "short ./cmd/e2e, lint ./low, short ./low, short ./web",
		"echo >> low/testdata/script.txt":         "short ./alone, short ./low",
		"echo >> web/static/page.js":              "short ./cmd/e2e, lint ./web, short ./web",
		"rm -r low":                               "short ./alone, short ./cmd/e2e, short ./web",
		"sed -i '2s/{}/{ 1 }/' low/low_test.go":   "lint ./low, short ./low, long ./low TestLow",
		"mv web/web_test.go web/moved_test.go":    "lint ./web, short ./web",
		"echo 'func Test(' >> low/broken_test.go": "lint ./low, short ./low",
		"echo >> go.mod":                          "short ./alone, short ./cmd/e2e, short ./low, short ./web",
	} {
		shell(t, "git reset --hard; git clean -fd; "+change)
		lines, err := run([]string{"changes", "HEAD"})
		if got := strings.Join(lines, ", "); err != nil || got != want {
			t.Errorf("%s: got %q (%v), want %q", change, got, err, want)
		}
	}
	if _, err := run([]string{"changes", "unknown"}); err == nil {
		t.Error("an unknown base is accepted")
	}
}

func TestInputs(t *testing.T) {
	enterExample(t)
	const sources = "go.mod low/low.go web/static/page.js web/web.go"
	for command, want := range map[string]string{
		"go run ./cmd/tool":                "cmd/tool/main.go " + sources,
		"go test ./low":                    "go.mod low/low.go low/low_test.go low/testdata/script.txt",
		"go test ./cmd/e2e -run TestPlain": "cmd/e2e/main_test.go cmd/e2e/plain_test.go cmd/tool/main.go " + sources,
		"go test ./cmd/e2e -run TestGuide/part": "cmd/e2e/guide_test.go cmd/e2e/main_test.go cmd/e2e/pages_test.go cmd/tool/main.go " +
			"docs/guide/end.md docs/guide/start.md " + sources,
		"go test ./cmd/e2e -run TestStart": "cmd/e2e/main_test.go cmd/e2e/start_test.go cmd/tool/main.go docs/guide/start.md " + sources,
	} {
		files, err := run(strings.Fields("inputs " + command))
		if got := strings.Join(files, " "); err != nil || got != want {
			t.Errorf("%s: got %q (%v), want %q", command, got, err, want)
		}
	}
	if files, err := run([]string{"inputs", "task", "race"}); err != nil || len(files) != len(example) {
		t.Errorf("a command without packages depends only on %q (%v)", files, err)
	}
}
