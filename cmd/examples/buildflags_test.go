package main

import (
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// The README, the Taskfile and CI must use the same build settings. Otherwise users who follow the README compile
// everything twice, because Go caches packages by their settings. The test compares the IDs of cached packages. The
// race detector always needs separate ones. CI adds -trimpath to GOFLAGS, which applies to all its commands alike.
func TestBuildSettingsAreEqual(t *testing.T) {
	readme, tasks := exports(read(t, "README.md")), taskEnvironment(t)
	commands := slices.Concat(goCommands(t, "README.md", readme), goCommands(t, "Taskfile.yml", tasks),
		goCommands(t, ".ci/run", exports(read(t, ".ci/run"))), goCommands(t, ".ci/fuzz", tasks))
	first := commands[0]
	if len(commands) < 15 || !strings.HasPrefix(first.line, "go run -v ") {
		t.Fatalf("the first of the README's %d commands is %q: it must run something and show its progress", len(commands), first.line)
	}
	want, kept := first.buildID(t), map[string]string{} // by settings
	for _, c := range commands {
		settings := strings.Join(slices.Concat(c.environment, c.flags), " ")
		if kept[settings] == "" {
			kept[settings] = c.buildID(t)
		}
		if kept[settings] != want {
			t.Errorf("%s: %q recompiles everything after the README's %q: its settings are %q", c.file, c.line, first.line, settings)
		}
	}
}

type goCommand struct {
	file, line         string
	environment, flags []string
}

var (
	goLine = regexp.MustCompile(`(?m)^.*?((?:[A-Z_]+=\S+ )*)(go (?:build|run|test|vet) .*)$`)
	// compiling matches the flags that affect compiled packages.
	compiling = regexp.MustCompile(`^--?(trimpath|race|msan|asan|cover|tags|gcflags|asmflags|buildmode|installsuffix|compiler|mod|pgo|ldflags)(=|$)`)
)

// goCommands returns all commands that compile something.
func goCommands(t *testing.T, file string, environment []string) []goCommand {
	var commands []goCommand
	for _, found := range goLine.FindAllStringSubmatch(read(t, file), -1) {
		c := goCommand{file: file, line: found[2], environment: slices.Concat(environment, strings.Fields(found[1]))}
		for word := range strings.FieldsSeq(c.line) {
			if compiling.MatchString(word) {
				c.flags = append(c.flags, word)
			}
		}
		if !slices.Contains(c.flags, "-race") {
			commands = append(commands, c)
		}
	}
	return commands
}

// buildID returns the ID of a package that depends on the settings, including cgo.
func (c goCommand) buildID(t *testing.T) string {
	cache, err := exec.Command("go", "env", "GOCACHE").Output()
	if err != nil {
		t.Fatal(err)
	}
	list := exec.Command("go", slices.Concat([]string{"list"}, c.flags, []string{"-export", "-f", "{{.BuildID}}", "net"})...)
	// Ignore the settings of this machine, which could hide the effect of the command's flags.
	list.Env = slices.Concat([]string{"HOME=" + os.Getenv("HOME"), "PATH=" + os.Getenv("PATH"), "GOENV=off", "GOCACHE=" + strings.TrimSpace(string(cache))},
		c.environment)
	output, err := list.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %q: %v: %s", c.file, c.line, err, output)
	}
	return string(output)
}

// exports returns the variables that a page or a script tells users to set.
func exports(text string) []string {
	var variables []string
	for _, line := range regexp.MustCompile(`(?m)^\s*export ([^#\n]*)`).FindAllStringSubmatch(text, -1) {
		variables = append(variables, strings.Fields(line[1])...)
	}
	return variables
}

func taskEnvironment(t *testing.T) []string {
	var taskfile struct{ Env map[string]string }
	if err := yaml.Unmarshal([]byte(read(t, "Taskfile.yml")), &taskfile); err != nil {
		t.Fatal(err)
	}
	var variables []string
	for name, value := range taskfile.Env {
		variables = append(variables, name+"="+value)
	}
	slices.Sort(variables)
	return variables
}
