package e2e

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// checkedService returns the settings of a service that is healthy at once, or of one that fails.
func checkedService(works bool) string {
	return fmt.Sprintf(`BASE, command: "sh -c '%v && exec sleep 999'", healthcheck: {test: [CMD, "%[1]v"], interval: 1s}`, works)
}

// A published port moves to a renamed service, and a rollback returns it.
func TestComposeMovedPort(t *testing.T) {
	p := startComposeProject(t)
	if p == nil {
		return
	}
	good, bad := checkedService(true), checkedService(false)
	const single = `services: {%s: {%s, ports: ["31005:80"]}}`
	p.succeeds("", "apply", p.with(single, "old", good))
	p.succeeds("/shop/web needs its port", "plan", p.with(single, "web", good))
	p.fails("/shop/web: Deleted", "apply", "--prune", "--rollback", p.with(single, "web", bad))
	p.succeeds("/shop/old +1/1", "app", "list")
	p.fails("/shop/old: stays removed.*troupe app cancel /shop/web", "apply", "--rollback=false", "--prune", p.with(single, "web", bad))
	p.succeeds("", "app", "cancel", "shop/web")
	p.succeeds("/shop/web takes over its port", "apply", "--prune", p.with(single, "web", good))

	p.fails("/shop/web: .*Restored", "apply", "--rollback", p.with(`services: {web: {%s}, proxy: {%s, ports: ["31005:80"]}}`, good, bad))
	p.succeeds("^nothing to change", "plan", p.with(single, "web", good))
	p.fails("troupe app rollback /shop/web", "apply", "--rollback=false", p.with(`services: {web: {%s}, proxy: {%s, ports: ["31005:80"], depends_on: {web: {condition: service_healthy}}}}`, good, bad))
	p.succeeds("/shop/web: running", "app", "rollback", "/shop/web")

	const pair = `services: {web: {%s, ports: ["%d:80"]}, api: {%s, ports: ["%d:80"], depends_on: [web]}}`
	p.succeeds("", "apply", p.with(pair, good, 31005, good, 31006))
	p.fails("(?s)/shop/api: Restored.*/shop/web: Restored", "apply", "--rollback", p.with(pair, good, 31006, bad, 31005))
	p.succeeds("TASK_RUNNING.* 31005 ", "app", "show", "shop/web")
	p.succeeds("TASK_RUNNING.* 31006 ", "app", "show", "shop/api")
}

// Services reach each other while their move to another network fails. They leave the former one when it succeeds.
func TestComposeAddedNetwork(t *testing.T) {
	p := startComposeProject(t, "--network_range=auto")
	if p == nil {
		return
	}
	good, bad := checkedService(true), checkedService(false)
	const separated = `networks: {own: {}}, services: {db: {%s}, other: {%[1]s, networks: [own]}, web: {%s}}`
	p.succeeds("", "apply", p.with(`services: {db: {%s}, web: {%[1]s}}`, good))
	for range 2 {
		p.fails("The old instance still serves", "apply", "--rollback=false", p.with(separated, good, bad))
		p.succeeds("", "exec", "shop/web", "--", "busybox", "nslookup", "-type=a", "db.")
	}
	p.succeeds("/shop/db: left its former networks", "apply", p.with(separated, good, good))
	p.succeeds("", "exec", "shop/web", "--", "busybox", "nslookup", "-type=a", "db.")
	p.succeeds("(?m)^nothing to change", "plan", p.with(separated, good, good))
	p.succeeds(`"groups": ?"/shop/default"`, "app", "show", "shop/db", "--output=json")
	p.succeeds("(?m)^nothing to change", "plan", p.with(`services: {db: {%s}, web: {%[1]s}}`, good))
}

// A user can run all rollbacks that a repeated apply advises, although the first one restores both services.
func TestComposeAdvisedRollbacks(t *testing.T) {
	p := startComposeProject(t)
	if p == nil {
		return
	}
	with := func(release int) string {
		return p.with(`services: {web: {%s, environment: [X=%d]}, worker: {%[1]s, environment: [X=%[2]d]}}`, checkedService(release < 3), release)
	}
	p.succeeds("", "apply", with(1))
	p.succeeds("", "apply", with(2))
	p.push("tools:1", "MODE=next")
	p.fails("its update continues", "apply", "--rollback=false", "--pull", with(3))
	got := troupe(t, []string{"MESOS_MASTER=" + p.master.address}, "apply", with(3))
	for _, advice := range regexp.MustCompile("go back: troupe (.*)").FindAllStringSubmatch(got.stderr, -1) {
		p.succeeds("", strings.Fields(advice[1])...)
	}
	for _, service := range []string{"shop/web", "shop/worker"} {
		p.succeeds("^2image$", "exec", service, "--", "sh", "-c", "printf $X$MODE")
	}
}

