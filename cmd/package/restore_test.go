package main

import (
	"strings"
	"testing"
)

// The only master's host is lost. Two new hosts restore the cluster from a backup and the data key, and from nothing else.
// The surviving agent keeps its ID, its task and its volume, and gets the secret from the new masters.
func TestRestoreOnNewHosts(t *testing.T) {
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
	lost.MustRun(shown(t, "backups", "troupe secret export-key data.key"))
	lost.MustRun(shown(t, "backups", "troupe backup cluster.backup"))
	for _, file := range []string{"cluster.backup", "data.key"} {
		first.MustRun("base64 -d > " + file + " <<'END'\n" + strings.TrimSpace(lost.MustRun("base64 "+file)) + "\nEND")
	}
	lost.PowerOff()

	first.MustRun(shown(t, "backups", "systemctl enable --now troupe-master troupe-agent troupe-marathon"))
	second.MustRun(first.MustRun(shown(t, "backups", "troupe invite --master")))
	first.MustRun(shown(t, "backups", "troupe restore cluster.backup --data_key=data.key --force --masters=") + "10.0.0.3:5050,10.0.0.4:5050")
	join := strings.TrimSpace(first.MustRun("troupe invite"))
	agent.MustRun(join + " 2>&1 | grep 'add --again'")
	agent.MustRun(join + " --again")

	agent.Await(identity + " | grep -Fx '" + before + "'")
	agent.Await("troupe app list -o json | jq -e '.[0].tasksHealthy == 1'")
	agent.Await("troupe app restart shop/db")
	agent.Await("test $(cat /var/lib/mesos/volumes/roles/*/*/starts | grep -c 'started with 10') = 2")
}
