package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"testing/fstest"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/isolation/docker/dockertest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/isolation/network/networktest"
)

func imageWithVolume(t *testing.T) v1.Image {
	return imagetest.Image(t, v1.Config{Env: []string{"PATH=/bin"}, Volumes: map[string]struct{}{"/data": {}}}, imagetest.Busybox(t),
		imagetest.Layer(t, imagetest.Link("bin/tar", "busybox"), imagetest.Link("link", "/data"), imagetest.Folder("data"), imagetest.File("data/rows", "i")))
}

// output returns the standard output of a command that must succeed.
func (c *volumeCluster) output(args ...string) string {
	c.t.Helper()
	got := troupe(c.t, []string{"MESOS_MASTER=" + c.master.address}, args...)
	if got.status != 0 {
		c.t.Fatalf("troupe %q: %v", args, got)
	}
	return got.stdout
}

// A Compose service keeps the VOLUME of its image, its anonymous volumes and its host name, and can still be scaled. One that
// has run without them gets a warning, and its files can be copied as the manual shows.
func TestComposeKeepsAnonymousVolumes(t *testing.T) {
	hosttest.Slow(t, "compose")
	t.Parallel()
	if !networktest.Alone(t) {
		return
	}
	image := imagetest.Serve(t, nil).Push("store:1", imageWithVolume(t))
	c := startVolumeCluster(t, "--isolation=filesystem/linux,docker/runtime,network/cni,namespaces/pid", "--image_providers=docker")
	file := filepath.Join(t.TempDir(), "compose.yaml")
	writeService := func(more string) {
		write(t, file, fmt.Sprintf(`{name: shop, services: {db: {image: %q, command: sleep 9999, init: true, network_mode: bridge,
  healthcheck: {test: [CMD, "true"], interval: 1s}, %s}}}`, image, more))
	}
	shell := func(pattern, script string) {
		t.Helper()
		c.succeeds(pattern, "exec", "shop/db", "--", "sh", "-c", script)
	}

	// A volume on a link to the VOLUME gets the files.
	write(t, file, fmt.Sprintf(`{name: linked, volumes: {own: {}}, services: {db: {image: %q, command: sleep 9999, init: true, network_mode: bridge,
  healthcheck: {test: [CMD, "true"], interval: 1s}, volumes: ["own:/link"]}}}`, image))
	c.succeeds("", "apply", file)
	c.succeeds("", "exec", "linked/db", "--", "sh", "-c", "printf -- -written >> /data/rows")
	c.succeeds("", "app", "restart", "linked/db")
	if !strings.Contains(c.output("volume", "backup", "linked/own", "-"), "i-written") {
		t.Error("the backup of the volume on the link lacks the data")
	}
	c.succeeds("", "app", "delete", "linked/db")

	// Without a cluster, the conversion doesn't know the image, like earlier versions.
	writeService("")
	imported := filepath.Join(t.TempDir(), "shop.yaml")
	write(t, imported, c.output("import", "compose", file))
	c.succeeds("", "apply", imported)
	c.succeeds("the files in /data are lost at each restart", "why", "/shop/db")
	shell("", "printf x >> /data/rows")
	warning := regexp.MustCompile(`gets the new, empty volume (\S+) instead of its files in /data`).FindStringSubmatch(c.output("plan", file))
	if warning == nil {
		t.Fatalf("the plan has no warning: %s", c.output("plan", file))
	}
	writeService("volumes: [/srv/shop:/data]")
	c.succeeds("gets another host name a last time", "plan", file)
	writeService("volumes: [/srv/shop:/data], deploy: {placement: {constraints: [node.hostname!=host2]}}")
	c.succeeds("services that use /srv/shop stay on one host(?s:.*)service db gets /srv/shop from whichever host runs it", "plan", file)
	write(t, file, fmt.Sprintf(`{name: renamed, volumes: {data: {name: fixed}}, services: {db: {image: %q, volumes: ["data:/data"]}}}`, image))
	c.succeeds("! gets the new, empty volume /renamed/data; unlike in Docker, its name fixed", "plan", file)
	writeService("")
	saved := writeTemporary(t, []byte(c.output("exec", "shop/db", "--", "tar", "-cf", "-", "-C", "/data", ".")))
	c.succeeds("", "volume", "restore", warning[1], saved, "--host=host1")
	if plan := c.output("plan", file); strings.Contains(plan, "empty volume") {
		t.Errorf("the plan still has a warning: %s", plan)
	}

	writeService("read_only: true, volumes: [/missing]")
	c.succeeds("", "apply", file)
	shell("", "printf y >> /data/rows && cat /proc/sys/kernel/hostname > /missing/name")
	c.accepts("leaves the volume "+warning[1]+" until it has one instance again", "app", "scale", "shop/db", "2")
	shell("^i", "cat /data/rows && touch /missing/file && ! test -e /missing/name")
	c.succeeds(`nothing to change(?s:.*)loses the files in /data at each restart`, "plan", file)
	c.succeeds("keeps the files in /data for /shop/db", "volume", "list")
	c.succeeds("", "app", "scale", "shop/db", "1")
	shell("^ixy", `cat /data/rows && test "$(cat /missing/name)" = "$(cat /proc/sys/kernel/hostname)"`)
	c.succeeds("nothing to change", "plan", file)
	if why := c.output("why", "/shop/db"); strings.Contains(why, "VOLUME") {
		t.Errorf("the explanation still has a warning: %s", why)
	}
	renamed := filepath.Join(t.TempDir(), "compose.yaml")
	write(t, renamed, fmt.Sprintf("{name: shop, services: {pg: {image: %q, network_mode: bridge}}}", image))
	c.succeeds("! starts without the data of /shop/db, which stays in the volume "+warning[1], "plan", "--prune", renamed)
	c.succeeds("", "app", "update", "shop/db", "--volume=extra:/extra")
	c.accepts("app /shop/db leaves the volume /shop/extra", "app", "rollback", "shop/db")

	// A service that writes to a path of the host has only a shared volume.
	writeService(fmt.Sprintf("volumes: [%q]", t.TempDir()+":/data"))
	c.accepts("leaves the volume "+warning[1], "apply", file)
	anchor := regexp.MustCompile(`/shop/host-\S+`).FindString(c.output("volume", "list"))
	c.succeeds("warning: /shop/db also writes to /.* on its host", "volume", "backup", anchor, filepath.Join(t.TempDir(), "anchor.tar"))
	c.hosts["host1"].kill(syscall.SIGKILL)
	c.hosts["host1"].restart()
	c.await("", "exec", "shop/db", "--", "true")
	c.succeeds("", "app", "restart", "shop/db")
	shell("^shop-db-", "cat /proc/sys/kernel/hostname")

	// A pinned service stays on its host without the constraint, also while it has no instance there.
	writeService("volumes: [/srv/shop:/data], deploy: {replicas: 0, placement: {constraints: [node.hostname==host2]}}")
	c.accepts("gets the files of /srv/shop at /data", "apply", file)
	writeService("volumes: [/srv/shop:/data]")
	c.await("keeps the users of /srv/shop on host2", "plan", file)

	write(t, renamed, fmt.Sprintf(`{name: shop, services: {pg: {image: %q, network_mode: bridge, volumes: ["/srv/shop:/data"]}}}`, image))
	c.succeeds("! writes to /srv/shop at the same time as /shop/db", "plan", renamed)
	c.succeeds("is removed first", "plan", "--prune", renamed)

	// Later projects notice the volumes of the deleted one.
	c.succeeds("", "app", "delete", "shop/db")
	image += "-missing"
	writeService("")
	c.fails("/shop/db would start without the volume /shop/db-", "plan", file)
	writeService("volumes: [/data, /missing]")
	c.succeeds("", "plan", file)
	if err := os.CopyFS(filepath.Join(filepath.Dir(file), "extra"), fstest.MapFS{"stale": {}}); err != nil {
		t.Fatal(err)
	}
	writeService("volumes: [./extra:/extra]")
	c.succeeds("! lacks what was written to /shop/extra", "plan", "--group=renamed", file)
}

