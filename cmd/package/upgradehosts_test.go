package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
)

// A laptop takes over three hosts of the previous release with `troupe host upgrade`, and then reboots them. Both commands are killed
// and repeated. A second operator is refused, each host reboots once, and an app with a single instance always responds.
func TestUpgradeAndRebootHosts(t *testing.T) {
	hosttest.Slow(t, "hosts")
	released, err := os.ReadFile(releasedPackage(t))
	if err != nil {
		t.Fatal(err)
	}
	s := newSite(t)
	l := s.addLaptop()
	s.deb = filepath.Join(filepath.Dir(s.deb), "released.deb")
	if err := os.WriteFile(s.deb, released, 0o644); err != nil {
		t.Fatal(err)
	}
	s.serveImages(map[string]v1.Image{"busybox": imagetest.Image(t, v1.Config{Env: []string{"PATH=/bin"}}, imagetest.Busybox(t))})
	installByHand(s, l)
	defer s.requestFromAnyHost(8080)()
	takeOver(s, l)
	rebootAll(s, l)
}

const upkeepApps = `[
	{"id": "web", "cmd": "trap exit TERM; echo hello > /index.html; busybox httpd -p 80 -h /; busybox sleep 9999 & wait", "cpus": 0.1, "mem": 32,
	 "container": {"docker": {"image": "busybox"}, "portMappings": [{"containerPort": 80, "hostPort": 8080}]}, "networks": [{"mode": "container/bridge"}],
	 "healthChecks": [{"protocol": "MESOS_HTTP", "path": "/", "intervalSeconds": 2, "timeoutSeconds": 1, "delaySeconds": 0, "maxConsecutiveFailures": 30}]},
	{"id": "db", "cmd": "exec sleep 4242", "cpus": 0.1, "mem": 32, "constraints": [["hostname", "UNLIKE", "10.0.0.1"]],
	 "container": {"volumes": [{"containerPath": "data", "mode": "RW", "persistent": {"name": "data", "size": 8}}]}}]`

// installByHand uses the commands in the manual of that release, and gives the laptop a context without SSH.
func installByHand(s *site, l laptop) {
	for range 3 {
		h := s.addHost()
		s.startSSH(h)
		h.MustRun(`printf '[Service]\nType=oneshot\nExecStart=/bin/sh -c "echo boot >> /root/boots"\n[Install]\nWantedBy=multi-user.target\n' > /etc/systemd/system/boots.service
			systemctl enable boots; echo 'resources: cpus:4' >> /etc/troupe/agent.yaml`)
	}
	first := s.hosts[0]
	first.MustRun("systemctl enable --now troupe-master troupe-agent")
	first.Await("troupe agents | grep active")
	join := strings.TrimPrefix(strings.TrimSpace(first.MustRun("troupe invite --master")), "sudo ")
	for _, h := range s.hosts[1:] {
		h.MustRun(join)
	}
	for _, h := range s.hosts {
		h.MustRun("systemctl enable --now troupe-marathon troupe-batch")
	}
	l.must(first.MustRun("troupe invite --client=eve | grep -o 'troupe context set.*'"))
	first.Await("echo '" + upkeepApps + "' > apps.json; troupe apply apps.json")
}

// killAt runs a command of the manual on the laptop, and kills it when it has printed a word. No host boots meanwhile.
func (l laptop) killAt(word, command string) string {
	l.t.Helper()
	return l.MustRun(asUser(fmt.Sprintf(`: > output; setsid %s > output 2>&1 &
		until grep -q %s output; do kill -0 $! || { cat output; exit 1; }; sleep 0.05; done; sleep 0.5; kill -KILL -- -$!; cat output`, command, word)))
}

func expectOutput(t *testing.T, output string, status, wantStatus int, texts ...string) {
	t.Helper()
	if status != wantStatus || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(output, text) }) {
		t.Fatalf("expected the status %d and %q, but got the status %d and:\n%s", wantStatus, texts, status, output)
	}
	t.Log(output)
}

// startBatchJob returns the task and the host of a new job.
func startBatchJob(s *site) (task string, on *host) {
	s.hosts[0].Await("troupe batch list")
	s.hosts[0].MustRun("troupe batch submit --cpus=0.1 --mem=32 --image=busybox -- busybox sleep 9999")
	row := strings.Fields(s.hosts[0].Await("troupe tasks --framework=troupe-batch --state=running | grep ' running '"))
	return row[0], s.hosts[slices.IndexFunc(s.hosts, func(h *host) bool { return slices.Contains(row, h.address) || slices.Contains(row, h.name) })]
}

