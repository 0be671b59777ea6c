package main

import (
	"context"
	"fmt"
	"slices"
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

// startFirewall admits machines outside the cluster only to the balancer. The private ports of 0.4.0 are closed only on such hosts.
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

// formerStack has a published port, which the present rules would close on a host with a firewall, and a password from .env.
const formerStack = `mkdir -p former; echo DB_PASSWORD=sesame > former/.env; cat > former/compose.yaml <<'END'
services:
  db: {image: busybox, init: true, command: "busybox httpd -f -p 80", ports: ["6379:80"], environment: {BUILD: %s, WORD: "${DB_PASSWORD}"}}
END
troupe apply former/compose.yaml`

// runFormerApps lets the release create a service with a published port, and an app with a private one. Both can move to any host.
func (a *upgradedApplication) runFormerApps() {
	a.first.Await(fmt.Sprintf(formerStack, "one"))
	a.first.MustRun("troupe app run former/cache --image=busybox --port=80 --cpus=0.01 --mem=32 --command='" + servePort + "'")
	a.checkFormerPorts(a.first, nil)
}

// checkFormerPorts waits until both apps run outside a lost host, which can be nil, and probes their ports from outside the cluster.
func (a *upgradedApplication) checkFormerPorts(from, lost *host) {
	probe := &watchedPorts{site: a.site}
	if published := a.addressOf(from, "former/db", lost); !probe.isOpen(a.t.Context(), published, time.Minute) {
		a.t.Errorf("the published port %s is closed", published)
	}
	if private := a.addressOf(from, "former/cache", lost); probe.isOpen(a.t.Context(), private, 3*time.Second) {
		a.t.Errorf("the private port %s is open", private)
	}
}

// addressOf returns the port of an app's only instance, when it accepts connections from the cluster.
func (a *upgradedApplication) addressOf(from *host, app string, lost *host) string {
	running := a.awaitInstances(from, app, "run", func(all []instance) bool {
		return len(all) == 1 && (lost == nil || all[0].Host != lost.address)
	})
	const port = `troupe app show %s -o json | jq -er 'first(.tasks[] | select(.host == "%s" and .state == "TASK_RUNNING")) | .ports[0]'`
	number := strings.TrimSpace(from.Await(fmt.Sprintf(port, app, running[0].Host)))
	from.Await(fmt.Sprintf("timeout 3 bash -c ': </dev/tcp/%s/%s'", running[0].Host, number))
	return running[0].Host + ":" + number
}

// keepFormerPorts checks that the ports stay as they were after the upgrade, after an unchanged file, and after the loss of their hosts.
// Only an accepted change closes the published one, and makes the password a secret.
func (a *upgradedApplication) keepFormerPorts() {
	a.first.MustRun(fmt.Sprintf(formerStack, "one") + " | grep 'nothing to change'")
	a.checkFormerPorts(a.first, nil)
	for _, app := range []string{"former/db", "former/cache"} {
		a.step("lose the host of "+app, anyFails, func() {
			address := a.addressOf(a.first, app, nil)
			lost := a.hosts[slices.IndexFunc(a.hosts, func(h *host) bool { return strings.HasPrefix(address, h.address+":") })]
			lost.PowerOff()
			a.checkFormerPorts(a.other(lost), lost)
			a.awaitReturn(lost, lost.startFirewall)
		})
	}
	a.first.refused(fmt.Sprintf(formerStack, "two"), 5, "close-port:/former/db")
	a.first.MustRun(fmt.Sprintf(formerStack, "two") + " --accept=close-port:/former/db")
	if address := a.addressOf(a.first, "former/db", nil); (&watchedPorts{site: a.site}).isOpen(a.t.Context(), address, 3*time.Second) {
		a.t.Errorf("the port %s is open after the change", address)
	}
	a.first.MustRun("troupe exec former/db -- sh -c 'echo $WORD' | grep sesame && troupe app show former/db -o json | jq -e .env.WORD.secret")
	a.first.MustRun("troupe app delete former/db && troupe app delete former/cache")
}
