package e2e

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/cluster/haproxy/haproxytest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/isolation/network/networktest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

var toTry = regexp.MustCompile("(?m)^([A-Z][A-Za-z ]+) is at .*; try `(.*)`\\.$")

// A single command runs a cluster with all services. The suggested commands work, and everything ends with it,
// including tasks.
func TestLocalServices(t *testing.T) {
	t.Parallel()
	haproxy := filepath.Dir(haproxytest.Program(t))
	first, err := strconv.Atoi(freePorts(t, 9)) // the agent uses the second port, and the first app the last one
	if err != nil {
		t.Fatal(err)
	}
	at := func(i int) string { return fmt.Sprintf("127.0.0.1:%d", first+i) }
	dir := t.TempDir()
	write(t, dir+"/config.json", `{"domain": "elsewhere"}`) // of another program
	d := asDaemon(t, "local", []string{
		"local", "--work_dir=" + processtest.TempDir(t), fmt.Sprintf("--port=%d", first), "--all", fmt.Sprintf("--marathon_port=%d", first+2),
		fmt.Sprintf("--chronos_port=%d", first+3), fmt.Sprintf("--dns_port=%d", first+4), fmt.Sprintf("--dns_http_port=%d", first+5),
		fmt.Sprintf("--lb_stats_port=%d", first+6), fmt.Sprintf("--lb_port=%d", first+7),
	})
	d.address, d.dir, d.env = at(0), dir, []string{"PATH=" + haproxy + ":" + os.Getenv("PATH")}
	d.restart()
	eventually(t, "it suggests a solution", func() error {
		if said := toTry.FindAllString(d.log.String(), -1); len(said) != 5 {
			return fmt.Errorf("it says %q", said)
		}
		return nil
	})
	for _, said := range toTry.FindAllStringSubmatch(d.log.String(), -1) {
		if said[1] == "DNS" { // dig may not be installed.
			host, port, _ := net.SplitHostPort(at(4))
			if want := fmt.Sprintf("dig -p %s @%s leader.mesos", port, host); said[2] != want {
				t.Errorf("it suggests %q, want %q", said[2], want)
			}
		} else if got := run(t, "/bin/sh", []string{"PATH=" + filepath.Dir(binary) + ":" + os.Getenv("PATH")}, "-c", said[2]); got.status != 0 {
			t.Errorf("%s: %v", said[2], got)
		}
	}
	chronos := &daemon{t: t, address: at(3), scheme: "http", client: d.client}
	ran(t, chronos, "hello", 1)
	for _, name := range []string{"leader.mesos.", "hello.marathon.mesos."} {
		eventually(t, name+" has an address", func() error {
			found, err := resolverAt(at(4)).LookupHost(t.Context(), name)
			if err == nil && !slices.Equal(found, []string{"127.0.0.1"}) {
				err = fmt.Errorf("to %v", found)
			}
			return err
		})
	}

	var hello struct {
		App struct{ Tasks []struct{ ID string } }
	}
	eventually(t, "the app runs", func() error {
		err := (&daemon{address: at(2), scheme: "http", client: d.client}).get("/v2/apps/hello", &hello)
		if err == nil && len(hello.App.Tasks) != 1 {
			err = fmt.Errorf("it has %d tasks", len(hello.App.Tasks))
		}
		return err
	})
	ended := d.command
	ended.Process.Signal(os.Interrupt)
	if err := ended.Wait(); err != nil || strings.Contains(d.log.String(), "has ended") {
		t.Errorf("interrupted, it ends with %v", err)
	}
	d.command = nil
	if left := run(t, "/bin/sh", nil, "-c", "grep -lsz '^MESOS_TASK_ID="+hello.App.Tasks[0].ID+"$' /proc/[0-9]*/environ"); left.stdout != "" {
		t.Errorf("still running: %s", left.stdout)
	}
	if proxy, err := net.Dial("tcp", at(7)); err == nil {
		proxy.Close()
		t.Error("HAProxy continues")
	}
}

