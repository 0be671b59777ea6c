package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
)

const databaseGuide, databaseProcedures = "databases", "database-recovery"

// writerFiles is an absolute path, because tests that build packages change the directory.
var writerFiles, _ = filepath.Abs("testdata/postgresql")

// The files in docs/examples/postgresql run on three hosts, while a pool of node-postgres on each host writes numbered rows to db. None that
// was acknowledged may be missing after any step. With INSPECT=1, the machines of a failed test keep running.
func TestPostgreSQLWithPatroni(t *testing.T) {
	hosttest.Slow(t, "databases")
	d := &database{site: newSite(t)}
	d.recorded, d.ledger = true, newLedger(t)
	d.serveImages(map[string]v1.Image{
		"patroni": patroniImage(t), "node": imagetest.Image(t, v1.Config{Env: []string{"PATH=/usr/bin:/bin"}}, storedLayer(t, "node")),
	})
	d.serveRepository()
	d.installCluster()
	d.step("apply the file", d.deploy)
	d.step("update both services", d.update)
	d.step("reboot each host in turn", d.reboot)
	d.reconnect(d.failOver("partition the primary's host", false, d.partition))
	d.reconnect(d.failOver("partition it with the leaders", true, d.partition))
	d.reconnect(d.failOver("lose the primary's host", false, (*host).PowerOff))
	lost := d.failOver("lose it with the leaders", true, (*host).PowerOff)
	d.step("replace its members", func() { d.replace(lost) })
	d.step("cut the power of all hosts", d.failPower)
	d.step("restore from the kit on new hosts", d.restoreFromKit)
	d.step("return the set to a snapshot, and undo that", d.restoreSet)
}

// patroniImage stands for the result of the Dockerfile, without the files that would slow down each host. .ci/setup reads its packages.
func patroniImage(t *testing.T) v1.Image {
	dockerfile, err := os.ReadFile(filepath.Join(documentation, "examples/postgresql/Dockerfile"))
	if err != nil {
		t.Fatal(err)
	}
	path := regexp.MustCompile(`PATH=.*`).Find(dockerfile)
	return imagetest.Image(t, v1.Config{Env: []string{string(path)}}, storedLayer(t, "patroni"), postgresUser(t))
}

// database is a site with the recipe. Its list of hosts has those that are running.
type database struct {
	*site
	ledger *ledger
	// saved is the time before the snapshots.
	saved time.Time
}

// step runs a part of the test. Afterwards, the primary must have a synchronous standby and all acknowledged rows.
func (d *database) step(name string, run func()) {
	d.t.Helper()
	began := time.Now()
	d.t.Log(name)
	defer d.describeFailure()
	run()
	commits := d.ledger.awaitCommit()
	stored := map[string]bool{}
	for row := range strings.FieldsSeq(d.query("SELECT n FROM rows")) {
		stored[row] = true
	}
	gap := longestGap(commits, began)
	load, _ := os.ReadFile("/proc/loadavg")
	d.t.Logf("%s: %.0f s, longest gap %.1f s, load %s, %d rows in total", name, time.Since(began).Seconds(), gap.Seconds(), strings.Fields(string(load))[0], len(commits))
	if lost := slices.DeleteFunc(commits, func(c commit) bool { return stored[strconv.FormatInt(c.row, 10)] }); len(lost) > 0 {
		d.t.Fatalf("%s: %d acknowledged rows are lost, first %d of %v", name, len(lost), lost[0].row, lost[0].acknowledged)
	}
}

func (d *database) describeFailure() {
	if d.t.Failed() && d.hosts[0].IsOn() {
		state, _, _ := d.hosts[0].Run(`for command in trouble tasks 'volume list' 'app logs --tail=20 --group shop'; do
			echo "$ troupe $command"; timeout 10 troupe $command; done`)
		d.t.Log(state)
	}
}

// memberTask is a task in the output of `troupe app show`.
type memberTask struct {
	ID, Host, MemberName string
	Primary              bool
	HealthCheckResults   []struct{ Alive bool }
}

