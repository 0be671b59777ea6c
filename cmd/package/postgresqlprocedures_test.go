package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/isolation/docker/dockertest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// The single instance of docs/guide/data.md becomes the replicated database. That then loses two hosts, and continues from its last member.
func TestPostgreSQLFromOneCopy(t *testing.T) {
	hosttest.Slow(t, "databases")
	d := &database{site: newSite(t)}
	d.serveImages(map[string]v1.Image{"patroni": patroniImage(t), "postgres:15": postgresImage(t, "/usr/lib/postgresql/15/bin")})
	h := d.addHost()
	defer d.describeFailure()
	h.MustRun("systemctl enable --now troupe-master troupe-agent troupe-marathon")
	h.await(installation, "troupe app list", "^")
	addAgents := func() {
		for range 2 {
			added := d.addHost()
			added.do(h.MustRun("troupe invite 2> /dev/null"))
			h.awaitOutput("troupe agents", "^"+added.address+" +active ")
		}
	}
	expectRows := func(want int64) {
		t.Helper()
		if got := d.queryNumber("SELECT count(*) FROM rows"); got != want {
			t.Fatalf("the database has %d rows, want %d", got, want)
		}
		d.query("INSERT INTO rows VALUES (0)")
	}
	h.do("echo DB_PASSWORD=PASSWORD > .env; sed s/postgres:17/postgres:15/ > compose.yaml <<'END'\n" + firstYAML(t, "data") + "END")
	h.do("troupe apply compose.yaml")
	h.Await("troupe exec shop/db -- psql --username=postgres --command='CREATE TABLE rows AS SELECT generate_series(1, 1000)'")
	addAgents()

	h.putFolder(filepath.Join(documentation, "examples/postgresql"), "/home/eve/shop")
	h.do("echo PASSWORD > shop/password.txt")
	for _, command := range []string{
		`troupe exec shop/db -- psql --username=postgres --command="CREATE USER replicator REPLICATION PASSWORD 'PASSWORD'"`,
		"troupe app stop shop/db",
		"troupe volume backup shop/data single.tar",
		"troupe app delete shop/db",
		"troupe apply compose.yaml --accept=leave-data:/shop/data",
		"troupe volume restore shop/db-0 single.tar --whole-set",
	} {
		t.Log(h.do("cd shop && export PATRONI_IMAGE=patroni && " + shown(t, databaseProcedures, command)))
	}
	expectRows(1000)

	db, etcd := d.awaitMembers("shop/db")[0], d.awaitMembers("shop/etcd")[0]
	h.Await(psql(db, "SELECT count(*) FROM rows") + " | grep -x 1001")
	lost := d.hosts[1:]
	d.hosts = []*host{h}
	for _, other := range lost {
		other.PowerOff()
	}
	addAgents()
	for _, other := range lost {
		h.awaitOutput("troupe agents", "^"+other.address+" +unreachable ")
	}
	survivors := strings.NewReplacer("db-0", db.MemberName, "etcd-0", etcd.MemberName)
	for _, command := range []string{
		"troupe volume backup shop/db-0 db.tar",
		"troupe volume backup shop/etcd-0 etcd.tar",
		"troupe volume restore shop/etcd-0 etcd.tar --whole-set",
		"troupe volume restore shop/db-0 db.tar --whole-set",
	} {
		t.Log(h.do(survivors.Replace(shown(t, databaseProcedures, command))))
	}
	expectRows(1001)
}

// Docker builds the recipe's Dockerfile, and the image has the programs that the recipe calls. The base image contains its own mirror.
func TestPostgreSQLDockerfile(t *testing.T) {
	hosttest.Slow(t, "databases")
	base := filepath.Join(layers, "debian.tar")
	if _, err := os.Stat(base); err != nil {
		hosttest.Need(t, base+" (.ci/setup --release)")
	}
	engine := dockertest.Start(t)
	docker := func(arguments ...string) {
		t.Helper()
		if output, err := exec.Command("docker", append([]string{"--host=unix://" + engine.Socket}, arguments...)...).CombinedOutput(); err != nil {
			t.Fatalf("docker %q: %v: %s", arguments, err, output)
		}
	}
	docker("import", base, "debian:12")
	docker("build", "--network=none", "--tag=recipe", filepath.Join(documentation, "examples/postgresql"))
	docker("run", "--network=none", "--user=postgres", "recipe", "sh", "-ec",
		"curl --version; patroni --version; patronictl version; etcd --version; etcdctl version; psql --version; postgres --version")
	conversion := shown(t, databaseProcedures, "/usr/sbin/usermod --non-unique --uid=999 postgres && localedef -i en_US -f UTF-8 en_US.UTF-8")
	docker("run", "--network=none", "recipe", "sh", "-c", conversion+" && id -u postgres | grep -x 999 && locale -a | grep -x en_US.utf8")
}
