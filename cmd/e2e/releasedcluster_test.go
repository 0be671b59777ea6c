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

// releases are the recorded releases, oldest first. testdata/released/record.sh has written the files of a cluster of each to
// RELEASE.tar.xz. The builds before 0.1.0 are named after their commits.
var releases = []string{"b10245a", "e4025927", "9d8de443", "0.1.0", "0.2.0", "0.3.0", "0.4.0", "0.5.0"}

// The first releases whose recordings have a feature.
const (
	withQuorum    = "e4025927" // and with Chronos
	withCompose   = "9d8de443"
	withSecrets   = "0.1.0" // and with grants, named volumes and files in definitions
	withKit       = "0.2.0" // and with pushed images and the batch queue
	withProjects  = "0.3.0" // and with the masters' record of what definitions use
	withRevisions = "0.4.0"
	withStops     = "0.5.0" // of groups with jobs, and with a message
	// withExactResponses is the first release that responds with the same fields as this version.
	withExactResponses = "0.4.0"
)

// The clusters of the last two releases continue after a power cut.
func TestReleasedClusters(t *testing.T) {
	hosttest.Long(t)
	for _, release := range releases[len(releases)-2:] {
		withRelease(t, release, "restart", releasedCluster.restart)
	}
}

// The cluster of each release continues after a power cut, and is restored in each way that it has.
func TestDataOfEachRelease(t *testing.T) {
	hosttest.Slow(t, "upgrades")
	for _, release := range releases {
		withRelease(t, release, "restart", releasedCluster.restart)
		withRelease(t, release, "backup", releasedCluster.restoreBackup)
		if isSince(release, withQuorum) { // Earlier clusters restart in this way.
			withRelease(t, release, "single-host", releasedCluster.startSingleHost)
		}
		if isSince(release, withKit) {
			withRelease(t, release, "kit", releasedCluster.restoreKit)
		}
	}
}

func isSince(release, first string) bool {
	return slices.Index(releases, release) >= slices.Index(releases, first)
}

// releasedRoot is where the recorded cluster had its files.
const releasedRoot = "/srv"

// releasedCluster runs the current program with the files of a release, which include the settings of its daemons.
type releasedCluster struct {
	*secretCluster
	release string
}

func (c releasedCluster) is(first string) bool { return isSince(c.release, first) }

// withRelease runs a subtest with the files of a release, in a process with its own network and mounts. These tests
// aren't parallel, since an agent takes all containers with sandboxes in its work directory for its own.
func withRelease(t *testing.T, release, name string, test func(releasedCluster)) {
	for _, program := range []string{"busybox", "restic", "xz"} {
		needProgram(t, program)
	}
	t.Run(release+"-"+name, func(t *testing.T) {
		if !networktest.Alone(t) {
			return
		}
		dir := processtest.TempDir(t)
		if output, err := exec.Command("tar", "-xJf", "testdata/released/"+release+".tar.xz", "-C", dir).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, output)
		}
		if err := syscall.Mount(dir, releasedRoot, "", syscall.MS_BIND, ""); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { syscall.Unmount(releasedRoot, syscall.MNT_DETACH) })
		// A service would prefer state that the host has in its default work directory.
		if err := syscall.Mount("none", "/var/lib", "tmpfs", 0, ""); err != nil {
			t.Fatal(err)
		}
		c := releasedCluster{&secretCluster{t: t, files: releasedRoot, masters: "127.0.0.1:5050"}, release}
		if c.is(withQuorum) {
			c.masters += ",127.0.0.1:5060,127.0.0.1:5070"
		}
		c.env = []string{"MESOS_CREDENTIAL=ops.credential", "BUILD=2"} // wiki.yaml uses BUILD.
		test(c)
	})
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
	} else if command == "master" {
		flags = append(flags, "--admins=ops,service") // a step of the upgrade to 0.5.0
	}
	d := asDaemon(c.t, command, append([]string{command, "--config=" + filepath.Join(releasedRoot, name+".yaml")}, flags...))
	d.address, d.client = "127.0.0.1:"+releasedPorts[name], &http.Client{Transport: user{"ops", "secret"}}
	d.restart()
	if name == "marathon" {
		c.marathon = d
	}
}

