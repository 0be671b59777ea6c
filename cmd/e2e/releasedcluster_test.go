package e2e

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/network/networktest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// Each folder testdata/released/VERSION has the files of a cluster of that release, and the script that has recorded them.

// releasedRoot is where the recorded cluster had its files.
const releasedRoot = "/srv"

// releasedCluster runs the current program with the files of a release, which include the settings of its daemons.
type releasedCluster struct{ *secretCluster }

// forEachRelease runs a test with the files of each release, in a process with its own network and mounts. These tests
// aren't parallel, since an agent takes all containers with sandboxes in its work directory for its own.
func forEachRelease(t *testing.T, test func(c releasedCluster)) {
	hosttest.Long(t)
	needProgram(t, "busybox")
	needProgram(t, "restic")
	archives, _ := filepath.Glob("testdata/released/*/cluster.tar.gz")
	if len(archives) == 0 {
		t.Fatal("no release is recorded")
	}
	for _, archive := range archives {
		t.Run(filepath.Base(filepath.Dir(archive)), func(t *testing.T) {
			if !networktest.Alone(t) {
				return
			}
			dir := processtest.TempDir(t)
			if output, err := exec.Command("tar", "-xzf", archive, "-C", dir).CombinedOutput(); err != nil {
				t.Fatalf("%v: %s", err, output)
			}
			if err := syscall.Mount(dir, releasedRoot, "", syscall.MS_BIND, ""); err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { syscall.Unmount(releasedRoot, syscall.MNT_DETACH) })
			test(releasedCluster{&secretCluster{t: t, files: releasedRoot, masters: "127.0.0.1:5050,127.0.0.1:5060,127.0.0.1:5070",
				env: []string{"MESOS_CREDENTIAL=ops.credential"}}})
		})
	}
}

var (
	releasedPorts = map[string]string{
		"master-1": "5050", "master-2": "5060", "master-3": "5070", "agent": "5051", "marathon": "8080", "chronos": "4400", "batch-queue": "4500",
	}
	releasedMasters  = []string{"master-1", "master-2", "master-3"}
	releasedServices = []string{"marathon", "chronos", "batch-queue"}
)

func (c releasedCluster) start(name string, flags ...string) {
	command := strings.TrimRight(name, "-123")
	if name == "agent" {
		flags = append(flags, "--runtime_dir="+processtest.TempDir(c.t))
	}
	d := asDaemon(c.t, command, append([]string{command, "--config=" + filepath.Join(releasedRoot, name+".yaml")}, flags...))
	d.address, d.client = "127.0.0.1:"+releasedPorts[name], &http.Client{Transport: user{"ops", "secret"}}
	d.restart()
	if name == "marathon" {
		c.marathon = d
	}
}

func (c releasedCluster) startAll(names ...string) {
	for _, name := range names {
		c.start(name)
	}
}

func (c releasedCluster) remove(paths ...string) {
	for _, path := range paths {
		if err := os.RemoveAll(filepath.Join(releasedRoot, path)); err != nil {
			c.t.Fatal(err)
		}
	}
}

// The cluster continues after a power cut.
func TestReleasedClusterRestarts(t *testing.T) {
	forEachRelease(t, func(c releasedCluster) {
		c.startAll(slices.Concat(releasedMasters, releasedServices, []string{"agent"})...)
		c.check()
	})
}

// Without a quorum, each daemon has its state in its own work directory.
func TestReleasedClusterOnSingleHost(t *testing.T) {
	forEachRelease(t, func(c releasedCluster) {
		c.masters = "127.0.0.1:5050"
		c.remove("agent/masters.cluster")
		c.start("master-1", "--masters=", "--work_dir="+releasedRoot+"/single/master-1")
		c.await("secret import-key data.key", "")
		for _, name := range releasedServices {
			c.start(name, "--master="+c.masters, "--work_dir="+releasedRoot+"/single/"+name)
		}
		c.start("agent", "--master="+c.masters)
		c.check()
	})
}

// The masters have lost their state, but not the pushed images.
func TestReleasedClusterFromBackup(t *testing.T) {
	forEachRelease(t, func(c releasedCluster) {
		for _, master := range releasedMasters {
			c.remove(master+"/quorum", master+"/grants.json")
		}
		c.startAll(releasedMasters...)
		c.await("secret export-key unused.key", "data key")
		c.run(0, "", "restore cluster.backup --data_key=data.key --force --credential=service.credential --masters="+c.masters)
		c.startAll(append(releasedServices, "agent")...)
		c.check()
	})
}

