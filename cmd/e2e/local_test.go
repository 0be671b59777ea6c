package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// `troupe local -- COMMAND` behaves like the command itself: same output and exit status, and nothing is left behind.
func TestLocalCommand(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name   string
		args   []string
		stdout string
		stderr string
		status int
	}{
		{"output and exit status", []string{"sh", "-c", "echo hello; exit 3"}, "hello\n", "", 3},
		{"error output", []string{"sh", "-c", "echo oops >&2"}, "", "oops\n", 0},
		{"arguments are not for a shell", []string{"echo", "$HOME", "a b"}, "$HOME a b\n", "", 0},
		{"where to listen", []string{"sh", "-c", "echo $LIBPROCESS_IP"}, "127.0.0.1\n", "", 0},
		{"a pipe for the output, which makes the command wait for slow readers", []string{"test", "-p", "/dev/stdout"}, "", "", 0},
		{"killed by a signal", []string{"sh", "-c", "kill -9 $$"}, "", "", 128 + 9},
	} {
		t.Run(tc.name, func(t *testing.T) {
			tmp := t.TempDir()
			got := troupe(t, []string{"TMPDIR=" + tmp}, append([]string{"local", "--"}, tc.args...)...)
			if got.stdout != tc.stdout || got.stderr != tc.stderr || got.status != tc.status {
				t.Errorf("got %v\nwant stdout %q, stderr %q, status %d", got, tc.stdout, tc.stderr, tc.status)
			}
			if left, err := os.ReadDir(tmp); err != nil || len(left) > 0 {
				t.Errorf("remaining files: %v %v", left, err)
			}
		})
	}
}

// A command reads the input of `troupe local` from its current position, and leaves the rest.
func TestLocalCommandReadsInput(t *testing.T) {
	t.Parallel()
	for script, want := range map[string]string{
		`printf 'a\nb\n' | $troupe local -- cat`:                             "a\nb\n",
		`$troupe local -- cat <lines`:                                        "a\nb\nc\n",
		`{ read first; $troupe local -- cat; } <lines`:                       "b\nc\n",
		`while read line; do $troupe local -- echo "got $line"; done <lines`: "got a\ngot b\ngot c\n",
	} {
		t.Run(script, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			write(t, dir+"/lines", "a\nb\nc\n")
			if got := run(t, "/bin/sh", []string{"troupe=" + binary, "dir=" + dir}, "-c", `cd "$dir"; `+script); got.stdout != want || got.status != 0 {
				t.Errorf("got %v\nwant %q", got, want)
			}
		})
	}
}

// An interrupt is passed to the command, which can clean up.
func TestStopLocalCommand(t *testing.T) {
	t.Parallel()
	said := &log{}
	command := exec.Command(binary, "local", "--", "sh", "-c", "trap 'echo cleaned up; exit' TERM; echo ready; while :; do sleep 0.02; done")
	command.Stdout = said
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	defer command.Process.Kill()
	eventually(t, "the command runs", func() error {
		if got := said.String(); got != "ready\n" {
			return fmt.Errorf("it said %q", got)
		}
		return nil
	})
	command.Process.Signal(os.Interrupt)
	if command.Wait(); said.String() != "ready\ncleaned up\n" {
		t.Errorf("it said %q", said)
	}
}

// The command's framework has no credentials. With --authenticate_frameworks from the environment, it would wait forever.
func TestLocalCommandWithoutCredentials(t *testing.T) {
	t.Parallel()
	credentials := filepath.Join(t.TempDir(), "credentials")
	write(t, credentials, `{"credentials": [{"principal": "alice", "secret": "s"}]}`)
	env := []string{"TMPDIR=" + t.TempDir(), "MESOS_AUTHENTICATE_FRAMEWORKS=true", "MESOS_CREDENTIALS=" + credentials, "MESOS_ADMINS=alice"}
	got := troupe(t, env, "local", "--", "true")
	if got.status != 1 || !strings.Contains(got.stderr, "--authenticate_frameworks can't be used with a command") {
		t.Errorf("got %v", got)
	}
}

func TestMissingLocalCommand(t *testing.T) {
	t.Parallel()
	got := troupe(t, []string{"TMPDIR=" + t.TempDir()}, "local", "--", "no-such-program")
	if got.status == 0 || !strings.Contains(got.stderr, "no-such-program") {
		t.Errorf("got %v, want a failure that names the program", got)
	}
}

// `troupe local` keeps its state, even with a different number of agents. As in mesos-local, MESOS_ variables set
// missing flags of the command and its daemons. ZooKeeper settings are ignored.
func TestResizeLocalCluster(t *testing.T) {
	t.Parallel()
	port := freePorts(t, 3)
	dir := t.TempDir()
	for _, agents := range []int{2, 1} {
		d := asDaemon(t, "local", []string{"local", "--work_dir=" + dir, fmt.Sprintf("--agents=%d", agents)})
		d.address = "127.0.0.1:" + port
		d.env = []string{"MESOS_PORT=" + port, "MESOS_ZK=zk://127.0.0.1:1/production", "MESOS_OFFER_TIMEOUT=7secs"}
		d.restart()
		d.awaitAgents(float64(agents))
		var answer struct{ Flags map[string]string }
		if err := d.get("/flags", &answer); err != nil || answer.Flags["offer_timeout"] != "7secs" {
			t.Errorf("offer_timeout is %q, want 7secs; %v", answer.Flags["offer_timeout"], err)
		}
		d.kill(syscall.SIGTERM)
	}
}

// On a terminal, the output shows the address of the cluster instead of the nodes' log messages.
func TestLocalClusterInTerminal(t *testing.T) {
	t.Parallel()
	p := sitDown(t, "local", "--port=0", "--work_dir="+t.TempDir())
	p.sees("in a browser to see the cluster.")
	_, address, _ := strings.Cut(p.all, "The API is at http://")
	d := asDaemon(t, "local", nil)
	d.address, _, _ = strings.Cut(address, ";")
	d.awaitAgents(1)
	p.types("\x03")
	p.sees("^C") // and all earlier output
	p.leavesWith(0)
	if strings.Contains(p.all, "INF") || strings.Contains(p.all, "registered") {
		t.Errorf("it said %q", p.all)
	}
}
