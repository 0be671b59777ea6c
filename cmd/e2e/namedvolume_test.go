package e2e

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/moby/moby/client"

	"github.com/troupe-project/troupe/isolation/docker/dockertest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// volumeCluster has two hosts, host1 and host2, and a Marathon without a role.
type volumeCluster struct {
	t                *testing.T
	master, marathon *daemon
	hosts            map[string]*daemon
	workDirs         map[string]string
	// env contains more variables for commands.
	env []string
}

func startVolumeCluster(t *testing.T, agentFlags ...string) *volumeCluster {
	return startNamedVolumeCluster(t, "marathon", agentFlags...)
}

func startNamedVolumeCluster(t *testing.T, framework string, agentFlags ...string) *volumeCluster {
	c := &volumeCluster{t: t, hosts: map[string]*daemon{}, workDirs: map[string]string{}}
	c.master = start(t, "master", "--work_dir="+processtest.TempDir(t), "--allocation_interval=10ms", "--agent_ping_timeout=2secs", "--max_agent_ping_timeouts=3")
	for host, disk := range map[string]string{"host1": "2048", "host2": "1024"} { // New volumes prefer host1.
		directory := processtest.TempDir(t)
		hosttest.LetOthersIn(t, directory)
		c.workDirs[host] = directory
		c.hosts[host] = start(t, "agent", append([]string{"--master=" + c.master.address, "--work_dir=" + directory, "--hostname=" + host,
			"--resources=cpus:4;mem:1024;ports:[31000-31100];disk:" + disk, "--registration_backoff_factor=10ms"}, agentFlags...)...)
	}
	c.master.awaitAgents(2)
	c.marathon = startMarathon(t, c.master, "--decline_offer_duration=100", "--framework_name="+framework)
	return c
}

// try runs a command, and returns an error unless it has this result and its output matches the pattern.
func (c *volumeCluster) try(succeeds bool, pattern string, args ...string) error {
	got := troupe(c.t, append([]string{"MESOS_MASTER=" + c.master.address}, c.env...), args...)
	if (got.status == 0) != succeeds && args[0] != "trouble" || !regexp.MustCompile(pattern).MatchString(got.stdout+got.stderr) {
		return fmt.Errorf("troupe %q: %v\nwant success %t and %q", args, got, succeeds, pattern)
	}
	return nil
}

func (c *volumeCluster) succeeds(pattern string, args ...string) {
	c.t.Helper()
	if err := c.try(true, pattern, args...); err != nil {
		c.t.Fatal(err)
	}
}

func (c *volumeCluster) fails(pattern string, args ...string) {
	c.t.Helper()
	if err := c.try(false, pattern, args...); err != nil {
		c.t.Fatal(err)
	}
}

func (c *volumeCluster) await(pattern string, args ...string) {
	c.t.Helper()
	eventually(c.t, "the output matches", func() error { return c.try(true, pattern, args...) })
}

// startedOnce is a health check that lets updates finish without the minimum running time.
const startedOnce = `"healthChecks": [{"protocol": "COMMAND", "command": {"value": "true"}, "delaySeconds": 0, "intervalSeconds": 1}]`

