package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

func needProgram(t *testing.T, name string) {
	if _, err := exec.LookPath(name); err != nil {
		hosttest.Need(t, name+" (.ci/setup)")
	}
}

// resticWith returns a command of restic for the repository in a kit, as the manual describes it.
func resticWith(t *testing.T, kit string, args ...string) *exec.Cmd {
	var keys struct {
		Repository, Password string
		Environment          []string
	}
	content, err := os.ReadFile(kit)
	if err != nil || json.Unmarshal(content, &keys) != nil {
		t.Fatal(err, string(content))
	}
	command := exec.Command("restic", append([]string{"--no-cache", "--no-lock"}, args...)...)
	command.Env = slices.Concat(os.Environ(), keys.Environment, []string{"RESTIC_REPOSITORY=" + keys.Repository, "RESTIC_PASSWORD=" + keys.Password})
	return command
}

// snapshotsOf returns the IDs of a volume's snapshots, oldest first.
func (c *volumeCluster) snapshotsOf(volume string) []string {
	return strings.Fields(troupe(c.t, []string{"MESOS_MASTER=" + c.master.address}, "snapshot", "list", volume, "-o", "name").stdout)
}

// A volume is saved and restored with the real restic while its app runs, and restic alone can read the result with the kit.
func TestSnapshotsRestoreVolume(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	needProgram(t, "restic")
	c := startNamedVolumeCluster(t, "apps") // The name doesn't reveal the kind.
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

	c.succeeds("state of apps: ", "backup", filepath.Join(folder, "registry.backup"))
	c.fails("not set up", "snapshot", "list")
	c.fails("invalid repository", "snapshot", "setup", "--to=https://example.com", "--kit="+kit)
	c.succeeds(`(?s)reached from host1, host2.* of state .* of /shop/data `, "snapshot", "setup", "--to="+repository, "--kit="+kit)
	c.fails("kit of another cluster or repository", "snapshot", "setup", "--to="+repository+"2", "--kit="+kit)
	first := c.snapshotsOf("shop/data")[0]
	c.succeeds(`\w{8} +state `, "snapshot", "list", "state")
	c.succeeds(`GENERATION\n.* automatic +1\n`, "snapshot", "list", "shop/data")
	c.succeeds("/shop/dat has no snapshot .*did you mean /shop/data", "snapshot", "list", "shop/dat")
	c.await(`/shop/db +\d+KB +\d+[sm]\n`, "volume", "list")

	c.succeeds("", "exec", "shop/db", "--", "sh", "-c", "printf y >> files/rows")
	c.succeeds("", "apply", "--yes", definition(`{"live": true}`))
	saved := time.Now().Unix()
	eventually(t, "new snapshots get a later time", func() error { return errorUnless(time.Now().Unix() > saved) })
	c.succeeds("of /shop/data .*pause: live", "snapshot", "create", "shop/data")
	rows("xy") // Nothing has restarted.
	if got, err := resticWith(t, kit, "dump", "--tag=volume=/shop/data", "latest", "/data/rows").Output(); string(got) != "xy" {
		t.Errorf("restic alone reads %q, %v", got, err)
	}
	second := "--snapshot=" + c.lastSnapshotOf("shop/data") // Each restored generation can get a later one.

	c.succeeds("(?s)this drops what was written to /shop/data on host1 .*`troupe volume move /shop/data --host=host2`.*newer snapshots exist.*ready on host2, generation 2",
		"volume", "restore", "shop/data", "--snapshot="+first, "--host=host2")
	rows("xx")
	c.await(`/shop/data@1 +replaced +host1`, "volume", "list")
	c.fails("frees space only on host2", "volume", "restore", "shop/data", "--snapshot=latest", "--discard_current", "--host=host1", "--yes")
	c.fails("confirm with --yes", "volume", "restore", "shop/data", second, "--discard_current")
	c.succeeds("ready on host2, generation 3", "volume", "restore", "shop/data", second, "--discard_current", "--yes")
	rows("xyx")
	c.await(`SNAPSHOT\n/shop/data@1 .*\n/shop/data .*\n$`, "volume", "list")
	c.succeeds("deleted the snapshot "+first, "snapshot", "delete", first)
	c.succeeds("removed the unused data; expired snapshots: 0", "snapshot", "prune")
	c.fails("no snapshot", "volume", "restore", "shop/data", "--snapshot="+first)

	c.succeeds("of /shop/data ", "snapshot", "create", "shop/data")
	c.fails("nothing to accept", "snapshot", "accept", "shop/data")
	c.succeeds("saved to", "volume", "backup", "shop/data", filepath.Join(folder, "db.tar"), "--max_pause=1mins")
	c.succeeds("", "exec", "shop/db", "--", "sh", "-c", "mkdir files/empty; rm files/rows") // With a folder, the agent doesn't miss the files.
	c.fails("db.tar is not replaced", "volume", "backup", "shop/data", filepath.Join(folder, "db.tar"), "--max_pause=1mins")
	c.succeeds("warning: /shop/data had shrunk to 0KB", "snapshot", "create", "shop/data")
	c.await(`volume\s+/shop/data\s+has\s+shrunk`, "trouble")
	c.succeeds("accepted the present files of /shop/data", "snapshot", "accept", "shop/data")
	c.fails("nothing to accept", "snapshot", "accept", "shop/data")
	c.succeeds("", "exec", "shop/db", "--", "sh", "-c", "printf xyx > files/rows")
	c.succeeds("of /shop/data ", "snapshot", "create", "shop/data")
	c.succeeds("no damage found", "snapshot", "check", "--all")
	packs, _ := filepath.Glob(filepath.Join(repository, "data", "*", "*"))
	for _, pack := range packs { // restic 0.14 would retry a missing one.
		content, err := os.ReadFile(pack)
		if err := errors.Join(err, os.Remove(pack), os.WriteFile(pack, make([]byte, len(content)), 0o400)); err != nil {
			t.Fatal(err)
		}
	}
	c.fails("/shop/data was not changed", "volume", "restore", "shop/data", second, "--discard_current", "--yes")
	c.fails("try the one from .*`troupe volume restore /shop/data --snapshot=", "volume", "restore", "shop/data", "--snapshot=latest")
	rows("xyx")
	c.await(`may\s+not\s+be\s+restorable`, "trouble")
	c.succeeds("warning: the repository is damaged", "snapshot", "list")
	c.fails("may be damaged", "snapshot", "prune")
	c.fails("damaged", "snapshot", "check")
	c.succeeds("", "exec", "shop/db", "--", "sh", "-c", "printf xy > files/rows") // restic believes that it has this content.
	c.fails("/shop/data was not saved: .*can't be read back", "snapshot", "create", "shop/data")
	c.succeeds("(?s) of /shop/data .*no longer listed", "snapshot", "setup", "--to="+repository+"2", "--kit="+kit+"2")
	if err := errors.Join(os.RemoveAll(repository+"2/snapshots"), os.Mkdir(repository+"2/snapshots", 0o700)); err != nil {
		t.Fatal(err)
	}
	c.fails("of the snapshots in .* have disappeared", "snapshot", "check")
	c.fails("can't be read back", "snapshot", "setup", "--to="+repository, "--kit="+kit)
	c.succeeds("warning: the repository is damaged", "snapshot", "list")
}

