package main

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
)

// The only master's host is lost. Two new hosts restore the cluster from a backup and the data key, and from nothing else.
// The surviving agent keeps its ID, its task and its volume, and gets the secret from the new masters.
func TestRestoreOnNewHosts(t *testing.T) {
	hosttest.Slow(t, "hosts")
	s := newSite(t)
	for range 4 {
		s.addHost()
	}
	lost, agent, first, second := s.hosts[0], s.hosts[1], s.hosts[2], s.hosts[3]
	lost.MustRun("systemctl enable --now troupe-master troupe-marathon")
	lost.Await("troupe app list")
	lost.MustRun("echo a-password | troupe secret set shop/db") // before the cluster has certificates
	agent.MustRun(lost.MustRun("troupe invite"))
	lost.MustRun(`cat > db.yaml <<'END'
id: /shop/db
cmd: echo "started with ${#PASSWORD}" >> data/starts; exec sleep 10000
cpus: 0.1
mem: 32
secrets: {db: {source: shop/db}}
env: {PASSWORD: {secret: db}}
container: {volumes: [{containerPath: data, persistent: {size: 1}}]}
healthChecks: [{protocol: COMMAND, command: {value: 'test ${#PASSWORD} = 10'}, delaySeconds: 0, intervalSeconds: 3, timeoutSeconds: 2}]
END`)
	lost.Await("troupe apply db.yaml")
	const identity = `troupe tasks -o json | jq -r '.[] | select(.state == "TASK_RUNNING") | .task_id.value + " " + .agent_id.value'`
	before := strings.TrimSpace(lost.MustRun(identity))
	if len(strings.Fields(before)) != 2 {
		t.Fatalf("the running tasks are %q", before)
	}
	lost.MustRun(shown(t, "recovery", "troupe secret export-key data.key"))
	lost.MustRun(shown(t, "recovery", "troupe backup cluster.backup"))
	for _, file := range []string{"cluster.backup", "data.key"} {
		first.MustRun("base64 -d > " + file + " <<'END'\n" + strings.TrimSpace(lost.MustRun("base64 "+file)) + "\nEND")
	}
	lost.PowerOff()

	first.MustRun(shown(t, installation, "systemctl enable --now troupe-master troupe-agent troupe-marathon"))
	second.MustRun(first.MustRun(shown(t, installation, "troupe invite --master")))
	first.MustRun(shown(t, installation, "troupe restore cluster.backup --data-key=data.key --force --masters=") + "10.0.0.3:5050,10.0.0.4:5050")
	join := strings.TrimSpace(first.MustRun("troupe invite"))
	agent.MustRun(join + " 2>&1 | grep 'add --again'")
	agent.MustRun(join + " --again")

	agent.Await(identity + " | grep -Fx '" + before + "'")
	agent.Await("troupe app list -o json | jq -e '.[0].tasksHealthy == 1'")
	agent.Await("troupe app restart shop/db")
	agent.Await("test $(cat /var/lib/mesos/volumes/roles/*/*/starts | grep -c 'started with 10') = 2")
}

// A host with the usual installation restores the kit of a master with a quorum, and stays closed to other hosts.
func TestKitOnOneHost(t *testing.T) {
	if _, err := exec.LookPath("restic"); err != nil {
		hosttest.Need(t, "restic (.ci/setup)")
	}
	s := newSite(t)
	lost, h := s.addHost(), s.addHost()
	lost.installRestic()
	lost.MustRun("systemctl enable --now troupe-master troupe-agent troupe-marathon")
	lost.Await("troupe app list")
	lost.MustRun("troupe invite --master && echo a-password | troupe secret set shop/db")
	lost.MustRun(`troupe apply - <<'END'
id: /shop/db
cmd: printf "$PASSWORD," >> data/starts; exec sleep 10000
cpus: 0.1
mem: 32
secrets: {db: {source: shop/db}}
env: {PASSWORD: {secret: db}}
container: {volumes: [{containerPath: data, persistent: {name: data}}]}
healthChecks: [{protocol: COMMAND, command: {value: test -s data/starts}, delaySeconds: 0, intervalSeconds: 1}]
END`)
	lost.Await(`troupe volume list -o json | grep '"lastUsedAt": "2'`)
	lost.MustRun("troupe snapshot setup --to=/srv/backups --kit=/home/eve/recovery.kit")
	h.MustRun("base64 -d <<'END' | tar -xz -C /\n" + lost.MustRun("tar -cz -C / srv/backups home/eve/recovery.kit | base64") + "END")
	lost.PowerOff()

	h.installRestic()
	h.enter(installation, "sudo systemctl enable --now troupe-master troupe-agent troupe-marathon troupe-chronos troupe-lb")
	h.enter(installation, "sudo troupe restore --kit=recovery.kit")
	h.Await("troupe exec shop/db -- cat data/starts | grep -x a-password,a-password,")
	h.Await("troupe job list") // The kit has no state for Chronos.
	h.MustRun("troupe restore --kit=/home/eve/recovery.kit | grep 'nothing is left to do'")
	h.MustRun("test ! -e /etc/troupe/ssl/host.crt")
}