// Without HAProxy, the other services run, and a message explains how to install it. If the balancer was requested
// explicitly, the cluster doesn't start.
func TestLocalWithoutHAProxy(t *testing.T) {
	// Not parallel, since it changes PATH.
	for _, installed := range []string{"/usr/sbin/haproxy", "/usr/local/sbin/haproxy"} {
		if _, err := os.Stat(installed); err == nil {
			t.Skip("it is installed here")
		}
	}
	t.Setenv("PATH", t.TempDir())
	d := startLocal(t, "--all", "--port=0", "--marathon_port=0", "--chronos_port=0", "--dns_port=0", "--dns_http_port=0", "--work_dir="+processtest.TempDir(t))
	eventually(t, "it reports what is missing", func() error {
		if !strings.Contains(d.log.String(), "The load balancer was not started: HAProxy is not installed; run `apt-get install haproxy`.") {
			return errors.New("it does not")
		}
		return nil
	})
	if got := troupe(t, nil, "local", "--marathon", "--lb"); got.status != 1 || !strings.Contains(got.stderr, "flag --lb: HAProxy is not installed") {
		t.Error(got)
	}
}

// All ports in use are reported at once, each with its flag.
func TestLocalServicesWithUsedPorts(t *testing.T) {
	t.Parallel()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	_, port, _ := net.SplitHostPort(taken.Addr().String())
	for _, name := range []string{"marathon", "chronos", "dns"} {
		flag := name + "_port"
		got := troupe(t, nil, "local", "--work_dir="+t.TempDir(), "--port="+port, "--"+name, "--"+flag+"=0")
		if got.status != 1 || got.stdout != "" || !strings.Contains(got.stderr, port+" (--port)") {
			t.Errorf("the master's port: %v", got)
		}
		got = troupe(t, nil, "local", "--work_dir="+t.TempDir(), "--port=0", "--"+name, "--"+flag+"="+port)
		if got.status != 1 || got.stdout != "" || !strings.Contains(got.stderr, port+" (--"+flag+")") {
			t.Errorf("%s: %v", name, got)
		}
		if got := troupe(t, nil, "local", "--"+name, "--", "true"); got.status != 1 || !strings.Contains(got.stderr, "flag --"+name) {
			t.Errorf("%s for one command: %v", name, got)
		}
	}
	if got := troupe(t, nil, "local", "--port=0", "--chronos", "--chronos_port="+port, "--dns", "--dns_port="+port); !strings.Contains(got.stderr, "can't both use port") {
		t.Error(got)
	}
}

// startLocalTask starts a local cluster in a directory and a task on it. It returns the IDs of the task's processes.
func startLocalTask(t *testing.T, dir string, args ...string) (d *daemon, processes func() []string) {
	t.Helper()
	d = startLocal(t, append([]string{"--port=0", "--marathon", "--marathon_port=0", "--work_dir=" + dir}, args...)...)
	marathon := regexp.MustCompile(`Marathon is at http://([0-9.:]+);`)
	eventually(t, "Marathon prints its address", func() error {
		if !marathon.MatchString(d.log.String()) {
			return errors.New("not yet")
		}
		return nil
	})
	address := marathon.FindStringSubmatch(d.log.String())[1]
	if got := troupe(t, nil, "app", "run", "sleeper", "--marathon="+address, "--command=sleep 1000"); got.status != 0 {
		t.Fatal(got)
	}
	processes = func() []string {
		return strings.Fields(run(t, "/bin/sh", nil, "-c", "grep -ls 'MESOS_SANDBOX="+dir+"' /proc/[0-9]*/environ | cut -d/ -f3").stdout)
	}
	if len(processes()) == 0 {
		t.Fatal("no task is running")
	}
	return d, processes
}

// With --stop_tasks, tasks end with the cluster, so that its directory can be deleted immediately.
func TestLocalStopsTasks(t *testing.T) {
	t.Parallel()
	dir := processtest.TempDir(t)
	d, processes := startLocalTask(t, dir, "--stop_tasks")
	d.kill(syscall.SIGINT)
	if left := processes(); len(left) > 0 {
		t.Errorf("still running: %s", left)
	}
	if err := os.RemoveAll(dir); err != nil {
		t.Error(err)
	}
}