// A service returns to the host of its path after its stack was deleted, also in a renamed project, and with another anchor.
func TestComposeReturnsToItsHostPath(t *testing.T) {
	t.Parallel()
	if !networktest.Alone(t) {
		return
	}
	image := imagetest.Serve(t, nil).Push("store:1", imageWithVolume(t))
	c := startVolumeCluster(t, "--isolation=filesystem/linux,docker/runtime,network/cni,namespaces/pid", "--image_providers=docker")
	file, outer := filepath.Join(t.TempDir(), "compose.yaml"), t.TempDir()
	writeService := func(more string) {
		write(t, file, fmt.Sprintf(`{name: shop, services: {db: {image: %q, network_mode: bridge, command: [busybox, sleep, "1000"], stop_grace_period: 0s,
			labels: {TROUPE_MIN_RUNNING_TIME: 0s}, %s}}}`, image, more))
	}
	inner := fmt.Sprintf("%q", outer+"/db:/data")
	writeService("volumes: [" + inner + "], deploy: {placement: {constraints: [node.hostname==host2]}}")
	c.succeeds("", "apply", file)
	writeService("volumes: [" + inner + "]")
	c.succeeds("keeps the users of .*/db on host2", "apply", file)
	c.succeeds("! writes to the same files as /shop/db", "plan", "--group=renamed", file)
	c.await(`"lastUsedAt": *"2`, "volume", "list", "--output=json")
	c.succeeds("", "app", "delete", "--group", "shop")
	c.succeeds("keeps the users of .*/db on host2", "apply", "--group=renamed", file)
	c.succeeds("", "app", "stop", "--group", "renamed")
	writeService(fmt.Sprintf("volumes: [%s, %q]", inner, outer+":/all"))
	c.succeeds("keeps the users of "+outer+" on host2\n[^!]*$", "plan", "--group=renamed", file)
}

