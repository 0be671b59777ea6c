package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// The tool reports exactly the marked lines of a user's module, and nothing in Troupe's examples.
func TestInUsersModule(t *testing.T) {
	hosttest.Long(t)
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	read := func(path string) string {
		content, err := os.ReadFile(path)
		check(err)
		return string(content)
	}
	root, err := filepath.Abs("../../..")
	check(err)
	const troupe = "github.com/troupe-project/troupe"
	dir := t.TempDir()
	module := strings.Replace(read(root+"/go.mod"), troupe, "example.com/shop", 1) +
		fmt.Sprintf("require %[1]s v0.0.0\nreplace %[1]s => %[2]q\ntool %[1]s/cmd/lint/determinism\n", troupe, root)
	check(os.CopyFS(dir, os.DirFS("testdata/shop")))
	check(os.WriteFile(dir+"/go.mod", []byte(module), 0o600))
	check(os.WriteFile(dir+"/go.sum", []byte(read(root+"/go.sum")), 0o600))
	vet := func(script string) (string, error) {
		command := exec.Command("sh", "-c", `tool=$(go tool -n determinism) && `+script)
		command.Dir = dir
		output, err := command.CombinedOutput()
		return string(output), err
	}

	output, err := vet(`go vet -vettool="$tool" ./...`)
	marked := 0
	for i, line := range strings.Split(read("testdata/shop/main.go"), "\n") {
		if _, want, ok := strings.Cut(line, "// reported: "); ok {
			marked++
			if !regexp.MustCompile(fmt.Sprintf(`main.go:%d:.*%s`, i+1, regexp.QuoteMeta(want))).MatchString(output) {
				t.Errorf("line %d: %q is missing", i+1, want)
			}
		}
	}
	if err == nil || t.Failed() || len(regexp.MustCompile(`\.go:\d+:\d+: `).FindAllString(output, -1)) != marked {
		t.Errorf("want %d reports, got %v:\n%s", marked, err, output)
	}
	if output, err := vet(`cd "` + root + `" && go vet -vettool="$tool" ./cmd/examples/mapreduce ./cmd/examples/greeter`); err != nil {
		t.Errorf("examples: %v\n%s", err, output)
	}
}
