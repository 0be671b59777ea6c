package e2e

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// recorded returns a recorded response of a real Mesos cluster.
func recorded(t *testing.T, name string) []byte {
	t.Helper()
	found, err := filepath.Glob("../../*/*/testdata/golden/" + name + ".body")
	if err != nil || len(found) == 0 {
		t.Fatalf("no answer %s was recorded: %v", name, err)
	}
	return readFile(t, found[0])
}

// meant contains members that are expected in only one of the two, by the end of their paths, with the reason.
var meant = map[string]string{
	".offers":                          "the recorded frameworks held no offers, as others do from moment to moment",
	".offered":                         "the same",
	".offered_resources":               "the same",
	".offered_resources_full":          "the same",
	".frameworks[].resources":          "the same: it has what is offered",
	".roles[].resources":               "the same",
	".terminated_tasks":                "the recorded agent had one whose last update nobody had acknowledged",
	".completed_executors[].tasks":     "the recorded agent had ended no framework whose tasks ran",
	".log_dir":                         "the recorded agent had none",
	".executor_info.command.value":     "built-in executors are no processes",
	".executor_info.command.arguments": "the same",
	".agent_info.checkpoint":           "Mesos fills it in from an older message, which has a default",
	".slaves[].info.checkpoint":        "the same",
	".statuses[].labels":               "Mesos has the cause and the exit status of a task only in the message",
	".git_sha":                         "a binary may be built without git",
	".git_branch":                      "the same",
}

// compareOutlines checks that both contain the same members with the same types, regardless of positions in lists.
func compareOutlines(t *testing.T, got, want []byte) {
	t.Helper()
	ours, theirs := outline(t, got), outline(t, want)
	for _, one := range missing(ours, theirs) {
		t.Errorf("Mesos has no %s", one)
	}
	for _, one := range missing(theirs, ours) {
		t.Errorf("there is no %s", one)
	}
}

// missing returns the members of the first one that the second one lacks, without their submembers.
func missing(of, in map[string]string) (list []string) {
	var paths []string
	for path, kind := range of {
		if in[path] != kind {
			paths = append(paths, path)
		}
	}
	slices.Sort(paths)
	above := "-"
	for _, path := range paths {
		if strings.HasPrefix(path, above) {
			continue
		}
		above = path
		list = append(list, path+": "+of[path])
	}
	return list
}

// outline maps paths such as ".frameworks[].id" to types, without expected differences.
func outline(t *testing.T, text []byte) map[string]string {
	t.Helper()
	var value any
	if err := json.Unmarshal(text, &value); err != nil {
		t.Fatalf("%v: %.200s", err, text)
	}
	kinds := map[string]string{}
	var walk func(path string, value any)
	walk = func(path string, value any) {
		for end := range meant {
			if strings.HasSuffix(path, end) {
				return
			}
		}
		kinds[path] = fmt.Sprintf("%T", value)
		switch value := value.(type) {
		case map[string]any:
			if strings.HasSuffix(path, ".flags") {
				return // specific to each daemon
			}
			for name, member := range value {
				walk(path+"."+name, member)
			}
		case []any:
			for _, element := range value {
				walk(path+"[]", element)
			}
		}
	}
	walk("", value)
	return kinds
}
