// Package promise compares what Troupe offers to programs with what the released commits offered. A test describes each
// fact of one kind in a line, and fails if a released line is missing:
//
//	promise.Check(t, "flags", []string{"troupe agent --port has the default 5051"})
//
// The released lines are in released/KIND.txt. `task promise` adds the current ones when a release is made. The file
// exceptions.txt lists the deliberate incompatible changes, each with its step in docs/reference/changes.md. The command in
// apidiff does the same for the Go API.
package promise

import (
	_ "embed"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

var record = flag.Bool("promise", false, "add the current behavior to the files of released behavior")

//go:embed exceptions.txt
var exceptionsFile string

// Check fails the test if current lacks a released line of this kind.
func Check(t testing.TB, kind string, current []string) {
	t.Helper()
	path, err := Path(kind + ".txt")
	if err != nil {
		t.Fatal(err)
	}
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	released := lines(string(content))
	if *record {
		all := slices.Compact(slices.Sorted(slices.Values(slices.Concat(released, current))))
		if err := os.WriteFile(path, []byte(strings.Join(all, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	missing := slices.DeleteFunc(released, func(line string) bool { return slices.Contains(current, line) })
	if err := Verify(kind, missing); err != nil {
		t.Error(err)
	}
}

// Verify returns an error unless the broken promises of a kind are exactly those in exceptions.txt.
func Verify(kind string, broken []string) error {
	return verify(kind, broken, parseExceptions(exceptionsFile))
}

func verify(kind string, broken []string, exceptions []exception) error {
	var allowed []string
	var problems []error
	for _, e := range exceptions {
		if e.kind != kind {
			continue
		}
		allowed = append(allowed, e.line)
		if !slices.Contains(broken, e.line) {
			problems = append(problems, fmt.Errorf("unnecessary exception: %s: %s", kind, e.line))
		}
	}
	for _, line := range broken {
		if !slices.Contains(allowed, line) {
			problems = append(problems, fmt.Errorf("broken promise: %s: %s", kind, line))
		}
	}
	if len(problems) == 0 {
		return nil
	}
	return fmt.Errorf("%w\nrestore the released behavior, or update cmd/internal/promise/exceptions.txt and docs/reference/changes.md", errors.Join(problems...))
}

// exception is a released line that no longer holds. step is a phrase of the step in docs/reference/changes.md that describes it.
type exception struct{ kind, line, step string }

func parseExceptions(file string) (exceptions []exception) {
	step := ""
	for _, line := range lines(file) {
		if kind, text, _ := strings.Cut(line, ": "); kind == "step" {
			step = text
		} else {
			exceptions = append(exceptions, exception{kind, text, step})
		}
	}
	return exceptions
}

// lines returns the lines of a file without comments and empty lines.
func lines(file string) []string {
	return slices.DeleteFunc(strings.Split(file, "\n"), func(line string) bool { return line == "" || line[0] == '#' })
}

// Path returns the path of a file in released/. The working directory must be in the repository.
func Path(name string) (string, error) {
	directory, err := os.Getwd()
	if err != nil {
		return "", err
	}
	for ; directory != filepath.Dir(directory); directory = filepath.Dir(directory) {
		released := filepath.Join(directory, "cmd/internal/promise/released")
		if _, err := os.Stat(released); err == nil {
			return filepath.Join(released, name), nil
		}
	}
	return "", errors.New("the working directory is not in Troupe's repository")
}
