package main

import (
	"regexp"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// A laptop manages two clusters on a private network, and never changes one instead of the other.
func TestTwoClusters(t *testing.T) {
	hosttest.Slow(t, "hosts")
	s := newSite(t)
	s.serveRepository()
	l := s.addLaptop()
	first, second := s.addServer(), s.addServer()
	prints := func(command, expression string) {
		t.Helper()
		if output, _ := l.run(command); !regexp.MustCompile(expression).MatchString(output) {
			t.Errorf("the output of %s doesn't match %s:\n%s", command, expression, output)
		}
	}

	// The destination has a port, and its alias has a command. One login is enough, and it ends with the command.
	first.MustRun("echo Port 2222 >> /etc/ssh/sshd_config; systemctl restart ssh")
	l.must(`printf '%s\n' 'Host first' 'HostName 10.0.0.1' 'RemoteCommand tmux attach' 'RequestTTY yes' > .ssh/config; chmod 600 .ssh/config`)
	l.must("troupe host add --name=production eve@first:2222")
	first.Await("journalctl --identifier=sshd | grep -c 'Accepted publickey' | grep -x 1")
	l.Await("! pgrep --exact --runstates=R,S ssh && ! ls -d /tmp/troupe-ssh-*")

	l.refused("troupe host add --new --name=production root@10.0.0.2", 5, "belongs to another cluster")
	l.must(strings.Replace(shown(t, hostsPage, "troupe host add --name=staging root@10.0.1.1"), "10.0.1.1", "10.0.0.2", 1))
	l.await(hostsPage, "troupe app list --context=staging", "^")
	l.wantHosts("host1*")
	l.must("echo '{id: /shop/db, cmd: sleep 1000, cpus: 0.1, mem: 32}' > app.yaml")
	prints("troupe plan app.yaml --context=staging > /dev/null", "^cluster: staging\n")
	prints("troupe apply app.yaml > /dev/null", "^cluster: production\n")
	prints("troupe invite --client=ci --deployer=/shop --context=staging > login", "only on its private network")
	l.refused("TROUPE_LOGIN=$(cat login) troupe apply app.yaml", 5, "for the cluster staging, but the current context production")
	prints("TROUPE_LOGIN=$(cat login) troupe access whoami", "token:ci")

	// A revoked laptop gets a new credential in its context.
	own := strings.TrimSpace(l.must("troupe access whoami -o name"))
	prints("troupe access list", own+" +admin")
	l.must("troupe revoke " + strings.TrimSuffix(strings.TrimPrefix(own, "root@"), ".troupe"))
	l.Await(asUser("troupe agents 2>&1 | grep 401"))
	prints("troupe host add eve@first:2222", "renewed the credential of the context production")
	prints("troupe access list -o name | sed s/"+own+"/revoked/", `^root@laptop-\w+\.troupe\n$`)

	first.installRestic()
	second.installRestic()
	const setup = "troupe snapshot setup --to=" + repository
	l.refused(setup+" --kit=/etc/recovery.kit", 1, "write the kit")
	l.must(setup + " --kit=recovery.kit")
	l.refused(setup+" --kit=recovery.kit --context=staging", 5, "kit of another cluster")
	first.wantNoKit(l)

	// The second cluster gets another name, and becomes a drill.
	prints("troupe host add --name=drill root@10.0.0.2", "renamed the context staging to drill")
	prints("troupe invite --client=ann --read_only --context=drill", "troupe context set drill ")
	l.must("troupe revoke ci --context=drill")
	l.refused("troupe restore --kit=recovery.kit --drill", 1, "name that cluster with --context")
	drill := shown(t, "recovery", "troupe restore --kit=recovery.kit --drill --context=drill")
	l.refused(drill+" --at='2020-01-01 00:00'", 3, "the first snapshot of the state is from")
	prints("echo n | script --quiet --command='"+drill+"' /dev/null", `(?s)apps: 1.*cluster: drill\s+Restore this\?.*nothing was changed`)
	prints(drill, "the drill is ready")
	l.must(shown(t, "recovery", "troupe app restart shop/db --context=drill"))
	second.MustRun("troupe tasks | grep shop_db")
	second.wantNoKit(l)

	// An alias that leads to another cluster changes nothing there.
	second.MustRun("echo Port 2222 >> /etc/ssh/sshd_config; systemctl restart ssh")
	l.must("sed -i s/10.0.0.1/10.0.0.2/ .ssh/config")
	l.refused("troupe revoke ann", 1, "doesn't belong to the cluster of the context")
}

// The user works on a cluster that isn't the current one.
func TestCommandsNameTheirCluster(t *testing.T) {
	hosttest.Slow(t, "hosts")
	s := newSite(t)
	l := s.addLaptop()
	s.addServer()
	s.addServer()
	l.must("troupe context set production --master=127.0.0.1:1; echo '{id: web, cmd: sleep 1000, cpus: 0.1, mem: 32}' > app.yaml")
	for _, step := range [][2]string{
		{"troupe invite --client=ci --deployer=/shop", "`troupe token create`"},
		{"troupe revoke ci", "`troupe token revoke`"},
		{"troupe host add --name=staging root@10.0.0.1", "`troupe revoke --context=staging laptop-"},
		{"troupe host add --context=staging root@10.0.0.2", "(?m)^cluster: staging$"},
		{"troupe host remove host2 --lost --context=staging", "(?s)^cluster: staging\n.*leave out --lost"},
		{"troupe deactivate host2 --context=staging", `agent 10.0.0.2: deactivated`},
		{"troupe trouble --context=staging -o json", `"troupe reactivate --context=staging `},
		// As in earlier versions, a removal that leaves nothing behind asks no question.
		{"echo n | script --quiet --command='troupe host remove host2 --context=staging' /dev/null", `(?s)cluster: staging.*host2 was removed`},
		{"troupe host add --context=staging root@10.0.0.2", `10.0.0.2 joined the cluster`},
		{"troupe plan app.yaml --context=staging --save=plan && troupe context rename staging stg && troupe apply plan --context=stg && cat plan", `"authority":"\w+","marathon":"\w`},
		{"troupe app stop web --context=stg && troupe why web --context=stg", `troupe app \w+ --context=stg /?web`},
		{"ssh root@10.0.0.2 'systemctl stop troupe-agent; rm /etc/troupe/ssl/host.key'; troupe host add root@10.0.0.2 --context=stg", "`troupe host remove --context=stg --lost host2`"},
	} {
		if output, _ := l.run(step[0]); !regexp.MustCompile(step[1]).MatchString(output) {
			t.Errorf("the output of %s doesn't match %s:\n%s", step[0], step[1], output)
		}
	}
}