func takeOver(s *site, l laptop) {
	t, first := s.t, s.hosts[0]
	const upgrade = "troupe host upgrade eve@10.0.0.1 eve@10.0.0.2 eve@10.0.0.3"
	const processes = "pgrep -f '^sleep 4242|^busybox httpd' || true"
	var before []string
	for _, h := range s.hosts {
		before = append(before, h.MustRun(processes))
	}

	// Like a step of srun, this is a session in the task of a batch job.
	task, busy := startBatchJob(s)
	first.MustRun("systemd-run troupe exec " + task + " -- busybox sleep 4343")
	busy.Await("pgrep -f '^busybox sleep 4343'")
	output, status := l.run("troupe host upgrade --timeout=2secs eve@" + busy.address)
	expectOutput(t, output, status, 6, "has a step on "+busy.name, "--ignore_batch")
	l.must("troupe batch cancel 1 && troupe host cancel")

	expectOutput(t, l.killAt("installing", upgrade), 0, 0, "no app will be down", ".backup")
	output, status = l.run(shown(t, "hosts", "troupe host upgrade"))
	expectOutput(t, output, status, 0, "the upgrade of host1, host2, host3 is complete", "troupe secret export-key")
	l.Await(asUser("troupe trouble") + " | grep -x 'all is well'")

	// The next upgrade skips the hosts that have the package.
	s.hosts[2].MustRun("rm /var/cache/troupe/installed")
	if output = l.must("troupe host upgrade"); strings.Count(output, "installing") != 1 {
		t.Fatalf("the upgrade of one host:\n%s", output)
	}
	for i, h := range s.hosts {
		if after := h.MustRun("dpkg-query --show troupe | grep -q 1.0.0 && { " + processes + "; }"); after != before[i] {
			t.Fatalf("the tasks of %s were the processes %q, and are %q", h.name, before[i], after)
		}
	}
}

func rebootAll(s *site, l laptop) {
	t := s.t
	l.must("troupe deactivate host1") // It is listed by its address, and /db runs elsewhere.
	reboot := shown(t, "hosts", "troupe host reboot")
	expectOutput(t, l.killAt("rebooting", reboot), 0, 0, "/db will be down while host")

	// The first of the hosts stays down until the next call of run.
	leader := strings.Fields(l.Await(asUser("troupe host list") + " | grep leads"))[0]
	output, status, _ := l.Run(asUser("troupe host reboot " + leader))
	expectOutput(t, output, status, 5, "another maintenance is in progress", "troupe host cancel")
	l.Await(asUser("troupe trouble --all") + " | grep 'troupe host reboot 10.0.0.1 10.0.0.2 10.0.0.3'")

	for range 2 {
		l.kill(100*time.Millisecond+rand.N(3*time.Second), reboot)
	}
	output, status = l.run(reboot)
	expectOutput(t, output, status, 0, "continuing", "the reboot of host1, host2, host3 is complete")
	for _, h := range s.hosts {
		if boots := h.Await("cat /root/boots"); boots != "boot\n" {
			t.Errorf("%s has had these boots: %q", h.name, boots)
		}
	}
	if states := l.must("troupe agents"); strings.Count(states, " active ") != 2 || !strings.Contains(l.must("troupe agents host1"), " deactivated ") {
		t.Errorf("the agents don't have their former states:\n%s", states)
	}
	l.must("troupe reactivate host1")

	// An unfinished maintenance can be canceled.
	_, busy := startBatchJob(s)
	output, status = l.run("troupe host reboot --timeout=2secs " + busy.name)
	expectOutput(t, output, status, 6, "--ignore_batch", "troupe host cancel")
	l.must(shown(t, "operating", "troupe host cancel"))
	l.Await(asUser("troupe trouble") + " | grep -x 'all is well'")
}

// requestFromAnyHost sends requests to a port of all hosts until stop is called. The test fails if none of them responds.
func (s *site) requestFromAnyHost(port int) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	client, hosts := &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DialContext: s.Dial, DisableKeepAlives: true}}, slices.Clone(s.hosts)
	var rounds sync.WaitGroup
	var sent, failed atomic.Int32
	round := func() {
		var requests sync.WaitGroup
		var responded atomic.Bool
		for _, h := range hosts {
			requests.Go(func() {
				if response, err := client.Get(fmt.Sprintf("http://%s:%d/", h.address, port)); err == nil {
					responded.CompareAndSwap(false, response.StatusCode == http.StatusOK)
					response.Body.Close()
				}
			})
		}
		requests.Wait()
		if sent.Add(1); !responded.Load() {
			failed.Add(1)
		}
	}
	rounds.Go(func() {
		for sleep.For(ctx, 250*time.Millisecond) {
			rounds.Go(round)
		}
	})
	return func() {
		cancel()
		if rounds.Wait(); failed.Load() > 0 {
			s.t.Errorf("%d of %d requests have failed", failed.Load(), sent.Load())
		}
	}
}