// awaitMembers waits until an app has a healthy member on each running host.
func (d *database) awaitMembers(app string) (healthy []memberTask) {
	d.t.Helper()
	hosttest.Eventually(d.t, "each host should have a healthy member of "+app, func() error {
		output, _, err := d.hosts[0].Run("troupe app show -o json " + app)
		var shown struct{ Tasks []memberTask }
		if err := errors.Join(err, json.Unmarshal([]byte(output), &shown)); err != nil {
			return fmt.Errorf("%w: %s", err, output)
		}
		healthy = nil
		for _, h := range d.hosts {
			n := slices.IndexFunc(shown.Tasks, func(m memberTask) bool {
				return m.Host == h.address && len(m.HealthCheckResults) == 1 && m.HealthCheckResults[0].Alive
			})
			if n < 0 {
				return fmt.Errorf("the members are %+v", shown.Tasks)
			}
			healthy = append(healthy, shown.Tasks[n])
		}
		return nil
	})
	return healthy
}

func psql(m memberTask, statement string) string {
	return fmt.Sprintf(`troupe exec shop/%s -- psql --no-align --tuples-only --command="%s"`, m.MemberName, statement)
}

// awaitPrimary waits until one member replicates to those on all other running hosts, and to one of them synchronously.
func (d *database) awaitPrimary() (primary memberTask) {
	d.t.Helper()
	d.awaitMembers("shop/etcd")
	const standbys = "SELECT count(*), count(*) FILTER (WHERE sync_state = 'sync') FROM pg_stat_replication WHERE state = 'streaming'"
	hosttest.Eventually(d.t, "a primary with its standbys", func() error {
		var outputs []string
		members := d.awaitMembers("shop/db")
		for _, primary = range members {
			output, _, _ := d.hosts[0].Run(psql(primary, standbys))
			if primary.Primary && output == fmt.Sprintf("%d|1\n", len(members)-1) {
				return nil
			}
			outputs = append(outputs, output)
		}
		return fmt.Errorf("the members have the standbys %q", outputs)
	})
	// Patroni must know that standby, or it couldn't promote it.
	d.hosts[0].Await("troupe exec shop/" + primary.MemberName + " -- patronictl list | grep 'Sync Standby'")
	return primary
}

func (d *database) query(statement string) string {
	d.t.Helper()
	return d.hosts[0].Await(psql(d.awaitPrimary(), statement))
}

// installCluster adds three hosts, each with a master.
func (d *database) installCluster() {
	first := d.addHost()
	first.installRestic()
	first.MustRun("systemctl enable --now troupe-master troupe-agent troupe-marathon")
	first.await(installation, "troupe app list", "^")
	d.join(2)
}

func (d *database) join(hosts int) {
	command := d.hosts[0].MustRun("troupe invite --master 2> /dev/null")
	for range hosts {
		h := d.addHost()
		h.installRestic()
		h.MustRun(asUser(command))
		h.await(installation, "troupe agents", "^"+h.address+" +active ")
	}
}

// inProject runs a command of the page in the copy of the example, on the first host.
func (d *database) inProject(command string) string {
	d.t.Helper()
	return d.hosts[0].MustRun(asUser("cd shop && export PATRONI_IMAGE=patroni && " + shown(d.t, databaseGuide, command)))
}

// withHost runs a command of the manual that names a host, with the address of another one.
func (d *database) withHost(h *host, command string) string {
	d.t.Helper()
	return d.hosts[0].MustRun(asUser(strings.Replace(shown(d.t, "operating", command), "host1", h.address, 1)))
}

func (d *database) deploy() {
	h := d.hosts[0]
	h.putFolder(filepath.Join(documentation, "examples/postgresql"), "/home/eve/shop")
	d.inProject("head -c 24 /dev/urandom | base64 > password.txt")
	d.t.Log(d.inProject("troupe apply compose.yaml"))
	d.query("CREATE TABLE rows (n bigint PRIMARY KEY)")
	d.t.Log(d.inProject("troupe exec shop/db-0 -- patronictl list"))
	d.t.Log(d.inProject("troupe app show shop/db"))
	h.MustRun(`troupe exec shop/db -- sh -c 'PGPASSWORD=$(cat /run/secrets/password) psql --command="DELETE FROM rows" ` +
		`"postgresql://postgres@` + shown(d.t, databaseGuide, "db-0,db-1,db-2") + `/postgres?target_session_attrs=read-write"'`)

	for _, name := range []string{"compose.override.yaml", "writer.js"} {
		h.Put(filepath.Join(writerFiles, name), "/home/eve/shop/"+name)
	}
	h.MustRun("sed 's/^/    /' >> /home/eve/shop/compose.override.yaml <<'END'\n" + firstYAML(d.t, databaseGuide) + "END")
	d.inProject("troupe apply compose.yaml compose.override.yaml")
}

