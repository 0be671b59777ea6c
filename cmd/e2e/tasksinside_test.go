package e2e

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// background starts a command that runs until the end of the test, and returns its output.
func background(t *testing.T, env []string, args ...string) *log {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	command := exec.CommandContext(ctx, binary, args...)
	command.Env = append(os.Environ(), env...)
	output := &log{}
	command.Stdout, command.Stderr = output, output
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cancel(); command.Wait() })
	return output
}

func pageAt(address string) (string, error) {
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: patience}
	answer, err := client.Get("http://" + address)
	if err != nil {
		return "", err
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	return string(text), err
}

// Commands accept the name of an app wherever they need a task, and continue with another instance.
func TestInsideTasks(t *testing.T) {
	t.Parallel()
	master, _ := cluster(t, 1, "--container_logger=rotate", "--container_log_max_size=4KB", ownPorts(t))
	marathon := startMarathon(t, master)
	env := []string{"MESOS_MASTER=" + master.address, "MARATHON_URL=" + marathon.address}
	expect := func(status int, want string, args ...string) result {
		t.Helper()
		got := troupe(t, env, args...)
		if got.status != status || !strings.Contains(got.stdout+got.stderr, want) {
			t.Errorf("troupe %v: %v\nwant status %d and %q", args, got, status, want)
		}
		return got
	}
	server := filepath.Join(t.TempDir(), "web.py")
	write(t, server, `import http.server, os
class Handler(http.server.BaseHTTPRequestHandler):
	def do_GET(self):
		self.send_response(200)
		self.end_headers()
		self.wfile.write(os.environ["MESOS_TASK_ID"].encode())
http.server.ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT0"])), Handler).serve_forever()
`)
	const lines = "seq 1000; sleep 3; seq 2001 3000" // more than one file, with a pause
	expect(0, "/web: running, 2 of 2 instances\n", "app", "run", "web", "--command="+lines+"; echo ready; exec python3 "+server, "--instances=2", "--cpus=0.1", "--mem=32")

	// The output since a time continues over rotated files.
	id := strings.Fields(expect(0, "web.instance-", "tasks", "web", "-o", "name").stdout + " none")[0]
	eventually(t, "the output", func() error {
		if got := troupe(t, env, "logs", id, "--tail=1"); got.stdout != "ready\n" {
			return fmt.Errorf("%v", got)
		}
		return nil
	})
	var since string
	for begin, back := time.Now(), time.Second; !strings.HasPrefix(since, "2001\n") && back < patience; back += time.Second { // until it contains the whole second part
		since = troupe(t, env, "logs", id, "--since="+(time.Since(begin)+back).String()).stdout
	}
	if !strings.HasPrefix(since, "2001\n") || !strings.HasSuffix(since, "3000\nready\n") {
		t.Errorf("the output since the pause is %d bytes: %.40q…", len(since), since)
	}

	expect(0, id, "tasks", strings.Replace(id[:len("web.instance-")+8], "instance-", "", 1))
	expect(1, "2 tasks match web.inst; use one of these ids:\n  web.instance-", "logs", "web.inst")

	// Several instances.
	if got := expect(0, "", "exec", "--all", "web", "--", "echo", "here"); strings.Count(got.stdout, " | here\n") != 2 {
		t.Errorf("exec in all instances: %v", got)
	}
	expect(3, "", "exec", "--all", "web", "--", "sh", "-c", "exit 3")
	port := freePorts(t, 1)
	forwarded := background(t, env, "forward", "web", port)
	eventually(t, "the forwarded port", func() error { _, err := pageAt("127.0.0.1:" + port); return err })
	expect(1, "port "+port+" is already in use by troupe", "forward", "web", port)
	first, err := pageAt("127.0.0.1:" + port)
	if err != nil || !strings.HasPrefix(first, "web.instance-") {
		t.Fatalf("%q, %v", first, err)
	}
	expect(0, "has ended", "kill", first)
	if second, err := pageAt("127.0.0.1:" + port); err != nil || second == first || !strings.HasPrefix(second, "web.instance-") {
		t.Errorf("after the end of %s, the port leads to %q, %v\n%s", first, second, err, forwarded)
	}
	expect(0, "ready\n", "logs", "--previous", "--tail=1", "web")
	expect(0, "task "+first+" of marathon", "events", "web")
	expect(0, "", "events", "sql")

	// Files are copied with the permissions of the task, and only to its sandbox.
	local := filepath.Join(t.TempDir(), "settings")
	write(t, local, "a=b\n")
	settled(t, marathon, "/web", 2)
	expect(0, "/web: running, 1 of 1 instances\n", "app", "scale", "web", "1")
	expect(0, "", "cp", local, "web:new")
	if got := expect(0, "", "exec", "web", "--", "cat", "new"); got.stdout != "a=b\n" {
		t.Errorf("the copied file: %v", got)
	}
	expect(0, "", "exec", "web", "--", "chmod", "600", "new")
	expect(0, "", "cp", "web:new", local+".copy")
	expectMode(t, local+".copy", 0o600)
	if content, err := os.ReadFile(local + ".copy"); string(content) != "a=b\n" {
		t.Errorf("copied back: %q, %v", content, err)
	}
	expect(1, "the container has no image", "cp", local, "web:"+local+".out")
	expect(0, "", "exec", "web", "--", "ln", "-s", filepath.Dir(local), "out")
	expect(3, "no such file", "cp", local, "web:out/stolen")
	if got := troupe(t, env, "app", "scale", "-q", "web", "1"); got.status != 0 || got.stdout != "" {
		t.Errorf("app scale -q: %v", got)
	}
	expect(0, "/web: deleted\n", "app", "delete", "web")

	// Two frameworks can use the same task ID.
	expect(0, "", "execute", "--name=same", "--detach", "--command=exec sleep 1000")
	expect(0, "", "execute", "--name=same", "--command=echo later")
	if got := expect(0, "an earlier one is still active", "logs", "same"); got.stdout != "later\n" {
		t.Errorf("the output of the newest task: %v", got)
	}
}

// reachImage copies files to and from an instance with an image, and connects to its port.
func reachImage(t *testing.T, d *daemon) {
	t.Helper()
	env := []string{"MESOS_MASTER=" + d.address}
	local := filepath.Join(t.TempDir(), "new.html")
	write(t, local, "new")
	for _, args := range [][]string{{"cp", "web:/www/index.html", local + ".old"}, {"app", "scale", "web", "1"}, {"cp", local, "web:/www"}} {
		if got := troupe(t, env, args...); got.status != 0 {
			t.Errorf("troupe %v: %v", args, got)
		}
	}
	if content, err := os.ReadFile(local + ".old"); string(content) != "hello" {
		t.Errorf("a file of the image: %q, %v", content, err)
	}
	if err := os.Chmod(local, 0o640); err != nil {
		t.Fatal(err)
	}
	troupe(t, env, "cp", local, "web:/private")
	troupe(t, env, "cp", "web:/private", local+".private")
	expectMode(t, local+".private", 0o640)
	port := freePorts(t, 1)
	output := background(t, env, "forward", "web", port+":80")
	eventually(t, "the copied page", func() error {
		text, err := pageAt("127.0.0.1:" + port + "/new.html")
		if err == nil && text != "new" {
			err = fmt.Errorf("%q; %s", text, output)
		}
		return err
	})
}

func expectMode(t *testing.T, path string, want os.FileMode) {
	t.Helper()
	info, err := os.Stat(path)
	if err != nil {
		t.Error(err)
	} else if info.Mode() != want {
		t.Errorf("%s has the mode %v, want %v", path, info.Mode(), want)
	}
}
