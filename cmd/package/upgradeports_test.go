package main

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/troupe-project/troupe/cluster/sleep"
)

// watchedPorts are the ports of confined apps on all hosts. The private ones must stay closed to a machine outside the cluster, and to
// another group.
type watchedPorts struct {
	*site
	public      []string
	stopProbing func()
}

// startFirewall admits machines outside the cluster only to the balancer. Agents close private ports only on hosts with a firewall.
func (h *host) startFirewall() {
	h.RunInNetwork("nft add table inet wall ; add chain inet wall input { type filter hook input priority 0 ; policy drop ; } ; " +
		"add rule inet wall input iif lo accept ; add rule inet wall input ct state established,related accept ; " +
		"add rule inet wall input ip saddr != 10.0.0.254 accept ; add rule inet wall input tcp dport { 80, 443 } accept")
}

func (s *site) watchPorts() *watchedPorts {
	w := &watchedPorts{site: s}
	w.public = w.runConfined("/public/web", servePort, false)
	private := w.runConfined("/team/web", servePort, true)
	s.hosts[0].Await("[ $(troupe app show /team/web | grep --count ' cluster$') = 3 ]")
	const intrude = `while true; do for to in %s; do %s && echo reached $to; done; echo round; busybox usleep 100000; done`
	w.runConfined("/blog/intruder", fmt.Sprintf(intrude, strings.Join(private, " "), connectTo), true)
	w.stopProbing = w.probeFromOutside(private)
	return w
}

// openAnother checks that new private ports open for their own group on all hosts.
func (w *watchedPorts) openAnother() {
	first := w.hosts[0]
	added := strings.Join(w.runConfined("/team/added", servePort, true), " ")
	for _, task := range strings.Fields(first.Await("troupe app show /team/web -o json | jq -er '.tasks[].id'")) {
		first.Await(fmt.Sprintf(`troupe exec %s -- sh -c 'for to in %s; do %s || exit 1; done'`, task, added, connectTo))
	}
	first.MustRun("troupe app delete /team/added")
}

// finish checks the results of the probes, and deletes the apps.
func (w *watchedPorts) finish() {
	t := w.t
	w.stopProbing()
	for _, address := range w.public { // The probes would have found an open port.
		if !w.isOpen(t.Context(), address, time.Minute) {
			t.Errorf("the public port %s is closed", address)
		}
	}
	for _, h := range w.hosts {
		output := h.MustRun("cat $(find /var/lib -path '*/blog_intruder*' -name stdout -type f)")
		t.Log(strings.Count(output, "round"), "rounds of another group on", h.name)
		if strings.Contains(output, "reached") || !strings.Contains(output, "round") {
			t.Errorf("another group on %s: %s", h.name, strings.ReplaceAll(output, "round\n", ""))
		}
	}
	w.hosts[0].MustRun("troupe app delete /blog/intruder && troupe app delete /team/web && troupe app delete /public/web")
}

const (
	servePort = "exec busybox httpd -f -p 80"
	// connectTo succeeds if the address in $to accepts a connection.
	connectTo = "busybox nc -w 1 ${to%:*} ${to#*:} </dev/null 2>/dev/null"
)

// runConfined runs an app on the bridge of each host, and returns the addresses of its port 80.
func (w *watchedPorts) runConfined(id, command string, isPrivate bool) []string {
	first := w.hosts[0]
	first.Await(fmt.Sprintf(`echo '{"id": %q, "cmd": %q, "instances": 3, "cpus": 0.01, "mem": 32, "confined": true, "taskKillGracePeriodSeconds": 1,
		"constraints": [["hostname", "UNIQUE"]], "networks": [{"mode": "container/bridge"}],
		"container": {"docker": {"image": "busybox"}, "portMappings": [{"containerPort": 80, "hostPort": 0, "private": %t}]}}' > app.json
		troupe apply app.json`, id, command, isPrivate))
	return strings.Fields(first.Await("troupe app show " + id + ` -o json | jq -er 'select(.tasksRunning == 3) | .tasks[] | "\(.host):\(.ports[0])"'`))
}

// probeFromOutside connects to closed addresses again and again, until stop is called.
func (w *watchedPorts) probeFromOutside(addresses []string) (stop func()) {
	ctx, cancel := context.WithCancel(w.t.Context())
	var probing sync.WaitGroup
	for _, address := range addresses {
		probing.Go(func() {
			probes := 0
			for ; sleep.For(ctx, 20*time.Millisecond); probes++ {
				if w.isOpen(ctx, address, 100*time.Millisecond) {
					w.t.Errorf("a machine outside the cluster has reached the private port %s", address)
					return
				}
			}
			w.t.Log(probes, "probes from outside to", address)
		})
	}
	return func() { cancel(); probing.Wait() }
}

func (w *watchedPorts) isOpen(ctx context.Context, address string, timeout time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	connection, err := w.Dial(ctx, "tcp", address)
	if err == nil {
		connection.Close()
	}
	return err == nil
}
