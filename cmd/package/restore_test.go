package main

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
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
	lost.MustRun(shown(t, "restore", "troupe secret export-key data.key"))
	lost.MustRun(shown(t, "restore", "troupe backup cluster.backup"))
	for _, file := range []string{"cluster.backup", "data.key"} {
		first.MustRun("base64 -d > " + file + " <<'END'\n" + strings.TrimSpace(lost.MustRun("base64 "+file)) + "\nEND")
	}
	lost.PowerOff()

	first.MustRun(shown(t, "restore", "systemctl enable --now troupe-master troupe-agent troupe-marathon"))
	second.MustRun(first.MustRun(shown(t, "restore", "troupe invite --master")))
	first.MustRun(shown(t, "restore", "troupe restore cluster.backup --data_key=data.key --force --masters=") + "10.0.0.3:5050,10.0.0.4:5050")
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
	h.enter("restore", "sudo systemctl enable --now troupe-master troupe-agent troupe-marathon troupe-chronos troupe-lb")
	h.enter("restore", "sudo troupe restore --kit=recovery.kit")
	h.Await("troupe exec shop/db -- cat data/starts | grep -x a-password,a-password,")
	h.Await("troupe job list") // The kit has no state for Chronos.
	h.MustRun("troupe restore --kit=/home/eve/recovery.kit | grep 'nothing is left to do'")
	h.MustRun("test ! -e /etc/troupe/ssl/host.crt")
}
