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
	p.succeeds("/shop/web takes over its port", "apply", "--prune", p.with(single, "web", good))

	p.fails("/shop/web: .*Restored", "apply", "--rollback", p.with(`services: {web: {%s}, proxy: {%s, ports: ["31005:80"]}}`, good, bad))
	p.succeeds("^nothing to change", "plan", p.with(single, "web", good))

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
		p.fails("The old instance still serves", "apply", p.with(separated, good, bad))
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
	p.fails("its update continues", "apply", "--pull", with(3))
	got := troupe(t, []string{"MESOS_MASTER=" + p.master.address}, "apply", with(3))
	for _, advice := range regexp.MustCompile("go back: troupe (.*)").FindAllStringSubmatch(got.stderr, -1) {
		p.succeeds("", strings.Fields(advice[1])...)
	}
	for _, service := range []string{"shop/web", "shop/worker"} {
		p.succeeds("^2image$", "exec", service, "--", "sh", "-c", "printf $X$MODE")
	}
}
