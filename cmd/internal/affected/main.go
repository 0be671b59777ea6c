// Command affected relates files to the tests that depend on them. It runs in the root of the repository:
//
//	affected changes BASE      lists what `task check` runs for the differences between a commit and the work tree
//	affected inputs COMMAND…   lists the files that a `go test` or `go run` command depends on, for `task release-check`
//
// A test depends on the packages that it imports, on the files in its folder, and on the files and commands whose paths are in its
// strings, such as "../../docs/*/*.md" or "cmd/troupe".
package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
)

func main() {
	lines, err := run(os.Args[1:])
	if err != nil {
		fmt.Fprintln(os.Stderr, "affected:", err)
		os.Exit(1)
	}
	for _, line := range lines {
		fmt.Println(line)
	}
}

func run(args []string) ([]string, error) {
	m, err := loadModule()
	switch {
	case err != nil:
		return nil, err
	case len(args) == 2 && args[0] == "changes":
		return m.changes(args[1])
	case len(args) > 1 && args[0] == "inputs":
		return m.inputs(args[1:])
	}
	return nil, errors.New("usage: affected changes BASE | affected inputs COMMAND…")
}

func output(program string, args ...string) (string, error) {
	text, err := exec.Command(program, args...).Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return "", fmt.Errorf("%s %s: %s", program, args[0], strings.TrimSpace(string(exit.Stderr)))
	}
	return string(text), err
}

// gitFiles runs a command of Git that lists files.
func gitFiles(command string, args ...string) ([]string, error) {
	text, err := output("git", append([]string{command, "-z"}, args...)...)
	return strings.FieldsFunc(text, func(r rune) bool { return r == 0 }), err
}
