package main

import (
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// hostsPage describes `troupe host`.
const hostsPage = "hosts"

// interrupt kills a command at random moments, which become later, until it completes. It returns the output of a last repetition.
func (l laptop) interrupt(first time.Duration, command string) string {
	l.t.Helper()
	for limit := first; l.kill(limit/2+rand.N(limit/2), command); limit += limit / 2 {
	}
	return l.must(command)
}

// wantHosts waits until `troupe host list` shows these hosts with active agents. A star marks a running master.
func (l laptop) wantHosts(want string) {
	l.t.Helper()
	l.Await(asUser(shown(l.t, hostsPage, "troupe host list") + ` -o json | jq -e --arg want '` + want + `' 'debug | $want == (map(select(.agent == "active") | .name +
		({leads: "*", follows: "*", "": ""}[.master] // "?")) | join(" ")) and length == ($want | split(" ") | length)'`))
}

// wantUninstalled checks that a host has neither the package nor keys.
func (h *host) wantUninstalled() {
	h.t.Helper()
	h.MustRun(`! { ls /usr/bin/troupe /etc/troupe/{ssl/*,credential,*.yaml} 2> /dev/null; pgrep --list-full --exact --runstates=D,R,S,T troupe; } | grep .`)
}

// Two empty servers become a cluster that runs an app on both.
func TestHostAdd(t *testing.T) {
	s := newSite(t)
	l := s.addLaptop()
	s.addServer()
	s.addServer()
	l.must("troupe host add root@10.0.0.1 root@10.0.0.2")
	l.wantHosts("host1* host2")
	l.must(`troupe apply - <<< '{id: web, cmd: sleep 1000, cpus: 0.1, mem: 32, instances: 2, constraints: [[hostname, UNIQUE]]}'`)
	l.must("troupe app list | grep ' 2/2 '")
}

// A cluster grows from one host to four and shrinks to one again, with commands that are refused, killed and repeated.
func TestHostCommands(t *testing.T) {
	hosttest.Slow(t, "hosts")
	s := newSite(t)
	l := s.addLaptop()
	first, second, third, fourth := s.addServer(), s.addServer(), s.addServer(), s.addServer()

	// A failed check of one server leaves all of them unchanged.
	const both = "troupe host add root@10.0.0.1 root@10.0.0.2"
	second.MustRun("systemd-run --unit=web systemd-socket-activate --listen=80 true")
	second.Await("grep ':0050 ' /proc/net/tcp*")
	l.refused(both, 5, "root@10.0.0.2: the TCP port 80 is in use")
	second.MustRun("systemctl stop web")
	second.RunInNetwork("nft add table ip own; add chain ip own input { type filter hook input priority 0; }; add rule ip own input tcp dport 5051 reject")
	l.refused(both, 5, "root@10.0.0.1 can't connect to 10.0.0.2:5051")
	second.RunInNetwork("nft flush chain ip own input")
	l.refused(both+" --package=.profile", 1, "isn't a .deb package of Troupe")
	l.refused("troupe host add root@10.0.0.1 eve@10.0.0.1", 1, "are the same server")
	first.wantUninstalled()
	second.wantUninstalled()

	// The password for sudo is asked once. The context gets a free name, and values stay data.
	first.MustRun(`echo 'eve:it'\''s $HOME' | chpasswd; echo 'eve ALL=(ALL) ALL' > /etc/sudoers.d/eve`)
	l.must("troupe context set host1 --master=10.0.0.100:5050")
	l.refused("troupe host add root@10.0.0.1", 4, "add --new")
	l.refused("troupe host add eve@10.0.0.1 --new", 1, "sudo needs a password")
	l.refused("troupe host add root@10.0.0.1 --new --set=agent.gc_dleay=2days", 1, "gc_delay")
	l.must(`echo "troupe host add eve@10.0.0.1 --new --set=agent.resources='cpus:1;mem:1024' --set='agent.attributes=mark:a/b'" > add`)
	output := l.must(`{ until grep -qs Password typed; do sleep 0.1; done; echo 'it'\''s $HOME'; } | script --quiet --flush --return --command='sh add' typed`)
	namesContexts := strings.Contains(output, "commands still go to the cluster of") && strings.Contains(output, "next: troupe context use host1-2")
	if strings.Count(output, "Password for sudo") != 1 || !namesContexts || !strings.Contains(output, "reaches none of the cluster's ports") {
		t.Errorf("the first host is added with the output:\n%s", output)
	}
	client := regexp.MustCompile(`troupe revoke --context=host1-2 [\w-]+`).FindString(output)
	first.MustRun("echo 'eve ALL=(ALL) NOPASSWD: ALL' > /etc/sudoers.d/eve")
	l.must("troupe context use host1-2; echo value | troupe secret set shop/key")
	l.refused("troupe host remove host1", 5, "is the only host")

	// Two hosts have one master, and three hosts have three.
	l.must("troupe host add root@10.0.0.2")
	l.wantHosts("host1* host2")
	l.interrupt(time.Second, "troupe host add root@10.0.0.3")
	l.wantHosts("host1* host2* host3*")
	l.must(shown(t, hostsPage, "troupe host add eve@10.0.0.4"))
	l.wantHosts("host1* host2* host3* host4")
	fourth.MustRun("grep mark:a/b /etc/troupe/agent.shared.yaml")
	for _, h := range s.hosts { // Only sshd and the balancer listen at all addresses.
		h.MustRun(`! awk '$4 == "0A" && $2 ~ /^0*:/ && $2 !~ /:(0016|0050|01BB)$/' /proc/net/tcp{,6} | grep .`)
	}
	second.RunInNetwork("nft list table ip own")

	// A second laptop gets its own credential, and needs the destinations once.
	const other = "export XDG_CONFIG_HOME=$HOME/other; "
	l.must(other + "troupe host add root@10.0.0.2")
	l.refused(other+"troupe host remove root@10.0.0.2", 5, "doesn't know the SSH destination of")

	// A host stays if one of its instances has no other place.
	l.must(`troupe apply - <<< '- {id: tied, cmd: sleep 1000, cpus: 0.1, mem: 32, constraints: [[hostname, IS, 10.0.0.4]]}'`)
	l.refused("troupe host remove host4", 5, "its constraints allow no other host")
	l.must(`troupe app delete tied && troupe app run large --command='sleep 1000' --cpus=0.6 --mem=32 --instances=4`)
	l.refused("troupe host remove host4", 5, "no other host has room for an instance of /large")
	l.refused("troupe host remove host4 --lost", 5, "leave out --lost")
	l.must("troupe app delete large")
	l.wantHosts("host1* host2* host3* host4")

	// The master of a lost host is replaced.
	second.PowerOff()
	l.refused("troupe host remove host2", 1, "add --lost")
	l.await(hostsPage, "troupe host list", "^host2 .* is missing +unreachable")
	if output := l.must(shown(t, "operating", "troupe host remove host2 --lost")); !strings.Contains(output, "root there still has all permissions") {
		t.Errorf("the removal doesn't name what stays valid:\n%s", output)
	}
	l.wantHosts("host1* host3* host4*")

	// With two hosts, one master remains. It moves to the last host.
	l.interrupt(time.Second, "troupe host remove host1")
	first.wantUninstalled()
	leading, last := third, fourth
	if !strings.Contains(l.await(hostsPage, "troupe host list", " leads "), "host3") {
		leading, last = fourth, third
	}
	l.wantHosts(strings.Replace("host3 host4", leading.name, leading.name+"*", 1))
	last.MustRun("[ ! -e /etc/troupe/ssl/ca.key ]")
	l.Await(asUser("troupe volume create notes --host=" + leading.address))
	l.must(`troupe apply - <<< '{id: writer, cmd: "echo start >> data/starts; exec sleep 1000", cpus: 0.1, mem: 32,
		container: {volumes: [{containerPath: data, mode: RW, persistent: {name: notes}}]}}'`)
	l.must("troupe host remove --delete_data " + leading.name)
	leading.wantUninstalled()
	leading.MustRun("[ ! -e " + workDir + "/volumes ]")
	last.Await("[ $(cat " + workDir + "/volumes/roles/*/notes*/data/starts | wc -l) = 2 ]")
	l.must("troupe volume list -o json | jq -e 'debug | length == 1'")
	l.wantHosts(last.name + "*")
	l.must("troupe secret list | grep shop/key")
	l.Await(asUser(`troupe trouble -o json | jq -e '.troubles // [] | map(select(.kind | IN("restless_leaders", "tunnel_slow") | not)) | debug == []'`))

	// A removed host can return, and the laptop can be locked out.
	l.must("troupe host add root@10.0.0.1")
	l.wantHosts("host1 " + last.name + "*")
	last.MustRun(strings.Replace(client, " --context=host1-2", "", 1)) // A host has no contexts.
	l.Await(asUser("troupe agents 2>&1 | grep 401"))
}
