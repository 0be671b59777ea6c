package e2e

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/cmd/internal/tracetest"
)

// Admins see and record the actors of all daemons of a running cluster, and nobody else does.
func TestObserveActors(t *testing.T) {
	t.Parallel()
	c := startTeam(t)
	// An agent doesn't know the principal of the services, so its admins must be allowed to remove all frameworks.
	write(t, filepath.Join(c.dir, "acls"), strings.Replace(teamACLs, `{"values": ["service"]}`, `{"type": "ANY"}`, 1))
	c.marathon.request("POST", "/v2/apps", `{"id": "/db", "cmd": "exec sleep 1000", "cpus": 0.1, "mem": 32}`, http.StatusCreated, nil)
	c.master.awaitAgents(1)
	agent := agentID(t, c.master)
	for host, want := range map[string]string{
		"master": "allocator@", agent: "└─ executor", c.agent.address: "└─ executor", "marathon": "framework@", "chronos": "framework@", c.chronos.address: "framework@",
	} {
		eventually(t, "the tree of "+host, func() error {
			if got := c.troupe(t, "ops", "actors", host); got.status != 0 || !strings.Contains(got.String(), want) {
				return fmt.Errorf("%v", got)
			}
			return nil
		})
	}
	t.Run("permissions", c.testActorPermissions)
	t.Run("errors", func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "refused.trace")
		for _, test := range []struct {
			user, args, want string
			status           int
		}{
			{"ops", "nowhere -o " + file, "no host or framework is named nowhere", 3},
			{"guest", "master -o " + file, "admin", 5},
			{"ops", "master --for=2hrs -o " + file, "at most 1hrs", 1},
			{"ops", "master -o " + c.files, "file exists", 1},
		} {
			got := c.troupe(t, test.user, strings.Fields("trace record "+test.args)...)
			if _, err := os.Stat(file); got.status != test.status || !strings.Contains(got.String(), test.want) || err == nil {
				t.Errorf("%s: %v; file: %v", test.args, got, err)
			}
		}
	})
	t.Run("recordings", func(t *testing.T) {
		var interrupted []*runningRecording
		for _, host := range []string{"master", agent, "marathon"} {
			interrupted = append(interrupted, c.record(t, host))
		}
		chronos := c.record(t, "chronos")
		if got := c.troupe(t, "ops", "trace", "record", "marathon", "-o", filepath.Join(t.TempDir(), "second")); got.status != 5 || !strings.Contains(got.String(), "another recording") {
			t.Errorf("a second recording: %v", got)
		}
		c.marathon.request("DELETE", "/v2/apps/db?force=true", "", ok, nil)
		askAs(t, "ops", "GET", c.chronos.address+"/v1/scheduler/jobs", "")
		for _, r := range interrupted {
			r.finish(t, 0, func() { r.command.Process.Signal(os.Interrupt) })
		}
		chronos.finish(t, 1, func() { c.chronos.kill(syscall.SIGKILL) })
	})
}

func (c *team) testActorPermissions(t *testing.T) {
	ports := append(append(c.ports(c.marathon), c.ports(c.chronos)...), c.master.address, c.agent.address)
	for _, name := range append([]string{"", "stranger"}, teamViewers...) {
		for _, port := range ports {
			for method, path := range map[string]string{"GET": "/actors", "POST": "/actors/recording?duration=1ms&size=1MB"} {
				if status, text := askAs(t, name, method, port+path, ""); status != http.StatusForbidden && status != http.StatusUnauthorized {
					t.Errorf("%s as %q: %d %s", port+path, name, status, text)
				}
			}
		}
	}
	for _, name := range append([]string{"", "unknown", "stranger", "ops"}, teamViewers...) {
		for node, ids := range map[*daemon]struct{ mesos, own string }{c.master: {`"registrar(1)"`, `"alerter"`}, c.agent: {`"slave(1)"`, `"executor`}} {
			status, text := askAs(t, name, "GET", node.address+"/__processes__", "")
			if status != ok || !strings.Contains(text, ids.mesos) || strings.Contains(text, ids.own) != (name == "ops") {
				t.Errorf("processes of the %s as %q: %d %s", node.name, name, status, text)
			}
		}
	}
}

// runningRecording is a process of `troupe trace record`.
type runningRecording struct {
	host, file string
	command    *exec.Cmd
	output     *bufio.Reader
}

// record returns when the recording runs.
func (c *team) record(t *testing.T, host string) *runningRecording {
	file := filepath.Join(t.TempDir(), "daemon.trace")
	command := exec.CommandContext(t.Context(), binary, "trace", "record", host, "--for=1hrs", "-o", file,
		"--master="+c.master.address, "--credential="+filepath.Join(c.dir, "ops"))
	pipe, err := command.StdoutPipe()
	if command.Stderr = command.Stdout; err == nil {
		err = command.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	output := bufio.NewReader(pipe)
	if line, err := output.ReadString('\n'); !strings.HasPrefix(line, "Recording for") {
		t.Fatal(host, line, err)
	}
	return &runningRecording{host, file, command, output}
}

// finish calls end as soon as the file has a turn, and checks the result.
func (r *runningRecording) finish(t *testing.T, status int, end func()) {
	eventually(t, "the recording of "+r.host+" has turns", func() error {
		if got := troupe(t, nil, "trace", "replay", r.file); got.status != 0 {
			return fmt.Errorf("%v", got)
		}
		return nil
	})
	end()
	output, _ := io.ReadAll(r.output)
	if err := r.command.Wait(); r.command.ProcessState.ExitCode() != status || !strings.Contains(string(output), "Keep the file private") {
		t.Errorf("%s: %v: %s", r.host, err, output)
	}
	if info, err := os.Stat(r.file); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("%s: file %v, %v", r.host, info, err)
	}
	got := troupe(t, nil, "trace", "replay", r.file)
	if tracetest.CheckReplay(t, r.host, got.status, got.String()); got.status != 0 {
		t.Errorf("%s: %v", r.host, got)
	}
}