// A laptop rehearses the restore of a cluster with a replicated database and the batch queue on one server, and then returns the real
// cluster to a backup.
func TestRestoreFromLaptop(t *testing.T) {
	hosttest.Slow(t, "hosts")
	s := newSite(t)
	s.serveRepository()
	s.serveImages(map[string]v1.Image{"db": imagetest.Image(t, v1.Config{Env: []string{"PATH=/bin"}}, imagetest.Busybox(t))})
	l := s.addLaptop()
	first, second, spare := s.addServer(), s.addServer(), s.addServer()
	prints := func(command string, expressions ...string) {
		t.Helper()
		output := l.must(command + " 2>&1")
		t.Log(output)
		for _, expression := range expressions {
			if !regexp.MustCompile(expression).MatchString(output) {
				t.Errorf("the output of %s doesn't match %s", command, expression)
			}
		}
	}
	const registry = " --set=agent.docker_registry=http://10.0.0.254:5000"
	l.must("troupe host add --name=production --batch root@10.0.0.1 root@10.0.0.2" + registry)
	first.installRestic()
	second.installRestic()
	l.must(`echo '{id: /shop/db, members: 2, cmd: "echo started >> /data/starts; exec sleep 1000", cpus: 0.1, mem: 32,
		healthChecks: [{protocol: COMMAND, command: {value: "true"}}],
		container: {docker: {image: db}, volumes: [{containerPath: /data, persistent: {name: db}}]}}' | troupe apply -`)
	l.must("echo one | troupe secret set shop/key; umask 077; troupe token create ci --deployer=/shop > ci; troupe token create old --viewer=/ > old")
	l.Await(asUser(`troupe volume list -o json | grep -c '"lastUsedAt": "2' | grep -x 2`))
	l.must("troupe snapshot setup --to=" + repository + " --kit=recovery.kit && troupe backup cluster.backup && troupe token revoke old")

	l.refused("troupe host add --name=drill root@10.0.0.2", 5, "is a host of the cluster production")
	l.must("troupe host add --new --name=drill root@10.0.0.3" + registry)
	spare.installRestic()
	const restore = "troupe restore --kit=recovery.kit --drill --context=drill"
	const share = `echo '{"memberPolicy": {"shareHosts": true}}' | troupe app update /shop/db --file=-`
	prints(restore+" --dry_run", "only 1 of the 2 members of /shop/db.*"+regexp.QuoteMeta(share), "`troupe host add --batch`", `no revocation is known:\n.*\n  token old`)
	prints(restore, `(?s)generation.*shareHosts.*host add --batch.*the drill is ready`)
	l.Await(asUser("echo two | troupe secret set shop/key --credential=ci --context=drill"))
	l.must(shown(t, "batch", "troupe host add --batch") + " --context=drill && troupe batch list --context=drill")
	l.Await(asUser("troupe frameworks --context=drill > frameworks && ! grep disconnected frameworks"))
	l.must(share + " --context=drill --detach")
	l.Await(asUser("troupe volume list --context=drill | grep -cw ready | grep -x 2"))
	l.must("troupe app restart shop/db --context=drill")

	s.addServer()
	l.must("troupe host add root@10.0.0.4")
	second.MustRun("systemctl is-active troupe-batch") // It has got a master.
	prints("troupe restore cluster.backup --force --masters=10.0.0.1:5050,10.0.0.2:5050,10.0.0.4:5050", `stay revoked:\n  token old`, "leads the new cluster")
	l.Await(asUser("echo two | troupe secret set shop/key --credential=ci"))
	l.Await(asUser("troupe app list --credential=old 2>&1 | grep 401"))
	prints("troupe restore cluster.backup --dry_run --masters=10.0.0.3:5050 --context=drill", "brings back no tokens")
}
