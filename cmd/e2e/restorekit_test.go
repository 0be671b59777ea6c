package e2e

import (
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/calls"
)

// kitShop has a database with two volumes and a password, two more apps with a volume, one without, and a job.
const kitShop = `
id: /shop
apps:
  - id: db
    cmd: printf "$PASSWORD," >> data/rows; printf x >> wal/rows; exec sleep 1000
    secrets: {password: {source: shop/db}}
    env: {PASSWORD: {secret: password}}
    container: {volumes: [{containerPath: data, persistent: {name: data}}, {containerPath: wal, persistent: {name: wal}}]}
    <<: &app {cpus: 0.1, mem: 32, portDefinitions: [], healthChecks: [{protocol: COMMAND, command: {value: "true"}, delaySeconds: 0, intervalSeconds: 1}]}
  - id: mail
    cmd: printf x >> data/rows; exec sleep 1000
    container: {volumes: [{containerPath: data, persistent: {name: mail}}]}
    <<: *app
  - id: cache
    cmd: printf x >> data/rows; exec sleep 1000
    container: {volumes: [{containerPath: data, persistent: {name: cache, backup: {"off": true}}}]}
    <<: *app
  - {id: web, cmd: exec sleep 1000, <<: *app}
jobs:
  - {name: report, schedule: "* * * * *", command: "true", cpus: 0.1, mem: 32}
`

func (c *secretCluster) startHost(name string) *daemon {
	return start(c.t, "agent", "--work_dir="+filepath.Join(c.dir, name), "--runtime_dir="+filepath.Join(c.dir, name+"-run"), "--hostname="+name,
		"--master="+c.masters, "--registration_backoff_factor=10ms", "--resources=cpus:4;mem:2048;disk:2048;ports:[31000-31100]")
}

func (c *secretCluster) awaitMatch(line, pattern string) {
	c.t.Helper()
	eventually(c.t, "troupe "+line+" prints "+pattern, func() error {
		got := c.try("", line)
		if !regexp.MustCompile(pattern).MatchString(got.stdout) {
			return fmt.Errorf("%v", got)
		}
		return nil
	})
}

func filesBelow(t *testing.T, folder string) (paths []string) {
	if err := filepath.WalkDir(folder, func(path string, _ fs.DirEntry, err error) error { paths = append(paths, path); return err }); err != nil {
		t.Fatal(err)
	}
	return paths
}

