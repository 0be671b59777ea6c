package e2e

import (
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

const appsWithSecrets = `
id: /shop
apps:
  - {id: web, cmd: "echo value $P; exec sleep 1000", cpus: 0.1, mem: 32, secrets: {p: {source: shop/db}}, env: {P: {secret: p}}}
  - {id: mail, cmd: "exec sleep 1000", cpus: 0.1, mem: 32, secrets: {p: {source: shop/smtp}}, env: {P: {secret: p}}}
`

// After a restore, tasks with a later value of a secret are outdated. The users of other secrets aren't.
func TestRestoreOutdatesLaterSecrets(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	c := newSecretCluster(t)
	c.startSingleMaster()
	c.startAgent()
	c.marathon = c.startService("marathon", "--mesos_user="+hosttest.User())
	c.run(0, "saved", "secret set shop/db")
	c.run(0, "same", "secret set shop/smtp")
	c.run(0, "", "backup old.backup")
	c.run(0, "later", "secret set shop/db")
	c.write("shop.yaml", appsWithSecrets)
	c.run(0, "", "apply shop.yaml")

	c.run(0, "", "restore old.backup --dry_run --work_dir="+c.dir+"/master", "these secrets: shop/db\n")
	c.master.kill(syscall.SIGTERM)
	c.run(0, "", "restore old.backup --force --work_dir="+c.dir+"/master", "these secrets: shop/db\n")
	c.master.restart()
	c.awaitMatch("secret list", `shop/db .* 1 +\d+ +/shop/web`)
	if db, smtp := c.outdated("shop/db"), c.outdated("shop/smtp"); db != 1 || smtp != 0 {
		t.Errorf("got %d and %d outdated tasks, want 1 and 0", db, smtp)
	}
	c.await("app list", "/shop/web")
	c.run(0, "saved", "secret set shop/db", "app /shop/web: restarted")
	c.await("app logs shop/web", "value saved")
	if printed := c.run(0, "saved", "secret set shop/db", "unchanged"); strings.Contains(printed, "restarted") {
		t.Errorf("a current task is restarted: %s", printed)
	}
}
