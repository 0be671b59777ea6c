package main

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// This file contains the steps of TestApplication in which services and hosts stop.

// leader returns the host of the leading master.
func (a *application) leader(from *host) *host {
	line := from.awaitOutput("troupe masters", " leads ")
	return a.hosts[slices.IndexFunc(a.hosts, func(h *host) bool { return strings.HasPrefix(line, h.address+":") })]
}

// other returns a host other than h.
func (a *application) other(h *host) *host { return a.hosts[(slices.Index(a.hosts, h)+1)%len(a.hosts)] }

func (a *application) failOver() {
	h := a.leader(a.hosts[0])
	h.MustRun("systemctl kill --signal=KILL troupe-master")
	a.other(h).awaitOutput("troupe masters", "^"+h.address+":5050 +follows ")
	for _, h := range a.hosts { // One of them leads.
		h.MustRun("systemctl restart troupe-marathon")
		h.await(installation, "troupe app list", "^/prod/web ")
	}
	a.awaitHealth(h)
}

// awaitHealth waits until the cluster has no problem. Elections can add up to a warning that lasts for minutes, and a
// kernel without WireGuard causes a notice.
func (a *application) awaitHealth(from *host) {
	from.Await(`troupe trouble -o json | jq -e '.troubles // [] | map(select((.kind | IN("restless_leaders", "tunnel_slow")) or ` +
		cmp.Or(a.expectedProblems, "false") + ` | not)) | debug == []'`)
}

// reloadFirewalls does what a restart of Debian's nftables.service does.
func (a *application) reloadFirewalls() {
	for _, h := range a.hosts {
		h.RunInNetwork("nft flush ruleset")
	}
	a.awaitRequests("continue", func(all []request) bool { return len(all) >= 15 })
}

// maintain drains and reboots a host. The commands name host1, and are typed on another host.
func (a *application) maintain(h *host) {
	other := a.other(h)
	command := func(documented string) string {
		return strings.Replace(shown(a.t, "operating", documented), "host1", h.address, 1)
	}
	if move := command("troupe drain host1 --move"); h == a.hosts[0] {
		other.refused(move, 6, "/prod/db")
		other.do(command("troupe drain host1"))
	} else {
		other.MustRun(asUser(move))
	}
	h.ShutDown()
	a.awaitReturn(h, func() { other.MustRun(asUser(command("troupe reactivate host1"))) })
}

// awaitReturn boots a host, and waits until it takes part in the cluster again.
func (a *application) awaitReturn(h *host, booted func()) {
	h.PowerOn()
	h.awaitOutput("troupe masters", "^"+h.address+":5050 +(follows|leads) ")
	booted()
	h.await(installation, "troupe agents", "^"+h.address+" +active ")
	a.awaitInstances(h, "prod/logs", "run on all hosts", onHosts(a.hosts...))
	a.awaitHealth(h)
}

// loseWebHost switches off a host without a database. The promised times are tested on a virtual clock. Here a busy machine
// may take longer, but requests must succeed before the instance is replaced.
func (a *application) loseWebHost() {
	a.rebalance()
	redis := a.awaitInstances(a.hosts[0], "prod/redis", "run", func(all []instance) bool { return len(all) == 1 })
	h := a.hosts[1]
	if redis[0].Host == h.address {
		h = a.hosts[2]
	}
	other, began := a.other(h), time.Now()
	h.PowerOff()
	a.awaitInstances(other, "prod/web", "be replaced", func(all []instance) bool {
		return len(all) == 3 && !slices.ContainsFunc(all, func(i instance) bool { return i.Host == h.address })
	})
	a.t.Logf("the instance is replaced after %.0f s", time.Since(began).Seconds())
	if _, failed := a.client.since(began.Add(15 * time.Second)); len(failed) > 0 {
		a.t.Errorf("requests still fail 15 s after the loss of %s: %v", h.name, failed)
	}
	other.awaitOutput("troupe trouble", "agent "+h.name+" is (unreachable|disconnected)")
	a.awaitReturn(h, func() {})
}

// loseDatabase loses the first host with the database's volume. It returns after the dump was loaded on another one.
func (a *application) loseDatabase() {
	lost, h := a.hosts[0], a.hosts[2]
	a.lostFrom = time.Now()
	if acknowledged, _ := a.client.since(time.Time{}); len(acknowledged) > 0 {
		a.lostFrom = acknowledged[len(acknowledged)-1].began
	}
	h.do("troupe job run dump")
	h.awaitOutput("troupe job list", "^dump .* succeeded")

	lost.PowerOff()
	h.awaitOutput("troupe job list", "^dump ")
	h.do("troupe job run dump")
	h.awaitOutput("troupe trouble", "job dump has failed")
	h.Await("troupe why prod/db | grep 'troupe volume restore'")
	h.await(installation, "troupe agents", "^"+lost.address+" +unreachable ")
	h.do(inProd(a.t, "volume-recovery", "troupe volume backup shop/dumps dumps.tar"))
	h.do(inProd(a.t, "volume-recovery", "troupe app scale shop/web 0"))
	h.do(inProd(a.t, "volume-recovery", "troupe volume restore shop/data --empty --host=10.0.0.3"))
	h.do(inProd(a.t, "volume-recovery", "until troupe exec shop/db -- pg_isready --host=localhost; do sleep 1; done"))
	// The job becomes due at the worst time. It fails until the database is healthy.
	h.Await("troupe job list | grep '^dump .* succeeded' || { troupe job list | grep '^dump .* idle' && troupe job run dump; false; }")
	h.do(inProd(a.t, "volume-recovery", "tar -xf dumps.tar ./db.sql && troupe exec -i shop/db -- psql --username=postgres --set=ON_ERROR_STOP=1 --single-transaction --file=- < db.sql"))
	a.lostUntil = time.Now()
	h.do(inProd(a.t, "volume-recovery", "troupe app scale shop/web 3"))
	a.startImageOnNewHost(h)

	lost.PowerOn()
	h.Await("troupe volume list | grep '^/prod/data@1 '")
	a.awaitInstances(h, "prod/db", "stay on the new volume", onHosts(h))
}