// A moved port returns after a failed migration, and with the rollback of either service.
func TestComposeReturnedPort(t *testing.T) {
	p := startComposeProject(t)
	if p == nil {
		return
	}
	good := checkedService(true)
	with := func(web, proxy string, migrates bool) string {
		return p.with(`services: {web: {%s, ports: [%s]}, migrate: {BASE, command: "sh -c %v", depends_on: [web]},
  proxy: {%[1]s, ports: [%[4]s], depends_on: {migrate: {condition: service_completed_successfully}}}}`, good, web, migrates, proxy)
	}
	const port, serves = `"31005:80"`, "TASK_RUNNING.* 31005 "
	p.succeeds("", "apply", p.with(`services: {web: {%s, ports: [%s]}}`, good, port))
	p.fails("/shop/web: Restored", "apply", "--rollback", with("", port, false))
	p.succeeds(serves, "app", "show", "shop/web")
	p.fails("to return the port: troupe app rollback /shop/web", "apply", "--rollback=false", with("", port, false))
	p.succeeds("", "apply", with("", port, true))
	p.succeeds("/shop/proxy: stopping", "app", "rollback", "shop/web")
	p.succeeds(serves, "app", "show", "shop/web")

	p.succeeds("", "apply", "--instances=file", with("", port, true))
	p.fails("/shop/web: Restored", "apply", "--rollback", with(port, "", false))
	p.succeeds("", "apply", with(port, "", true))
	p.succeeds("/shop/proxy: restoring", "app", "rollback", "shop/web")
	p.succeeds(serves, "app", "show", "shop/proxy")
	p.succeeds("it is a release step", "why", "/shop/migrate")
}

// A service restarts with the one whose network it uses, and that doesn't count as its failure.
func TestComposeNetworkOwner(t *testing.T) {
	p := startComposeProject(t, "--network_range=auto")
	if p == nil {
		return
	}
	with := func(works bool, release int) string {
		return p.with(`services: {vpn: {%s, environment: [X=%d]}, app: {%s, network_mode: "service:vpn"}}`, checkedService(works), release, checkedService(true))
	}
	for release := range 3 {
		p.succeeds("", "apply", "--rollback", with(true, release))
	}
	p.fails("(?s)apply: /shop/vpn: failed.*/shop/vpn: Restored", "apply", "--rollback", with(false, 3))
	p.succeeds("", "app", "stop", "shop/vpn")
	eventually(t, "the service waits", func() error {
		got := troupe(t, []string{"MESOS_MASTER=" + p.master.address}, "why", "/shop/app")
		return errorUnless(strings.Contains(got.stdout, "0 of 1") && strings.Contains(got.stdout, "it waits for /shop/vpn"), got)
	})
	p.succeeds("/shop/app: running, 1 of 1", "app", "start", "--group", "shop")
}

// Each way back from a failed rename ends with the services that have worked together, under their former names.
func TestComposeUndoneRenames(t *testing.T) {
	p := startComposeProject(t)
	if p == nil {
		return
	}
	good, bad := checkedService(true), checkedService(false)
	with := func(db, web, webSettings string, migrates bool) string {
		return p.with(`volumes: {data: {}}, services: {%s: {%s, volumes: ["data:/data"]}, migrate: {BASE, command: "sh -c %v", depends_on: [%[1]s]},
  %[4]s: {%[5]s, ports: ["31005:80"], depends_on: {migrate: {condition: service_completed_successfully}}}}`, db, good, migrates, web, webSettings)
	}
	first := func() string { return with("db", "web", good, true) }
	isUnchanged := func() {
		t.Helper()
		p.await("(?s)/shop/db +1/1 [^/]*running\\n/shop/migrate[^\\n]*\\n/shop/web +1/1 [^/]*running\\n$", "app", "list")
	}
	p.succeeds("", "apply", first())
	p.fails("/shop/db: created again", "apply", "--prune", "--rollback", with("pg", "web", good, false))
	isUnchanged()

	p.fails("/shop/db: stays removed", "apply", "--rollback=false", "--prune", with("pg", "web", bad, true))
	p.succeeds("/shop/db: creating it again", "app", "rollback", "shop/web")
	isUnchanged()

	p.succeeds("", "apply", first())
	p.fails("/shop/web: stays removed", "apply", "--rollback=false", "--prune", with("db", "front", bad, true))
	p.fails("was aborted", "apply", "--prune", "--force", "--rollback", with("db", "third", good, false))
	isUnchanged()
}