// Other hosts first rehearse the restore of a cluster, and then take its place. Both of its hosts survive: one is awaited, and the
// other one returns unexpectedly.
func TestRestoreFromKit(t *testing.T) {
	hosttest.Slow(t, "snapshots")
	t.Parallel()
	needProgram(t, "restic")
	c := newSecretCluster(t)
	c.startSingleMaster()
	former := []*daemon{c.master, c.startHost("old1"), c.startHost("old2"), c.startService("marathon"), c.startService("chronos")}
	c.master.awaitAgents(2)
	for volume, host := range map[string]string{"data": "old1", "wal": "old1", "cache": "old1", "mail": "old2", "unused": "old1"} {
		c.run(0, "", "volume create shop/"+volume+" --host="+host)
	}
	c.run(0, "first", "secret set shop/db")
	c.write("shop.yaml", kitShop)
	c.run(0, "", "apply --yes shop.yaml")
	c.awaitMatch("volume list -o json", `(?s)("lastUsedAt": "2.*){4}`)
	commitJobRevisions(c, former[3], former[4])
	pushed := pushImagesToSave(c)
	repository := filepath.Join(c.dir, "repository")
	c.run(0, "", "snapshot setup --kit=recovery.kit --to="+repository, "of /shop/wal", "skipped /shop/cache: its backup is off", "skipped /shop/unused: no task")
	c.run(5, "", "restore --kit=recovery.kit", "built-in quorum")
	saved := time.Now().Unix()
	eventually(t, "the secret gets a later time than the snapshots", func() error { return errorUnless(time.Now().Unix() > saved) })
	c.run(0, "second", "secret set shop/db")
	c.awaitMatch("exec shop/db -- cat data/rows", "^first,second,$")
	c.run(0, "", "snapshot create shop/mail")
	c.run(5, "", "volume restore shop/data --snapshot=latest --alone --discard_current", "since the snapshots of /shop/data: secret shop/db")

	c.write("masters.key", strings.Repeat("random", 8))
	e := startQuorumWith(t, c.dir, "--service_principals=ops", "--secrets_key="+filepath.Join(c.files, "masters.key"))
	c.masters = e.zk
	c.startHost("new1")
	c.startHost("new2")
	for _, name := range []string{"marathon", "chronos"} {
		start(t, name, "--master="+c.masters, "--mesos_authentication_principal=ops")
	}
	e.awaitAgents(2)
	c.run(1, "", "restore --drill cluster.backup", "requires --kit")
	c.run(3, "", "restore --kit=recovery.kit --at=2020-01-01T00:00:00Z", "the first snapshot of the state is from")
	plan := c.run(0, "", "restore --kit=recovery.kit --dry_run", "apps: 4, jobs: 2, secrets: 1, volumes: 5", "hosts: new1, new2", "images: 3 in",
		"changed since the snapshots of /shop/data, /shop/wal: secret shop/db")
	at := regexp.MustCompile(`--at=\S+`).FindString(plan)

	// The drill has the password that fits the data, starts nothing by itself, and leaves the repository as it is.
	before := filesBelow(t, repository)
	c.run(0, "", "restore --kit=recovery.kit --drill --wait_for=old2 "+at, "the drill is ready", "/shop/cache has no snapshot", "/shop/unused: ready")
	checkRestoredImages(c, e.masters[0], pushed)
	c.awaitMatch("why shop/web", "this cluster is a drill")
	c.awaitMatch("job list", "report .*disabled")
	c.run(0, "", "job add report --schedule=@daily --command=true")
	c.awaitMatch("job list", "report .*disabled")
	c.run(0, "", "app restart shop/db")
	c.awaitMatch("exec shop/db -- cat data/rows", "^first,first,$")
	if tasks := strings.Fields(c.try("", "tasks -o name").stdout); len(tasks) != 1 {
		t.Errorf("the drill runs the tasks %v, want only that of the database", tasks)
	}
	c.run(5, "", "snapshot create", "only reads")
	c.run(5, "", "snapshot setup --kit=recovery.kit --to="+repository, "this cluster is a drill")
	if after := filesBelow(t, repository); !slices.Equal(before, after) {
		t.Errorf("the drill has changed the repository from %v to %v", before, after)
	}

	// A repeated command continues with the volumes that are still missing, also if the repository was moved.
	for _, d := range former {
		d.kill(syscall.SIGKILL)
	}
	kit, err := os.ReadFile(filepath.Join(c.files, "recovery.kit"))
	if err := errors.Join(err, os.Rename(repository, repository+"-moved")); err != nil {
		t.Fatal(err)
	}
	c.write("recovery.kit", strings.Replace(string(kit), repository, repository+"-moved", 1))
	c.run(5, "", "restore --kit=recovery.kit", "was restored with other flags")
	c.run(0, "", "restore --kit=recovery.kit --force --wait_for=old1,old2", "the present files of /shop/data", "/shop/data waits for old1", "the cluster is restored")
	c.awaitMatch("exec shop/web -- echo running", "running")
	c.awaitMatch("why shop/db", `hasn't\s+been\s+restored\s+yet`)
	c.run(0, "", "restore --kit=recovery.kit --wait_for=old2", "the state is already restored", "/shop/wal: ready on new", "/shop/mail waits for old2")
	c.awaitMatch("exec shop/db -- cat data/rows wal/rows", "^first,second,xx$")
	c.awaitMatch("volume list", `(?s)/shop/\w+ +ready +new1 .*/shop/\w+ +ready +new2 |/shop/\w+ +ready +new2 .*/shop/\w+ +ready +new1 `)
	c.run(0, "", "snapshot create shop/data", "of /shop/wal")
	checkJobRevisions(c)

	rejoin := func(agent *daemon) {
		agent.args[slices.Index(agent.args, "--master="+c.master.address)] = "--master=" + c.masters
		agent.restart()
	}
	rejoin(former[2])
	c.awaitMatch("volume list", `/shop/mail +ready +old2 `)
	c.awaitMatch("exec shop/mail -- cat data/rows", "^xx$")
	rejoin(former[1])
	c.awaitMatch("trouble", `(?si)critical.*volume /shop/data has copies that were written separately`)
	c.run(0, "", "volume use shop/data@3", "ready on new")
	c.run(0, "", "volume restore shop/data --snapshot=latest --alone --host=old2", "/shop/db can't start until its volume /shop/wal is also moved",
		"/shop/db hasn't started")
}