// firstYAML returns the first block with YAML on a page.
func firstYAML(t *testing.T, page string) string {
	_, block, _ := strings.Cut(readPage(t, page), "```yaml\n")
	block, _, _ = strings.Cut(block, "```")
	return block
}

func (d *database) update() {
	tasks := func() []memberTask { return append(d.awaitMembers("shop/etcd"), d.awaitMembers("shop/db")...) }
	before, timeline := tasks(), d.queryNumber(currentTimeline)
	d.hosts[0].MustRun("cd /home/eve/shop && sed -i 's/shared_buffers: 128MB/shared_buffers: 64MB/' db.sh && sed -i s/retention=1h/retention=2h/ etcd.sh")
	d.t.Log(d.inProject("troupe apply compose.yaml compose.override.yaml"))
	for n, m := range tasks() {
		if m.ID == before[n].ID || m.MemberName != before[n].MemberName {
			d.t.Errorf("the update has replaced %+v by %+v", before[n], m)
		}
	}
	if failovers := d.queryNumber(currentTimeline) - timeline; failovers != 1 {
		d.t.Errorf("the update has caused %d failovers, want 1", failovers)
	}
	if value := d.query("SHOW shared_buffers"); value != "64MB\n" {
		d.t.Errorf("shared_buffers is %s after the update", value)
	}
}

// reboot doesn't wait for the members of the former host, because the master must do that.
func (d *database) reboot() {
	for _, h := range d.hosts {
		d.t.Log(d.withHost(h, "troupe drain host1"))
		h.ShutDown()
		d.ledger.awaitCommit()
		h.PowerOn()
		d.awaitServers()
		d.t.Log(d.withHost(h, "troupe reactivate host1"))
	}
}

func (d *database) replace(lost *host) {
	h := d.hosts[0]
	d.join(1)
	h.MustRun("troupe masters remove " + lost.address + ":5050")
	h.await(installation, "troupe agents", "^"+lost.address+" +unreachable ")
	volumes := h.enter(databaseProcedures, "troupe volume list")
	for app, command := range map[string]string{
		"etcd": "troupe volume restore shop/etcd-1 --empty --host=10.0.0.4",
		"db":   "troupe volume restore shop/db-1 --empty --host=10.0.0.4",
	} {
		found := regexp.MustCompile(`(?m)^/shop/(` + app + `-\d) .*` + lost.address + ` `).FindStringSubmatch(volumes)
		if found == nil {
			d.t.Fatalf("%s has no volume of %s:\n%s", lost.address, app, volumes)
		}
		d.t.Log(h.MustRun(asUser(strings.Replace(shown(d.t, databaseProcedures, command), app+"-1", found[1], 1))))
	}
	d.t.Log(h.MustRun(asUser("troupe drain " + lost.address + " --mark_gone")))
}

// failPower drops the unsynced writes of all hosts, so no replica can supply a row that wasn't on a disk.
func (d *database) failPower() {
	for _, h := range d.hosts {
		h.PowerOff()
	}
	for _, h := range d.hosts {
		h.PowerOn()
	}
}

func (d *database) restoreFromKit() {
	d.saved = time.Now()
	d.t.Log(d.hosts[0].MustRun(asUser("sudo troupe snapshot setup --to=" + repository + " --kit=recovery.kit")))
	kit := d.hosts[0].MustRun("cat /home/eve/recovery.kit")
	for _, h := range d.hosts {
		h.PowerOff()
	}
	d.hosts = nil
	d.installCluster()
	d.ledger.forget(d.saved)
	d.hosts[0].MustRun(asUser("cat > recovery.kit <<'END'\n" + kit + "END"))
	d.t.Log(d.hosts[0].enter(installation, "sudo troupe restore --kit=recovery.kit"))
}