// The app records the contents of its two volumes at each start. They never differ, unless the user asks for that. The app then fails, and
// the restore is undone as its error advises.
func TestVolumesOfAnAppAreRestoredTogether(t *testing.T) {
	hosttest.Slow(t, "snapshots")
	t.Parallel()
	needProgram(t, "restic")
	c := startVolumeCluster(t)
	c.marathon.kill(syscall.SIGTERM)
	c.marathon.args = append(c.marathon.args, "--mesos_role=db") // for a quota
	c.marathon.restart()
	c.await("", "app", "list")
	folder := t.TempDir()
	apply := func(starts string) {
		c.succeeds("", "apply", "--yes", writeTemporary(t, fmt.Appendf(nil, `{"id": "/db", "cpus": 0.1, "mem": 32, "portDefinitions": [],
		"cmd": "touch data/v log/v; echo $(cat data/v log/v) >> starts/all; cmp data/v log/v && touch ready && exec sleep 1000",
		"healthChecks": [{"protocol": "COMMAND", "command": {"value": "test -e ready"}, "delaySeconds": 0, "intervalSeconds": 1}],
		"container": {"type": "MESOS", "volumes": [
			{"containerPath": "data", "mode": "RW", "persistent": {"name": "data", "backup": {"maxPauseSeconds": 60}}},
			{"containerPath": "log", "mode": "RW", "persistent": {"name": "log"}},
			{"containerPath": "starts", "mode": "RW", "persistent": {"name": "starts", "backup": %s}}]}}`, starts)))
	}
	apply(`{"off": true}`)
	write := func(value string) {
		c.succeeds("", "exec", "db", "--", "sh", "-c", "printf "+value+" | tee data/v > log/v")
	}
	starts := func(want string) { c.await("^"+want+"(using .*\n)?$", "exec", "db", "--", "cat", "starts/all") }
	starts("\n")
	write("1")
	c.await(`(?s)("lastUsedAt": "2.*){3}`, "volume", "list", "-o", "json")
	c.succeeds("of /log ", "snapshot", "setup", "--to="+filepath.Join(folder, "repository"), "--kit="+filepath.Join(folder, "recovery.kit"))
	first := "--snapshot=" + c.lastSnapshotOf("data")
	write("2")

	c.succeeds("also use /log, /starts. If the volumes must fit", "volume", "backup", "data", filepath.Join(folder, "data.tar"), "--max_pause=1mins")
	c.fails("also use /starts, without a snapshot of the same moment", "volume", "restore", "data", first, "--together")
	apply(`{"off": true, "live": true}`)
	c.fails("also use /log. Add --together", "volume", "restore", "data", first)
	c.succeeds("(?s)/data: ready .*generation 2.*/log: ready .*generation 2.*/db: .*1 of 1", "volume", "restore", "data", first, "--together")
	starts("\n11\n")
	write("3")
	failed := troupe(t, []string{"MESOS_MASTER=" + c.master.address}, "volume", "restore", "data", first, "--alone")
	_, undo, _ := strings.Cut(failed.stderr, "undo the restore: ")
	if failed.status != 6 || !strings.Contains(failed.stdout, "generation 3") || !strings.Contains(undo, "troupe volume use /data@2 ") {
		t.Fatalf("the restore of files on which the app fails: %v", failed)
	}
	for command := range strings.SplitSeq(undo, "&&") {
		c.succeeds("", strings.Fields(command)[1:]...)
	}
	starts("\n11\n(13\n)+33\n")
	c.succeeds("also use /log, /starts. .*matching copy", "volume", "use", "data@2")

	c.succeeds("", "quota", "set", "db", "--limit=cpus:0.05", "--force")
	c.fails("(?s)(not enough free cpus|0 of 1 instances were launched).*undo the restore", "volume", "restore", "data", first, "--together")
}