// The state was saved while a volume had only a restore in progress, for which no host had room.
func TestKitRestoresVolumeWithoutCurrentGeneration(t *testing.T) {
	hosttest.Slow(t, "snapshots")
	t.Parallel()
	needProgram(t, "restic")
	c := newSecretCluster(t)
	c.startSingleMaster()
	c.startHost("old")
	marathon := c.startService("marathon")
	c.master.awaitAgents(1)
	c.write("db.yaml", `{id: /db, cmd: "printf x >> data/rows; exec sleep 1000", cpus: 0.1, mem: 32, portDefinitions: [], `+startedOnce+
		`, container: {volumes: [{containerPath: data, persistent: {name: data, size: 8}}]}}`)
	c.run(0, "", "apply --yes db.yaml")
	c.awaitMatch("exec db -- cat data/rows", "^x$")
	c.awaitMatch("volume list -o json", `"lastUsedAt": "2`)
	c.run(0, "", "snapshot setup --kit=recovery.kit --to="+filepath.Join(c.dir, "repository"), "of /data")
	c.run(0, "", "app scale db 0")
	changeVolume(t, marathon, "POST", "::restore", "{}")
	eventually(t, "the current generation is deleted", func() error {
		changeVolume(t, marathon, "DELETE", "@1", "")
		list := c.run(0, "", "volume list")
		return errorUnless(!strings.Contains(list, " ready "), list)
	})
	changeVolume(t, marathon, "POST", "::restore", `{"size": 9000}`)
	c.run(0, "", "snapshot create", "of state")

	c.write("masters.key", strings.Repeat("random", 8))
	e := startQuorumWith(t, c.dir, "--service_principals=ops", "--secrets_key="+filepath.Join(c.files, "masters.key"))
	c.masters = e.zk
	c.startHost("new")
	start(t, "marathon", "--master="+c.masters, "--mesos_authentication_principal=ops")
	e.awaitAgents(1)
	c.run(0, "", "restore --kit=recovery.kit", "/data: ready on new", "8MB")
	c.run(0, "", "app scale db 1")
	c.awaitMatch("exec db -- cat data/rows", "^xx$")

	// On a running cluster, --at also rolls back the volumes, even if they have a later generation than the state.
	c.run(0, "", "snapshot create", "of /data")
	at := time.Now().Format(time.RFC3339)
	eventually(t, "new snapshots get a later time", func() error { return errorUnless(time.Now().Format(time.RFC3339) != at, at) })
	c.run(0, "", "volume restore data --snapshot=latest")
	c.awaitMatch("exec db -- cat data/rows", "^xxx$")
	c.run(0, "", "exec db -- touch data/later")
	c.run(0, "", "restore --kit=recovery.kit --force --at="+at, "the present files of /data", "/data: ready on new")
	c.awaitMatch("exec db -- ls data", "^rows\n$")

	// A finished restore isn't resumed. Its advice names the newest snapshot.
	before := c.run(0, "", "snapshot list data -o name")
	c.run(0, "", "snapshot create data")
	repeated := c.run(0, "", "restore --kit=recovery.kit", "/data keeps its present files", "nothing is left to do")
	if advised := regexp.MustCompile(`--snapshot=(\w+)`).FindStringSubmatch(repeated); advised == nil || strings.Contains(before, advised[1]) {
		t.Errorf("the advice doesn't name a snapshot after %s: %s", before, repeated)
	}

	// The host is still there, but the files are not.
	c.run(0, "", "app scale db 0")
	volumes := filepath.Join(c.dir, "new", "volumes")
	if err := os.Rename(volumes, volumes+".lost"); err != nil {
		t.Fatal(err)
	}
	c.awaitMatch("volume list", `/data +unavailable`)
	failure := c.run(1, "", "restore --kit=recovery.kit --force", "the present files of /data are not available")
	c.run(0, "", regexp.MustCompile(`volume restore /data --snapshot=\w+`).FindString(failure), "/data: ready on new")
}

