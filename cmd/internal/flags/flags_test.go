package flags

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"
)

// example is a command with one flag of each type.
type example struct {
	*Set
	workDir *string
	timeout *time.Duration
	strict  *bool
	limit   *float64
}

func newExample() example {
	set := On(pflag.NewFlagSet("example", pflag.ContinueOnError))
	limit := 1.0
	set.PercentageVar(&limit, "recovery_agent_removal_limit", "how many")
	e := example{
		Set:     set,
		workDir: set.Text("work_dir", "", "where"),
		timeout: set.Duration("agent_reregister_timeout", 10*time.Minute, "how long"),
		strict:  set.Bool("strict", true, "how"),
		limit:   &limit,
	}
	set.Alias("slave_reregister_timeout", "agent_reregister_timeout")
	return e
}

func TestSpellings(t *testing.T) {
	e := newExample()
	if err := e.Parse([]string{"--work-dir=/a", "--slave_reregister_timeout", "15mins", "--no-strict", "--recovery-agent-removal-limit=80%"}); err != nil {
		t.Fatal(err)
	}
	if *e.workDir != "/a" || *e.timeout != 15*time.Minute || *e.strict || *e.limit != 0.8 {
		t.Errorf("got %q %v %v %v", *e.workDir, *e.timeout, *e.strict, *e.limit)
	}
	want := map[string]string{
		"work_dir": "/a", "agent_reregister_timeout": "15mins", "strict": "false", "recovery_agent_removal_limit": "80%",
	}
	for name, value := range e.Values() {
		if want[name] != value {
			t.Errorf("Values has %s=%s, want %q", name, value, want[name])
		}
	}
	if len(e.Values()) != len(want) {
		t.Errorf("Values: %v, want %v", e.Values(), want)
	}
}

// The command line takes precedence over the environment, and the environment over the default.
func TestEnvironment(t *testing.T) {
	e := newExample()
	if err := e.Parse([]string{"--work_dir=/line", "--no-strict"}); err != nil {
		t.Fatal(err)
	}
	unknown, err := e.ReadEnvironment([]string{"MESOS_WORK_DIR=/env", "MESOS_STRICT=true", "MESOS_AGENT_REREGISTER_TIMEOUT=20mins",
		"MESOS_SANDBOX=/x", "HOME=/root"})
	if err != nil {
		t.Fatal(err)
	}
	if *e.workDir != "/line" || *e.strict || *e.timeout != 20*time.Minute {
		t.Errorf("got %q %v %v", *e.workDir, *e.strict, *e.timeout)
	}
	if strings.Join(unknown, " ") != "MESOS_SANDBOX" {
		t.Errorf("unknown: %v", unknown)
	}
	if _, err := newExample().ReadEnvironment([]string{"MESOS_AGENT_REREGISTER_TIMEOUT=soon"}); err == nil ||
		!strings.Contains(err.Error(), "MESOS_AGENT_REREGISTER_TIMEOUT") {
		t.Errorf("a wrong value in the environment: %v", err)
	}
}

func TestTextFromFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "dir")
	if err := os.WriteFile(path, []byte("/from/file\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	e := newExample()
	if err := e.Parse([]string{"--work_dir=file://" + path}); err != nil || *e.workDir != "/from/file" {
		t.Errorf("got %q, %v", *e.workDir, err)
	}
	if err := e.Parse([]string{"--work_dir=file://" + path + "-nope"}); err == nil || !strings.Contains(err.Error(), "no such file") {
		t.Errorf("a missing file: %v", err)
	}
}

// For a JSON value, the path of a file is sufficient. For strings, it would be ambiguous.
func TestJSONFromFile(t *testing.T) {
	t.Chdir(t.TempDir())
	path, err := filepath.Abs("domain")
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte("{\"region\": \"eu\"}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, argument := range []string{path, "./domain", "file://" + path, `{"region": "eu"}`} {
		set := On(pflag.NewFlagSet("example", pflag.ContinueOnError))
		domain := new("")
		set.JSONFunc("domain", "", func(text string) error {
			*domain = text
			return nil
		})
		if err := set.Parse([]string{"--domain=" + argument}); err != nil || *domain != `{"region": "eu"}` {
			t.Errorf("--domain=%s: %q, %v", argument, *domain, err)
		}
	}
}

func TestRefusals(t *testing.T) {
	for argument, want := range map[string]string{
		"--nope":                                 "unknown flag: --nope",
		"--agent_reregister_timeout=10":          "expected a number and its unit",
		"--recovery_agent_removal_limit=80":      "expected a number and %",
		"--strict=perhaps":                       "invalid",
		"--agent_reregister_timeout=10fortnight": "such as 30s, 5m, 1h30m or 7d",
		"--agent_reregister_timeout=-10secs":     "must not be negative",
	} {
		if err := newExample().Parse([]string{argument}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", argument, err, want)
		}
	}
	e := newExample()
	if err := e.Required("work_dir"); err == nil || err.Error() != "flag --work_dir is required" {
		t.Errorf("got %v", err)
	}
	if err := e.OneOf("work_dir", "a", "b"); err == nil || !strings.Contains(err.Error(), "expected one of a, b") {
		t.Errorf("got %v", err)
	}
}

// Choices are case-insensitive, and the value is normalized.
func TestChoices(t *testing.T) {
	for given, want := range map[string]string{"posix": "posix", "Linux": "linux", "LINUX": "linux"} {
		e := newExample()
		*e.workDir = given
		if err := e.OneOf("work_dir", "posix", "linux"); err != nil || *e.workDir != want {
			t.Errorf("one of them, %s: %q, %v", given, *e.workDir, err)
		}
	}
	e := newExample()
	*e.workDir = "Docker, mesos"
	if err := e.AllOf("work_dir", "mesos", "docker"); err != nil || *e.workDir != "docker,mesos" {
		t.Errorf("a list: %q, %v", *e.workDir, err)
	}
	*e.workDir = "dokcer,fun"
	err := e.AllOf("work_dir", "mesos", "docker")
	if err == nil || !strings.Contains(err.Error(), `"dokcer": expected one of mesos, docker`) || !strings.Contains(err.Error(), `"fun": expected one of mesos, docker`) {
		t.Errorf("got %v", err)
	}
}
