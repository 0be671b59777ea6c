package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cmd/node"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// The scheduler in docs/frameworks/python.md runs on a cluster exactly as documented, and has 40 lines.
func TestPythonInDocs(t *testing.T) {
	python, err := exec.LookPath("python3")
	if err != nil {
		hosttest.Need(t, "python3")
	}
	block := regexp.MustCompile("(?s)```python\n(.*?)```").FindStringSubmatch(read(t, "docs/frameworks/python.md"))
	if block == nil {
		t.Fatal("docs/frameworks/python.md has no Python code")
	}
	lines := slices.DeleteFunc(strings.Split(block[1], "\n"), func(line string) bool { return strings.TrimSpace(line) == "" })
	if len(lines) > 40 {
		t.Errorf("the scheduler has %d lines", len(lines))
	}
	dir := processtest.TempDir(t)
	scheduler := filepath.Join(dir, "scheduler.py")
	if err := os.WriteFile(scheduler, []byte(block[1]), 0o600); err != nil {
		t.Fatal(err)
	}
	cluster, err := node.StartCluster(t.Context(), node.MasterOptions{}, []node.AgentOptions{node.DefaultAgent(filepath.Join(dir, "agent"))})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Stop)
	output, err := exec.CommandContext(t.Context(), python, scheduler, cluster.Master.Address(), "echo one", "exit 3").CombinedOutput()
	said := strings.Split(strings.TrimSpace(string(output)), "\n")
	slices.Sort(said)
	failed := "exit 3: TASK_FAILED: Command exited with status 3"
	if want := []string{"echo one: TASK_FINISHED: Command exited with status 0", failed, failed, failed}; err != nil || !slices.Equal(said, want) {
		t.Errorf("the scheduler printed %q, %v; want %q", said, err, want)
	}
	refused, err := exec.CommandContext(t.Context(), python, scheduler, cluster.Agents[0].Address(), "echo one").CombinedOutput()
	if err == nil || !strings.HasPrefix(string(refused), "SUBSCRIBE: 4") {
		t.Errorf("without a master, it printed %q, %v", refused, err)
	}
}
