package e2e

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/snapshots"
)

// signalRestic sends a signal to the processes of restic that a daemon has started, and returns their number.
func signalRestic(parent *daemon, signal syscall.Signal) (found int) {
	threads, _ := filepath.Glob("/proc/" + strconv.Itoa(parent.command.Process.Pid) + "/task/*/children")
	for _, thread := range threads {
		children, _ := os.ReadFile(thread)
		for child := range strings.FieldsSeq(string(children)) {
			pid, err := strconv.Atoi(child)
			if name, _ := os.ReadFile("/proc/" + child + "/comm"); err == nil && string(name) == "restic\n" && syscall.Kill(pid, signal) == nil {
				found++
			}
		}
	}
	return found
}

// restic, the agent or the target is killed at a random moment of a snapshot. The app continues, no lock needs an operator, and each
// listed snapshot has a consistent database.
func TestSnapshotsWithFaults(t *testing.T) {
	hosttest.Slow(t, "snapshots")
	t.Parallel()
	needProgram(t, "restic")
	port, folder, kit := freePort(t), t.TempDir(), filepath.Join(t.TempDir(), "recovery.kit")
	serve := func() *os.Process {
		return serveTarget(t, port, "rclone", "serve", "restic", folder, "--addr=127.0.0.1:"+port)
	}
	target := serve()
	c := startVolumeCluster(t)
	c.succeeds("", "volume", "create", "data", "--host=host1")
	c.runSQLite()
	c.succeeds("of /data ", "snapshot", "setup", "--to=rest:http://127.0.0.1:"+port+"/", "--kit="+kit)
	began := time.Now()
	c.succeeds("of /data ", "snapshot", "create", "data")
	duration, agent, failed := time.Since(began), c.hosts["host1"], 0
	faults := []func(){
		func() { signalRestic(agent, syscall.SIGKILL) },
		func() { agent.kill(syscall.SIGKILL); agent.restart() },
		func() { target.Kill(); target.Wait(); target = serve() },
	}
	for i := range *backups {
		c.await(`"available": true`, "volume", "list", "-o", "json")
		created := make(chan result)
		go func() {
			created <- troupe(t, []string{"MESOS_MASTER=" + c.master.address}, "snapshot", "create", "data")
		}()
		delay := rand.N(duration)
		<-time.After(delay)
		faults[i%len(faults)]()
		got := <-created
		if t.Logf("fault %d after %v: %v", i%len(faults), delay, got); got.status != 0 {
			failed++
		}
		c.await("", "exec", "db", "--", "sh", "-c", `count() { sqlite3 -cmd '.timeout 5000' files/db 'SELECT count(*) FROM log'; }; a=$(count) && test "$(count)" -gt "$a"`)
	}
	c.await("of /data ", "snapshot", "create", "data")

	// A job can take longer than its lease and the timeouts of requests.
	created := make(chan result)
	go func() {
		created <- troupe(t, []string{"MESOS_MASTER=" + c.master.address}, "snapshot", "create", "data")
	}()
	eventually(t, "restic runs", func() error { return errorUnless(signalRestic(agent, syscall.SIGSTOP) > 0) })
	time.AfterFunc(snapshots.MasterLease+5*time.Second, func() { signalRestic(agent, syscall.SIGCONT) })
	if got := <-created; got.status != 0 {
		t.Errorf("the slow snapshot: %v", got)
	}

	target.Signal(syscall.SIGSTOP)
	c.fails("the target doesn't respond", "snapshot", "create", "data")
	target.Signal(syscall.SIGCONT)
	c.succeeds("of /data ", "snapshot", "create", "data")

	c.succeeds("no damage found", "snapshot", "check", "--all")
	c.master.kill(syscall.SIGKILL) // The next term reads the list from the repository.
	c.master.restart()
	c.await("/data", "snapshot", "list")
	listed := c.snapshotsOf("data")
	if t.Logf("%d of %d requests have failed, and %d snapshots are listed", failed, *backups, len(listed)); len(listed) < 4+*backups-failed {
		t.Errorf("confirmed snapshots are missing")
	}
	for _, id := range listed {
		checkSQLite(t, unpackSnapshot(t, kit, id))
	}
	c.await("", "app", "delete", "db")
}
