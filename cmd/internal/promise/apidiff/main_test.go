package main

import (
	"go/types"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// api returns the API of a module with the package a, and b among the commands.
func api(t *testing.T, a, b string) []*types.Package {
	t.Helper()
	tree := t.TempDir()
	for name, content := range map[string]string{
		"go.mod": "module github.com/troupe-project/troupe\ngo 1.26\n", "internal/c/c.go": "package c\ntype Moved struct{ N int }\n",
		"a/a.go": "package a\n" + a, commands + "b/b.go": "package b\n" + b,
	} {
		path := filepath.Join(tree, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	loaded, err := load(tree)
	if err != nil {
		t.Fatal(err)
	}
	return loaded
}

func TestIncompatibleChanges(t *testing.T) {
	const user = "import \"" + module + "a\"\nfunc Use(a.Moved) {}\n"
	baseline := filepath.Join(t.TempDir(), "api.gz")
	err := writeBaseline(baseline, api(t, `
		const Limit = 1
		type Key struct{ Name string }
		type Moved struct{ N int }
		type Runner interface{ Run() }
		func First[T any]([]T) T { panic(0) }
		func Open(string) {}
		func Renamed() {}`, user))
	if err != nil {
		t.Fatal(err)
	}
	released, err := readBaseline(baseline)
	if err != nil {
		t.Fatal(err)
	}
	got := incompatible(released, api(t, `import "`+module+`internal/c"
		const Limit = 2
		type Key struct{ Name string; Tags []string }
		type Moved = c.Moved
		type Runner interface{ Run(); Stop() }
		func First[T any]([]T) T { panic(0) }
		func Open(int) {}
		func Added() {}`, user))
	slices.Sort(got)
	want := []string{
		"a.Key: old is comparable, new is not", "a.Limit: value changed from 1 to 2", "a.Open: changed from func(string) to func(int)",
		"a.Renamed: removed", "a.Runner.Stop: added",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestAdditionsToCommands(t *testing.T) {
	released := api(t, "", "type Service struct{}")
	got := additions(released, api(t, "func Allowed() {}", `
		type Service struct{ Name, hidden string }
		func (Service) Check() {}
		func Added() {}`))
	if want := []string{"cmd/troupe/b.Added", "cmd/troupe/b.Service.Check", "cmd/troupe/b.Service.Name"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
