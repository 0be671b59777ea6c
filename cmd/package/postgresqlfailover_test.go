package main

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// This file contains the steps of TestPostgreSQLWithPatroni in which the primary's host fails.

const (
	// currentTimeline increases with each failover.
	currentTimeline = "SELECT ('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::int"
	// lastFailover is the time in milliseconds since which the primary is promoted and has a standby, without which it can't commit.
	lastFailover = "SELECT (1000 * extract(epoch FROM greatest(max(modification), (SELECT min(backend_start) FROM pg_stat_replication))))::bigint " +
		"FROM pg_ls_waldir() WHERE name LIKE '%.history'"
)

func (d *database) queryNumber(statement string) int64 {
	d.t.Helper()
	number, err := strconv.ParseInt(strings.TrimSpace(d.query(statement)), 10, 64)
	if err != nil {
		d.t.Fatal(err)
	}
	return number
}

// failOver applies a fault to the primary's host, removes that host from the list, and checks how soon writes follow the database's failover.
func (d *database) failOver(name string, withLeaders bool, fault func(*host)) *host {
	primary := d.awaitPrimary()
	n := slices.IndexFunc(d.hosts, func(h *host) bool { return h.address == primary.Host })
	failed, limit := d.hosts[n], 5*time.Second
	if withLeaders {
		limit = 25 * time.Second
	}
	d.moveLeaders(func(h *host) bool { return (h == failed) == withLeaders })
	var began time.Time
	d.step(name, func() {
		fault(failed)
		began, d.hosts = time.Now(), slices.Delete(d.hosts, n, n+1)
	})
	commits := d.ledger.awaitCommit()
	first := commits[slices.IndexFunc(commits, func(c commit) bool { return c.began.After(began) })]
	delay := first.acknowledged.Sub(time.UnixMilli(d.queryNumber(lastFailover)))
	d.t.Logf("%s: writes resume %.1f s after the database's failover", name, delay.Seconds())
	if outage := first.acknowledged.Sub(began); delay > limit || outage > 45*time.Second {
		d.t.Errorf("%s: writes resume %v after the failover and %v after the fault, want at most %v and 45 s", name, delay, outage, limit)
	}
	return failed
}

// moveLeaders causes elections until the leading master and Marathon are on wanted hosts.
func (d *database) moveLeaders(isWanted func(*host) bool) {
	others := slices.DeleteFunc(slices.Clone(d.hosts), isWanted)
	wanted := d.hosts[slices.IndexFunc(d.hosts, isWanted)]
	for _, h := range others {
		h.MustRun("systemctl stop troupe-marathon")
	}
	hosttest.Eventually(d.t, "a wanted master should lead", func() error {
		d.awaitServers()
		leader := wanted.awaitOutput("troupe masters", " leads ")
		for _, h := range others {
			if strings.HasPrefix(leader, h.address+":") {
				h.MustRun("systemctl stop troupe-master")
				wanted.awaitOutput("troupe masters", " leads ")
				h.MustRun("systemctl start troupe-master")
				return fmt.Errorf("%s was leading", h.name)
			}
		}
		return nil
	})
	for _, h := range others {
		h.MustRun("systemctl start troupe-marathon")
	}
	d.awaitPrimary()
}

// awaitServers waits for all masters and agents, and for a leading Marathon.
func (d *database) awaitServers() {
	d.hosts[0].Await(`[ "$(troupe masters | grep -cE ' (leads|follows) ')" = 3 ] && [ "$(troupe agents | grep -cE ' (active|drained) ')" = 3 ] && troupe app list`)
}

// partition separates a host from the others. Its writer still reaches the test.
func (d *database) partition(h *host) {
	h.RunInNetwork("nft add table ip partition")
	for hook, field := range map[string]string{"prerouting": "iifname eth0 ip saddr", "postrouting": "oifname eth0 ip daddr"} {
		h.RunInNetwork("nft add chain ip partition " + hook + " { type filter hook " + hook + " priority 0 ; }")
		h.RunInNetwork("nft add rule ip partition " + hook + " " + field + " != 10.0.0.254 drop")
	}
}

// reconnect undoes the fault of failOver.
func (d *database) reconnect(h *host) {
	d.step("return that host", func() {
		if d.hosts = append(d.hosts, h); h.IsOn() {
			h.RunInNetwork("nft delete table ip partition")
		} else {
			h.PowerOn()
		}
		d.awaitServers()
	})
}
