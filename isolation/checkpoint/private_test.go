package checkpoint

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/container/containertest"
	"github.com/troupe-project/troupe/isolation/filesystem"
	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/isolation/volume"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/wire"
)

// privateHost is an agent's store with its containerizer.
type privateHost struct {
	*containertest.Agent
	checkpoints *agent
}

// restart replaces the containerizer, and recovers the containers.
func (h *privateHost) restart(t *testing.T, private bool, isolators []container.Isolator, known ...*mesos.ContainerID) {
	t.Helper()
	h.Close()
	h.checkpoints = newAgent(t, h.Work)
	h.checkpoints.load()
	store := h.checkpoints.store
	options := container.Options{RuntimeDir: filepath.Join(h.Work, "run"), WorkDir: h.Work, Isolators: isolators, Volumes: &volume.Mounts{
		UsersDir: filepath.Join(h.Work, "users"), Volumes: store.Volumes, Exists: func(*mesos.ContainerID) bool { return false }}}
	if private {
		options.CloseTaskFiles = store.CloseTaskFiles
	}
	opened, err := container.New(options)
	if err != nil {
		t.Fatal(err)
	}
	h.Containerizer = opened
	t.Cleanup(func() {
		if h.Containerizer == opened {
			opened.Shutdown(context.Background())
		}
	})
	if recovered, err := h.Recover(t.Context(), known); err != nil || len(recovered) != len(known) {
		t.Fatalf("recovered %v: %v", recovered, err)
	}
}

// task creates a sandbox and two volumes in the role of this name. Its script opens them to everybody, as their owner.
func (h *privateHost) task(name, script string) (order *local.LaunchContainer, folders []string) {
	plain, named := persistent("plain-"+name, nil), persistent("named-"+name, nil)
	plain.Reservations[0].Role, named.Reservations[0].Role = &name, &name
	named.Reservations[0].Labels = namedvolume.Label{Name: "/" + name, Generation: 1}.Proto()
	h.checkpoints.stored(&local.StoreResources{Resources: append(h.checkpoints.load().GetResources(), plain, named)})
	record := &wire.DiskRecord{Id: "named-" + name, Name: "/" + name, Generation: 1}
	h.checkpoints.ask(&local.SyncDiskRecords{Changes: []*wire.RecordChange{{Record: record}}})
	executor := storeExecutor()
	executor.Executor, executor.ContainerId = &mesos.ExecutorInfo{ExecutorId: &mesos.ExecutorID{Value: &name}}, &mesos.ContainerID{Value: &name}
	executor.Durable = false
	h.checkpoints.stored(executor)
	order = h.Shell(name, `set -e; cd $MESOS_SANDBOX; touch data/file named/file file; `+script+`
		for folder in $MESOS_SANDBOX/ $MESOS_SANDBOX/data/ $MESOS_SANDBOX/named/; do busybox chmod 777 $folder; done`)
	order.User, order.Resources = "nobody", []*mesos.Resource{plain}
	order.Sandbox = h.checkpoints.store.sandbox(run{"A1", "F1", name, name}.path())
	order.Environment = &mesos.Environment{Variables: []*mesos.Environment_Variable{{Name: new("MESOS_SANDBOX"), Value: &order.Sandbox}}}
	order.Container.Volumes = []*mesos.Volume{namedvolume.Mount{ID: "named-" + name}.At("named", false)}
	role := filepath.Join(h.Work, "volumes/roles", name)
	return order, []string{order.Sandbox, role + "/plain-" + name, role + "/named-" + name + "/data"}
}

// expectAccess checks for each folder whether a user of the host reaches its file.
func expectAccess(t *testing.T, who *host.Account, folders []string, want ...bool) {
	t.Helper()
	for i, folder := range folders {
		err := who.Do(func() error { _, err := os.Stat(filepath.Join(folder, "file")); return err })
		if want[i] && err != nil || !want[i] && !errors.Is(err, fs.ErrPermission) {
			t.Errorf("user %d reaches %s: want %t, error %v", who.UID, folder, want[i], err)
		}
	}
}

// Other users don't reach the files of a task, whatever modes it sets. Its own user does only if the task needs that.
func TestCloseTaskFiles(t *testing.T) {
	hosttest.NeedRoot(t, "to run tasks as another user")
	layer := imagetest.Busybox(t)
	own, err := host.LookUp("nobody")
	if err != nil {
		t.Fatal(err)
	}
	other := &host.Account{UID: 4711, GID: own.GID}
	h := &privateHost{Agent: containertest.New(t)}

	// The upgrade closes existing folders. A running task keeps its access, also through links.
	h.restart(t, false, nil)
	ended, endedFolders := h.task("ended", "")
	h.Run(ended)
	expectAccess(t, other, endedFolders, true, true, true)
	running, folders := h.task("running", "until [ -e continue ]; do sleep 0.05; done")
	if _, err := h.Start(running); err != nil {
		t.Fatal(err)
	}
	h.restart(t, true, nil, running.GetContainerId())
	results := make(chan *local.ContainerTerminated, 1)
	h.Wait(running.GetContainerId(), func(end *local.ContainerTerminated) { results <- end })
	if err := os.WriteFile(filepath.Join(running.GetSandbox(), "continue"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	if end := containertest.Await(t, results); end.GetWaitStatus() != 0 {
		t.Errorf("the running task has failed: %s", h.File(running, "stderr"))
	}
	expectAccess(t, other, endedFolders, false, false, false)
	expectAccess(t, other, folders, false, false, false)

	linked, folders := h.task("linked", "")
	h.Run(linked)
	expectAccess(t, other, folders, false, false, false)
	expectAccess(t, own, folders, true, true, true)

	images, err := image.Open(image.Options{Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	defer images.Close()
	mounts, err := filesystem.NewLinux(filesystem.Options{Images: images, SandboxDirectory: "/sandbox"})
	if err != nil {
		t.Fatal(err)
	}
	h.restart(t, true, []container.Isolator{mounts})
	mounted, folders := h.task("mounted", "")
	h.Run(mounted)
	expectAccess(t, other, folders, false, false, false)
	expectAccess(t, own, folders, true, false, false)

	// A user of the host with the number of an image's user must not reach a set-user-ID program of the container.
	name := imagetest.Serve(t, nil).Push("shell:1", imagetest.Image(t, v1.Config{}, layer))
	withImage, folders := h.task("image", "")
	withImage.Container.Mesos = &mesos.ContainerInfo_MesosInfo{Image: &mesos.Image{Type: mesos.Image_DOCKER.Enum(), Docker: &mesos.Image_Docker{Name: &name}}}
	h.Run(withImage)
	expectAccess(t, own, folders, false, false, false)

	// Without the option, users are still admitted to the folders that were closed.
	h.restart(t, false, nil)
	mounted.ContainerId, mounted.Sandbox = &mesos.ContainerID{Value: new("again")}, filepath.Join(mounted.GetSandbox(), "../again")
	h.Run(mounted)
}