func (c releasedCluster) startAll(names ...string) {
	for _, name := range c.recorded(names) {
		c.start(name)
	}
}

// recorded returns the daemons that the release had.
func (c releasedCluster) recorded(names []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		_, err := os.Stat(filepath.Join(releasedRoot, name+".yaml"))
		return err != nil
	})
}

func (c releasedCluster) remove(paths ...string) {
	for _, path := range paths {
		if err := os.RemoveAll(filepath.Join(releasedRoot, path)); err != nil {
			c.t.Fatal(err)
		}
	}
}

func (c releasedCluster) restart() {
	c.startAll(slices.Concat(releasedMasters, releasedServices, []string{"agent"})...)
	c.checkUnnamedVolume()
	c.check()
}

// startSingleHost starts the cluster without a quorum. Each daemon has its state in its own work directory.
func (c releasedCluster) startSingleHost() {
	c.masters = "127.0.0.1:5050"
	c.remove("agent/masters.cluster")
	c.start("master-1", "--masters=", "--work_dir="+releasedRoot+"/single/master-1")
	if c.is(withSecrets) {
		c.await("secret import-key data.key", "")
	}
	for _, name := range c.recorded(releasedServices) {
		c.start(name, "--master="+c.masters, "--work_dir="+releasedRoot+"/single/"+name)
	}
	c.start("agent", "--master="+c.masters)
	c.checkUnnamedVolume()
	c.check()
}

// restoreBackup starts the cluster after the masters have lost their state, but not the pushed images.
func (c releasedCluster) restoreBackup() {
	if !c.is(withQuorum) {
		c.remove("single/master-1")
		c.run(0, "", "restore cluster.backup --work_dir=single/master-1")
		c.restart()
		return
	}
	for _, master := range releasedMasters {
		c.remove(master+"/quorum", master+"/grants.json")
	}
	c.startAll(releasedMasters...)
	restore := "restore cluster.backup --force --credential=service.credential --masters=" + c.masters
	if c.is(withSecrets) {
		c.await("secret export-key unused.key", "data key")
		restore += " --data_key=data.key"
	} else {
		c.await("masters", " leads ")
	}
	c.run(0, "", restore)
	c.startAll(append(releasedServices, "agent")...)
	c.checkUnnamedVolume()
	c.check()
}

// restoreKit starts the cluster after the loss of all hosts. Deployers don't wait for the batch queue, which a new cluster lacks.
func (c releasedCluster) restoreKit() {
	c.remove(append(releasedMasters, "agent")...)
	c.startAll(append(releasedMasters, "marathon", "chronos", "agent")...)
	c.await("agents", "active")
	c.await("app list", "")
	c.run(0, "", "restore --kit=recovery.kit --credential=service.credential", "/blog/data: ready", "`troupe host add --batch`")
	if c.is(withProjects) { // Only the queue itself knows what the jobs of earlier releases use.
		c.await("secret set shop/new --file=ci.credential --credential=ci.credential", "")
	}
	c.start("batch-queue")
	c.check()
}

// checkUnnamedVolume expects the volume that snapshots don't contain.
func (c releasedCluster) checkUnnamedVolume() {
	c.awaitOutput("blog/cache", "cat data/rows", "first entry\n")
}

