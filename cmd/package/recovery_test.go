package main

import (
	"strings"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// The procedures of docs/operations/recovery.md work as they are written, and no task restarts during them.
func TestRecoveryProcedures(t *testing.T) {
	hosttest.Slow(t, "failures")
	const (
		page      = "recovery"
		stop      = "sudo systemctl stop troupe-master"
		start     = "sudo systemctl start troupe-master"
		moveAside = "sudo mv --backup=numbered -T /var/lib/mesos/quorum /var/lib/mesos/quorum.damaged"
		process   = "pgrep --full '^sleep 4242'"
	)
	s := newSite(t)
	first := s.addHost()
	first.MustRun("systemctl enable --now troupe-master troupe-agent troupe-marathon")
	first.Await("troupe app run clock --command='exec sleep 4242' --cpus=0.1 --mem=32")
	before := first.Await(process)
	join := first.MustRun("troupe invite --master")
	for range 2 {
		s.addHost().MustRun(join)
	}
	check := func() {
		t.Helper()
		first.Await(`troupe masters | awk '/:5050/ {print $2}' | sort | xargs | grep -x 'follows follows leads' || ! troupe masters`)
		first.await(page, "troupe app list", "^/clock +1/1 ")
		if after := first.MustRun(process); after != before {
			t.Fatalf("the task was the process %s, and is %s", before, after)
		}
	}
	damage := func(hosts ...*host) {
		for _, h := range hosts {
			h.MustRun("systemctl stop troupe-master && dd if=/dev/zero of=/var/lib/mesos/quorum/log bs=64 seek=1 count=1 conv=notrunc")
		}
		for _, h := range hosts {
			h.MustRun("systemctl start troupe-master")
		}
	}
	check()
	first.MustRun(asUser("troupe backup cluster.backup"))

	t.Log("replace a log")
	damage(s.hosts[1])
	first.await(page, "troupe masters", " leads ")
	for _, command := range []string{stop, moveAside, start} {
		s.hosts[1].enter(page, command)
	}
	check()

	t.Log("continue with the last log")
	damage(s.hosts[1:]...)
	for _, h := range s.hosts {
		h.enter(page, stop)
	}
	first.enter(page, "sudo troupe masters recover --work-dir=/var/lib/mesos --dry-run")
	first.enter(page, "sudo troupe masters recover --work-dir=/var/lib/mesos")
	first.enter(page, start)
	for _, h := range s.hosts[1:] {
		h.enter(page, moveAside)
		h.enter(page, start)
		h.MustRun(asUser(strings.Replace(shown(t, page, "troupe masters add 10.0.0.2:5050"), "10.0.0.2", h.address, 1)))
	}
	check()

	t.Log("restore a backup")
	damage(s.hosts...)
	first.enter(page, "sudo troupe restore cluster.backup --force --masters=10.0.0.1:5050,10.0.0.2:5050,10.0.0.3:5050")
	check()

	t.Log("replace a host")
	s.hosts[2].PowerOff()
	first.await(page, "troupe masters", "^10.0.0.[12]:5050 +leads ")
	join = first.enter(installation, "sudo troupe invite --master")
	s.addHost().MustRun(asUser(join))
	first.enter(installation, "troupe masters remove 10.0.0.3:5050")
	check()
}
