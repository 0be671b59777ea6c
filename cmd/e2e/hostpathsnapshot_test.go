package e2e

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/isolation/network/networktest"
)

func expectFile(t *testing.T, name, want string) {
	t.Helper()
	if got, err := os.ReadFile(name); string(got) != want {
		t.Errorf("%s contains %q, want %q: %v", name, got, want, err)
	}
}

// The snapshot of a Compose service has the files of its host path, also while the service is stopped, and fails if it can't have them.
func TestSnapshotsContainHostPaths(t *testing.T) {
	t.Parallel()
	needProgram(t, "restic")
	if !networktest.Alone(t) {
		return
	}
	image := imagetest.Serve(t, nil).Push("store:1", imageWithVolume(t))
	c := startVolumeCluster(t, "--isolation=filesystem/linux,docker/runtime,network/cni,namespaces/pid", "--image_providers=docker")
	folder := t.TempDir()
	in := func(name string) string { return filepath.Join(folder, name) }
	uploads := in("../uploads") // A folder of the project would become a volume.
	name := "host1:" + uploads
	write(t, in("compose.yaml"), fmt.Sprintf(`{name: shop, services: {web: {image: %q, network_mode: bridge, command: [busybox, sleep, "1000"],
		stop_grace_period: 0s, labels: {TROUPE_MIN_RUNNING_TIME: 0s}, volumes: [%q, %q]}}}`, image, uploads+":/data", "/etc:/settings:ro"))
	c.succeeds("", "apply", in("compose.yaml"))
	c.succeeds("", "exec", "shop/web", "--", "sh", "-c", "printf picture > /data/file; busybox ln -s /etc /data/link")
	anchor := strings.Fields(c.output("volume", "list", "-o", "name"))[0]

	c.succeeds("declined", "snapshot", "decline")
	setup := []string{"snapshot", "setup", "--to=" + in("repository"), "--kit=" + in("recovery.kit")}
	c.succeeds("saved snapshot .* of "+name+` .*pause: \d`, setup...)
	c.fails("already set up", "snapshot", "decline")
	if list := c.output("snapshot", "list"); strings.Contains(list, "/etc") {
		t.Errorf("a read-only path was saved: %s", list)
	}
	id := c.lastSnapshotOf(name)
	c.succeeds("into host2:"+in("restored"), "snapshot", "restore", id, "--to="+in("restored"), "--host=host2")
	expectFile(t, in("restored/file"), "picture")
	if target, err := os.Readlink(in("restored/link")); target != "/etc" {
		t.Errorf("the link leads to %q: %v", target, err)
	}
	c.fails("already exists", "snapshot", "restore", id, "--to="+uploads)
	c.fails("tasks can write to "+uploads, "snapshot", "restore", id, "--to="+uploads+"/old")
	c.fails("no agent on .host3.", "snapshot", "restore", id, "--to="+in("other"), "--host=host3")
	c.fails("is a snapshot of the host path", "volume", "restore", "shop/copy", "--snapshot="+id)

	c.succeeds("", "app", "stop", "shop/web")
	c.succeeds("of "+name+" .*pause: live", append(setup, "--live_path="+uploads)...)
	write(t, uploads+"/file", "later")
	if err := errors.Join(os.Mkdir(uploads+"/disk", 0o755), syscall.Mount("tmpfs", uploads+"/disk", "tmpfs", 0, "size=64k")); err != nil {
		t.Fatal(err)
	}
	defer syscall.Unmount(uploads+"/disk", syscall.MNT_DETACH)
	write(t, uploads+"/disk/foreign", "other")
	c.succeeds("(?s)saved snapshot .* of "+name+".*lacks the other file systems at "+uploads+"/disk", "snapshot", "create", anchor)
	c.await(`lacks\s+the\s+other\s+file\s+systems`, "trouble")
	id = c.lastSnapshotOf(name)
	if err := errors.Join(syscall.Unmount(uploads+"/disk", syscall.MNT_DETACH), os.RemoveAll(uploads)); err != nil {
		t.Fatal(err)
	}
	c.fails(name+" was not saved: .*doesn't exist", "snapshot", "create", anchor)
	c.await(`snapshot\s+of\s+host\s+path\s+\S+\s+has\s+failed`, "trouble")
	c.succeeds("", "snapshot", "restore", id, "--to="+uploads)
	expectFile(t, uploads+"/file", "later")
	expectFile(t, uploads+"/disk/foreign", "")
	c.succeeds("skipped "+name, append(setup, "--skip_path="+uploads)...)
}

// The users of a group see the snapshots of its host paths, and their failures. Only an admin of / gets their files.
func TestHostPathSnapshotPermissions(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	needProgram(t, "restic")
	c := startShared(t)
	owner, stranger := c.token(t, "ops", "owner", "--admin=/shop", "--deployer=/"), c.token(t, "ops", "stranger", "--admin=/blog")
	deployer := c.token(t, "ops", "deployer", "--deployer=/shop")
	uploads, folder := t.TempDir(), t.TempDir()
	write(t, uploads+"/file", "picture")
	c.must(t, "ops", "apply", "--yes", writeTemporary(t, fmt.Appendf(nil, `{"id": "/shop/uploads", "cmd": "exec sleep 1000", "cpus": 0.1, "mem": 32,
		"portDefinitions": [], %s, "container": {"type": "MESOS", "volumes": [{"containerPath": "files", "mode": "RW", "hostPath": %q},
		{"containerPath": "data", "mode": "RW", "persistent": {"name": "data"}}]}}`, startedOnce, uploads)))
	c.fails(t, owner, 5, "admin", "snapshot", "decline")
	c.must(t, "ops", "snapshot", "setup", "--to="+folder+"/repository", "--kit="+folder+"/recovery.kit")
	var id, name string
	for line := range strings.Lines(c.must(t, deployer, "snapshot", "list")) {
		if fields := strings.Fields(line); strings.Contains(line, uploads) {
			id, name = fields[0], fields[1]
		}
	}
	if list := c.must(t, stranger, "snapshot", "list"); id == "" || strings.Contains(list, uploads) {
		t.Fatalf("its group finds the snapshot %q, and another one lists %s", id, list)
	}
	c.fails(t, owner, 5, "admin for /", "snapshot", "restore", id, "--to="+folder+"/restored")
	c.fails(t, owner, 5, "admin for /", "snapshot", "delete", id, "--yes")
	c.fails(t, owner, 5, "admin for /", "snapshot", "create", name)
	c.must(t, "ops", "snapshot", "restore", id, "--to="+folder+"/restored")
	expectFile(t, folder+"/restored/file", "picture")

	if err := os.RemoveAll(uploads); err != nil {
		t.Fatal(err)
	}
	c.fails(t, deployer, 1, name+" was not saved", "snapshot", "create", "shop/data")
}