// A new app of `app run --image` keeps the VOLUME of its image through all changes. An app that has run without it doesn't change.
func TestAppRunKeepsImageVolume(t *testing.T) {
	t.Parallel()
	if !networktest.Alone(t) {
		return
	}
	image := imagetest.Serve(t, nil).Push("store:1", imageWithVolume(t))
	c := startVolumeCluster(t, "--isolation=filesystem/linux,docker/runtime,network/cni,namespaces/pid", "--image_providers=docker")
	file := func(more string) string {
		return "--file=" + writeTemporary(t, []byte(`{"cpus": 0.1, "mem": 32, "networks": [{"mode": "container/bridge"}], "cmd": "exec busybox sleep 1000",
			"labels": {"TROUPE_MIN_RUNNING_TIME": "0s"}, "taskKillGracePeriodSeconds": 0`+more+`}`))
	}
	run := []string{"app", "run", "db", file(""), "--image=" + image}
	rows := func(want string) { c.succeeds("^"+want+"(using .*\n)?$", "exec", "db", "--", "cat", "/data/rows") }
	c.succeeds("", run...)
	c.succeeds("", "exec", "db", "--", "sh", "-c", "printf x >> /data/rows")
	for _, change := range [][]string{
		{"app", "restart", "db"}, run, {"app", "run", "db", "--image=" + image, "--mem=40"}, {"app", "update", "db", file(""), "--env=A=1"},
	} {
		c.succeeds("", change...)
		rows("ix")
	}
	c.succeeds("", "app", "delete", "db")
	c.fails("/db would start without the volume /db-data-", "app", "run", "db", file(""), "--image="+image+"-missing")
	c.succeeds("", run...)
	rows("ix")

	c.succeeds("", "app", "run", "old", file(fmt.Sprintf(`, "container": {"type": "DOCKER", "docker": {"image": %q}}`, image)))
	c.succeeds("the files in /data are lost.*troupe app update /old --volume=/data", "app", "run", "old", "--image="+image)
	c.succeeds("", "app", "run", "named", file(""), "--image="+image, "--volume=/data")
	if got := c.output("volume", "list", "-o", "name"); !regexp.MustCompile(`^/db-data-\w+\n/named\n$`).MatchString(got) {
		t.Errorf("the volumes are %q", got)
	}
}

// With a Docker engine, `app run` gives the VOLUME of an image a volume, and an app with a volume keeps its host name.
func TestHostNameInDocker(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	engine := dockertest.Start(t)
	engine.Load("store:1", imageWithVolume(t))
	c := startVolumeCluster(t, "--containerizers=docker,mesos", "--docker_socket="+engine.Socket)
	checked := "--file=" + writeTemporary(t, []byte(`{"cpus": 0.1, "mem": 32, "networks": [{"mode": "container/bridge"}], "taskKillGracePeriodSeconds": 1, `+startedOnce+`}`))
	hostname := func() string {
		return strings.TrimSpace(c.output("exec", "mq", "--", "cat", "/proc/sys/kernel/hostname"))
	}

	c.succeeds("", "app", "run", "mq", checked, "--image=store:1", "--command=exec sleep 9999")
	c.succeeds("/mq-data-", "volume", "list")
	if got := hostname(); got != "mq-3b018c8f" {
		t.Errorf("got the host name %q", got)
	}
}
