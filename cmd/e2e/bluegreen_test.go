package e2e

import (
	"bytes"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/cluster/haproxy"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// Clients don't notice a blue-green deployment, even if the command is killed between two steps and then continued or
// reverted.
func TestBlueGreenDeployment(t *testing.T) {
	hosttest.Slow(t, "mesos")
	// Not parallel, since the balancer must follow each step within the grace period of the tasks.
	marathon, lb, front := balance(t)
	app := filepath.Join(t.TempDir(), "web.json")
	if err := os.WriteFile(app, fmt.Appendf(nil, `{"id": "/web", "cpus": 0.1, "mem": 32, "instances": 3, "taskKillGracePeriodSeconds": 2,
		"cmd": "echo $MESOS_TASK_ID > index.html; trap '' TERM; exec busybox httpd -f -p 127.0.0.1:$PORT0", "portDefinitions": [{"port": %s}],
		"labels": {"HAPROXY_GROUP": "external", "HAPROXY_0_VHOST": "shop.example", "HAPROXY_DEPLOYMENT_GROUP": "web"}}`, freePort(t)), 0o600); err != nil {
		t.Fatal(err)
	}
	broken := filepath.Join(t.TempDir(), "broken.json")
	if text, err := os.ReadFile(app); err != nil || os.WriteFile(broken, bytes.Replace(text, []byte(`"cmd": "`), []byte(`"cmd": "exit 1; `), 1), 0o600) != nil {
		t.Fatal(err)
	}
	deploy := func(flags ...string) *exec.Cmd {
		return exec.Command(binary, append([]string{"app", "deploy-blue-green", "--marathon=" + marathon.address, "--marathon-lb=" + lb.address, "--file=" + app,
			"--step-delay=0"}, flags...)...)
	}
	succeed := func(flags ...string) string {
		t.Helper()
		output, err := deploy(flags...).CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %v\n%s", flags, err, output)
		}
		return string(output)
	}
	// killed kills the command as soon as it reports this step.
	killed := func(step string, flags ...string) {
		t.Helper()
		command := deploy(flags...)
		output, err := command.StdoutPipe()
		if err != nil {
			t.Fatal(err)
		}
		if err := command.Start(); err != nil {
			t.Fatal(err)
		}
		told := ""
		for part := make([]byte, 1000); !strings.Contains(told, step); {
			n, err := output.Read(part)
			if told += string(part[:n]); err != nil {
				t.Fatalf("the output doesn't end with %q: %s", step, told)
			}
		}
		eventually(t, "the new app is running", func() error { return marathon.get("/v2/apps/web-green", &struct{}{}) })
		command.Process.Signal(syscall.SIGKILL)
		command.Wait()
		if output, err := deploy().CombinedOutput(); err == nil || !strings.Contains(string(output), "continue with --resume, or roll back with --complete-prev") {
			t.Errorf("another deployment: %v %s", err, output)
		}
	}
	only := func(id string) {
		t.Helper()
		settled(t, marathon, id, 3)
		var found struct{ Apps []struct{ ID string } }
		if err := marathon.get("/v2/apps", &found); err != nil || len(found.Apps) != 1 {
			t.Errorf("the apps are %v, %v", found, err)
		}
	}

	succeed()
	eventually(t, "the app is running", func() error {
		_, err := readPageAt(http.DefaultClient, "127.0.0.1:"+front, "shop.example", "/")
		return err
	})
	only("/web-blue")
	if page, err := readPageAt(http.DefaultClient, lb.address, "", haproxy.PIDsPath); err != nil || len(strings.Fields(page)) < 2 {
		t.Errorf("the ids of HAProxy's processes are %q, %v", page, err)
	}
	v := visit(t, "127.0.0.1:"+front, "shop.example")
	t.Log(succeed())
	only("/web-green")
	killed("killing 1 of 3 instances of /web-green")
	succeed("--resume")
	only("/web-blue")
	killed("scaling /web-green")
	t.Log(succeed("--complete-prev"))
	only("/web-blue")
	killed("starting /web-green", "--file="+broken)
	succeed("--complete-prev")
	only("/web-blue")
	succeed("--new-instances=1")
	settled(t, marathon, "/web-blue", 2)
	settled(t, marathon, "/web-green", 1)
	succeed("--complete-cur")
	only("/web-green")
	v.done.Store(true)
	v.wait.Wait()
	t.Logf("%d requests were served", v.served.Load())
	for len(v.failures) > 0 {
		t.Error(<-v.failures)
	}
}
