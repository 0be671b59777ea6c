package e2e

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/cluster/haproxy/haproxytest"
	"github.com/troupe-project/troupe/isolation/network/networktest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// visitors request a page continuously over persistent and new connections.
type visitors struct {
	wait      sync.WaitGroup
	done      atomic.Bool
	served    atomic.Int64
	instances sync.Map // instances that have served a page
	failures  chan error
}

func visit(t *testing.T, address, host string) *visitors {
	v := &visitors{failures: make(chan error, 1000)}
	for i := range 4 {
		client := &http.Client{Transport: &http.Transport{DisableKeepAlives: i%2 == 0}, Timeout: patience}
		v.wait.Go(func() {
			for !v.done.Load() {
				content, err := readPageAt(client, address, host, "/")
				if err != nil {
					select {
					case v.failures <- err:
					default:
					}
					continue
				}
				v.instances.Store(content, true)
				v.served.Add(1)
			}
		})
	}
	t.Cleanup(func() { v.done.Store(true); v.wait.Wait() })
	return v
}

func readPageAt(client *http.Client, address, host, path string) (string, error) {
	request, err := http.NewRequest(http.MethodGet, "http://"+address+path, nil)
	if err != nil {
		return "", err
	}
	request.Host = host
	response, err := client.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	content, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = errors.New(response.Status)
	}
	return string(content), err
}

// awaitAll waits until each instance of the app has served a page.
func (v *visitors) awaitAll(t *testing.T, marathon *daemon) {
	t.Helper()
	var found struct{ Tasks []struct{ ID string } }
	if err := marathon.get("/v2/apps/web/tasks", &found); err != nil {
		t.Fatal(err)
	}
	eventually(t, "all instances receive requests", func() error {
		for _, task := range found.Tasks {
			if _, visited := v.instances.Load(task.ID + "\n"); !visited {
				return fmt.Errorf("%s is not; %d requests have failed", task.ID, len(v.failures))
			}
		}
		return nil
	})
}

// No request fails while an app is scaled, all its tasks are replaced, and the balancer and Marathon are killed and
// restarted. The app has a health check and answers until its grace period ends, as recommended. ROUNDS=20 means 100
// scalings and 20 deployments.
func TestBalancerWithoutLostRequests(t *testing.T) {
	// Not parallel, since tasks must pass their health checks within their grace period.
	rounds, err := strconv.Atoi(cmp.Or(os.Getenv("ROUNDS"), "1"))
	if err != nil {
		t.Fatal(err)
	}
	marathon, lb, front := balance(t, "--health-check")
	service := freePort(t)
	marathon.request("POST", "/v2/apps", fmt.Sprintf(`{"id": "/web", "cpus": 0.1, "mem": 32, "instances": 2, "taskKillGracePeriodSeconds": 2,
		"cmd": "echo $MESOS_TASK_ID > index.html; trap '' TERM; exec busybox httpd -f -p 127.0.0.1:$PORT0",
		"portDefinitions": [{"port": %s}], "labels": {"HAPROXY_GROUP": "external", "HAPROXY_0_VHOST": "shop.example"},
		"healthChecks": [{"protocol": "MESOS_HTTP", "delaySeconds": 0, "intervalSeconds": 0.1}]}`, service), http.StatusCreated, nil)
	for _, port := range []string{front, service} {
		eventually(t, "the app is running", func() error {
			_, err := readPageAt(http.DefaultClient, "127.0.0.1:"+port, "shop.example", "/")
			return err
		})
	}
	settled(t, marathon, "/web", 2)
	began := processOfHAProxy(t, lb)
	v := visit(t, "127.0.0.1:"+front, "shop.example")
	for round := range rounds {
		for _, instances := range []int{4, 1, 3, 5, 2} {
			marathon.request("PUT", "/v2/apps/web", fmt.Sprintf(`{"instances": %d}`, instances), http.StatusOK, nil)
			settled(t, marathon, "/web", instances)
		}
		marathon.request("PUT", "/v2/apps/web", fmt.Sprintf(`{"env": {"ROUND": "%d"}}`, round), http.StatusOK, nil)
		settled(t, marathon, "/web", 2)
		v.awaitAll(t, marathon)
		t.Logf("after %d scalings and %d deployments %d requests were served, and %d have failed", 5*(round+1), round+1, v.served.Load(), len(v.failures))
	}
	lb.kill(syscall.SIGKILL)
	marathon.kill(syscall.SIGKILL) // The restarted Marathon has not checked any task when the balancer requests the apps.
	before := v.served.Load()
	eventually(t, "HAProxy continues alone", func() error {
		if v.served.Load() < before+100 {
			return errors.New("few requests are answered")
		}
		return nil
	})
	marathon.restart()
	lb.restart()
	marathon.request("PUT", "/v2/apps/web", `{"instances": 3}`, http.StatusOK, nil)
	settled(t, marathon, "/web", 3)
	v.awaitAll(t, marathon)
	v.done.Store(true)
	v.wait.Wait()
	for len(v.failures) > 0 {
		t.Error(<-v.failures)
	}
	if now := processOfHAProxy(t, lb); now != began {
		t.Errorf("HAProxy was reloaded: its process began at %s, and one before at %s", now, began)
	}
}