// A restored cluster is rolled back to a state of the former one. /cache has no snapshot. The host has no room for another generation of
// /data, so the command is still waiting when it is killed.
func TestKilledRollback(t *testing.T) {
	hosttest.Slow(t, "snapshots")
	t.Parallel()
	needProgram(t, "restic")
	c := newSecretCluster(t)
	c.startSingleMaster()
	c.startHost("old")
	c.startService("marathon")
	c.master.awaitAgents(1)
	c.write("db.yaml", `{id: /db, cmd: "printf x >> data/rows; printf y >> cache/rows; exec sleep 1000", cpus: 0.1, mem: 32, portDefinitions: [], `+startedOnce+
		`, container: {volumes: [{containerPath: data, persistent: {name: data, size: 1500}}, {containerPath: cache, persistent: {name: cache, backup: {"off": true}}}]}}`)
	c.run(0, "", "apply --yes db.yaml")
	c.awaitMatch("volume list -o json", `(?s)("lastUsedAt": "2.*){2}`)
	c.run(0, "", "snapshot setup --kit=recovery.kit --to="+filepath.Join(c.dir, "repository"), "of /data")
	at := time.Now().Format(time.RFC3339)

	c.write("masters.key", strings.Repeat("random", 8))
	e := startQuorumWith(t, c.dir, "--service_principals=ops", "--secrets_key="+filepath.Join(c.files, "masters.key"))
	c.masters = e.zk
	c.startHost("new")
	start(t, "marathon", "--master="+c.masters, "--mesos_authentication_principal=ops")
	e.awaitAgents(1)
	c.run(0, "", "restore --kit=recovery.kit", "/cache has no snapshot")
	c.run(0, "", "volume restore cache --empty")
	c.awaitMatch("exec db -- cat cache/rows", "^y$")
	c.awaitMatch("volume list -o json", `(?s)("lastUsedAt": "2.*){2}`)

	line := "restore --kit=recovery.kit --force --at=" + at
	if plan := c.run(0, "", line+" --dry_run", "keep its present files"); strings.Contains(plan, "present files of /cache") {
		t.Errorf("the plan contradicts itself: %s", plan)
	}
	rollback := exec.CommandContext(t.Context(), binary, strings.Fields(line)...)
	rollback.Env, rollback.Dir = slices.Concat(os.Environ(), []string{"MESOS_MASTER=" + c.masters}, c.env), c.files
	if err := rollback.Start(); err != nil {
		t.Fatal(err)
	}
	c.awaitMatch("volume list", `/data@\d +restoring`)
	_ = rollback.Process.Kill()
	_ = rollback.Wait()
	c.awaitMatch("trouble", `hasn't\s+been\s+restored\s+yet`)
	c.awaitMatch("volume list", `/cache +ready +new`)
}

// The new cluster already runs the app, on an empty volume. Its instance must not continue next to the restored one.
func TestKitStopsTasksOfReplacedCluster(t *testing.T) {
	hosttest.Slow(t, "snapshots")
	t.Parallel()
	needProgram(t, "restic")
	c := newSecretCluster(t)
	c.startSingleMaster()
	c.startHost("old")
	c.startService("marathon")
	c.master.awaitAgents(1)
	c.write("db.yaml", `{id: /db, cmd: "printf x >> data/rows; exec sleep 1000", cpus: 0.1, mem: 32, portDefinitions: [], `+startedOnce+
		`, container: {volumes: [{containerPath: data, persistent: {name: data, size: 8}}]}}`)
	c.run(0, "", "apply --yes db.yaml")
	c.awaitMatch("exec db -- cat data/rows", "^x$")
	c.awaitMatch("volume list -o json", `"lastUsedAt": "2`)
	c.run(0, "", "snapshot setup --kit=recovery.kit --to="+filepath.Join(c.dir, "repository"), "of /data")

	c.write("masters.key", strings.Repeat("random", 8))
	e := startQuorumWith(t, c.dir, "--service_principals=ops", "--secrets_key="+filepath.Join(c.files, "masters.key"))
	c.masters = e.zk
	c.startHost("new")
	start(t, "marathon", "--master="+c.masters, "--mesos_authentication_principal=ops")
	e.awaitAgents(1)
	c.awaitMatch("app list -o json", `\[`)
	c.run(0, "", "apply --yes db.yaml")
	replaced := strings.TrimSpace(c.run(0, "", "tasks -o name"))
	c.run(0, "", "restore --kit=recovery.kit --force", "the present tasks of marathon will be stopped", "/data: ready on new")
	eventually(t, "only the restored instance runs", func() error {
		tasks := strings.Fields(c.run(0, "", "tasks -o name"))
		return errorUnless(len(tasks) == 1 && tasks[0] != replaced, strings.Join(tasks, ", "))
	})
	c.awaitMatch("exec db -- cat data/rows", "^xx$")
	c.awaitMatch("volume list", `/data@1 +foreign`)

	// A repetition of the finished restore doesn't claim to bring a deleted app back.
	c.run(0, "", "app delete db --yes")
	c.run(5, "", "restore --kit=recovery.kit", "has already finished", "lacks: app /db", "--force")

	// The latest snapshot of a recreated volume lacks the former data.
	eventually(t, "the volume is deleted", func() error {
		c.try("", "volume delete data --yes")
		list := c.run(0, "", "volume list")
		return errorUnless(!strings.Contains(list, "\n/data "), list)
	})
	c.run(0, "", "volume restore data --empty")
	c.run(0, "", "apply --accept=leave-data:/data db.yaml")
	c.awaitMatch("snapshot create data", "of /data")
	c.run(0, "", "volume restore data --snapshot=latest", "may have begun empty")
}

