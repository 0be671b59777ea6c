package e2e

import (
	"net/http"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// A user has no access after the restore of a backup that lacks their grants.
func TestRestoreKeepsCredentialsLimited(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	c := startShared(t)
	c.must(t, "ops", "access", "grant", "bob", "viewer", "/shop")
	c.must(t, "ops", "backup", c.dir+"/old.backup")
	c.must(t, "ops", "access", "grant", "ann", "viewer", "/shop")
	user := newSecretCluster(t)
	user.run(5, "", "restore "+c.dir+"/old.backup --masters="+c.master.address+" --credential="+c.dir+"/ann", "level admin")
	c.master.kill(syscall.SIGTERM)
	user.run(0, "", "restore "+c.dir+"/old.backup --force --work_dir="+c.dir+"/master.d", "the backup lacks the grants of these users: ann\n")
	c.master.restart()
	c.awaitServices(t)
	for name, want := range map[string]int{"ann": http.StatusForbidden, "bob": ok, "ops": ok} {
		if status, text := c.ask(t, name, "GET", c.master.address+"/state", ""); status != want {
			t.Errorf("%s gets %d, want %d: %.200s", name, status, want, text)
		}
	}
}