// After Ctrl-C, nothing of a container remains on the host. The next cluster has the same agent, and runs the app again.
func TestInterruptedLocalLeavesNothing(t *testing.T) {
	t.Parallel()
	if !networktest.Alone(t) {
		return
	}
	image := imagetest.Serve(t, nil).Push("web", imagetest.Image(t, v1.Config{
		Env: []string{"PATH=/bin"}, Cmd: []string{"sh", "-c", "trap exit TERM; busybox httpd -p 80; sleep 1000 & wait"},
	}, imagetest.Busybox(t)))
	dir := processtest.TempDir(t)
	onHost := func() string {
		return run(t, "/bin/sh", nil, "-c", "(ip -o link; nft list tables) | grep troupe; grep "+dir+" /proc/mounts").stdout
	}
	var agents []string
	for life := range 2 {
		d := startLocal(t, "--marathon", "--work_dir="+dir) // The default ports are free in this network.
		d.awaitAgents(1)
		if agents = append(agents, agentIDs(t, d)...); agents[life] != agents[0] {
			t.Errorf("the agent's ID has changed: %v", agents)
		}
		app := func(args ...string) result {
			return troupe(t, []string{"MARATHON_URL=127.0.0.1:8080", "MESOS_MASTER=" + d.address}, append([]string{"app"}, args...)...)
		}
		eventually(t, "Marathon answers", func() error { _, err := pageAt("127.0.0.1:8080/ping"); return err })
		if life == 0 {
			if got := app("run", "web", "--image="+image, "--port=80", "--cpus=0.1"); got.status != 0 {
				t.Fatal(got)
			}
		}
		eventually(t, "the app runs", func() error {
			if found, list := onHost(), app("list").stdout; !strings.Contains(found, "table ip troupe") || !strings.Contains(found, dir) || !strings.Contains(list, "1/1") {
				return errors.New(found + list)
			}
			return nil
		})
		d.kill(syscall.SIGINT)
		if left := onHost(); left != "" {
			t.Errorf("remains of the task: %s", left)
		}
	}
	if err := os.RemoveAll(dir); err != nil {
		t.Error(err)
	}
}

// With --no_stop_tasks or after another signal, tasks end ten seconds later, and their cgroups are removed without an agent.
func TestLocalTasksEndLater(t *testing.T) {
	t.Parallel()
	hosttest.NeedRoot(t, "to create cgroups")
	for signal, args := range map[syscall.Signal][]string{syscall.SIGINT: {"--no_stop_tasks"}, syscall.SIGTERM: nil} {
		t.Run(signal.String(), func(t *testing.T) {
			t.Parallel()
			testLocalTasksEndLater(t, signal, args)
		})
	}
}

func testLocalTasksEndLater(t *testing.T, signal syscall.Signal, args []string) {
	d, processes := startLocalTask(t, processtest.TempDir(t), args...)
	content, err := os.ReadFile("/proc/" + processes()[0] + "/cgroup")
	group := regexp.MustCompile(`/mesos/\S+`).Find(content)
	if err != nil || group == nil {
		t.Fatalf("the task is in %s, %v", content, err)
	}
	groups := func() []string {
		found, _ := filepath.Glob("/sys/fs/cgroup/*" + string(group))
		unified, _ := filepath.Glob("/sys/fs/cgroup" + string(group))
		return append(found, unified...)
	}
	if len(groups()) == 0 {
		t.Errorf("no cgroup is %s", group)
	}
	signaled := time.Now()
	d.kill(signal)
	if len(processes()) == 0 && time.Since(signaled) < 10*time.Second {
		t.Error("the task has ended with the cluster")
	}
	eventually(t, "the task's cgroups are removed", func() error {
		if left := groups(); len(left) > 0 {
			return fmt.Errorf("remaining: %v", left)
		}
		return nil
	})
}