// A restore was interrupted after it had discarded the current generation. Repeating it doesn't move the volume to an emptier host.
func TestRepeatedRestoreKeepsHost(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	needProgram(t, "restic")
	c := newSecretCluster(t)
	c.startSingleMaster()
	c.startHost("emptier")
	c.startHost("fuller")
	marathon := c.startService("marathon")
	c.master.awaitAgents(2)
	c.run(0, "", "volume create other --host=fuller --size=1GB")
	c.run(0, "", "volume create data --host=fuller --size=8MB")
	c.write("db.yaml", `{id: /db, cmd: "printf x >> data/rows; exec sleep 1000", cpus: 0.1, mem: 32, portDefinitions: [], `+startedOnce+
		`, container: {volumes: [{containerPath: data, persistent: {name: data, size: 8}}]}}`)
	c.run(0, "", "apply --yes db.yaml")
	c.awaitMatch("volume list -o json", `"lastUsedAt": "2`)
	c.run(0, "", "snapshot setup --kit=recovery.kit --to="+filepath.Join(c.dir, "repository"), "of /data")
	c.run(0, "", "app scale db 0")
	changeVolume(t, marathon, "POST", "::restore", "{}")
	eventually(t, "only the new generation exists", func() error {
		changeVolume(t, marathon, "DELETE", "@1", "")
		list := c.run(0, "", "volume list")
		return errorUnless(!strings.Contains(list, "/data "), list)
	})
	c.run(0, "", "volume restore data --snapshot=latest --discard_current --yes", "/data: ready on fuller")
}

// changeVolume sends one of the requests of a restore for the volume /data.
func changeVolume(t *testing.T, marathon *daemon, method, suffix, body string) {
	request, _ := http.NewRequest(method, "http://"+marathon.address+"/v2/volumes/data"+suffix+"?online=true", strings.NewReader(body))
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set(calls.AcceptHeader, "delete-data:/data,delete-data:/data@1")
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	if response.Body.Close(); response.StatusCode >= http.StatusBadRequest {
		t.Fatal(method, suffix, response.Status)
	}
}

// Snapshots continue for the same kit after the restore of a backup that has neither their setup nor a data key.
func TestRestoreKeepsSnapshotSetup(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	needProgram(t, "restic")
	c := newSecretCluster(t)
	c.startSingleMaster()
	c.startHost("host")
	c.master.awaitAgents(1)
	c.run(0, "", "backup early.backup")
	setup := "snapshot setup --kit=recovery.kit --to=" + filepath.Join(c.dir, "repository")
	c.run(0, "", setup)
	c.master.kill(syscall.SIGKILL)
	c.run(0, "", "restore early.backup --force --work_dir="+filepath.Join(c.dir, "master"))
	c.master.restart()
	c.awaitMatch("snapshot create", "of state")
	c.run(0, "", setup)
}

