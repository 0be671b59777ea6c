package checkpoint

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// upgrade is the work directory of an earlier release, in which the runs "old" and "new" have written a database to
// their sandboxes instead of their volume.
type upgrade struct {
	*agent
	t            *testing.T
	work, volume string
	disk         *mesos.Resource
	reports      string
}

func newUpgrade(t *testing.T, mount string) *upgrade {
	u := &upgrade{t: t, work: ramFolder(t), disk: persistent("db", nil)}
	u.volume = cmp.Or(mount, filepath.Join(u.work, "volumes/roles/dev/db"))
	if mount != "" {
		u.disk.Disk.Source = &mesos.Resource_DiskInfo_Source{Type: mesos.Resource_DiskInfo_Source_MOUNT.Enum(), Mount: &mesos.Resource_DiskInfo_Source_Mount{Root: &mount}}
	}
	u.agent = newAgent(t, u.work)
	u.storeAll()
	u.stored(&local.StoreResources{Resources: []*mesos.Resource{u.disk}})
	for age, name := range []string{"new", "old"} {
		executor, own := storeExecutor(), proto.CloneOf(task)
		executor.ContainerId = &mesos.ContainerID{Value: &name}
		own.Resources = []*mesos.Resource{u.disk}
		own.Container = &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum(), Volumes: []*mesos.Volume{
			{ContainerPath: new("/var/lib/db"), HostPath: new("data"), Mode: mesos.Volume_RW.Enum()}}}
		u.stored(executor)
		u.stored(&local.StoreTask{AgentId: agentID, ExecutorId: executorID, ContainerId: executor.ContainerId, Task: own})
		launched := time.Now().Add(-time.Duration(age) * time.Hour)
		u.must(os.Chtimes(u.store.meta(run{"A1", "F1", "E1", name}.taskPath("T1"), taskInfoFile), launched, launched))
		u.must(os.MkdirAll(u.data(name)+"/base", 0o700))
		u.must(os.WriteFile(u.data(name)+"/base/table", []byte(name), 0o640))
		u.must(os.Link(u.data(name)+"/base/table", u.data(name)+"/hard"))
		u.must(os.Symlink("base/table", u.data(name)+"/soft"))
	}
	u.restart()
	return u
}

func (u *upgrade) must(err error) {
	u.t.Helper()
	if err != nil {
		u.t.Fatal(err)
	}
}

func (u *upgrade) restart() { u.agent = newAgent(u.t, u.work) }

func (u *upgrade) data(name string) string {
	return u.store.sandbox(run{"A1", "F1", "E1", name}.path(), "data")
}

func (u *upgrade) launch() error {
	return u.store.RestoreVolumes(&local.LaunchContainer{Resources: []*mesos.Resource{u.disk}}, func(line string) { u.reports += line + "\n" })
}

// collect requests the removal of a directory, and reports whether it was removed.
func (u *upgrade) collect(path string) bool {
	u.ask(&local.RemovePath{Path: path})
	return !exists(path)
}

// expectMoved checks that the volume has exactly the latest data, and that all sandboxes are garbage.
func (u *upgrade) expectMoved() {
	u.t.Helper()
	entries, _ := filepath.Glob(u.volume + "/*")
	content, _ := os.ReadFile(u.volume + "/soft")
	info, err := os.Stat(u.volume)
	u.must(err)
	if len(entries) != 3 || string(content) != "new" || !isSameFile(u.volume+"/hard", u.volume+"/base/table") || info.Mode().Perm() != 0o700 {
		u.t.Errorf("the volume has the mode %v and contains %q with the table %q", info.Mode(), entries, content)
	}
	if !u.collect(u.store.sandbox("slaves/A1")) || !u.collect(u.store.meta("slaves/A1")) {
		u.t.Error("the sandboxes are kept after the move")
	}
}

func TestStrandedDataIsKeptUntilItIsMoved(t *testing.T) {
	u := newUpgrade(t, "")
	latest := run{"A1", "F1", "E1", "new"}
	for _, path := range []string{latest.path(), latest.executorPath(), latest.frameworkPath(), latest.agentPath()} {
		if u.collect(u.store.sandbox(path)) || u.collect(u.store.meta(path)) {
			t.Fatalf("%s was removed", path)
		}
	}
	if !u.collect(u.store.sandbox(run{"A1", "F1", "E1", "C1"}.path())) {
		t.Error("another sandbox is kept")
	}
	u.must(u.launch())
	if !strings.Contains(u.reports, u.data("new")) || !strings.Contains(u.reports, u.data("old")+supersededSuffix) {
		t.Errorf("reports: %s", u.reports)
	}

	// Older data doesn't return if the app empties its volume.
	u.must(os.Rename(u.volume, u.volume+".moved"))
	u.must(os.Mkdir(u.volume, 0o755))
	u.restart()
	u.must(u.launch())
	u.must(os.Remove(u.volume)) // Only an empty directory can be removed.
	u.must(os.Rename(u.volume+".moved", u.volume))
	u.expectMoved()
}