// Users see the snapshots of their groups. A restore needs the level deployer for both volumes.
func TestSnapshotPermissions(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	needProgram(t, "restic")
	c := startShared(t)
	viewer, deployer := c.token(t, "ops", "viewer", "--viewer=/shop"), c.token(t, "ops", "mixed", "--deployer=/shop", "--viewer=/blog")
	archive := filepath.Join(t.TempDir(), "files.tar")
	if output, err := exec.Command("tar", "-cf", archive, "-C", filepath.Dir(writeTemporary(t, []byte("rows"))), ".").CombinedOutput(); err != nil {
		t.Fatal(err, string(output))
	}
	for _, volume := range []string{"shop/data", "blog/data"} {
		c.must(t, "ops", "volume", "restore", volume, archive, "--size=4MB")
	}
	repository := t.TempDir()
	setup := []string{"snapshot", "setup", "--to=" + repository, "--kit=" + filepath.Join(t.TempDir(), "recovery.kit")}
	c.fails(t, deployer, 5, "", setup...)
	c.must(t, "ops", setup...)
	latest := func(volume string) string {
		return strings.TrimSpace(c.must(t, "ops", "snapshot", "list", volume, "-o", "name"))
	}
	own, other := latest("shop/data"), latest("blog/data")

	if list := strings.TrimSpace(c.must(t, viewer, "snapshot", "list", "-o", "name")); list != own {
		t.Errorf("a viewer of /shop lists %q, want only %s", list, own)
	}
	eventually(t, "a viewer gets the sizes of its group", func() error {
		_, text := c.ask(t, viewer, "GET", c.master.address+"/snapshots?sizes=true", "")
		_, sizes, _ := strings.Cut(text, `"sizes"`)
		return errorUnless(strings.Contains(sizes, "shop_data") && !strings.Contains(text, "blog") && !strings.Contains(text, os.TempDir()), text)
	})
	for request, want := range map[[2]string]int{{deployer, own}: ok, {deployer, other}: http.StatusForbidden, {viewer, own}: http.StatusForbidden} {
		if status, text := c.ask(t, request[0], "GET", c.master.address+"/snapshots/plan?id="+request[1], ""); status != want {
			t.Errorf("the plan for %v: %d %s", request, status, text)
		}
		if status, text := c.ask(t, request[0], "POST", c.master.address+"/snapshots/replace", `{"id": "`+request[1]+`"}`); status != want {
			t.Errorf("the restore for %v: %d %s", request, status, text)
		}
	}
	awaitRestores := func(what string, isDone func(status, volumes string) bool) {
		eventually(t, what, func() error {
			_, status := c.ask(t, viewer, "GET", c.master.address+"/snapshots", "")
			volumes := c.must(t, viewer, "volume", "list")
			return errorUnless(isDone(status, volumes), status, volumes)
		})
	}
	awaitRestores("the masters complete the restore", func(status, volumes string) bool {
		return !strings.Contains(status, `"restores"`) && strings.Contains(volumes, "/shop/data@1")
	})
	c.fails(t, viewer, 5, "deployer", "snapshot", "create", "shop/data")
	c.fails(t, deployer, 5, "deployer for /blog", "snapshot", "create", "blog/data")
	c.fails(t, deployer, 5, "deployer for /blog", "snapshot", "accept", "blog/data")
	c.fails(t, deployer, 5, "admin", "snapshot", "create")
	c.fails(t, deployer, 5, "admin", "snapshot", "check")
	c.fails(t, deployer, 5, "admin", "snapshot", "prune")
	c.fails(t, deployer, 5, "admin", "snapshot", "delete", own)
	c.fails(t, deployer, 5, "deployer for /blog", "volume", "restore", "shop/copy", "--snapshot="+other)
	c.fails(t, deployer, 5, "deployer for /blog", "volume", "restore", "blog/data", "--snapshot="+own, "--yes")
	c.must(t, deployer, "volume", "restore", "shop/copy", "--snapshot="+own)
	c.fails(t, deployer, 5, "is a snapshot of /shop/data, not of /shop/copy", "volume", "restore", "shop/copy", "--snapshot="+own, "--discard_current")
	c.must(t, deployer, "volume", "restore", "shop/copy", "--snapshot="+own, "--discard_current", "--size=8MB", "--yes")
	c.fails(t, deployer, 1, "live", "app", "run", "shop/uploads", "--command=true",
		"--file="+writeTemporary(t, []byte(`{"container": {"volumes": [{"containerPath": "files", "persistent": {"name": "uploads", "backup": {"live": true}}}]}}`)))

	c.fails(t, deployer, 5, "deployer for /hidden", "app", "delete", "--group", "hidden", "--purge", "--yes")
	if got := c.must(t, "ops", "app", "delete", "--group", "blog", "--purge", "--yes"); !strings.Contains(got, "the snapshots of /blog/data stay") || strings.Contains(got, "/shop") {
		t.Errorf("the purge prints %q", got)
	}

	if err := os.RemoveAll(filepath.Join(repository, "data")); err != nil {
		t.Fatal(err)
	}
	c.ask(t, deployer, "POST", c.master.address+"/snapshots/replace", `{"id": "`+own+`"}`)
	awaitRestores("a failed restore is reported, and leaves no generation", func(status, volumes string) bool {
		return strings.Contains(status, `"ended"`) && strings.Contains(status, `"error"`) && !strings.Contains(volumes, "restoring")
	})
}
