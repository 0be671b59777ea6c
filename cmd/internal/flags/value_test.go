package flags

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// given sets a flag of this type, and returns its resulting value.
func given(sort, value string) (string, error) {
	set := On(pflag.NewFlagSet("example", pflag.ContinueOnError))
	switch sort {
	case "whole":
		set.Uint16("x", 1, "")
	case "number":
		set.Float64("x", 1, "")
	case "switch":
		set.Bool("x", false, "")
	case "time":
		set.Duration("x", 1, "")
	case "seconds":
		set.Seconds("x", 1, "")
	case "megabytes":
		set.Megabytes("x", 1, "")
	case "path":
		set.Path("x", "", "")
	case "json":
		set.JSONFunc("x", "", func(string) error { return nil })
	default:
		set.Text("x", "", "")
	}
	err := set.Parse([]string{"--x=" + value})
	return set.Lookup("x").Value.String(), err
}

func TestValues(t *testing.T) {
	dir := t.TempDir()
	file := func(name, content string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	t.Chdir(dir)
	file("task.json", "\ufeff{\r\n}\r\n")
	for _, c := range []struct{ sort, value, want string }{
		{"whole", "05050", "5050"},
		{"whole", " 8080\r", "8080"},
		{"whole", "file://" + file("port", "\ufeff8080\r\n"), "8080"},
		{"number", "0.5", "0.5"},
		{"switch", "", "true"},
		{"switch", "Yes", "true"},
		{"switch", "0", "false"},
		{"time", "5 mins", "5mins"},
		{"time", "5m", "5mins"},
		{"time", "1h30m", "90mins"},
		{"time", "7d", "1weeks"},
		{"time", "0", "0ns"},
		{"seconds", "90", "90"},
		{"seconds", "2m", "120"},
		{"megabytes", "1.5GB", "1536"},
		{"megabytes", "0.1", "0.1"},
		{"path", "file:///etc/x", "/etc/x"},
		{"text", "\ufeff a b \r\n", "a b"},
		{"text", "file://" + file("empty", "\r\n"), ""},
		{"json", "task.json", "{\n}"},
		{"json", "{}", "{}"},
		{"json", `{"a":[1,{"b":null}]}`, `{"a":[1,{"b":null}]}`},
		{"json", `[{"a":1}]`, `[{"a":1}]`},
	} {
		if got, err := given(c.sort, c.value); err != nil || got != c.want {
			t.Errorf("%s %q: %q, %v, want %q", c.sort, c.value, got, err, c.want)
		}
	}
	for _, c := range []struct{ sort, value, want string }{
		{"whole", "0x10", "expected only digits"},
		{"whole", "1_0", "expected only digits"},
		{"whole", "65536", "expected 0 to 65535"},
		{"number", "1_0", "invalid number"},
		{"time", "-5m", "must not be negative"},
		{"time", "5M", "invalid duration"},
		{"megabytes", "-1", "invalid size"},
		{"megabytes", "NaN", "invalid size"},
		{"megabytes", "Inf", "invalid size"},
		{"switch", "perhaps", "expected true or false"},
		{"text", "caf\xe9", "Windows-1252"},
		{"json", "file://" + filepath.Join(dir, "empty"), "file is empty"},
		{"json", "./empty", "file is empty"},
		{"json", "./nowhere", "no such file"},
		{"json", "nowhere.json", "path of an existing file"},
		{"json", "{\n\"a\":b}", "line 2: invalid JSON"},
		{"json", "file://" + file("fenced", "```json\n{}\n```\n"), "line 1: invalid JSON"},
	} {
		if _, err := given(c.sort, c.value); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s %q: %v, want %q", c.sort, c.value, err, c.want)
		}
	}
	_, err := given("time", "file://"+file("secret", "s3cr3t"))
	if err == nil || strings.Contains(err.Error(), "s3cr3t") {
		t.Errorf("a secret instead of a time: %v", err)
	}
}

func TestVariablesFlag(t *testing.T) {
	file := filepath.Join(t.TempDir(), "a=b.json")
	if err := os.WriteFile(file, []byte(`{"FILE": "1"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	set := On(pflag.NewFlagSet("example", pflag.ContinueOnError))
	set.Gather(nil)
	got := set.Variables("env", "")
	set.Parse([]string{"--env=A=1", `--env={"A": "x=2"}`, "--env", "B= {a=b} ", "--env=EMPTY=", "--env=" + file})
	want := map[string]string{"A": "x=2", "B": " {a=b} ", "EMPTY": "", "FILE": "1"}
	if err := set.Refused(); err != nil || !maps.Equal(got, want) {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
	set.Parse([]string{"--env=s3cr3t", "--env==s3cr3t"})
	if err := set.Refused(); err == nil || strings.Count(err.Error(), "expected NAME=VALUE") != 2 || strings.Contains(err.Error(), "s3cr3t") {
		t.Errorf("invalid variables: %v", err)
	}
}

// JSON errors contain the position and don't quote the text.
func TestMessage(t *testing.T) {
	task := `{"name":"s3cr3t","task_id":{"value":"t"},"command":{"environment":{"variables":[{"value":"s3cr3t"}]}}}`
	for text, want := range map[string]string{
		task:                         "missing members: command.environment.variables[0].name",
		`{"name":"s3cr3t"}`:          "missing members: task_id",
		"{\n\"name\":s3cr3t}":        "line 2: invalid JSON",
		`{"name":["s3cr3t"]}`:        "name",
		`["s3cr3t"]`:                 "Expecting a JSON object",
		`{"resources":[{"type":7}]}`: "resources",
	} {
		err := Message(text, &mesos.TaskInfo{}, "agent_id")
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "s3cr3t") {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
	if err := Message(`{"name":"a","task_id":{"value":"t"}}`, &mesos.TaskInfo{}, "agent_id"); err != nil {
		t.Error(err)
	}
	for text, want := range map[string]string{`{"A":1}`: "a JSON object with string values", "A=s3cr3t": "a JSON object with string values"} {
		if _, err := Variables(text); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "s3cr3t") {
			t.Errorf("%s: %v", text, err)
		}
	}
}