// The next agent completes a move that was interrupted after any step.
func TestInterruptedMoveOfStrandedData(t *testing.T) {
	supersedeOld := func(u *upgrade) error { return supersede(u.data("old")) }
	copyAll := func(u *upgrade) error { return copyTree(u.data("new"), filepath.Join(u.volume, copyFolder)) }
	moveEntry := func(name string) func(*upgrade) error {
		return func(u *upgrade) error {
			return os.Rename(filepath.Join(u.volume, arrivedFolder, name), filepath.Join(u.volume, name))
		}
	}
	for name, steps := range map[string][]func(*upgrade) error{
		"rename": {
			supersedeOld, func(u *upgrade) error { return os.Rename(u.data("new"), filepath.Join(u.volume, arrivedFolder)) },
			moveEntry("base"), moveEntry("hard"), moveEntry("soft"),
		},
		"partial copy": {supersedeOld, copyAll, func(u *upgrade) error { return os.Truncate(filepath.Join(u.volume, copyFolder, "hard"), 1) }},
		"copy": {
			supersedeOld, copyAll,
			func(u *upgrade) error {
				return os.Rename(filepath.Join(u.volume, copyFolder), filepath.Join(u.volume, arrivedFolder))
			},
			func(u *upgrade) error { return supersede(u.data("new")) }, moveEntry("base"),
		},
	} {
		t.Run(name, func(t *testing.T) {
			for completed := range len(steps) + 1 {
				u := newUpgrade(t, "")
				for _, step := range steps[:completed] {
					u.must(step(u))
				}
				u.collect(filepath.Dir(u.data("new"))) // It succeeds only if the data has arrived.
				u.restart()
				u.must(u.launch())
				u.expectMoved()
			}
		})
	}
}

func TestMoveOfStrandedDataToFullDisk(t *testing.T) {
	u := newUpgrade(t, hosttest.SmallDisk(t, 256))
	u.must(os.Mkdir(u.volume+"/lost+found", 0o700))
	u.must(os.WriteFile(u.data("new")+"/large", []byte(strings.Repeat("x", 1<<20)), 0o600))
	u.must(os.Lchown(u.data("new")+"/hard", 70, 71))
	if err := u.launch(); err == nil || !strings.Contains(err.Error(), "the data remains in '"+u.data("new")) {
		t.Errorf("error %v", err)
	}
	if hasFiles(u.volume) || u.collect(filepath.Dir(u.data("new"))) {
		t.Fatal("the volume contains a partial copy, or the sandbox was removed")
	}
	u.must(os.Remove(u.data("new") + "/large"))
	u.must(u.launch())
	var stat unix.Stat_t
	if u.must(unix.Stat(u.volume+"/hard", &stat)); stat.Uid != 70 || stat.Gid != 71 || stat.Mode&0o777 != 0o640 {
		t.Errorf("the copy has the owner %d:%d and the mode %o", stat.Uid, stat.Gid, stat.Mode)
	}
	u.must(os.Remove(u.volume + "/lost+found"))
	u.expectMoved()
}

// Neither the data in a volume nor the latest stranded data is lost. The sandbox is kept as long as the volume exists.
func TestStrandedDataOfVolumeWithData(t *testing.T) {
	u := newUpgrade(t, "")
	write(t, u.volume+"/own")
	u.must(u.launch())
	if entries, _ := filepath.Glob(u.volume + "/*"); len(entries) != 1 || !strings.Contains(u.reports, "which is not empty") {
		t.Errorf("the volume contains %q; reports: %s", entries, u.reports)
	}
	if u.collect(filepath.Dir(u.data("new"))) {
		t.Error("the sandbox was removed")
	}
	u.stored(&local.StoreResources{})
	if !u.collect(filepath.Dir(u.data("new"))) {
		t.Error("the sandbox outlives the volume")
	}
}

// A task can replace the directory with a link to files that aren't its own.
func TestLinkIsNotStrandedData(t *testing.T) {
	u := newUpgrade(t, "")
	u.must(os.RemoveAll(u.data("old")))
	u.must(os.Rename(u.data("new"), u.work+"/foreign"))
	u.must(os.Symlink(u.work+"/foreign", u.data("new")))
	u.must(u.launch())
	if hasFiles(u.volume) || !hasFiles(u.work+"/foreign") {
		t.Error("the link was followed")
	}
}
