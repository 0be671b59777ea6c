package e2e

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// `app stop` waits for instances that are already stopping, keeps the order of dependencies, and fails if a host is unreachable.
func TestStopAwaitsInstances(t *testing.T) {
	t.Parallel()
	dir := processtest.TempDir(t)
	master := start(t, "master", "--work_dir="+filepath.Join(dir, "master"), "--allocation_interval=10ms", "--agent_ping_timeout=1secs", "--max_agent_ping_timeouts=3")
	agent := start(t, "agent", "--master="+master.address, "--work_dir="+filepath.Join(dir, "agent"), "--resources=cpus:4;mem:1024;disk:1024",
		"--registration_backoff_factor=10ms", "--no-switch_user")
	master.awaitAgents(1)
	c := &volumeCluster{t: t, master: master, marathon: startMarathon(t, master, "--decline_offer_duration=100")}
	log := filepath.Join(dir, "log")
	run := func(name, delay, fields string) {
		script := fmt.Sprintf("trap 'sleep %s; echo %s >> %s; exit' TERM; touch %[3]s.%[2]s; while :; do sleep 0.1; done", delay, name, log)
		c.succeeds("", "app", "run", "shop/"+name, "--file="+writeTemporary(t, fmt.Appendf(nil,
			`{"cmd": %q, "cpus": 0.1, "portDefinitions": [], "taskKillGracePeriodSeconds": 60, %s, %s}`, script, fields, startedOnce)))
		eventually(t, "the trap is set", func() error { _, err := os.Stat(log + "." + name); return err })
	}
	run("db", "0", `"unreachableStrategy": "disabled"`)
	run("web", "2", `"dependencies": ["/shop/db"]`)
	c.marathon.request("PATCH", "/v2/apps/shop/web", `{"instances": 0}`, http.StatusOK, &struct{}{})
	c.succeeds("/shop/db: suspended", "app", "stop", "--group", "shop")
	if got, err := os.ReadFile(log); string(got) != "web\ndb\n" {
		t.Errorf("the apps have exited in the order %q, %v; want web and db", got, err)
	}

	c.succeeds("running", "app", "start", "shop/web")
	agent.kill(syscall.SIGKILL)
	c.fails("(?s)/shop/web may still run.*/shop/db may still run", "app", "stop", "--group", "shop")
	c.fails("/shop/db may still run, because an instance is on the unreachable host", "app", "stop", "--group", "shop")
}

// A forced deletion names the services whose update it undoes.
func TestComposeDeletionDuringMigration(t *testing.T) {
	p := startComposeProject(t)
	if p == nil {
		return
	}
	const services = `services: {migrate: {BASE, command: %q},
  web: {BASE, command: %q, depends_on: &step {migrate: {condition: service_completed_successfully}}}, worker: {BASE, command: %[2]q, depends_on: *step}}`
	p.succeeds("", "apply", p.with(services, "true", "sleep 999"))
	p.succeeds("", "apply", "--detach", p.with(services, "sleep 999", "sleep 998"))
	p.await("the release of /shop/migrate is running", "app", "show", "shop/web")
	p.succeeds("(?s)/shop/migrate: its change was undone, and its release may.*/shop/web: its change was undone", "app", "delete", "--force", "shop/worker")
}
