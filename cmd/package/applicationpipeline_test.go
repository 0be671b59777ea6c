package main

import (
	"fmt"
	"strings"
	"time"
)

// This file has the steps of TestApplicationFromLaptop with a pipeline and with the kit.

// leaveNetwork puts the servers behind 1:1 NAT. The laptop then reaches 10.0.0.N only at 203.0.113.N.
func (l laptop) leaveNetwork() {
	l.IP("route add 203.0.113.0/24 dev eth0")
	rules := `nft add table ip provider; add chain ip provider public { type nat hook output priority 0; };
		add chain ip provider private { type filter hook output priority 10; };
		add rule ip provider private ct original ip daddr 10.0.0.0/28 meta l4proto tcp reject with tcp reset;`
	for n := 1; n < 10; n++ {
		rules += fmt.Sprintf(" add rule ip provider public ip daddr 203.0.113.%d dnat to 10.0.0.%[1]d;", n)
	}
	l.RunInNetwork(rules)
}

// wantNoKit checks that a server has no copy of the data key in the laptop's kit.
func (h *host) wantNoKit(l laptop) {
	h.t.Helper()
	key := strings.TrimSpace(l.must("jq -r .data_key recovery.kit | grep -oE '^[^ ]{43}='"))
	h.MustRun("! grep -rlsF -D skip -e '" + key + "' /root /home /tmp /var/tmp /etc/troupe /var/cache/troupe /run/troupe-steps | grep .")
}

// runPipeline deploys a version as the user runner, who has only the login in eve's file, and no home folder in its environment.
func (a *application) runPipeline(l laptop, version string) {
	l.writeSource(version)
	output := l.MustRun(`cd /home/eve/src; runuser -u runner -- env -i PATH=/usr/bin:/home/eve/bin DOCKER_HOST=tcp://` + builderAddress +
		` TROUPE_LOGIN="$(cat ../login)" ` + shown(a.t, "ci", "troupe apply --rollback compose.yaml"))
	if !strings.Contains(output, "cluster: production (from TROUPE_LOGIN)") {
		a.t.Errorf("the pipeline doesn't name its cluster:\n%s", output)
	}
	a.awaitVersions(version)
}

// deployFromPipeline deploys through the public addresses. It then creates the login for deployThroughSSH.
func (a *application) deployFromPipeline(l laptop) {
	l.MustRun("useradd --create-home runner; rm /home/runner/.ssh/id_ed25519; chmod a+rx /home/eve")
	l.must(shown(a.t, "ci", "troupe invite --client=ci --deployer=/shop") + " > login")
	a.runPipeline(l, "3")
	l.Await(asUser(`export TROUPE_LOGIN="$(cat login)" XDG_CONFIG_HOME=/none; troupe exec $(troupe tasks -o name | grep -m1 shop_web.instance) -- sh -c true`))
	l.must(shown(a.t, "ci", "troupe revoke ci"))
	l.Await(`TROUPE_LOGIN=$(cat /home/eve/login) troupe agents 2>&1 | grep 401`)

	public := l.createKey("runner")
	for _, h := range a.hosts {
		h.do("echo '" + public + "' > ci.pub")
		h.enter("ci", "sudo useradd --create-home ci")
		h.enter("ci", `sed 's/^/restrict,command="troupe relay" /' ci.pub | sudo install -D --mode=644 /dev/stdin /home/ci/.ssh/authorized_keys`)
	}
	l.must(shown(a.t, "ci", "troupe invite --client=ci --deployer=/shop --ssh-user=ci") + " > login")
}

// createKey gives a user an SSH key that no server knows, and returns its public part.
func (l laptop) createKey(user string) string {
	l.Put("/usr/bin/ssh-keygen", "/usr/bin/ssh-keygen")
	l.MustRun(shown(l.t, "ci", "ssh-keygen -t ed25519 -N '' -f ci") + " && install --mode=600 --owner=" + user + " ci ~" + user + "/.ssh/id_ed25519")
	return strings.TrimSpace(l.MustRun("cat ci.pub"))
}

// deployThroughSSH uses a login from before the removal of a host. The firewall admits only SSH, and not to the first host.
func (a *application) deployThroughSSH(l laptop) {
	l.RunInNetwork(`nft add rule ip provider private ip daddr 10.0.0.0/28 tcp dport { 5050, 5051 } reject with tcp reset;
		add rule ip provider private ip daddr 10.0.0.1 tcp dport 22 reject with tcp reset`)
	a.runPipeline(l, "4")
}

func (a *application) restoreFromLaptop(l laptop) {
	a.noteSnapshot()
	l.must("troupe snapshot create")
	for _, h := range a.hosts {
		h.PowerOff()
	}
	h := a.addPreparedServer()
	a.hosts = []*host{h}
	l.must(atSite.Replace(shown(a.t, "recovery", "troupe host add --new --name=restored") + " root@" + h.address))
	l.enter("recovery", "troupe context use restored")
	a.t.Log(l.must(shown(a.t, "recovery", "troupe restore --kit=recovery.kit --context=restored")))
	h.wantNoKit(l)

	a.client.mu.Lock()
	a.client.entries = []string{h.address}
	a.client.mu.Unlock()
	a.acme.awaitCertificate(h)
	a.awaitVersions("4")
	a.lostUntil = time.Now()
	l.await("recovery", "troupe volume list", "^/shop/data .*ready")
}
