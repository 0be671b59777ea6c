package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// A program in a separate module extends troupe with authenticators, an authorizer, hooks, an isolator and a container
// logger.
func TestCustomProgram(t *testing.T) {
	hosttest.Slow(t, "frameworks")
	t.Parallel()
	module, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	dir, logs, traces := t.TempDir(), t.TempDir(), t.TempDir()
	_, required, _ := strings.Cut(string(readFile(t, module+"/go.mod")), "\n")
	write(t, dir+"/go.mod", "module example.com/extended\n"+required+"\nrequire github.com/troupe-project/troupe v0.0.0\n\nreplace github.com/troupe-project/troupe => "+module+"\n")
	write(t, dir+"/go.sum", string(readFile(t, module+"/go.sum")))
	write(t, dir+"/main.go", string(readFile(t, module+"/cmd/examples/extended/main.go")))
	build := exec.Command("go", "build", "-o", "extended", ".")
	build.Dir, build.Env = dir, append(os.Environ(), "CGO_ENABLED=0")
	if output, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}

	extended := func(name string, args ...string) *daemon {
		port := freePort(t)
		d := asDaemon(t, name, append([]string{name, "--ip=127.0.0.1", "--hostname=127.0.0.1", "--port=" + port}, args...))
		d.program, d.address = filepath.Join(dir, "extended"), "127.0.0.1:"+port
		d.env = []string{"PROXY_KEY=key", "TICKET=winter", "TASK_LOGS=" + logs}
		d.restart()
		return d
	}
	master := extended("master", "--registry=in_memory", "--http_authenticators=proxy", "--authenticate_http_readonly", "--authorizers=readers", "--authenticators=ticket", "--authenticate_agents",
		"--admins=ann,admin", "--hooks=owner", "--trace="+traces)
	agent := extended("agent", "--master="+master.address, "--work_dir="+filepath.Join(processtest.TempDir(t), "agent"), "--authenticatee=ticket", "--hooks=host", "--container_logger=folder", "--isolation=posix/cpu,posix/mem,posix/files",
		"--resources=cpus:1;mem:128;disk:64")

	for name, want := range map[string]int{"": 401, "ann": 403, "admin": 200} {
		eventually(t, "the master knows "+name, func() error {
			response, err := (&http.Client{Transport: proxied(name)}).Get("http://" + master.address + "/flags")
			if err != nil {
				return err
			}
			response.Body.Close()
			if response.StatusCode != want {
				return errors.New(response.Status)
			}
			return nil
		})
	}
	if got := troupe(t, nil, "execute", "--master="+master.address, `--task={"name":"hello","task_id":{"value":"hello"},"agent_id":{"value":""},
		"command":{"value":"echo on $AGENT_HOST with $(ulimit -n) files"},"labels":{"labels":[{"key":"files","value":"300"}]},
		"resources":[{"name":"cpus","type":"SCALAR","scalar":{"value":0.1}},{"name":"mem","type":"SCALAR","scalar":{"value":32}}]}`); got.status != 0 {
		t.Fatal(got)
	}
	host, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	written, err := filepath.Glob(logs + "/*.out")
	if err != nil || len(written) != 1 || string(readFile(t, written[0])) != "on "+host+" with 300 files\n" {
		t.Errorf("the logger wrote %v, %v", written, err)
	}

	master.client = &http.Client{Transport: proxied("ann")}
	var tasks struct {
		Tasks []struct{ Labels []struct{ Key, Value string } }
	}
	if err := master.get("/tasks", &tasks); err != nil || fmt.Sprint(tasks.Tasks) != "[{[{files 300} {owner mesos-execute instance}]}]" {
		t.Errorf("the hook created %v, %v", tasks, err)
	}
	agent.kill(syscall.SIGUSR1) // the agent unregisters
	eventually(t, "the hook is notified of the lost agent", func() error {
		if !strings.Contains(master.log.String(), "call somebody: 127.0.0.1 is lost") {
			return errors.New("it does not")
		}
		return nil
	})
	// The results of hooks are part of the recording, so a troupe without these hooks can replay it.
	master.kill(syscall.SIGTERM)
	if got := troupe(t, nil, "trace", "replay", traces); got.status != 0 {
		t.Error(got)
	}
}

// proxied simulates requests that the proxy has authenticated.
type proxied string

func (name proxied) RoundTrip(r *http.Request) (*http.Response, error) {
	r.Header.Set("X-Forwarded-User", string(name))
	r.Header.Set("X-Proxy-Key", "key")
	return http.DefaultTransport.RoundTrip(r)
}
