package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/messages/version"
)

// Three hosts with firewalls and confined apps are upgraded one by one, and masters of both versions lead agents of both
// versions. Private ports stay closed to a machine outside the cluster and to another group, and new ports open for their own.
// The agents of version 0.2.0 poll the port table over HTTP.
func TestUpgradeFromReleaseKeepsPortsClosed(t *testing.T) {
	hosttest.Slow(t, "upgrades")
	image := imagetest.Image(t, v1.Config{Env: []string{"PATH=/bin"}}, imagetest.Busybox(t))
	current := onlyPackage(t, makePackages(t, []string{"deb"}, version.Number))
	u := newUpgrade(t, onlyPackage(t, releasedPackages(t, secondRelease)), current)
	u.serveImages(map[string]v1.Image{"busybox": image})
	for _, h := range u.hosts {
		h.RunInNetwork("nft add table inet wall ; add chain inet wall input { type filter hook input priority 0 ; policy drop ; } ; " +
			"add rule inet wall input iif lo accept ; add rule inet wall input ct state established,related accept ; " +
			"add rule inet wall input ip saddr 10.0.0.1-10.0.0.3 accept")
	}
	u.createCluster()
	first := u.hosts[0]

	public, private := u.runConfined("/public/web", servePort, false), u.runConfined("/shop/web", servePort, true)
	first.Await("[ $(troupe app show /shop/web | grep --count ' cluster$') = 3 ]")
	u.runConfined("/blog/intruder", fmt.Sprintf(`while true; do for to in %s; do %s && echo reached $to; done; echo round; busybox usleep 100000; done`,
		strings.Join(private, " "), connectTo), true)
	stopProbing := u.probeFromOutside(private)
	defer stopProbing()

	step := 0
	check := func(leaderIsUpgraded bool) {
		u.electMaster(func(h *upgradedHost) bool { return h.upgraded == leaderIsUpgraded })
		step++
		added := u.runConfined(fmt.Sprint("/shop/step", step), servePort, true)
		for _, task := range strings.Fields(first.Await("troupe app show /shop/web -o json | jq -er '.tasks[].id'")) {
			first.Await(fmt.Sprintf(`troupe exec %s -- sh -c 'for to in %s; do %s || exit 1; done'`, task, strings.Join(added, " "), connectTo))
		}
		first.Await(fmt.Sprint("troupe app scale /shop/step", step, " 0"))
	}
	// The first two masters win the elections, so they have different versions for as long as possible.
	for i, h := range []*upgradedHost{u.hosts[0], u.hosts[2], u.hosts[1]} {
		u.install(h)
		if i < len(u.hosts)-1 {
			check(false)
		}
		check(true)
	}
	// An agent of 0.2.0 that restarts during a failover leaves the ports of other hosts open until their agents have re-registered.
	u.electMaster(func(h *upgradedHost) bool { return h != first })
	t.Log("downgrade", first.address)
	first.MustRun("apt-get install -y --allow-downgrades /home/eve/dist/troupe_*.deb")
	first.upgraded = false
	u.awaitCluster()
	check(true)
	check(false)

	stopProbing()
	for _, address := range public { // The probes would have found an open port.
		if !u.isOpen(t.Context(), address, time.Minute) {
			t.Errorf("the public port %s is closed", address)
		}
	}
	for _, h := range u.hosts {
		output := h.MustRun("cat $(find /var/lib -path '*/blog_intruder*' -name stdout -type f)")
		if t.Log(strings.Count(output, "round"), "rounds of another group on", h.name); strings.Contains(output, "reached") || !strings.Contains(output, "round") {
			t.Errorf("another group on %s: %s", h.name, strings.ReplaceAll(output, "round\n", ""))
		}
	}
}

const (
	servePort = "exec busybox httpd -f -p 80"
	// connectTo succeeds if the address in $to accepts a connection.
	connectTo = "busybox nc -w 1 ${to%:*} ${to#*:} </dev/null 2>/dev/null"
)

// runConfined runs an app on the bridge of each host, and returns the addresses of its port 80.
func (u *upgrade) runConfined(id, command string, isPrivate bool) []string {
	first := u.hosts[0]
	first.Await(fmt.Sprintf(`echo '{"id": %q, "cmd": %q, "instances": 3, "cpus": 0.1, "mem": 32, "confined": true, "taskKillGracePeriodSeconds": 1,
		"constraints": [["hostname", "UNIQUE"]], "networks": [{"mode": "container/bridge"}],
		"container": {"docker": {"image": "busybox"}, "portMappings": [{"containerPort": 80, "hostPort": 0, "private": %t}]}}' > app.json
		troupe apply app.json`, id, command, isPrivate))
	return strings.Fields(first.Await("troupe app show " + id + ` -o json | jq -er 'select(.tasksRunning == 3) | .tasks[] | "\(.host):\(.ports[0])"'`))
}

// electMaster restarts the leading master until that of a suitable host leads.
func (u *upgrade) electMaster(isSuitable func(*upgradedHost) bool) {
	for range 10 {
		line := u.hosts[0].Await("troupe masters | grep ' leads '")
		at := slices.IndexFunc(u.hosts, func(h *upgradedHost) bool { return strings.HasPrefix(line, h.address+":") })
		leader := u.hosts[at]
		if isSuitable(leader) {
			u.t.Log(leader.address, "leads; upgraded:", leader.upgraded)
			return
		}
		leader.MustRun("systemctl stop troupe-master")
		u.hosts[(at+1)%3].Await("troupe masters | grep ' leads ' | grep -v " + leader.address)
		leader.MustRun("systemctl start troupe-master")
		u.awaitCluster()
	}
	u.t.Fatal("no suitable master wins an election")
}

// probeFromOutside connects to closed addresses again and again, until stop is called.
func (u *upgrade) probeFromOutside(addresses []string) (stop func()) {
	ctx, cancel := context.WithCancel(u.t.Context())
	var probing sync.WaitGroup
	for _, address := range addresses {
		probing.Go(func() {
			probes := 0
			for ; sleep.For(ctx, 20*time.Millisecond); probes++ {
				if u.isOpen(ctx, address, 100*time.Millisecond) {
					u.t.Errorf("a machine outside the cluster has reached the private port %s", address)
					return
				}
			}
			u.t.Log(probes, "probes from outside to", address)
		})
	}
	return func() { cancel(); probing.Wait() }
}

func (u *upgrade) isOpen(ctx context.Context, address string, timeout time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	connection, err := u.Dial(ctx, "tcp", address)
	if err == nil {
		connection.Close()
	}
	return err == nil
}
