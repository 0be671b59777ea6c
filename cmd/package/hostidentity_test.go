package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// changeAddress replaces the address of a running host.
func (h *host) changeAddress(address string) {
	h.IP("address delete " + h.address + "/24 dev eth0")
	h.IP("address add " + address + "/24 dev eth0")
	h.address = address
}

func (h *host) changeName(name string) { h.MustRun("hostname " + name) }

// Hosts keep their records, agents and volumes when their names and addresses change.
func TestHostsKeepTheirRecords(t *testing.T) {
	hosttest.Slow(t, "hosts")
	s := newSite(t)
	l := s.addLaptop()
	first, second, third := s.addServer(), s.addServer(), s.addServer()
	second.changeName("debian")
	third.changeName("debian")

	const both = "troupe host add root@10.0.0.1 root@10.0.0.2 --set=marathon.acme_directory=https://10.0.0.254:14000/dir"
	second.RunInNetwork("nft add table ip own; add chain ip own input { type filter hook input priority 0; }; add rule ip own input iifname eth0 udp dport 5052 drop")
	l.refused(both, 5, "host1 can't reach the UDP port 5052 of 10.0.0.2")
	second.RunInNetwork("nft delete table ip own")
	l.must(both)

	// The only master moves, and the other host follows it.
	first.changeAddress("10.0.0.11")
	l.must("troupe host add root@10.0.0.11")
	l.wantHosts("debian host1*")

	// Two servers with one name get different ones, which their balancers and constraints use.
	l.must("troupe host add root@10.0.0.3")
	l.wantHosts("debian* debian_2* host1*")
	l.must(`troupe apply - <<< '{id: writer, cmd: "echo start >> data/starts; exec systemd-socket-activate --accept --listen=$PORT0 true",
		cpus: 0.1, mem: 32, constraints: [[hostname, LIKE, debian_2|db]],
		portDefinitions: [{port: 0}], labels: {TROUPE_DOMAIN: shop.example.com}, container: {volumes: [{containerPath: data, mode: RW, persistent: {name: notes}}]}}'`)
	const starts = "cat " + workDir + "/volumes/roles/*/notes*/data/starts | wc -l | grep -x "
	third.Await(starts + "1")
	third.MustRun(`set -e; cd /run/systemd/system; mkdir troupe-lb.service.d; printf '[Service]\nRestart=no\n' > troupe-lb.service.d/once.conf
		systemctl daemon-reload; systemctl kill --signal=KILL troupe-lb`)
	l.Await(asUser("troupe trouble --all") + " | grep -A2 'load balancer on debian_2 ' | grep 'next: ssh root@10.0.0.3 '")
	l.must("troupe host add root@10.0.0.3")
	third.MustRun("systemctl is-active troupe-lb")

	// One host gets another name, and one with a master and a volume also gets another address.
	const agents = "troupe host list -o json | jq -r '.[].agent_id' | sort"
	before := l.must(agents)
	second.changeName("web")
	third.changeName("db")
	third.changeAddress("10.0.0.13")
	l.Await(asUser("troupe host list") + " | grep '^debian_2 .* is missing'")
	l.must(shown(t, hostsPage, "troupe host add root@10.0.0.13") + " root@10.0.0.2")
	l.wantHosts("web* host1* db*")
	if after := l.must(agents); after != before {
		t.Errorf("the agents were\n%s\nand are now\n%s", before, after)
	}
	third.MustRun("grep ^reader@debian_2.troupe /etc/troupe/reader")
	l.awaitOutput("troupe app show writer", `on db \(10.0.0.13\)`) // The running instance follows its host.
	for _, service := range []string{"10.0.0.13:5050", "10.0.0.13:8443", "10.0.0.13:4443"} {
		first.Await(`jq -e '.hosts[] | select(.name == "debian_2") | .services.addresses | index("` + service + `")' /etc/troupe/ssl/hosts`)
	}
	l.must("troupe app restart writer")
	third.Await(starts + "2")
	l.Await(asUser(`troupe trouble --all -o json | jq -e '.troubles // [] | map(select(.text | test("debian|10\\.0\\.0\\.[13]\\b")) | select(.kind != "restless_leaders")) | debug == []'`))
}

