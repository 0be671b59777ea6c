package main

import (
	"strings"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// A machine that has only the binary uses a cluster after one line, until its credential is revoked.
func TestLaptop(t *testing.T) {
	hosttest.Slow(t, "hosts")
	s := newSite(t)
	first, second := s.addHost(), s.addHost()
	laptop := s.Boot("laptop", "10.0.0.100")
	laptop.Put(s.deb, "/root/troupe.deb")
	laptop.MustRun("dpkg-deb --extract troupe.deb files; cp files/usr/bin/troupe /usr/bin; useradd --create-home --shell=/bin/bash eve")
	first.MustRun("systemctl enable --now troupe-master troupe-agent troupe-marathon troupe-chronos")
	refused := func(command, reason string) {
		t.Helper()
		if output, status, _ := first.Run(command); status == 0 || !strings.Contains(output, reason) {
			t.Errorf("%s: status %d, %s", command, status, output)
		}
	}
	refused("troupe invite --client='a b'", "expected a name")
	refused("troupe invite --client=alice --master", "can't be used together")
	refused("troupe invite --read_only", "requires --client")
	refused("troupe invite --deployer=/shop", "require --client")
	refused("troupe invite --client=ci --deployer=", "with a group")
	refused("troupe invite --client=ci --viewer=/shop --read_only", "can't be used with")
	setUp := func(masters string) {
		t.Helper()
		output := first.do("sudo " + shown(t, "install", "troupe invite --client=alice"))
		line, note, _ := strings.Cut(output, "\n")
		if !strings.HasPrefix(line, "troupe context set host1 --master="+masters+" --token=") || !strings.HasPrefix(note, "# This gives alice all permissions") {
			t.Fatalf("the cluster prints %s", output)
		}
		laptop.MustRun(asUser(line))
	}

	// The first invitation opens the cluster.
	setUp("10.0.0.1:5050")
	laptop.Await(asUser("troupe app list && troupe job list && troupe agents | grep active"))
	for _, command := range []string{
		"troupe app run clock --command='while date; do sleep 1; done' --cpus=0.1 --mem=32",
		"troupe job add backup --schedule='30 2 * * *' --command=true",
		"troupe execute --name=hello --command=true --resources='cpus:0.1;mem:32'",
	} {
		laptop.MustRun(asUser(command))
	}
	laptop.Await(asUser("troupe logs clock | grep : && troupe exec clock -- true"))

	// With several masters, the line lists all of them.
	second.MustRun(first.MustRun("troupe invite --master"))
	setUp("10.0.0.1:5050,10.0.0.2:5050")
	refused("troupe invite --client=host2", "is a host of the cluster")
	laptop.Await(asUser("troupe app list | grep clock && troupe job list | grep backup && troupe app scale clock 2"))

	// Root on the laptop gets a credential that only reads.
	laptop.MustRun("export HOME=/root; " + first.MustRun("troupe invite --client=bob --read_only"))
	laptop.Await("export HOME=/root; ! output=$(troupe app scale clock 1 2>&1) && troupe app list | grep clock && grep -i '403\\|forbidden\\|not authorized' <<< $output")

	// Each master can revoke a client of another one.
	second.do("sudo " + shown(t, "install", "troupe revoke alice"))
	laptop.Await(asUser("troupe agents 2>&1 | grep 401"))
	laptop.Await("HOME=/root troupe agents")

	// A client with a level has only that one, and loses its earlier credential. So does one that may only read.
	for _, lower := range []string{"troupe invite --client=ci --read_only", shown(t, "install", "troupe invite --client=ci --deployer=/shop")} {
		laptop.MustRun(asUser(first.MustRun("troupe invite --client=ci 2>/dev/null")))
		laptop.MustRun(asUser("troupe agents"))
		lowered := second.MustRun(lower)
		laptop.Await(asUser("troupe agents 2>&1 | grep 401"))
		line, _, _ := strings.Cut(lowered, "\n")
		laptop.MustRun(asUser(line + " && troupe context use host2 && troupe agents && troupe context use host1"))
	}
	laptop.MustRun(asUser("troupe context use host2 && troupe access whoami | grep token:ci | grep /shop | grep deployer && troupe secret list && ! troupe app scale clock 1"))
	first.MustRun("troupe token create other --viewer=/")
	refused("troupe invite --client=other --viewer=/shop", "already exists")
	first.MustRun("troupe revoke ci && troupe token list | grep other && ! troupe token list | grep ^ci")
	laptop.Await(asUser("troupe agents 2>&1 | grep 401"))
	refused("troupe revoke host2", "runs a master")

	// The tokens of a client outlive its earlier permissions, so the invitation names them.
	laptop.MustRun("export HOME=/tmp; " + first.MustRun("troupe invite --client=dan 2>/dev/null") + "\ntroupe token create dans --admin=/")
	first.MustRun("troupe invite --client=dan --viewer=/shop 2>&1 | grep '^# warning: .* stay valid: dans;'")
}