func writeTemporary(t *testing.T, content []byte) string {
	name := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(name, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// A named volume keeps its files through all changes of its apps, moves by a restore, and survives Marathon's state.
func TestNamedVolumeOutlivesAppsAndHosts(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	c := startVolumeCluster(t)
	checked := writeTemporary(t, []byte(`{"cpus": 0.1, "mem": 32, "portDefinitions": [], `+startedOnce+`}`))
	runDB := func() {
		c.succeeds("", "app", "run", "shop/db", "--file="+checked, "--volume=data:files:64MB", "--command=printf x >> files/rows; exec sleep 1000")
	}
	rows := func(app, want string) { c.await("^"+want+"(using .*\n)?$", "exec", app, "--", "cat", "files/rows") }

	runDB()
	c.succeeds(`volume /shop/data: ready on host1, generation 1, 64 ?M`, "app", "show", "shop/db")
	c.succeeds("", "app", "update", "shop/db", "--mem=64", "--volume=files:100MB")
	rows("shop/db", "xx")
	c.await(`/shop/data +ready +host1 +100 ?M\S* +/shop/db +\d+KB +-\n$`, "volume", "list")
	c.succeeds("deleted", "app", "delete", "shop/db")
	runDB()
	rows("shop/db", "xxx")
	c.succeeds("", "app", "run", "shop/reader", "--file="+checked, "--volume=data:files", "--accept=second-writer:/shop/data", "--command=exec sleep 1000")
	rows("shop/reader", "xxx")
	c.fails("in use by /shop/db, /shop/reader", "volume", "delete", "shop/data")
	c.succeeds("", "app", "delete", "shop/reader")

	backup := filepath.Join(t.TempDir(), "db.tar")
	c.fails("in use by a task.*troupe app scale /shop/db 0", "volume", "backup", "shop/data", backup, "--max_pause=0secs")
	c.fails("within a pause of 1µs; allow a longer pause", "volume", "backup", "shop/data", backup, "--max_pause=1us")
	c.succeeds(`saved to .*, \dKB\nnote: its tasks were paused for`, "volume", "backup", "shop/data", backup)
	c.fails("in use by /shop/db on host1", "volume", "restore", "shop/data", "--empty")
	c.succeeds("", "app", "scale", "shop/db", "0")
	c.await("saved to", "volume", "backup", "shop/data", backup, "--max_pause=0secs")
	archive, _ := os.ReadFile(backup)
	var escape bytes.Buffer
	writer := tar.NewWriter(&escape)
	writer.WriteHeader(&tar.Header{Name: "../outside"})
	writer.Close()
	c.fails("complete tar file(?s:.*)not replaced", "volume", "restore", "shop/data", writeTemporary(t, archive[:len(archive)-1024]), "--host=host2")
	c.fails("leaves the volume", "volume", "restore", "shop/data", writeTemporary(t, escape.Bytes()), "--host=host2")
	c.fails(`no agent on "host3"`, "volume", "restore", "shop/data", backup, "--host=host3")
	c.await(`SNAPSHOT\n/shop/data +ready +host1 .*\n$`, "volume", "list")
	c.succeeds("", "app", "scale", "shop/db", "1")
	rows("shop/db", "xxxx")

	c.hosts["host1"].kill(syscall.SIGKILL) // Its task keeps running.
	c.await("unreachable host host1(?s:.*)troupe volume restore /shop/data --host=HOST .FILE", "why", "/shop/db")
	c.await("volume /shop/data is on host1, which is not available", "trouble")
	c.succeeds("ready on host2(?s:.*)/shop/data@1 on host1 is kept", "volume", "restore", "shop/data", backup, "--host=host2")
	c.await("TASK_RUNNING +host2", "app", "show", "shop/db")
	rows("shop/db", "xxxx") // three from the backup
	c.hosts["host1"].restart()
	c.await("xxxx", "volume", "backup", "shop/data@1", "-", "--max_pause=0secs") // after its task was killed
	c.await("volume /shop/data@1 on host1 .* has writes that were unknown when it was replaced", "trouble")
	c.succeeds("no volumes to delete", "volume", "prune", "--yes")

	c.succeeds("", "app", "delete", "shop/db")
	c.marathon.kill(syscall.SIGKILL)
	c.marathon = startMarathon(t, c.master, "--decline_offer_duration=100") // without its state
	c.await(`/shop/data@1 +copy +host1 .*\n/shop/data +ready +host2`, "volume", "list")
	runDB()
	rows("shop/db", "xxxxx")
	c.succeeds("/shop/data@1: deleted", "volume", "delete", "shop/data@1", "--yes")
	c.fails("does not exist", "volume", "backup", "shop/data@1", backup)
}

// Tasks write and exit while their agents are killed or hang. The deletion of their replaced volumes is canceled. A task that
// ends without a write, as in a power failure, leaves a volume that is deleted. On a third host, a volume outgrows its size.
func TestUnwatchedWritesAndOversizedVolume(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	c := startVolumeCluster(t)
	spare := processtest.TempDir(t)
	hosttest.LetOthersIn(t, spare)
	host3 := start(t, "agent", "--master="+c.master.address, "--work_dir="+spare, "--hostname=host3", "--resources=cpus:4;mem:1024;disk:1024")
	c.master.awaitAgents(3)
	c.succeeds("", "volume", "create", "shop/large", "--host=host3") // Its agent measures it in the meantime.
	c.succeeds("", "app", "run", "shop/filler", "--cpus=0.1", "--mem=32", "--detach", "--volume=large:files:1MB",
		"--command=head -c 10M /dev/urandom > files/rows; exec sleep 1000")
	hosts, pids := map[string]string{"killed": "host1", "hung": "host2", "idle": "host1"}, map[string]int{}
	for name, host := range hosts {
		c.succeeds("", "volume", "create", name, "--host="+host)
		c.succeeds("", "app", "run", name, "--cpus=0.1", "--mem=32", "--detach", "--volume="+name+":files",
			"--command=trap 'echo row >> files/pid; kill $!; exit' USR1; trap 'kill $!; exit' USR2; sleep 1000 & echo $$ > files/pid; wait")
	}
	for name, host := range hosts {
		files, _ := filepath.Glob(filepath.Join(c.workDirs[host], "volumes/roles/*", name+"#1#*"))
		eventually(t, name+" runs", func() (err error) {
			content, _ := os.ReadFile(filepath.Join(files[0], "data/pid"))
			pids[name], err = strconv.Atoi(strings.TrimSpace(string(content)))
			return err
		})
		c.await("TASK_RUNNING", "app", "show", name)
	}

	c.hosts["host1"].kill(syscall.SIGKILL)
	hung := c.hosts["host2"].command.Process
	hung.Signal(syscall.SIGSTOP)
	defer hung.Signal(syscall.SIGCONT)
	stopped := time.Now()
	syscall.Kill(pids["idle"], syscall.SIGUSR2)
	c.await("(?s)host[12][^\n]*unreachable.*host[12][^\n]*unreachable", "agents")
	for name := range hosts {
		c.await("ready on host3", "volume", "restore", name, "--empty", "--host=host3", "--detach")
	}
	c.succeeds("", "volume", "delete", "killed@1", "--yes")
	c.succeeds("", "volume", "delete", "hung@1", "--yes")
	eventually(t, "the records are outdated", func() error { return errorUnless(time.Since(stopped) > 8*time.Second) })
	for _, name := range []string{"killed", "hung"} {
		syscall.Kill(pids[name], syscall.SIGUSR1)
		eventually(t, name+" has exited", func() error { return errorUnless(syscall.Kill(pids[name], 0) != nil) })
	}

	c.hosts["host1"].restart()
	hung.Signal(syscall.SIGCONT)
	const listed = `SNAPSHOT\n/hung@1 +copy +host2 .*\n/hung +ready .*\n%s/idle +ready .*\n/killed@1 +copy +host1 .*\n/killed +ready `
	c.await(fmt.Sprintf(listed, `/idle@1 +replaced +host1 .*\n`), "volume", "list")
	c.succeeds("/idle@1", "volume", "prune", "--yes")
	c.await(fmt.Sprintf(listed, ""), "volume", "list")
	for _, name := range []string{"killed", "hung"} {
		c.await("volume /"+name+"@1 on .* has writes that were unknown when it was replaced", "trouble")
		c.await("row\n", "volume", "backup", name+"@1", "-")
	}

	const oversized = "warning: agent host3: volume /shop/large uses 10MB, but its size is 1MB"
	c.await(oversized, "trouble")
	host3.kill(syscall.SIGKILL)
	c.await("host3.*disconnected|host3.*unreachable", "agents")
	host3.restart()
	c.await(oversized, "trouble")
	c.succeeds("", "app", "update", "shop/filler", "--volume=files:20MB", "--detach", "--force")
	eventually(t, "the problem ends", func() error { return errorUnless(c.try(true, oversized, "trouble") != nil) })
}

// An app waits while its disk is missing or older than before, until a person chooses a copy.
func TestAppStartsOnlyOnItsData(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	c := startVolumeCluster(t)
	rows := func(want string) { c.await("^"+want+"(using .*\n)?$", "exec", "db", "--", "cat", "files/rows") }
	scale := func(instances string) { // The command would wait for the instance.
		c.marathon.request("PUT", "/v2/apps/db?force=true", `{"instances": `+instances+`}`, http.StatusOK, nil)
	}
	stop := func() {
		scale("0")
		c.await("saved", "volume", "backup", "data", filepath.Join(t.TempDir(), "db.tar"), "--max_pause=0secs")
	}
	c.succeeds("", "volume", "create", "data", "--host=host1")
	c.succeeds("", "app", "run", "db", "--cpus=0.1", "--mem=32", "--volume=data:files", "--command=printf x >> files/rows; exec sleep 1000")
	rows("x")
	stop()
	found, _ := filepath.Glob(filepath.Join(c.workDirs["host1"], "volumes/roles/*/data#1#*"))
	disk, snapshot, away := found[0], filepath.Join(t.TempDir(), "snapshot"), found[0]+".away"
	if err := os.CopyFS(snapshot, os.DirFS(disk)); err != nil {
		t.Fatal(err)
	}
	scale("1")
	rows("xx")
	stop()

	if err := os.Rename(disk, away); err != nil {
		t.Fatal(err)
	}
	c.await("critical.*its files are missing; its disk may not be mounted", "trouble")
	scale("1")
	c.fails("its files are missing", "volume", "use", "data", "--host=host1")
	if err := errors.Join(os.CopyFS(disk+".new", os.DirFS(snapshot)), os.Rename(disk+".new", disk)); err != nil {
		t.Fatal(err)
	}
	c.await(`lacks data that it had on host1 \(generation 1, last used (?s:.*)troupe volume use /data`, "why", "/db")
	c.fails("may have later data", "volume", "backup", "data", writeTemporary(t, nil))
	c.succeeds("warning: .*lacks data", "volume", "backup", "data", filepath.Join(t.TempDir(), "older.tar"))
	c.succeeds("/data: ready on host1", "volume", "use", "data", "--host=host1")
	rows("xx") // one from the snapshot

	stop()
	c.succeeds("generation 2", "volume", "restore", "data", "--empty", "--host=host2")
	c.succeeds("ready on host1, generation 1(?s:.*)/data@2 on host2 is kept", "volume", "use", "data@1")
	scale("1")
	rows("xxx")
	c.fails("in use by /db on host1", "volume", "use", "data", "--host=host2")
	c.fails("/data@2: replaced(?s:.*)add --yes", "volume", "prune")
	c.succeeds("^/data@2: deleted\n(.* is being deleted on host2\n)*$", "volume", "prune", "--yes")
}

// The volume of an instance outlasts a restore of Marathon's earlier state, and can be given back to its app.
func TestOrphanedVolumeIsKept(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	c, state, backup := startVolumeCluster(t), processtest.TempDir(t), processtest.TempDir(t)
	restart := func(directory string) {
		c.marathon.kill(syscall.SIGKILL)
		c.marathon = startMarathon(t, c.master, "--decline_offer_duration=100", "--work_dir="+directory)
		c.await("", "app", "list")
	}
	restart(state)
	create := func(instances int) {
		c.marathon.request("POST", "/v2/apps", fmt.Sprintf(`{"id": "/shop/own", "cmd": "printf x >> files/rows; exec sleep 1000", "cpus": 0.1, "mem": 32,
			"instances": %d, "portDefinitions": [], "container": {"volumes": [{"containerPath": "files", "persistent": {"size": 8}}]}}`, instances), http.StatusCreated, nil)
	}
	create(0)
	settled(t, c.marathon, "/shop/own", 0)
	if err := os.CopyFS(backup, os.DirFS(state)); err != nil {
		t.Fatal(err)
	}
	c.succeeds("", "app", "scale", "shop/own", "1")
	c.await("^x", "exec", "shop/own", "--", "cat", "files/rows")
	restart(backup)
	c.await("belongs to an instance that Marathon doesn't know", "trouble")
	name := strings.TrimSpace(troupe(t, []string{"MESOS_MASTER=" + c.master.address}, "volume", "list", "-o", "name").stdout)
	c.await("rows", "volume", "backup", name, "-")
	c.await("would start without the data in its orphaned volume "+name+"(?s:.*)troupe volume use "+name, "why", "shop/own")
	t.Run("web UI", func(t *testing.T) {
		b := openBrowser(t)
		b.must("Page.navigate", map[string]any{"url": "http://" + c.marathon.address + "/"}, nil)
		b.awaitText("All apps")
		b.visit("#/apps/shop/own")
		b.awaitText("would start without the data in its orphaned volume " + name)
		b.press("Scale…")
		warning := regexp.MustCompile(name + ` on host\d\. To use that data, first choose it with “Use…”`)
		if dialog := b.eval(`document.querySelector('dialog').textContent`); !warning.MatchString(dialog) {
			t.Errorf("the dialog doesn't warn: %s", dialog)
		}
	})
	c.accepts("without the data in the orphaned volume "+name, "app", "scale", "shop/own", "1")
	c.await("app /shop/own: it runs without the data in its orphaned volume "+name, "trouble")
	c.await("given back to its app, but not in use yet", "volume", "use", name+"@1")
	c.await("doesn't use the volume on host(?s:.*)troupe app scale /shop/own 0", "trouble")
	c.succeeds("", "app", "stop", "shop/own")
	c.succeeds("given back to its app", "volume", "use", name+"@1")
	c.await(" orphaned ", "volume", "list")
	c.succeeds("deleted", "volume", "prune", "--yes")
	c.succeeds("", "app", "scale", "shop/own", "1")
	c.await("^xx", "exec", "shop/own", "--", "cat", "files/rows")
	c.await("SNAPSHOT\n$", "volume", "list")

	var own struct{ Tasks []struct{ ID string } }
	c.marathon.request("GET", "/v2/apps/shop/own/tasks", "", http.StatusOK, &own)
	c.fails("does not exist", "app", "wipe", "shop/own", "other")
	c.succeeds("given up", "app", "wipe", "shop/own", own.Tasks[0].ID, "--yes")
	c.await("^x$", "exec", "shop/own", "--", "cat", "files/rows")
}

// A job runs on the host of its volume, and `troupe trouble` reports it when it waits or fails.
func TestJobWritesToNamedVolume(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	c := startVolumeCluster(t)
	start(t, "chronos", "--master="+c.master.address, "--work_dir="+processtest.TempDir(t), "--decline_offer_duration=100")
	c.await("", "job", "add", "dump", "--schedule=@yearly", "--retries=0", "--volume=shop/dumps:dumps",
		"--command=set -C; echo rows of $HOST > dumps/db.sql") // The second run fails.
	c.succeeds("", "job", "run", "dump")
	c.await("job dump is due but waiting: volume /shop/dumps doesn't exist", "trouble")
	c.succeeds("ready on host2", "volume", "create", "shop/dumps", "--host=host2")
	c.succeeds("ready on host2", "volume", "create", "shop/dumps", "--host=host2")
	c.fails("already exists on host2", "volume", "create", "shop/dumps", "--host=host1")
	c.await("rows of host2", "volume", "backup", "shop/dumps", "-", "--max_pause=0secs")
	c.succeeds("", "job", "run", "dump")
	c.await("job dump has failed, last on host2", "trouble")
	c.fails("in use by the jobs dump", "volume", "delete", "shop/dumps")
	c.succeeds("", "job", "delete", "dump")
	c.succeeds("/shop/dumps: deleted", "volume", "delete", "shop/dumps", "--yes")
}

// The volumes of a host outlive its checkpoint. A copy that takes their place while a task runs is not used.
func TestVolumesOnAnotherDisk(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	c := startVolumeCluster(t)
	c.succeeds("", "volume", "create", "data", "--host=host1")
	c.succeeds("", "app", "run", "db", "--cpus=0.1", "--mem=32", "--volume=data:files", "--command=printf x >> files/rows; exec sleep 1000")
	c.succeeds("", "app", "stop", "db")
	c.await("saved", "volume", "backup", "data", filepath.Join(t.TempDir(), "db.tar"), "--max_pause=0secs")
	c.hosts["host1"].kill(syscall.SIGKILL)
	if err := os.RemoveAll(filepath.Join(c.workDirs["host1"], "meta")); err != nil {
		t.Fatal(err)
	}
	c.hosts["host1"].restart()
	c.succeeds("", "app", "start", "db")
	c.await("^xx$", "exec", "db", "--", "cat", "files/rows")

	found, _ := filepath.Glob(filepath.Join(c.workDirs["host1"], "volumes/roles/*/data#1#*/data"))
	former := filepath.Join(c.workDirs["host1"], "former")
	if err := errors.Join(os.Rename(found[0], former), os.CopyFS(found[0], os.DirFS(former))); err != nil {
		t.Fatal(err)
	}
	c.await("critical.*a task has continued to write to the folder from which this one was copied", "trouble")
	c.fails("continued to write", "volume", "backup", "data", filepath.Join(t.TempDir(), "db.tar"))
}

// A Marathon that has lost its state finds the volumes of its former instances.
func TestVolumeOfFormerFramework(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	c := startVolumeCluster(t)
	file := func(instances int) string {
		return writeTemporary(t, fmt.Appendf(nil, `{"id": "/own", "cmd": "printf x >> files/rows; exec sleep 1000", "cpus": 0.1, "mem": 32, "instances": %d,
			"constraints": [["hostname", "IS", "host1"]],
			"container": {"type": "MESOS", "volumes": [{"containerPath": "files", "persistent": {"size": 8}}]}, %s}`, instances, startedOnce))
	}
	c.succeeds("", "apply", "--yes", file(1))
	c.await("^x$", "exec", "own", "--", "cat", "files/rows")
	former := frameworkOf(t, c.marathon)
	c.marathon.kill(syscall.SIGKILL)
	c.marathon = startMarathon(t, c.master, "--decline_offer_duration=100", "--work_dir="+processtest.TempDir(t))
	c.await("foreign", "volume", "list")
	c.await("troupe teardown "+former, "trouble")
	c.await("starts on empty volumes instead of the orphaned /own", "plan", file(1))
	c.succeeds("no volumes to delete", "volume", "prune", "--yes")
	c.succeeds("", "teardown", former)
	c.succeeds("", "apply", "--yes", file(0))
	c.await("", "volume", "use", strings.TrimSpace(c.output("volume", "list", "-o", "name")), "--host=host1")
	c.succeeds("", "app", "scale", "own", "1")
	c.await("^xx$", "exec", "own", "--", "cat", "files/rows")
}

// A task that writes during a restore has ended by the time of the commit, which must not hide its data.
func TestWriterDuringRestore(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	c := startVolumeCluster(t)
	c.succeeds("", "apply", "--yes", writeTemporary(t, fmt.Appendf(nil, `{"id": "db", "cpus": 0.1, "mem": 32, "cmd": "printf x >> data/rows; exec sleep 1000",
		"container": {"type": "MESOS", "volumes": [{"containerPath": "data", "persistent": {"name": "data"}}]}, %s}`, strings.Replace(startedOnce, "true", "test -s data/rows", 1))))
	c.succeeds("", "app", "stop", "db")
	volumes := "http://" + c.marathon.address + "/v2/volumes/"
	if status, text := post(t, volumes+"data::restore", "application/json", []byte(`{"empty": true}`)); status != http.StatusOK {
		t.Fatal(status, text)
	}
	c.succeeds("", "app", "start", "db")
	c.await("^xx$", "exec", "db", "--", "cat", "data/rows")
	c.succeeds("", "app", "stop", "db")
	eventually(t, "the commit is refused", func() error {
		status, text := post(t, volumes+"data@2::commit", "application/json", nil)
		if status == http.StatusOK {
			t.Fatal(text)
		}
		return errorUnless(strings.Contains(text, "may have written to it during the restore"), text)
	})
	c.succeeds("", "app", "start", "db")
	c.await("^xxx$", "exec", "db", "--", "cat", "data/rows")
	c.succeeds("", "app", "stop", "db")
	c.succeeds("ready", "volume", "restore", "data", "--empty")
}

// With each engine, a new volume gets the files of the image once, and keeps their owners through a move.
func TestVolumeIsFilledFromImage(t *testing.T) {
	hosttest.Slow(t, "apps")
	t.Parallel()
	hosttest.NeedRoot(t, "to unpack and mount images")
	owned := func(entry *imagetest.Entry, mode int64) *imagetest.Entry {
		entry.Uid, entry.Gid, entry.Mode = 999, 998, mode
		return entry
	}
	image := imagetest.Image(t, v1.Config{Env: []string{"PATH=/bin"}, User: "db", Volumes: map[string]struct{}{"/srv/db": {}}}, imagetest.Busybox(t),
		imagetest.Layer(t, imagetest.File("etc/passwd", "root:x:0:0::/:/bin/sh\ndb:x:999:998::/:/bin/sh\n"), imagetest.Folder("srv"),
			owned(imagetest.Folder("srv/db"), 0o700), owned(imagetest.File("srv/db/rows", "i"), 0o640)))
	check := func(t *testing.T, image string, flags ...string) {
		c := startVolumeCluster(t, flags...)
		definition := func(volumes string) string {
			return "--file=" + writeTemporary(t, fmt.Appendf(nil, `{"cpus": 0.1, "mem": 32, "portDefinitions": [], "cmd": "printf x >> /srv/db/rows && exec sleep 1000",
				"container": {"type": "DOCKER", "docker": {"image": %q}, "volumes": [%s]}, %s}`, image, volumes, startedOnce))
		}
		files := func(app, want string) {
			c.await("^999:998:700 999:998:640 "+want+"$", "exec", app, "--", "sh", "-c", `echo -n $(stat -c %u:%g:%a /srv/db /srv/db/rows; cat /srv/db/rows)`)
		}
		c.succeeds("", "app", "run", "db", definition(""), "--volume=/srv/db:64MB", "--volume=other:/missing")
		files("db", "ix")
		c.succeeds("^999:998\n$", "exec", "db", "--", "stat", "-c", "%u:%g", "/missing")
		c.succeeds("", "app", "update", "db", "--mem=64")
		files("db", "ixx")
		c.succeeds("ixx", "volume", "backup", "db", "-") // while the app runs
		files("db", "ixx")

		c.succeeds("", "app", "scale", "db", "0")
		backup := filepath.Join(t.TempDir(), "db.tar")
		c.await("saved", "volume", "backup", "db", backup, "--max_pause=0secs")
		c.succeeds("", "volume", "restore", "db", backup, "--host=host2")
		c.succeeds("", "volume", "restore", "other", "--empty", "--host=host2")
		c.succeeds("", "app", "scale", "db", "1")
		files("db", "ixxx")
		c.succeeds("/other: ready on host1", "volume", "move", "db")
		files("db", "ixxxx")
		c.succeeds(`db\.pull-\S+ .*host1`, "tasks", "--all")
		c.succeeds("", "app", "scale", "db", "0")
		c.succeeds("generation 4", "volume", "restore", "db", "--empty")
		c.succeeds("", "app", "scale", "db", "1")
		files("db", "ix")

		c.succeeds("", "app", "run", "shop/own", definition(`{"containerPath": "/srv/db", "persistent": {"size": 8}}`))
		c.succeeds("", "app", "update", "shop/own", "--mem=64", "--cpus=0.05")
		files("shop/own", "ixx")
		group := filepath.Join(t.TempDir(), "shop.yaml")
		if err := os.WriteFile(group, []byte("id: /shop\napps: [{id: web, cmd: sleep 1}]\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		c.succeeds(`- app /shop/own +deletes its volumes and their data: /srv/db on host\d`, "plan", "--prune", group)
	}
	t.Run("built-in engine", func(t *testing.T) {
		t.Parallel()
		check(t, imagetest.Serve(t, nil).Push("db:1", image), "--isolation=filesystem/linux,docker/runtime", "--image_providers=docker")
	})
	t.Run("Docker", func(t *testing.T) {
		t.Parallel()
		engine := dockertest.Start(t)
		engine.Load("db:1", image)
		check(t, "db:1", "--containerizers=docker,mesos", "--docker_socket="+engine.Socket)
	})
}

const postgresData = "/var/lib/postgresql/data"

// postgresImage returns PostgreSQL with an entrypoint like that of the official image.
func postgresImage(t *testing.T) v1.Image {
	debian, err := tarball.LayerFromFile("/usr/local/lib/troupe-layers/postgres.tar.gz")
	if err != nil {
		hosttest.Need(t, "the layer of PostgreSQL (.ci/setup): "+err.Error())
	}
	entrypoint, err := os.ReadFile("../package/testdata/application/postgres-entrypoint")
	if err != nil {
		t.Fatal(err)
	}
	return imagetest.Image(t, v1.Config{
		Env: []string{"PATH=/usr/bin:/bin", "PGDATA=" + postgresData}, Volumes: map[string]struct{}{postgresData: {}},
		Entrypoint: []string{"sh", "/entrypoint"}, Cmd: []string{"postgres", "-c", "listen_addresses="}, StopSignal: "SIGINT",
	}, debian, imagetest.Layer(t, imagetest.File("entrypoint", string(entrypoint)), imagetest.File("etc/group", "root:x:0:\npostgres:x:999:\n"),
		imagetest.File("etc/passwd", "root:x:0:0::/root:/bin/sh\npostgres:x:999:999::/var/lib/postgresql:/bin/sh\n")))
}

// PostgreSQL keeps its rows through an update, a crash and a move.
func TestPostgreSQLKeepsRows(t *testing.T) {
	hosttest.Slow(t, "databases")
	t.Parallel()
	hosttest.NeedRoot(t, "to unpack and mount images")
	image := postgresImage(t)
	// The application test covers the built-in engine.
	engine := dockertest.Start(t)
	engine.Load("postgres:1", image)
	c := startVolumeCluster(t, "--containerizers=docker,mesos", "--docker_socket="+engine.Socket)
	sql := func(want, query string) {
		c.await(want, "exec", "db", "--", "sh", "-c", `PGPASSWORD=secret $(echo /usr/lib/postgresql/*/bin/psql) -U postgres -tAc "$0"`, query)
	}
	c.succeeds("", "app", "run", "db", "--file="+writeTemporary(t, []byte(`{"portDefinitions": [], `+startedOnce+`}`)),
		"--image=postgres:1", "--env=POSTGRES_PASSWORD=secret", "--mem=256", "--volume="+postgresData+":200MB")
	sql("SELECT 3", "CREATE TABLE rows AS SELECT generate_series(1, 3)")
	c.succeeds("", "app", "update", "db", "--mem=512")
	sql("INSERT", "INSERT INTO rows VALUES (4)")
	c.hosts["host1"].kill(syscall.SIGKILL)
	running, err := engine.ContainerList(t.Context(), client.ContainerListOptions{})
	if err != nil || len(running.Items) != 1 {
		t.Fatalf("got %v, %v", running, err)
	}
	if _, err := engine.ContainerKill(t.Context(), running.Items[0].ID, client.ContainerKillOptions{}); err != nil {
		t.Fatal(err)
	}
	c.hosts["host1"].restart()
	sql("^4\n", "SELECT count(*) FROM rows")

	backup := filepath.Join(t.TempDir(), "db.tar")
	c.succeeds("", "app", "scale", "db", "0")
	c.await("saved", "volume", "backup", "db", backup, "--max_pause=0secs")
	c.succeeds("", "volume", "restore", "db", backup, "--host=host2")
	c.succeeds("", "app", "scale", "db", "1")
	sql("^4\n", "SELECT count(*) FROM rows")
}

// Commands on a terminal and the web UI ask before they delete data.
func TestDeletionOfVolumesIsConfirmed(t *testing.T) {
	hosttest.Slow(t, "apps")
	t.Parallel()
	c := startVolumeCluster(t)
	master := "--master=" + c.master.address
	for id, disk := range map[string]string{"/shop/own": `"size": 8`, "/shop/db": `"name": "data"`} {
		c.marathon.request("POST", "/v2/apps", fmt.Sprintf(`{"id": %q, "cmd": "exec sleep 1000", "cpus": 0.1, "mem": 32, "portDefinitions": [],
			"container": {"volumes": [{"containerPath": "files", "persistent": {%s}}]}}`, id, disk), http.StatusCreated, nil)
		settled(t, c.marathon, id, 1)
	}
	c.succeeds("", "app", "scale", "shop/own", "0")
	c.succeeds("", "volume", "create", "spare", "--size=1GB", "--host=host1")
	group := filepath.Join(t.TempDir(), "shop.yaml")
	if err := os.WriteFile(group, []byte("id: /shop\napps: [{id: web, cmd: sleep 1}]\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	archive := filepath.Join(t.TempDir(), "data.tar")
	c.succeeds("", "volume", "backup", "shop/data", archive)
	c.succeeds("", "volume", "create", "other")
	c.succeeds("warning: this is an archive of /shop/data, not of /other", "volume", "restore", "other", archive)
	c.succeeds("", "volume", "restore", "other", "--empty")
	c.succeeds("/other@2 is kept, because /other is still empty", "volume", "prune", "--yes")
	target, link := writeTemporary(t, []byte("notes")), filepath.Join(t.TempDir(), "link.tar.gz")
	if err := os.Symlink(target, link); err != nil {
		t.Fatal(err)
	}
	c.succeeds("(?s)warning: the backup replaces .*, which is no archive of a volume.*is not compressed", "volume", "backup", "shop/data", link)
	c.succeeds("this is an archive of /shop/data", "volume", "restore", "other", target)
	c.succeeds(`creates the volume /shop/db, .* \(the app /shop/db has the volume /shop/data\)`, "volume", "restore", "shop/db", "--empty")
	c.succeeds("", "volume", "delete", "shop/db", "--yes")
	for question, args := range map[string][]string{
		"although this is an archive of /shop/data, not of /other?":       {"volume", "restore", "other", archive},
		"which is an archive of /shop/data?":                              {"volume", "backup", "spare", archive},
		"which is no archive of a volume?":                                {"volume", "backup", "spare", group},
		"app /shop/own loses its volumes and their data: files on host":   {"app", "delete", "shop/own"},
		"! app /shop/own loses its volumes and their data: files on host": {"apply", "--prune", group},
		"app /shop/db leaves the volume /shop/data, which has data":       {"app", "update", "shop/db", "--volume=dada:files"},
		"the volume /spare on host1 is deleted with all its data":         {"volume", "delete", "spare"},
	} {
		p := sitDown(t, append(args, master)...)
		p.sees(question)
		p.types("\r")
		p.sees("nothing was changed")
		p.leavesWith(1)
	}
	p := sitDown(t, "volume", "delete", "spare", master)
	p.sees("[y/N]")
	p.types("y\r")
	p.sees("/spare: deleted")
	p.leavesWith(0)

	b := openBrowser(t)
	b.must("Page.navigate", map[string]any{"url": "http://" + c.marathon.address + "/#/apps/shop/own"}, nil)
	b.awaitText("App /shop/own")
	b.press("Delete…")
	b.press("Delete")
	b.awaitText("/shop/own loses its volumes and their data: files on host")
	b.fits("app-destroy-volumes", os.Getenv("PICTURES"))
	if valid := b.eval("String(document.querySelector('dialog form').checkValidity())"); valid != "false" {
		t.Error("the app can be destroyed without a confirmation for its volumes")
	}
	b.accept("delete-data:/shop/own")
	b.press("Delete")
	b.awaitGone("/shop/own")
	b.clickOn("nav a", "Volumes")
	b.awaitText("Named volumes", "/shop/data", "ready", "no limit")
	c.hosts["host1"].kill(syscall.SIGKILL)
	c.hosts["host2"].kill(syscall.SIGKILL)
	b.awaitText("unavailable", "continue on another host with “Restore…”")
	b.fits("volumes", os.Getenv("PICTURES"))
	b.click("/shop/db")
	b.awaitText("App /shop/db", "continue on another host with “Restore…”")
	b.fits("app-volumes", os.Getenv("PICTURES"))
	c.hosts["host1"].restart() // so that they end their tasks
	c.hosts["host2"].restart()
}

// Only deployers of a volume's group read and replace its files. Marathon and Chronos need no settings for their principal.
func (c *shared) testVolumes(t *testing.T) {
	c.must(t, "token:ci", "volume", "create", "shop/dumps", "--size=4MB")
	c.must(t, "ops", "volume", "create", "blog/posts", "--size=4MB")
	c.fails(t, "token:ci", 5, "requires the level deployer for /blog.", "volume", "create", "blog/other")
	if list := c.must(t, "token:viewer", "volume", "list"); !strings.Contains(list, "/shop/dumps") || strings.Contains(list, "blog") {
		t.Errorf("a viewer of /shop sees %s", list)
	}
	c.must(t, "ops", "job", "add", "dump", "--schedule=@yearly", "--mem=32", "--disk=1", "--volume=shop/dumps:dumps", "--command=echo rows > dumps/db.sql")
	c.must(t, "ops", "job", "run", "dump")
	backup := filepath.Join(t.TempDir(), "dumps.tar")
	eventually(t, "the job has written its file", func() error {
		got := c.troupe(t, "token:ci", "volume", "backup", "shop/dumps", backup)
		archive, _ := os.ReadFile(backup)
		return errorUnless(bytes.Contains(archive, []byte("rows")), got)
	})
	c.fails(t, "token:viewer", 5, "deployer", "volume", "backup", "shop/dumps", backup)
	c.fails(t, "token:viewer", 5, "the level deployer", "volume", "restore", "shop/dumps", backup)
	var other struct {
		Volume struct{ PersistenceID string }
	}
	if err := c.marathon.get("/v2/volumes/blog/posts", &other); err != nil {
		t.Fatal(err)
	}
	for _, method := range []string{"GET", "PUT"} {
		if status, text := c.ask(t, "token:ci", method, c.agent.address+"/volume-archive?id="+url.QueryEscape(other.Volume.PersistenceID), ""); status != http.StatusForbidden {
			t.Errorf("%s of another group's volume: %d %s", method, status, text)
		}
	}
	c.fails(t, "token:ci", 5, "a task of another group uses it and has access to its host", "volume", "restore", "shop/dumps", backup)
	c.must(t, "ops", "job", "delete", "dump")
	eventually(t, "the deployer can restore the volume without the job", func() error {
		got := c.troupe(t, "token:ci", "volume", "restore", "shop/dumps", backup)
		return errorUnless(got.status == 0, got)
	})
	c.must(t, "token:ci", "volume", "delete", "shop/dumps@1", "--yes")
}

// A local cluster keeps its volumes when it is restarted with other settings, which gives its agent a new ID.
func TestLocalClusterKeepsVolumes(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	flags := []string{"--port=0", "--marathon", "--marathon_port=0", "--stop_tasks", "--isolation=posix/cpu,posix/mem", "--work_dir=" + processtest.TempDir(t)}
	c := &volumeCluster{t: t, master: startLocal(t, flags...)}
	c.succeeds("", "app", "run", "db", "--cpus=0.1", "--mem=32", "--volume=files", "--command=printf x >> files/rows; exec sleep 1000")
	c.await("^x", "exec", "db", "--", "cat", "files/rows")
	c.master.kill(syscall.SIGINT)
	c.master = startLocal(t, append(flags, "--attributes=rack:b")...)
	c.await("^xx", "exec", "db", "--", "cat", "files/rows")
}

// An agent that enforces disk quotas limits a named volume to its size. One without a size has no limit.
func TestSizeOfNamedVolumeIsLimit(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	c := startVolumeCluster(t, "--isolation=posix/cpu,posix/mem,disk/du", "--enforce_container_disk_quota", "--container_disk_watch_interval=200ms")
	for id, size := range map[string]string{"limited": `, "size": 1`, "unlimited": ""} {
		c.marathon.request("POST", "/v2/apps", fmt.Sprintf(`{"id": %q, "cmd": "head -c 40M /dev/zero > files/rows; exec sleep 1000", "cpus": 0.1, "mem": 64,
			"backoffSeconds": 300, "container": {"volumes": [{"containerPath": "files", "persistent": {"name": %[1]q%s}}]}}`, id, size), http.StatusCreated, nil)
	}
	c.await(`exceeds quota \(1MB\)`, "app", "show", "limited")
	c.await("^41943040 ", "exec", "unlimited", "--", "wc", "-c", "files/rows")
	c.succeeds("1 of 1 instances running, running\nvolume /unlimited: ready on host., generation 1, no limit", "app", "show", "unlimited")
	var metrics struct {
		Gauges map[string]struct{ Value int }
	}
	if err := c.marathon.get("/metrics", &metrics); err != nil || metrics.Gauges["marathon.volumes.ready.gauge"].Value != 2 {
		t.Errorf("got %v, %v", metrics, err)
	}
}