// check expects everything else that record.sh has created.
func (c releasedCluster) check() {
	c.checkHistory()
	c.awaitWeb("3")
	c.awaitMatch("app list", `/blog/web +2/2`)
	eventually(c.t, "the pod runs", func() error {
		var pod struct{ Status string }
		err := c.marathon.get("/v2/pods/blog/pair::status", &pod)
		return errorUnless(pod.Status == "STABLE", pod, err)
	})
	c.run(1, "", "app show deleted/app", "does not exist")
	c.run(1, "", "app show purged/app", "does not exist")
	c.awaitMatch("quota", `eng .*cpus:3`)
	c.awaitMatch("weights", `eng +2\.5`)
	if c.is(withQuorum) {
		c.awaitMatch("job list -o json", `(?s)"nightly".*"successCount": 1,`)
	}
	if c.is(withCompose) {
		c.awaitOutput("wiki/db", "echo $BUILD; cat /data/rows", "1\nfirst page\n")
	}
	if c.is(withSecrets) {
		c.awaitOutput("blog/db", "echo $PASSWORD; cat data/rows", "current password\nfirst row\n")
		c.awaitMatch("access list", `/shop +ann +viewer\n/shop +token:ci +deployer\n$`)
		c.run(0, "", "access whoami --credential=ci.credential", "token:ci", "deployer")
		c.run(5, "", "access whoami --credential=revoked.credential", "401 Unauthorized")
	}
	if c.is(withKit) {
		c.awaitMatch("batch list", `(?s)finished .*2 succeeded.*waiting +/ +waiting`)
	}
	if c.is(withProjects) {
		c.awaitShop("3", "second site")
		c.awaitMatch("job list", `(?s)nightly .*shop_report `)
		c.await("job list -o json", "second site")
	}
	if c.is(withStops) {
		c.awaitMatch("job list", `paused +- +paused`)
		c.await("app show closed/web -o json", "Back on Monday")
	}

	// Marathon has stored a change, so it now reads what the current program has written.
	c.run(0, "", "app run other --instances=0 --command=true")
	c.marathon.kill(syscall.SIGKILL)
	c.marathon.restart()
	c.checkHistory()
	c.checkRollbacks()
	if c.is(withCompose) {
		c.applyAgain()
	}
}

// applyAgain applies a Compose file that the release has applied. The app keeps its data.
func (c releasedCluster) applyAgain() {
	output := c.run(0, "", "apply --compose=wiki.yaml --group=/wiki --volume-size=16")
	// Only the apps of 9d8de443 have other volumes and networks than new ones.
	if strings.Contains(output, "keeps its volumes") != (c.release == withCompose) {
		c.t.Errorf("apply has the wrong notes: %s", output)
	}
	c.awaitOutput("wiki/db", "echo $BUILD; cat /data/rows", "2\nfirst page\n")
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
		want := responses[request]
		hasStrictClients := !strings.HasPrefix(path, "/v2/revisions/") // Only Troupe's own routes may gain fields.
		if !hasValues(got, want) || hasStrictClients && c.is(withExactResponses) && !reflect.DeepEqual(got, want) {
			c.t.Fatalf("%s:\ngot  %v\nwant %v", path, got, want)
		}
	}
}

// hasValues reports whether a JSON value contains all values of a release's response. Empty lists and objects may be missing.
func hasValues(got, want any) bool {
	switch want := want.(type) {
	case []any:
		list, _ := got.([]any)
		return slices.EqualFunc(list, want, hasValues)
	case map[string]any:
		object, _ := got.(map[string]any)
		for key, value := range want {
			// Marathon's strict clients reject appliedInstances, so it comes only on request.
			if key != "appliedInstances" && !hasValues(object[key], value) {
				return false
			}
		}
		return len(want) > 0 || len(object) == 0
	}
	return got == want || fmt.Sprint(got) == want // The first builds have quoted the sizes of volumes.
}

func (c releasedCluster) checkRollbacks() {
	if c.is(withRevisions) {
		c.run(0, "", "app rollback --group shop --yes", "restoring revision 2")
		c.awaitShop("2", "first site")
		c.await("job list -o json", "first site")
	}

	var web struct{ Versions []string }
	c.marathon.request("GET", "/v2/apps/blog/web/versions", "", http.StatusOK, &web)
	c.run(0, "", "app rollback blog/web "+slices.Min(web.Versions))
	c.awaitWeb("1")

	var deleted []string
	c.marathon.request("GET", "/v2/groups/deleted/versions", "", http.StatusOK, &deleted)
	c.marathon.request("PUT", "/v2/groups/deleted", fmt.Sprintf(`{"version": %q}`, slices.Min(deleted)), http.StatusOK, nil)
	c.await("app show deleted/app -o json", "deleted-password-1")
	if c.is(withSecrets) {
		c.await("app show deleted/app -o json", "deleted file 1")
	}
}

// awaitWeb waits until an instance of /blog/web has a build, and its file.
func (c releasedCluster) awaitWeb(build string) {
	c.awaitOutput("blog/web", "echo $BUILD", build+"\n")
	if c.is(withSecrets) {
		c.awaitOutput("blog/web", "cat app.conf", "web file "+build+"\n")
	}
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