func (d *database) restoreSet() {
	d.query("CREATE TABLE later ()")
	var volumes []struct {
		ID, Name, Host string
		Generation     int
	}
	if err := json.Unmarshal([]byte(d.hosts[0].MustRun("troupe volume list -o json")), &volumes); err != nil {
		d.t.Fatal(err)
	}
	d.t.Log(d.hosts[0].enter(databaseProcedures, "troupe snapshot list shop/db-0"))
	d.t.Log(d.hosts[0].enter(databaseProcedures, "troupe volume restore shop/db-0 --snapshot=latest --whole-set"))
	d.ledger.forget(d.saved)
	if found := d.query("SELECT count(*) FROM pg_tables WHERE tablename = 'later'"); found != "0\n" {
		d.t.Errorf("the database still has the table that was created after the snapshot: %s", found)
	}

	d.hosts[0].enter(databaseProcedures, "troupe app stop shop/db")
	d.hosts[0].enter(databaseProcedures, "troupe exec shop/etcd-0 -- etcdctl del --prefix /service/db/")
	for _, v := range volumes {
		if v.ID == v.Name && strings.HasPrefix(v.Name, "/shop/db-") {
			former := strings.NewReplacer("shop/db-0", v.Name, "10.0.0.2", v.Host, "generation=1", fmt.Sprint("generation=", v.Generation))
			d.t.Log(d.hosts[0].MustRun(former.Replace(shown(d.t, databaseProcedures, "troupe volume use shop/db-0 --host=10.0.0.2 --generation=1"))))
		}
	}
	d.ledger.forget(d.saved)
	d.hosts[0].enter(databaseProcedures, "troupe app start shop/db")
	d.query("SELECT FROM later")
}

// The single instance of docs/guide/data.md gets a new major version, and can return to the former one.
func TestPostgreSQLMajorUpgrade(t *testing.T) {
	hosttest.Slow(t, "databases")
	s := newSite(t)
	s.serveImages(map[string]v1.Image{
		"postgres:15": postgresImage(t, "/usr/lib/postgresql/15/bin"),
		"postgres:17": postgresImage(t, "/usr/local/lib/troupe-postgresql/bin", storedLayer(t, "postgres17")),
	})
	h := s.addHost()
	h.MustRun("systemctl enable --now troupe-master troupe-agent troupe-marathon")
	h.await(installation, "troupe app list", "^")
	h.MustRun(asUser("echo DB_PASSWORD=sesame > .env; sed s/postgres:17/postgres:15/ > compose.yaml <<'END'\n" + firstYAML(t, "data") + "END"))
	apply := func(command string) {
		h.do(command)
		h.enter(databaseProcedures, "until troupe exec shop/db -- pg_isready --host=localhost; do sleep 1; done")
	}
	check := func(version string) {
		const query = "SELECT split_part(current_setting('server_version'), '.', 1), count(*) FROM rows"
		if got := h.MustRun(`troupe exec shop/db -- psql --username=shop --no-align --tuples-only --command="` + query + `"`); got != version+"|1000\n" {
			t.Fatalf("the version and the number of rows are %s, want %s and 1000", got, version)
		}
	}
	apply("troupe apply compose.yaml")
	h.MustRun(`troupe exec shop/db -- psql --username=postgres --command='CREATE USER shop' --command='CREATE DATABASE shop OWNER shop' &&
		troupe exec shop/db -- psql --username=shop --command='CREATE TABLE rows AS SELECT generate_series(1, 1000)'`)
	check("15")

	h.enter(databaseProcedures, "troupe exec shop/db -- pg_dumpall --username=postgres > all.sql")
	h.MustRun(asUser("sed --in-place=.former 's/postgres:15/postgres:17/; s/data:/data17:/' compose.yaml"))
	apply(shown(t, databaseProcedures, "troupe apply compose.yaml --accept=leave-data:/shop/data"))
	h.enter(databaseProcedures, "grep -vx 'CREATE ROLE postgres;' all.sql | troupe exec -i shop/db -- psql --username=postgres --set=ON_ERROR_STOP=1")
	check("17")

	h.MustRun(asUser("mv compose.yaml.former compose.yaml"))
	apply("troupe apply compose.yaml --accept=leave-data:/shop/data17")
	check("15")
}