// A reinstalled server becomes a new host. A lost host that returns stops its tasks.
func TestLostHostsAreReplaced(t *testing.T) {
	hosttest.Slow(t, "hosts")
	s := newSite(t)
	l := s.addLaptop()
	_, second, third := s.addServer(), s.addServer(), s.addServer()
	l.must("troupe host add root@10.0.0.1 root@10.0.0.2 root@10.0.0.3")

	third.PowerOff()
	third.Machine = s.Boot(third.name, third.address)
	s.startSSH(third)
	l.Await(asUser("ssh root@10.0.0.3 true"))
	l.refused("troupe host add root@10.0.0.3", 5, "troupe host remove --lost host3")
	third.wantUninstalled()
	l.awaitOutput("troupe trouble", "agent host3 is unreachable")
	l.must("troupe host remove --lost host3")
	l.must("troupe host add root@10.0.0.3")
	l.wantHosts("host1* host2* host3*")

	// A public address leads to the private one, at which the services listen.
	l.IP("route add 203.0.113.2 via 10.0.0.2")
	second.RunInNetwork("nft add table ip own; add chain ip own nat { type nat hook prerouting priority -100; }; add rule ip own nat ip daddr 203.0.113.2 dnat to 10.0.0.2")
	if output := l.must("troupe host add root@203.0.113.2"); !strings.Contains(output, "this computer reaches 203.0.113.2:5050, 203.0.113.2:5051") {
		t.Errorf("the open ports aren't reported:\n%s", output)
	}

	second.MustRun("install --directory --mode=777 /srv/notes")
	l.must(`troupe apply - <<< '{id: writer, cmd: "touch notes/today data/today; exec sleep 1234", cpus: 0.1, mem: 32, constraints: [[hostname, IS, host2]],
		container: {volumes: [{containerPath: notes, hostPath: /srv/notes, mode: RW}, {containerPath: data, mode: RW, persistent: {name: data}}]}}'`)
	const hasFiles, runs = "ls /srv/notes/today " + workDir + "/volumes/roles/*/data*/data/today", "pgrep --full --exact 'sleep 1234'"
	second.Await(hasFiles)
	l.refused("troupe host remove host2 --yes", 5, "add --host_paths_copied")

	second.IP("link set eth0 down")
	l.awaitOutput("troupe host list", "^host2 .* is missing +unreachable")
	l.refused("troupe host remove host2 --lost", 5, "the volume /data (the only copy) is left behind")
	l.must("troupe host remove host2 --lost --accept=leave-data:/data")
	second.MustRun(runs)
	second.IP("link set eth0 up")
	second.Await("! " + runs + " && [ $(systemctl is-active troupe-agent) = inactive ]")
	second.MustRun(hasFiles)
}

// addCopy boots a server with the name, the keys and the data of a host, and starts the same services.
func (s *site) addCopy(original *host) *host {
	h, image := s.addServer(), filepath.Join(s.t.TempDir(), "image")
	files := original.MustRun("tar --create --gzip --exclude='*reserve*' /etc/troupe /var/lib/{mesos,troupe*} /etc/systemd/system/*/troupe-* 2> /dev/null | base64")
	if err := os.WriteFile(image, []byte(files), 0o600); err != nil {
		s.t.Fatal(err)
	}
	h.Put(image, "/root/image")
	h.Put(s.deb, "/root/troupe.deb")
	h.changeName(original.name)
	h.MustRun(`set -e; dpkg --install troupe.deb; base64 --decode image | tar --extract --gzip --directory=/
		systemctl daemon-reload; cd /etc/systemd/system/multi-user.target.wants; systemctl start --no-block troupe-*`)
	return h
}

// A copy of a running host has that host's key, but doesn't get its record. Messages call the hosts by the names in their records.
func TestCopiesOfHostsAreRefused(t *testing.T) {
	hosttest.Slow(t, "hosts")
	s := newSite(t)
	l := s.addLaptop()
	originals := []*host{s.addServer(), s.addServer()}
	l.must("troupe host add root@10.0.0.1 root@10.0.0.2")
	const state = "troupe host list -o json; troupe context"
	before := l.must(state)
	for _, original := range originals { // The first one has the only master.
		clone := s.addCopy(original)
		l.Await(asUser("ssh root@" + clone.address + " true"))
		want := "has the key of the host " + original.name + ", which still responds at " + original.address
		l.refused("troupe host add root@"+clone.address, 5, want)
		l.refused("troupe host add root@"+original.address+" root@"+clone.address, 5, want)
		l.refused("troupe host reboot root@"+clone.address, 5, "but not its address")
		if after := l.must(state); after != before {
			t.Errorf("a copy of %s has changed\n%s\nto\n%s", original.name, before, after)
		}
		clone.PowerOff()
	}

	for _, step := range [][2]string{
		{"troupe volume create notes --host=host1 && troupe volume move notes --check", "from host1 (10.0.0.1) to host2 (10.0.0.2)"},
		{"troupe why host2", "agent host2 (10.0.0.2)"},
		{`troupe apply - <<< '{id: mqtt, cmd: sleep 1000, cpus: 0.1, mem: 32, requirePorts: true, portDefinitions: [{port: 31883}]}'`, `"IS", "host`},
	} {
		if output := l.must(step[0]); !strings.Contains(output, step[1]) {
			t.Errorf("the output of %s lacks %q:\n%s", step[0], step[1], output)
		}
	}
}
