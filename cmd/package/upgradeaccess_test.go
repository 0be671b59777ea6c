package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// An upgrade from the previous release refuses until each user has a grant, or the loss of access is accepted.
func TestUpgradeListsUsersWithoutGrant(t *testing.T) {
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
	h := s.addHost()
	s.startSSH(h)
	h.MustRun(`umask 077; for name in ann bob; do echo "$name secret" > $name; done
		{ cat /etc/troupe/credential; echo; cat ann bob; } > /etc/troupe/credentials
		echo 'credentials: /etc/troupe/credentials' >> /etc/troupe/master.yaml`)
	h.MustRun("systemctl enable --now troupe-master troupe-agent")
	h.Await("troupe agents | grep active")
	h.MustRun("troupe invite")
	h.Await("troupe agents --credential=bob | grep active")
	l.must(h.MustRun("troupe invite --client=eve | grep -o 'troupe context set.*'"))

	const upgrade = "troupe host upgrade eve@10.0.0.1"
	output, status := l.run(upgrade)
	expectOutput(t, output, status, 5, "ann has no grant", "with --accept=lose-access:ann --accept=lose-access:bob")
	h.Await("troupe access grant ann viewer /")
	output, status = l.run(upgrade)
	expectOutput(t, output, status, 5, "with --accept=lose-access:bob")
	l.must(upgrade + " --accept=lose-access:bob")
	h.MustRun("troupe agents --credential=ann && { ! troupe agents --credential=bob 2>&1; } | grep 'bob has no grant'")

	// An upgraded master has no such users.
	h.MustRun("rm /var/cache/troupe/installed")
	l.must(upgrade)
}

// addPasswordUsers gives all masters the users ann, who is a viewer, and bob, who has no grant.
func (a *upgradedApplication) addPasswordUsers() {
	a.step("add users with passwords", anyFails, func() {
		for _, h := range a.hosts {
			h.MustRun(`umask 077; for name in ann bob; do echo "$name secret" > $name; done
				{ cat /etc/troupe/credential; echo; cat ann bob; } > /etc/troupe/credentials
				echo 'credentials: /etc/troupe/credentials' >> /etc/troupe/master.yaml
				systemctl restart troupe-master`)
			h.Await(`[ "$(troupe masters | grep -c -E ' (leads|follows) ')" = 3 ]`)
		}
		a.first.Await("troupe access grant ann viewer / && troupe app list --credential=bob")
		a.awaitHealth(a.first)
	})
}

// checkPasswordUsers checks that only the user with a grant has access after the upgrade.
func (a *upgradedApplication) checkPasswordUsers() {
	for _, h := range a.hosts {
		h.Await("troupe app list --credential=ann | grep /prod/web")
		h.MustRun("{ ! troupe app list --credential=bob 2>&1; } | grep 'bob has no grant'")
	}
}
