package processtest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// builder tests a program that it doesn't import. If testdata/planted.go exists, it replaces the source during the test.
const builder = `package e2e

import (
	"context"
	"os"
	"os/exec"
	"testing"

	"%s"
)

var program string

func TestMain(m *testing.M) {
	var err error
	if program, err = processtest.Build(context.Background(), os.Getenv("OUTSIDE"), "program"); err != nil {
		panic(err)
	}
	os.Exit(processtest.Run(m))
}

func TestProgram(t *testing.T) {
	if err := exec.Command(program).Run(); err != nil {
		t.Fatal(err)
	}
	exec.Command("sh", "-c", "mv testdata/planted.go ../program/main.go && touch ../program/main.go").Run()
}
`

func TestChangedProgramIsTestedAgain(t *testing.T) {
	hosttest.Long(t)
	const working, broken = "package main\n\nfunc main() {}\n", "package main\n\nfunc main() { panic(1) }\n"
	own, err := exec.Command("go", "list", "-f", "{{.ImportPath}}\n{{.Module.Path}}\n{{.Module.Dir}}").Output()
	if err != nil {
		t.Fatal(err)
	}
	names, module := strings.Split(string(own), "\n"), t.TempDir()
	write := func(name, text string) {
		path := filepath.Join(module, name)
		os.MkdirAll(filepath.Dir(path), 0o755)
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	expect := func(when, want string) {
		t.Helper()
		test := exec.Command("go", "test", "-vet=off", "./e2e")
		test.Dir = module
		if output, _ := test.CombinedOutput(); !strings.Contains(string(output), want) {
			t.Fatalf("%s, the output lacks %q:\n%s", when, want, output)
		}
	}
	for _, name := range []string{"go.mod", "go.sum"} {
		text, err := os.ReadFile(filepath.Join(names[2], name))
		if err != nil {
			t.Fatal(err)
		}
		// The module is below this one, so that it may import internal packages.
		header := fmt.Sprintf("module %s/example\nrequire %[1]s v0.0.0\nreplace %[1]s => %q", names[1], names[2])
		write(name, strings.Replace(string(text), "module "+names[1], header, 1))
	}
	write("e2e/e2e_test.go", fmt.Sprintf(builder, names[0]))
	write("e2e/testdata/empty", "")
	t.Setenv("OUTSIDE", t.TempDir())

	write("program/main.go", working)
	expect("at first", "ok ")
	expect("without a change", "(cached)")
	write("program/main.go", broken)
	expect("after a change", "FAIL: TestProgram")

	write("program/main.go", working)
	write("e2e/testdata/planted.go", broken)
	expect("with a change during the test", "ok ")
	expect("after that change", "FAIL: TestProgram")
}