// All hosts are lost. Deployers don't wait for the batch queue, which a new cluster lacks.
func TestReleasedClusterFromKit(t *testing.T) {
	forEachRelease(t, func(c releasedCluster) {
		c.remove(append(releasedMasters, "agent")...)
		c.startAll(append(releasedMasters, "marathon", "chronos", "agent")...)
		c.await("agents", "active")
		c.await("app list", "")
		c.run(0, "", "restore --kit=recovery.kit --credential=service.credential", "/blog/data: ready", "`troupe host add --batch`")
		c.await("secret set shop/new --file=ci.credential --credential=ci.credential", "")
		c.start("batch-queue")
		c.check()
	})
}

// check expects everything that record.sh has created.
func (c releasedCluster) check() {
	c.checkHistory()
	c.awaitShop("3", "second site")
	c.awaitOutput("blog/web", "echo $BUILD; cat app.conf", "3\nweb file 3\n")
	c.awaitOutput("blog/db", "echo $PASSWORD; cat data/rows", "current password\nfirst row\n")
	c.awaitMatch("app list", `(?s)/blog/db +1/1.*/blog/web +2/2.*/shop/web +1/1.*/shop/worker +1/1`)
	eventually(c.t, "the pod runs", func() error {
		var pod struct{ Status string }
		err := c.marathon.get("/v2/pods/blog/pair::status", &pod)
		return errorUnless(pod.Status == "STABLE", pod, err)
	})
	c.run(1, "", "app show deleted/app", "does not exist")
	c.run(1, "", "app show purged/app", "does not exist")
	c.awaitMatch("job list", `(?s)nightly .*shop_report `)
	c.await("job list -o json", "second site")
	c.awaitMatch("batch list", `(?s)finished .*2 succeeded.*waiting +/ +waiting`)
	c.awaitMatch("access list", `/shop +ann +viewer\n/shop +token:ci +deployer\n$`)
	c.run(0, "", "access whoami --credential=ci.credential", "token:ci", "deployer")
	c.run(5, "", "access whoami --credential=revoked.credential", "401 Unauthorized")

	// Marathon has stored a change, so it now reads what the current program has written.
	c.run(0, "", "app run other --instances=0 --command=true")
	c.marathon.kill(syscall.SIGKILL)
	c.marathon.restart()
	c.checkHistory()
	c.checkRollbacks()
}

// checkHistory compares the versions and revisions with the responses of the release.
func (c releasedCluster) checkHistory() {
	var responses map[string]any // by port and path
	content, err := os.ReadFile(filepath.Join(releasedRoot, "responses.json"))
	if err == nil {
		err = json.Unmarshal(content, &responses)
	}
	if err != nil {
		c.t.Fatal(err)
	}
	for _, request := range slices.Sorted(maps.Keys(responses)) {
		path := strings.TrimPrefix(request, releasedPorts["marathon"])
		var got any
		eventually(c.t, "Marathon responds to "+path, func() error { return c.marathon.get(path, &got) })
		if !reflect.DeepEqual(got, responses[request]) {
			c.t.Fatalf("%s:\ngot  %v\nwant %v", path, got, responses[request])
		}
	}
}

func (c releasedCluster) checkRollbacks() {
	c.run(0, "", "app rollback --group shop --yes", "restoring revision 2")
	c.awaitShop("2", "first site")
	c.await("job list -o json", "first site")

	var web struct{ Versions []string }
	c.marathon.request("GET", "/v2/apps/blog/web/versions", "", http.StatusOK, &web)
	c.run(0, "", "app rollback blog/web "+slices.Min(web.Versions))
	c.awaitOutput("blog/web", "echo $BUILD; cat app.conf", "1\nweb file 1\n")

	var deleted []string
	c.marathon.request("GET", "/v2/groups/deleted/versions", "", http.StatusOK, &deleted)
	c.marathon.request("PUT", "/v2/groups/deleted", fmt.Sprintf(`{"version": %q}`, slices.Min(deleted)), http.StatusOK, nil)
	c.await("app show deleted/app -o json", "deleted file 1")
}

// awaitShop waits until both services of the Compose project have a build, a version of their file, and the latest secret.
func (c releasedCluster) awaitShop(build, title string) {
	want := build + "\nkey 3\n" + title + "\n"
	for page := 1; page <= 100; page++ {
		want += fmt.Sprintf("location /page%d { return 200 \"größe\"; }\n", page)
	}
	for _, app := range []string{"shop/web", "shop/worker"} {
		c.awaitOutput(app, "echo $BUILD; cat /run/secrets/key /etc/site.conf", want)
	}
}

// awaitOutput waits until a script prints a text in an instance of an app.
func (c releasedCluster) awaitOutput(app, script, want string) {
	c.t.Helper()
	eventually(c.t, app+" runs "+script, func() error {
		got := c.try(script, "exec "+app+" -- sh")
		return errorUnless(got.status == 0 && got.stdout == want, got)
	})
}
