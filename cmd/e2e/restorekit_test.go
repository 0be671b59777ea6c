package e2e

import (
	"fmt"
	"io/fs"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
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
	t.Parallel()
	hosttest.Long(t)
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
	pushed := pushImagesToSave(c)
	repository := filepath.Join(c.dir, "repository")
	c.run(0, "", "snapshot setup --kit=recovery.kit --to="+repository, "of /shop/wal", "skipped /shop/cache: its backup is off", "skipped /shop/unused: no task")
	c.run(5, "", "restore --kit=recovery.kit", "built-in quorum")
	c.run(0, "second", "secret set shop/db")
	c.awaitMatch("exec shop/db -- cat data/rows", "^first,second,$")
	c.run(0, "", "snapshot create shop/mail")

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
	plan := c.run(0, "", "restore --kit=recovery.kit --dry_run", "apps: 4, jobs: 1, secrets: 1, volumes: 5", "hosts: new1, new2", "images: 3 in",
		"changed since the snapshots of /shop/data, /shop/wal: secret shop/db")
	at := regexp.MustCompile(`--at=\S+`).FindString(plan)

	// The drill has the password that fits the data, starts nothing by itself, and leaves the repository as it is.
	before := filesBelow(t, repository)
	c.run(0, "", "restore --kit=recovery.kit --drill "+at, "the drill is ready", "/shop/cache has no snapshot", "/shop/unused: ready")
	checkRestoredImages(c, e.masters[0], pushed)
	c.awaitMatch("why shop/web", "this cluster is a drill")
	c.awaitMatch("job list", "report .*disabled")
	c.run(0, "", "job add report --schedule=@daily --command=true")
	c.awaitMatch("job list", "report .*disabled")
	c.run(0, "", "app restart shop/db")
	c.awaitMatch("exec shop/db -- cat data/rows", "^first,first,$")
	if tasks := strings.Fields(c.run(0, "", "tasks -o name")); len(tasks) != 1 {
		t.Errorf("the drill runs the tasks %v, want only that of the database", tasks)
	}
	c.run(5, "", "snapshot create", "only reads")
	c.run(5, "", "snapshot setup --kit=recovery.kit --to="+repository, "this cluster is a drill")
	if after := filesBelow(t, repository); !slices.Equal(before, after) {
		t.Errorf("the drill has changed the repository from %v to %v", before, after)
	}

	// A repeated command continues with the volumes that are still missing.
	for _, d := range former {
		d.kill(syscall.SIGKILL)
	}
	c.run(5, "", "restore --kit=recovery.kit", "was restored with other flags")
	c.run(0, "", "restore --kit=recovery.kit --force --wait_for=old1,old2", "the present files of /shop/data", "/shop/data waits for old1", "the cluster is restored")
	c.awaitMatch("exec shop/web -- echo running", "running")
	c.awaitMatch("why shop/db", `hasn't\s+been\s+restored\s+yet`)
	c.run(0, "", "restore --kit=recovery.kit --wait_for=old2", "the state is already restored", "/shop/wal: ready on new", "/shop/mail waits for old2")
	c.awaitMatch("exec shop/db -- cat data/rows wal/rows", "^first,second,xx$")
	c.awaitMatch("volume list", `(?s)/shop/\w+ +ready +new1 .*/shop/\w+ +ready +new2 |/shop/\w+ +ready +new2 .*/shop/\w+ +ready +new1 `)
	c.run(0, "", "snapshot create shop/data", "of /shop/wal")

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
}

// The state was saved while a volume had only a restore in progress, for which no host had room.
func TestKitRestoresVolumeWithoutCurrentGeneration(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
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
	send := func(method, suffix, body string) {
		request, _ := http.NewRequest(method, "http://"+marathon.address+"/v2/volumes/data"+suffix+"?online=true", strings.NewReader(body))
		request.Header.Set("Content-Type", "application/json")
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		if response.Body.Close(); response.StatusCode >= http.StatusBadRequest {
			t.Fatal(method, suffix, response.Status)
		}
	}
	c.run(0, "", "app scale db 0")
	send("POST", "::restore", "{}")
	eventually(t, "the current generation is deleted", func() error {
		send("DELETE", "@1", "")
		list := c.run(0, "", "volume list")
		return errorUnless(!strings.Contains(list, " ready "), list)
	})
	send("POST", "::restore", `{"size": 9000}`)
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
}
