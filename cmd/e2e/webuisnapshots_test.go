package e2e

import (
	"net/http"
	"os"
	"testing"
	"time"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// The page of the volumes shows their used sizes, takes a snapshot, and restores it. Before the user confirms, it warns
// of changed secrets. It asks before it restores only one of the volumes that apps connect, even if another one has no snapshots.
func TestWebUISnapshots(t *testing.T) {
	hosttest.Slow(t, "webui")
	t.Parallel()
	b := openBrowser(t)
	s := newSecretCluster(t)
	s.startSingleMaster()
	s.startAgent()
	c := &volumeCluster{t: t, master: s.master, marathon: s.startService("marathon")}
	s.master.awaitAgents(1)
	c.setUpSnapshots()
	setPassword := func(value string) {
		c.succeeds("", "secret", "set", "--no_restart", "shop/password", "--file="+writeTemporary(t, []byte(value)))
	}
	setPassword("first")
	c.succeeds("", "app", "run", "shop/db", "--file="+writeTemporary(t, []byte(`{"mem": 32, "portDefinitions": [], `+startedOnce+`,
		"env": {"PASSWORD": {"secret": "password"}}, "secrets": {"password": {"source": "shop/password"}}}`)),
		"--volume=data:files", "--command=head -c 3M /dev/zero > files/filler; printf x >> files/rows; exec sleep 1000")
	c.await("", "exec", "shop/db", "--", "test", "-e", "files/rows") // The next command measures the volume.
	c.await(`"lastUsedAt": "2`, "volume", "list", "-o", "json")
	b.must("Page.navigate", map[string]any{"url": "http://" + c.master.address + "/#/volumes"}, nil)
	b.awaitText("/shop/data", "Used", "MB")
	b.pressIn("/shop/data", "Snapshot…")
	b.press("Take snapshot")
	b.awaitText("Restore…", "masters’ state", "manual")

	c.succeeds("", "exec", "shop/db", "--", "sh", "-c", "printf y >> files/rows")
	saved := time.Now().Unix()
	eventually(t, "the second of the snapshot is over", func() error { return errorUnless(time.Now().Unix() > saved) })
	setPassword("second")
	b.click("/shop/data")
	b.awaitText("Volume /shop/data", "Generations 1")
	b.pressIn("manual", "Restore…")
	b.awaitText("Changed since the snapshots of /shop/data: secret shop/password")
	b.fits("snapshots-secret", os.Getenv("PICTURES"))
	b.press("Restore")
	b.awaitText("/shop/data@1", "replaced")
	c.await("^xx(using .*\n)?$", "exec", "shop/db", "--", "cat", "files/rows")
	b.fits("snapshots", os.Getenv("PICTURES"))
	b.pressIn("/shop/data@1", "Use…")
	b.press("Use")
	b.awaitText("Volume /shop/data is in use by /shop/db", "stop it first with “Scale…”")
	c.succeeds("", "app", "stop", "shop/db")
	b.press("Use")
	b.awaitText("/shop/data@2")
	c.succeeds("", "app", "start", "shop/db")
	c.await("^xyx(using .*\n)?$", "exec", "shop/db", "--", "cat", "files/rows")
	b.visit("#/")
	b.awaitText("Last backup", "1 volume and the masters’ state.", "1 app")
	c.succeeds("", "app", "delete", "shop/db")
	b.awaitText("No apps or jobs yet.") // A deleted app is not a failure.

	c.succeeds("", "apply", "--yes", writeTemporary(t, []byte(`{"id": "/lab/db", "cmd": "touch tables/rows log/rows; exec sleep 1000", "mem": 32, "portDefinitions": [],
		`+startedOnce+`, "container": {"volumes": [
			{"containerPath": "tables", "persistent": {"name": "tables"}}, {"containerPath": "log", "persistent": {"name": "log", "backup": {"off": true}}}]}}`)))
	c.succeeds("", "apply", "--accept=second-writer:/lab/log", writeTemporary(t, []byte(`{"id": "/lab/archiver", "cmd": "true",
		"instances": 0, "container": {"volumes": [
		{"containerPath": "log", "persistent": {"name": "log"}}, {"containerPath": "archive", "persistent": {"name": "archive"}}]}}`)))
	c.await(`(?s)("lastUsedAt": "2.*){4}`, "volume", "list", "-o", "json")
	c.await("of /lab/tables ", "snapshot", "create", "lab/tables")
	b.visit("#/volumes")
	b.awaitText("/lab/tables", "Restore…")
	b.pressIn("/lab/tables", "Restore…")
	b.awaitText("Its apps also use /lab/archive, /lab/log", "Without a snapshot of that moment", "may not fit together")
	b.await("the form needs the acceptance", "!document.querySelector('dialog form').checkValidity()")
	c.master.request("POST", "/snapshots/replace", `{"together": true, "id": "`+c.lastSnapshotOf("/lab/tables")+`"}`, http.StatusConflict, nil)
	b.fits("snapshots-together", os.Getenv("PICTURES"))
	c.succeeds("", "app", "delete", "lab/db")
}
