package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func benchmarkLine(args ...string) []string {
	return append([]string{"benchmark", "offers", "--agents=3"}, args...)
}

// `troupe benchmark offers` measures the built-in framework, and a program that finds the master by MESOS_MASTER.
func TestBenchmarkOffers(t *testing.T) {
	t.Parallel()
	measure := func(args ...string) (measured struct {
		Offers, Launches int
		EndedEarly       bool                  `json:"ended_early"`
		Response         struct{ Max float64 } `json:"response_ms"`
	}) {
		t.Helper()
		got := troupe(t, nil, benchmarkLine(append([]string{"-o", "json"}, args...)...)...)
		if err := json.Unmarshal([]byte(got.stdout), &measured); err != nil || got.status != 0 {
			t.Fatal(err, got)
		}
		return measured
	}
	if got := measure("--duration=200ms"); got.Launches != 0 || got.EndedEarly {
		t.Errorf("the built-in framework: %+v", got)
	}
	got := measure("--duration=1hrs", "--", binary, "execute", "--name=one", "--command=a-program-of-the-author")
	if got.Offers == 0 || got.Launches != 1 || !got.EndedEarly || got.Response.Max == 0 {
		t.Errorf("troupe execute: %+v", got)
	}
}

func TestBenchmarkErrors(t *testing.T) {
	t.Parallel()
	for want, args := range map[string][]string{
		"flag --agents: expected 1 to":                 {"--agents=0"},
		"flag --duration: expected a positive":         {"--duration=0s"},
		"put -- before the program":                    {"./mine"},
		"can't run ./missing: ":                        {"--", "./missing"},
		"exited with status 0 before it subscribed":    {"--", "true"},
		"failed before it subscribed: exit status 1":   {"--", "false"},
		"didn't subscribe within 10ms":                 {"--subscribe_timeout=10ms", "--", "sleep", "1000"},
		"failed during the measurement: exit status 7": {"--duration=1hrs", "--", "sh", "-c", `"$0" execute --name=one --command=true; exit 7`, binary},
	} {
		if got := troupe(t, nil, benchmarkLine(args...)...); got.status == 0 || got.stdout != "" || !strings.Contains(got.stderr, want) {
			t.Errorf("%q: want the error %q:\n%s", args, want, got)
		}
	}
}

// Ctrl-C also ends the children of the program.
func TestBenchmarkInterrupted(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "pid")
	command := exec.CommandContext(t.Context(), binary, benchmarkLine("--subscribe_timeout=1hrs", "--", "sh", "-c", `(trap "" TERM; exec sleep 1000) & echo $! > "$0"; wait`, file)...)
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	var child int
	eventually(t, "the program's child", func() error {
		text, _ := os.ReadFile(file)
		_, err := fmt.Sscanln(string(text), &child)
		return err
	})
	command.Process.Signal(os.Interrupt)
	if err := command.Wait(); err == nil {
		t.Error("an interrupted benchmark has succeeded")
	}
	eventually(t, "the end of the child", func() error {
		if line, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", child)); len(line) > 0 {
			return fmt.Errorf("%q is running", line)
		}
		return nil
	})
}
