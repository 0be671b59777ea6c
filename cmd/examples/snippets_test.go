package main

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// The Go code in the documentation must match files that are compiled and tested.
func TestGoInDocs(t *testing.T) {
	for page, files := range map[string][]string{
		"README.md":                     {"cmd/examples/greeter/main.go", "cmd/examples/greeter/main_test.go", "cmd/examples/carts/actors.go"},
		"docs/frameworks/frameworks.md": {"cmd/examples/greeter/main.go", "cmd/examples/mapreduce/scheduler.go"},
		"docs/frameworks/executors.md":  {"cmd/examples/job.go"},
		"docs/frameworks/nodes.md":      {"cmd/examples/parameters/server.go"},
		"docs/frameworks/simulation.md": {"actors/simulation/cluster/example_test.go"},
		"docs/frameworks/named-actors.md": {
			"cmd/examples/carts/actors.go", "cmd/examples/carts/main.go", "cmd/examples/carts/web.go", "cmd/examples/carts/main.go",
			"cmd/examples/carts/main_test.go",
		},
		"docs/frameworks/programs.md": {
			"cmd/examples/mapreduce/main.go", "cmd/examples/mapreduce/scheduler.go", "cmd/examples/mapreduce/mapper.go", "cmd/examples/mapreduce/simulation_test.go",
			"actors/sdk/protoactor/example_test.go", "actors/sdk/protoactor/example_test.go",
		},
	} {
		var compiled string
		for _, file := range files {
			compiled += read(t, file)
		}
		blocks := regexp.MustCompile("(?s)```go\n(.*?)```").FindAllStringSubmatch(read(t, page), -1)
		if len(blocks) != len(files) {
			t.Errorf("%s has %d blocks of Go, want %d", page, len(blocks), len(files))
		}
		for _, block := range blocks {
			for part := range strings.SplitSeq(block[1], "\n\n") {
				if !strings.Contains(flush(compiled), flush(part)) {
					t.Errorf("%s has code that none of %v contain:\n%s", page, files, part)
				}
			}
		}
	}
}

// docs/frameworks/executors.md lists all environment variables that the agent sets for executors.
func TestExecutorEnvironmentIsDocumented(t *testing.T) {
	page := read(t, "docs/frameworks/executors.md")
	set := regexp.MustCompile(`set\("([A-Z_]+)"`).FindAllStringSubmatch(read(t, "actors/agent/launch.go"), -1)
	if len(set) < 10 {
		t.Errorf("found only %d variables: is the pattern outdated?", len(set))
	}
	for _, variable := range set {
		if !strings.Contains(page, "`"+variable[1]+"`") {
			t.Errorf("docs/frameworks/executors.md does not document %s", variable[1])
		}
	}
}

// docs/frameworks/frameworks.md contains the number of lines of the queue example.
func TestQueueLength(t *testing.T) {
	lines := 0
	for _, file := range []string{"actors/framework/examples/queue/queue.go", "actors/framework/examples/queue/job.go", "cmd/examples/job.go"} {
		for line := range strings.Lines(read(t, file)) {
			if line = strings.TrimSpace(line); line != "" && !strings.HasPrefix(line, "//") {
				lines++
			}
		}
	}
	if lines >= 300 {
		t.Errorf("the queue has %d lines of code, the docs say less than 300", lines)
	}
}

// flush removes the common indentation, since the documentation shows function bodies.
func flush(code string) string {
	var lines []string
	for line := range strings.Lines(code) {
		lines = append(lines, strings.TrimSpace(line))
	}
	return strings.Join(lines, "\n")
}

func read(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile("../../" + path)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}
