package e2e

import (
	"os"
	"testing"
)

// The page of the volumes shows their used sizes, takes a snapshot, and restores it. It doesn't restore only one of an app's volumes,
// even if the other one has no snapshots.
func TestWebUISnapshots(t *testing.T) {
	t.Parallel()
	b := openBrowser(t)
	s := newSecretCluster(t)
	s.startSingleMaster()
	s.startAgent()
	c := &volumeCluster{t: t, master: s.master, marathon: s.startService("marathon")}
	s.master.awaitAgents(1)
	c.setUpSnapshots()
	c.succeeds("", "app", "run", "shop/db", "--file="+writeTemporary(t, []byte(`{"mem": 32, "portDefinitions": [], `+startedOnce+`}`)),
		"--volume=data:files", "--command=head -c 3M /dev/zero > files/filler; printf x >> files/rows; exec sleep 1000")
	c.await("", "exec", "shop/db", "--", "test", "-e", "files/rows") // The next command measures the volume.
	c.await(`"lastUsedAt": "2`, "volume", "list", "-o", "json")
	b.must("Page.navigate", map[string]any{"url": "http://" + c.master.address + "/#/volumes"}, nil)
	b.awaitText("/shop/data", "Used", "MB")
	b.pressIn("/shop/data", "Snapshot…")
	b.press("Take snapshot")
	b.awaitText("Restore…")

	c.succeeds("", "exec", "shop/db", "--", "sh", "-c", "printf y >> files/rows")
	b.pressIn("/shop/data", "Restore…")
	b.press("Restore")
	b.awaitText("/shop/data@1", "replaced")
	c.await("^xx(using .*\n)?$", "exec", "shop/db", "--", "cat", "files/rows")
	b.fits("snapshots", os.Getenv("PICTURES"))
	c.succeeds("", "app", "delete", "shop/db")

	c.succeeds("", "apply", "--yes", writeTemporary(t, []byte(`{"id": "/lab/db", "cmd": "touch tables/rows log/rows; exec sleep 1000", "mem": 32, "portDefinitions": [],
		`+startedOnce+`, "container": {"volumes": [
			{"containerPath": "tables", "persistent": {"name": "tables"}}, {"containerPath": "log", "persistent": {"name": "log", "backup": {"off": true}}}]}}`)))
	c.await(`(?s)("lastUsedAt": "2.*){4}`, "volume", "list", "-o", "json")
	c.await("of /lab/tables ", "snapshot", "create", "lab/tables")
	b.must("Page.reload", map[string]any{}, nil)
	b.awaitText("/lab/tables", "Restore…")
	b.pressIn("/lab/tables", "Restore…")
	b.press("Restore")
	b.awaitText("Its apps also use /lab/log", "--together")
	b.fits("snapshots-together", os.Getenv("PICTURES"))
	c.succeeds("", "app", "delete", "lab/db")
}
