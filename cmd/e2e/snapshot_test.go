package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// A volume is saved and restored with the real restic while its app runs, and restic alone can read the result with the kit.
func TestSnapshotsRestoreVolume(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	if _, err := exec.LookPath("restic"); err != nil {
		hosttest.Need(t, "restic")
	}
	c := startVolumeCluster(t)
	folder := t.TempDir()
	repository, kit := filepath.Join(folder, "repository"), filepath.Join(folder, "recovery.kit")
	definition := func(backup string) string {
		return writeTemporary(t, fmt.Appendf(nil, `{"id": "/shop/db", "cmd": "printf x >> files/rows; exec sleep 1000", "cpus": 0.1, "mem": 32, "portDefinitions": [], %s,
			"container": {"type": "MESOS", "volumes": [{"containerPath": "files", "mode": "RW", "persistent": {"name": "data", "backup": %s}}]}}`, startedOnce, backup))
	}
	rows := func(want string) { c.await("^"+want+"(using .*\n)?$", "exec", "shop/db", "--", "cat", "files/rows") }
	c.fails("expected a cron expression", "apply", "--yes", definition(`{"schedule": "nightly"}`))
	c.succeeds("", "apply", "--yes", definition(`{"maxPauseSeconds": 60}`))
	rows("x")
	c.await(`"lastUsedAt": "2`, "volume", "list", "-o", "json")

	c.fails("not set up", "snapshot", "list")
	c.fails("invalid repository", "snapshot", "setup", "--to=https://example.com", "--kit="+kit)
	c.succeeds(`(?s)reached from host1, host2.* of state .* of /shop/data `, "snapshot", "setup", "--to="+repository, "--kit="+kit)
	c.fails("kit of another cluster or repository", "snapshot", "setup", "--to="+repository+"2", "--kit="+kit)
	first := strings.TrimSpace(troupe(t, []string{"MESOS_MASTER=" + c.master.address}, "snapshot", "list", "shop/data", "-o", "name").stdout)

	c.succeeds("", "exec", "shop/db", "--", "sh", "-c", "printf y >> files/rows")
	c.succeeds("", "apply", "--yes", definition(`{"live": true}`))
	c.succeeds("of /shop/data .*pause: live", "snapshot", "create", "shop/data")
	rows("xy") // Nothing has restarted.

	c.succeeds("ready on host2, generation 2", "volume", "restore", "shop/data", "--snapshot="+first, "--host=host2")
	rows("xx")
	c.await(`/shop/data@1 +replaced +host1`, "volume", "list")
	c.succeeds("deleted the snapshot "+first, "snapshot", "delete", first)
	c.fails("no snapshot", "volume", "restore", "shop/data", "--snapshot="+first)

	var keys struct{ Repository, Password string }
	content, err := os.ReadFile(kit)
	if err != nil || json.Unmarshal(content, &keys) != nil {
		t.Fatal(err, string(content))
	}
	dump := exec.Command("restic", "--no-cache", "dump", "--tag=volume=/shop/data", "latest", "/data/rows")
	dump.Env = append(os.Environ(), "RESTIC_REPOSITORY="+keys.Repository, "RESTIC_PASSWORD="+keys.Password)
	if got, err := dump.Output(); string(got) != "xy" {
		t.Errorf("restic alone reads %q, %v", got, err)
	}

	c.succeeds("no damage found", "snapshot", "check", "--all")
	packs, _ := filepath.Glob(filepath.Join(repository, "data", "*", "*"))
	if err := os.Remove(packs[0]); err != nil {
		t.Fatal(err)
	}
	c.fails("damaged", "snapshot", "check")
	c.await("may not be restorable", "trouble")
}
