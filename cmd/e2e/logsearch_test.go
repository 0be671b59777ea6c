package e2e

import (
	"fmt"
	"regexp"
	"strings"
	"syscall"
	"testing"
)

// Output is reachable with the permissions of its group after the master and the agent have forgotten its task.
func TestLogsOfForgottenTasks(t *testing.T) {
	t.Parallel()
	c := startShared(t)
	viewer := c.token(t, "ops", "viewer", "--viewer=/shop")
	await := func(name, pattern string, args ...string) {
		t.Helper()
		eventually(t, fmt.Sprint(args, " prints ", pattern), func() error {
			if got := c.troupe(t, name, args...); got.status != 0 || !regexp.MustCompile(pattern).MatchString(got.stdout) {
				return fmt.Errorf("%v", got)
			}
			return nil
		})
	}
	await(viewer, "^shop-output\n$", "app", "logs", "shop/web", "--grep=output")
	await("ops", "blog-output", "app", "logs", "blog/web")
	c.must(t, "ops", "app", "stop", "blog/web")
	await("ops", "blog-output", "app", "logs", "blog/web")
	c.must(t, "ops", "app", "update", "shop/web", "--command=echo second-output; exec sleep 1000", "--detach")
	await(viewer, `^\S+ \| shop-output\n\S+ \| second-output\n$`, "app", "logs", "shop/web", "--grep=output")
	await(viewer, `/shop/web \| second-output\n`, "logs", "shop")
	await(viewer, `/shop/web \| second-output\n`, "app", "logs", "--group=shop")
	c.must(t, "ops", "app", "delete", "--force", "shop/web")
	eventually(t, "the advice for a deleted app", func() error {
		for _, args := range [][]string{{"app", "logs", "/shop/web"}, {"why", "/shop/web"}} {
			if got := c.troupe(t, "ops", args...); got.status == 0 || !strings.Contains(got.stderr, "--since=1d") {
				return fmt.Errorf("%v", got)
			}
		}
		return nil
	})
	c.must(t, "ops", "job", "add", "greet", "--command=echo job-output", "--schedule=0 0 1 1 *", "--cpus=0.1", "--mem=32", "--disk=1")
	c.must(t, "ops", "job", "run", "greet")
	await("ops", "^job-output\n$", "job", "logs", "greet", "--grep=(?i)JOB-")

	c.agent.kill(syscall.SIGTERM)
	c.fails(t, "ops", 1, "output can be missing:\n  host ", "app", "logs", "shop/web", "--grep=output")
	c.master.kill(syscall.SIGTERM)
	c.master.restart()
	c.agent.replaceArg("--max_completed_executors_per_framework", "1")
	c.agent.restart()

	await(viewer, "shop-output", "logs", c.tasks["shop"].id)
	await(viewer, "second-output", "logs", "shop/web")
	await(viewer, "shop-output", "logs", "shop/web", "--previous")
	await(viewer, `^\d{4}-\S+ shop_web\S+ \| shop-output\n\S+ \S+ \| second-output\n$`, "app", "logs", "--group", "/", "--since=1d", "--grep=output", "--timestamps")
	await("ops", `(?s)/blog/web \| blog-output\n.*greet \| job-output\n$`, "app", "logs", "--group", "/", "--grep=output")
	await("ops", "^$", "app", "logs", "shop/web", "--until=1h")
	c.fails(t, viewer, 3, "not found", "logs", c.tasks["blog"].id)
	c.fails(t, viewer, 3, "no host has output of blog/web", "app", "logs", "blog/web", "--since=1d")
	c.fails(t, viewer, 1, "invalid regular expression", "app", "logs", "shop/web", "--grep=(")
	if _, text := c.ask(t, viewer, "GET", c.master.address+"/task-logs?group=/&grep=output&last=1", ""); !strings.Contains(text, `"text":"second-output"}],"more":true,"tasks":2,`) {
		t.Errorf("the master's search returns %s", text)
	}
}