// balance starts a cluster with Marathon and a load balancer for the group external. The balancer's address is that of
// HAProxy's own pages; front is the port for virtual hosts.
func balance(t *testing.T, flags ...string) (marathon, lb *daemon, front string) {
	master, _ := cluster(t, 1, ownPorts(t))
	return balanceOn(t, master, flags...)
}

func balanceOn(t *testing.T, master *daemon, flags ...string) (marathon, lb *daemon, front string) {
	program := haproxytest.Program(t)
	dir := processtest.TempDir(t)
	marathon = start(t, "marathon", "--master="+master.address, "--work_dir="+filepath.Join(dir, "marathon"))
	front, stats := freePort(t), freePort(t)
	lb = asDaemon(t, "lb", slices.Concat([]string{"lb", "--marathon=http://" + marathon.address, "--group=external", "--haproxy=" + program,
		"--haproxy-config=" + filepath.Join(dir, "haproxy.cfg"), "--listener=127.0.0.1", "--http_port=" + front, "--stats_port=" + stats, "--app_id_port=0"}, flags))
	t.Cleanup(func() { lb.kill(syscall.SIGTERM) }) // which also ends HAProxy
	lb.address = "127.0.0.1:" + stats
	lb.restart()
	return marathon, lb, front
}

// processOfHAProxy returns the start time of the HAProxy process that currently answers.
func processOfHAProxy(t *testing.T, lb *daemon) string {
	t.Helper()
	page, err := readPageAt(http.DefaultClient, lb.address, "", "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	_, value, _ := strings.Cut(page, "\nhaproxy_process_start_time_seconds ")
	value, _, isThere := strings.Cut(value, "\n")
	if !isThere {
		t.Fatalf("HAProxy's metrics are %.1000s", page)
	}
	return value
}

// A container with its own address is reached there, on its container port.
func TestBalancerFindsContainers(t *testing.T) {
	t.Parallel()
	if !networktest.Alone(t) {
		return
	}
	networks := t.TempDir()
	networktest.Bridge(t, networks, "blue", 22)
	master, _ := cluster(t, 1, "--isolation=filesystem/linux,network/cni", "--network_cni_config_dir="+networks, "--network_cni_plugins_dir="+networktest.Plugins)
	marathon, _, front := balanceOn(t, master)
	marathon.request("POST", "/v2/apps", `{"id": "/web", "cpus": 0.1, "mem": 32, "instances": 2, "networks": [{"mode": "container", "name": "blue"}],
		"cmd": "echo at port 80 > index.html; exec busybox httpd -f -p 80", "container": {"type": "MESOS", "portMappings": [{"containerPort": 80}]},
		"labels": {"HAPROXY_GROUP": "external", "HAPROXY_0_VHOST": "shop.example"}}`, http.StatusCreated, nil)
	eventually(t, "the app is running", func() error {
		page, err := readPageAt(http.DefaultClient, "127.0.0.1:"+front, "shop.example", "/")
		if err == nil && page != "at port 80\n" {
			err = errors.New(page)
		}
		return err
	})
	marathon.request("PUT", "/v2/apps/web", `{"instances": 0}`, http.StatusOK, nil)
	settled(t, marathon, "/web", 0) // The container networks can't be removed earlier.
}
