package e2e

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// An app and a job move with their volumes and their last writes, and the job's run starts again. A fault before the switch leaves them on their host.
func TestVolumesMove(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	c, gate := startVolumeCluster(t), filepath.Join(processtest.TempDir(t), "gate")
	hosttest.LetOthersIn(t, filepath.Dir(gate))
	start(t, "chronos", "--master="+c.master.address, "--work_dir="+processtest.TempDir(t), "--decline_offer_duration=100")
	writer := func(file, started, ended string) string { // It can end only while the gate exists.
		return fmt.Sprintf("--command=trap 'until [ -e %s ]; do sleep 0.05; done; printf %s >> %s; exit' TERM; printf %s >> %[3]s; sleep 1000 & wait", gate, ended, file, started)
	}
	rows := func(want string) { c.await("^"+want+"(using .*\n)?$", "exec", "shop/db", "--", "cat", "files/rows") }
	c.succeeds("", "app", "run", "shop/db", "--volume=data:files:64MB", "--volume=log:log:1MB", writer("files/rows", "a", "b"),
		"--file="+writeTemporary(t, []byte(`{"cpus": 0.1, "mem": 32, "portDefinitions": [], "taskKillGracePeriodSeconds": 100, `+startedOnce+`}`)))
	c.succeeds("", "volume", "create", "shop/dumps", "--host=host1", "--size=1MB")
	c.succeeds("", "volume", "create", "shop/large", "--host=host1", "--size=1000MB")
	c.await("", "job", "add", "dump", "--schedule=@yearly", "--retries=0", "--volume=shop/dumps:dumps", "--volume=shop/data:files", writer("files/rows", "j", "k"))
	c.succeeds("", "job", "add", "export", "--schedule=@yearly", "--command=true", "--volume=shop/dumps:dumps", "--volume=shop/log:log",
		"--file="+writeTemporary(t, []byte(`{"container": {"volumes": [{"hostPath": "/srv/exports", "containerPath": "/exports"}]}}`)))
	c.succeeds("", "job", "run", "dump")
	rows("aj")

	c.succeeds("^/shop/data: can move from host1 to host2\n/shop/log: can .*\n/shop/dumps: can .*\n"+
		"note: the job dump is running.*\nwarning: the job export also writes to /srv/exports .*\n$", "volume", "move", "shop/data", "--check")
	c.fails("/shop/large can't be moved: host2 lacks 1000 MB", "volume", "move", "shop/data", "shop/large")
	quota := func(limits string) {
		call := `{"type": "UPDATE_QUOTA", "update_quota": {"quota_configs": [{"role": "troupe", "limits": {` + limits + `}}]}}`
		if status, text := post(t, "http://"+c.master.address+"/api/v1", "application/json", []byte(call)); status != http.StatusOK {
			t.Fatalf("got %d %s", status, text)
		}
	}
	quota(`"disk": {"value": 1100}`)
	c.fails("need 64 MB, but the quota of the role troupe leaves 34 MB", "volume", "move", "shop/data")
	quota("")
	c.succeeds(`SNAPSHOT\n(\S+ +ready +host1 .*\n){4}$`, "volume", "list")

	const leavesExports = "--accept=leave-data:/srv/exports"
	c.fails("the job export also writes to /srv/exports(?s:.*)"+leavesExports, "volume", "move", "shop/data", "--yes")
	c.succeeds("/shop/data: moving from host1 to host2", "volume", "move", "shop/data", "--host=host2", "--detach", leavesExports)
	c.await(`"text": "stopping /shop/db"`, "volume", "list", "-o", "json")
	c.marathon.request("POST", "/v2/volumes/shop/data::restore?online=true", "{}", http.StatusConflict, nil)
	c.hosts["host2"].kill(syscall.SIGKILL)
	c.await("the move of /shop/data to host2 has failed: the agent on host2 is not connected", "volume", "list")
	write(t, gate, "")
	rows("ajba")
	c.hosts["host2"].restart()
	c.await("can move", "volume", "move", "shop/data", "--check")

	if err := os.Remove(gate); err != nil {
		t.Fatal(err)
	}
	c.succeeds("moving", "volume", "move", "shop/log", "--detach", leavesExports)
	c.succeeds("moving", "volume", "move", "shop/data", "--detach", leavesExports) // It is the same move.
	write(t, gate, "")
	c.succeeds("", "volume", "move", "shop/data", "--host=host2", leavesExports)
	rows("ajbabk(aj|ja)")
	c.succeeds("killed: Stopped for the move of the volume /shop/", "job", "history", "dump")
	c.succeeds(`/shop/data@1 +replaced +host1 .*\n/shop/data@2 +abandoned +host2 .*\n/shop/data +ready +host2 (?s:.*)/shop/dumps +ready +host2 (?s:.*)/shop/log +ready +host2`, "volume", "list")
	c.succeeds("^/shop/data: already on host2\n", "volume", "move", "shop/data", "--host=host2", leavesExports)
	c.succeeds("(?s)ready on host1, generation 4.*/shop/data@3 on host2 is kept.*/shop/db: .* 1 of 1", "volume", "move", "shop/data", leavesExports)
	rows("ajbabk(aj|ja)bk(aj|ja)")
}
