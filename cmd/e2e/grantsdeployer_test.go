package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

// A command that lacks a permission exits with status 5, and names the level that it needs.
func (c *shared) testRefusals(t *testing.T) {
	file := filepath.Join(c.dir, "refused.json")
	write(t, file, fmt.Sprintf(confinedApp, "/blog/refused", "a"))
	c.fails(t, "token:ci", 5, "level deployer", "apply", file)
	write(t, file, fmt.Sprintf(confinedApp, "/shop/refused", "a"))
	c.fails(t, "token:viewer", 5, "deployer", "apply", file)
	c.fails(t, "token:viewer", 5, "deployer", "job", "run", "shop-report")
	c.fails(t, "token:viewer", 5, "deployer", "app", "scale", "/shop/web", "2")
	c.fails(t, "token:ci", 5, "level deployer", "volume", "delete", "blog/posts")
	c.fails(t, "token:ci", 5, "level deployer", "volume", "backup", "blog/posts", filepath.Join(c.dir, "posts.tar"))
	c.fails(t, "token:ci", 5, "level admin for /", "quota", "set", "shop", "--limit=cpus:1")
	c.fails(t, "token:viewer", 1, "deployer", "cat", c.tasks["shop"].id, "data") // cat has only this status.
	c.fails(t, "token:ci", 1, "without ..", "token", "create", "up", "--admin=/shop/..")
	c.fails(t, "token:ci", 1, "does not exist", "app", "scale", "/shop/none", "2")

	add := []string{"job", "add", "cleanup", "--schedule=@yearly", "--command=true", "--file=" + file}
	write(t, file, fmt.Sprintf(confinedJob, "cleanup", "/"))
	c.fails(t, "token:ci", 5, "--group", add...)
	c.must(t, "token:ci", append(add, "--group=shop")...)
	c.must(t, "token:ci", "job", "delete", "cleanup")
	c.must(t, "token:ci", "job", "add", "cleanup", "--schedule=@yearly", "--command=true", "--image=a", "--group=shop")
	c.must(t, "token:ci", "job", "delete", "cleanup")
}

// The deployer of a subgroup applies definitions that use objects of the group above, without seeing these objects.
func (c *shared) testSubgroup(t *testing.T) {
	sub := c.token(t, "ann", "sub", "--deployer=/shop/sub")
	if status, text := c.ask(t, "token:ci", "PUT", c.master.address+"/secrets/shop/db", "password"); status != ok {
		t.Fatalf("set the secret: %d %s", status, text)
	}
	const app = `{id: /shop/sub/p, instances: 0, container: {docker: {image: a}}, networks: [{mode: container/bridge}],
  dependencies: [/shop/web], env: {DB: {secret: db}}, secrets: {db: {source: %s}}}`
	file := filepath.Join(c.dir, "sub.yaml")
	write(t, file, fmt.Sprintf(app, "shop/db"))
	c.must(t, sub, "plan", file)
	c.must(t, sub, "apply", file)
	write(t, file, fmt.Sprintf(app, "shop/sub/none"))
	c.fails(t, sub, 1, "the secret shop/sub/none doesn't exist", "plan", file)
	c.marathon.request("DELETE", "/v2/groups/shop/sub?force=true", "", ok, nil)
	c.must(t, "ann", "token", "revoke", "sub")
}

// A failed release doesn't restore an unconfined definition, and only an admin of / can cancel its deployment.
func (c *shared) testHalt(t *testing.T) {
	const app = `{"id": "/shop/halted", "instances": 0, "networks": [{"mode": "container/bridge"}], %s}`
	file := filepath.Join(c.dir, "halted.json")
	write(t, file, fmt.Sprintf(app, `"container": {"docker": {"image": "a"}, "volumes": [{"hostPath": "/srv", "containerPath": "/srv", "mode": "RO"}]}`))
	c.must(t, "ops", "apply", file)
	write(t, file, fmt.Sprintf(app, `"container": {"docker": {"image": "a"}}, "confined": true, "cpus": 1000, "release": {"cmd": "true", "timeoutSeconds": 0.1}`))
	c.fails(t, "ops", 6, "It was not rolled back", "apply", file)
	c.fails(t, "ops", 6, "It was not rolled back", "apply", file)
	// Another definition replaces the halted deployment without --force.
	write(t, file, fmt.Sprintf(app, `"container": {"docker": {"image": "b"}}, "confined": true, "cpus": 1000, "release": {"cmd": "true", "timeoutSeconds": 0.1}`))
	c.fails(t, "ops", 6, "It was not rolled back", "apply", file)
	c.fails(t, "token:ci", 1, "can't mount a path of the host", "app", "cancel", "/shop/halted")
	if _, text := c.ask(t, "ops", "GET", c.marathon.address+"/v2/apps/shop/halted", ""); !strings.Contains(text, `"confined":true`) || strings.Contains(text, "hostPath") {
		t.Errorf("after the failure: %s", text)
	}
	c.must(t, "ops", "app", "cancel", "/shop/halted")
	eventually(t, "the audit trail names the app of the deployment", func() error {
		lines := audited(c.marathon, "POST", "/v2/operations", " /shop/halted", "token:ci") // Only its refused cancel has named this app.
		return errorUnless(len(lines) == 1, lines)
	})
	c.must(t, "ops", "app", "delete", "/shop/halted")
}