// A snapshot returns a whole set to the data of one member, in the running cluster and on other hosts.
func TestMembersAreRestoredFromSnapshots(t *testing.T) {
	hosttest.Slow(t, "snapshots")
	t.Parallel()
	needProgram(t, "restic")
	c := newSecretCluster(t)
	c.startSingleMaster()
	c.startHost("old1")
	c.startHost("old2")
	c.startService("marathon")
	c.master.awaitAgents(2)
	c.write("db.yaml", `{id: /shop/db, members: 2, cpus: 0.1, mem: 32, portDefinitions: [], networks: [{mode: host}],
  cmd: 'printf "$TROUPE_MEMBER $TROUPE_MEMBER_STATE," >> data/rows; exec sleep 1000',
  container: {volumes: [{containerPath: data, persistent: {name: db}}]},
  healthChecks: [{protocol: COMMAND, command: {value: "test -s data/rows"}, intervalSeconds: 1}]}`)
	c.run(0, "", "apply --yes db.yaml")
	c.run(0, "", "snapshot setup --kit=recovery.kit --to="+filepath.Join(c.dir, "repository"), "of /shop/db-0", "of /shop/db-1")
	c.run(1, "", "volume restore shop/db-0 --snapshot=latest", "troupe volume restore --whole_set")
	saveLast := func(member string) {
		saved := time.Now().Unix()
		eventually(t, "the next snapshot gets a later time", func() error { return errorUnless(time.Now().Unix() > saved) })
		c.run(0, "", "snapshot create "+member)
	}
	saveLast("shop/db-0")
	c.run(0, "", "volume restore shop/db-1 --snapshot=latest --whole_set", "/shop/db-1@1 on", "2 of 2 instances")
	c.awaitMatch("exec shop/db-0 -- cat data/rows", "^0 new,0 restored,$")
	c.awaitMatch("exec shop/db-1 -- cat data/rows", "^1 join,$")
	saveLast("shop/db-1")

	c.write("masters.key", strings.Repeat("random", 8))
	e := startQuorumWith(t, c.dir, "--service_principals=ops", "--secrets_key="+filepath.Join(c.files, "masters.key"))
	c.masters = e.zk
	c.startHost("new1")
	c.startHost("new2")
	start(t, "marathon", "--master="+c.masters, "--mesos_authentication_principal=ops")
	e.awaitAgents(2)
	c.run(0, "", "restore --kit=recovery.kit", "it joins the restored member", "the cluster is restored")
	c.awaitMatch("exec shop/db-0 -- cat data/rows", "^0 join,$")
	c.awaitMatch("exec shop/db-1 -- cat data/rows", "^1 join,1 restored,$")
}

// After an accidental purge, the kit returns the app with the snapshot of its deleted volume.
func TestKitUndoesPurge(t *testing.T) {
	hosttest.Slow(t, "snapshots")
	t.Parallel()
	needProgram(t, "restic")
	c := newSecretCluster(t)
	c.write("masters.key", strings.Repeat("random", 8))
	e := startQuorumWith(t, c.dir, "--service_principals=ops", "--secrets_key="+filepath.Join(c.files, "masters.key"))
	c.masters = e.zk
	c.startHost("host")
	start(t, "marathon", "--master="+c.masters, "--mesos_authentication_principal=ops")
	e.awaitAgents(1)
	c.write("db.yaml", `{id: /shop/db, cmd: "printf x >> data/rows; exec sleep 1000", cpus: 0.1, mem: 32, portDefinitions: [], `+startedOnce+
		`, container: {volumes: [{containerPath: data, persistent: {name: data, size: 8}}]}}`)
	c.awaitMatch("app list -o name", "^$")
	c.run(0, "", "apply --yes db.yaml")
	c.awaitMatch("volume list -o json", `"lastUsedAt": "2`)
	c.run(0, "", "snapshot setup --kit=recovery.kit --to="+filepath.Join(c.dir, "repository"), "of /shop/data")
	c.run(0, "", "app delete --group shop --purge --yes", "volume /shop/data: deleted")
	c.run(0, "", "restore --kit=recovery.kit --force", "/shop/data: ready on host")
	c.awaitMatch("exec shop/db -- cat data/rows", "^xx$")
}
