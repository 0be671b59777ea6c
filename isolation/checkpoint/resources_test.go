package checkpoint

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	"google.golang.org/protobuf/proto"
)

// persistent returns a persistent volume of the role dev.
func persistent(id string, source *mesos.Resource_DiskInfo_Source) *mesos.Resource {
	return &mesos.Resource{
		Name: proto.String("disk"), Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: proto.Float64(8)},
		Reservations: []*mesos.Resource_ReservationInfo{
			{Type: mesos.Resource_ReservationInfo_DYNAMIC.Enum(), Role: proto.String("dev")}},
		Disk: &mesos.Resource_DiskInfo{Source: source, Persistence: &mesos.Resource_DiskInfo_Persistence{Id: &id},
			Volume: &mesos.Volume{ContainerPath: proto.String("data"), Mode: mesos.Volume_RW.Enum()}},
	}
}

func exist(t *testing.T, want bool, paths ...string) {
	t.Helper()
	for _, path := range paths {
		if exists(path) != want {
			t.Errorf("%s exists: %t", path, !want)
		}
	}
}

// The data of a volume exists from CREATE to DESTROY, independently of other operations.
func TestPersistentVolumes(t *testing.T) {
	work, mount := ramFolder(t), ramFolder(t)
	a := newAgent(t, work)
	a.load()
	mounted := &mesos.Resource_DiskInfo_Source{Type: mesos.Resource_DiskInfo_Source_MOUNT.Enum(),
		Mount: &mesos.Resource_DiskInfo_Source_Mount{Root: &mount}}
	first, second := filepath.Join(work, "volumes/roles/dev/first"), filepath.Join(work, "volumes/roles/dev/second")
	a.stored(&local.StoreResources{Resources: []*mesos.Resource{persistent("first", nil), persistent("on mount", mounted)}})
	for _, folder := range []string{first, mount} {
		if err := os.WriteFile(filepath.Join(folder, "data"), []byte("x"), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	a = newAgent(t, work)
	a.load()
	a.stored(&local.StoreResources{Resources: []*mesos.Resource{
		persistent("first", nil), persistent("second", nil), persistent("on mount", mounted)}})
	exist(t, true, filepath.Join(first, "data"), filepath.Join(mount, "data"), second)

	a.stored(&local.StoreResources{Resources: []*mesos.Resource{persistent("second", nil)}})
	exist(t, false, first, filepath.Join(mount, "data"))
	exist(t, true, second, mount)
}

func TestVolumesWithoutCheckpoint(t *testing.T) {
	work := ramFolder(t)
	if err := os.CopyFS(work, os.DirFS("testdata/volumes-1")); err != nil {
		t.Fatal(err)
	}
	a := newAgent(t, work)
	if got := a.load().GetUnknownVolumes(); len(got) != 1 || !proto.Equal(got[0], persistent("first", nil)) {
		t.Errorf("the unknown volumes are %v", got)
	}
	a.stored(&local.StoreResources{Resources: []*mesos.Resource{persistent("first", nil)}})
	if got := newAgent(t, work).load().GetUnknownVolumes(); len(got) > 0 {
		t.Errorf("after the adoption, the unknown volumes are %v", got)
	}
	exist(t, true, filepath.Join(work, "volumes/roles/dev/first/data"))
}

func TestMissingVolumeIsNotCreatedAgain(t *testing.T) {
	work := ramFolder(t)
	a := newAgent(t, work)
	a.load()
	first, second := filepath.Join(work, "volumes/roles/dev/first"), filepath.Join(work, "volumes/roles/dev/second")
	a.stored(&local.StoreResources{Resources: []*mesos.Resource{persistent("first", nil)}})
	if err := os.RemoveAll(filepath.Join(work, "volumes")); err != nil {
		t.Fatal(err)
	}
	a.stored(&local.StoreResources{Resources: []*mesos.Resource{persistent("first", nil), persistent("second", nil)}})
	exist(t, false, first)
	exist(t, true, second)
}

// If the agent crashed during an operation, the next one completes it.
func TestCompleteInterruptedOperation(t *testing.T) {
	work := ramFolder(t)
	a := newAgent(t, work)
	a.stored(&local.StoreResources{Resources: []*mesos.Resource{persistent("old", nil)}})
	operation := &mesos.Operation{Uuid: &mesos.UUID{Value: []byte("0123456789abcdef")},
		Info:         &mesos.Offer_Operation{Type: mesos.Offer_Operation_CREATE.Enum()},
		LatestStatus: &mesos.OperationStatus{State: mesos.OperationState_OPERATION_FINISHED.Enum()}}
	target, err := appendRecord(nil, &local.ResourceState{
		Operations: []*mesos.Operation{operation}, Resources: []*mesos.Resource{persistent("new", nil)}})
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(work, "meta/resources", resourceTargetFile), target, 0o600); err != nil {
		t.Fatal(err)
	}

	loaded := newAgent(t, work).load()
	same(t, "checkpoint", loaded, &local.CheckpointLoaded{
		Operations: []*mesos.Operation{operation}, Resources: []*mesos.Resource{persistent("new", nil)}})
	exist(t, true, filepath.Join(work, "volumes/roles/dev/new"))
	exist(t, false, filepath.Join(work, "volumes/roles/dev/old"), filepath.Join(work, "meta/resources", resourceTargetFile))
}

// If the state is damaged, no volumes are removed.
func TestDamagedStateKeepsVolumes(t *testing.T) {
	work := ramFolder(t)
	a := newAgent(t, work)
	a.stored(&local.StoreResources{Resources: []*mesos.Resource{persistent("v", nil)}})
	if err := os.WriteFile(filepath.Join(work, "meta/resources", resourceStateFile), []byte("\xff"), 0o600); err != nil {
		t.Fatal(err)
	}
	a = newAgent(t, work)
	if loaded := a.load(); len(loaded.GetErrors()) != 1 || len(loaded.GetResources()) > 0 {
		t.Errorf("loaded %v", loaded)
	}
	a.stored(&local.StoreResources{})
	exist(t, true, filepath.Join(work, "volumes/roles/dev/v"))
}

// An agent before Mesos 1.8 has left a volume in its own format, and crashed while it destroyed a second volume and
// created a third one. Later changes are also written in this format.
func TestLegacyResources(t *testing.T) {
	work := ramFolder(t)
	older := func(ids ...string) (content []byte) {
		t.Helper()
		for _, id := range ids {
			volume, err := resources.Downgrade(persistent(id, nil))
			if err != nil {
				t.Fatal(err)
			}
			if content, err = appendRecord(content, volume); err != nil {
				t.Fatal(err)
			}
		}
		return content
	}
	info, volumes := filepath.Join(work, "meta/resources/resources.info"), filepath.Join(work, "volumes/roles/dev")
	for path, content := range map[string][]byte{
		info: older("stays", "goes"), filepath.Join(work, "meta/resources/resources.target"): older("stays", "comes"),
		filepath.Join(volumes, "stays/data"): []byte("x"), filepath.Join(volumes, "goes/data"): []byte("x"),
	} {
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	a := newAgent(t, work)
	same(t, "checkpoint", a.load(), &local.CheckpointLoaded{Resources: []*mesos.Resource{persistent("stays", nil), persistent("comes", nil)}})
	exist(t, true, filepath.Join(volumes, "stays/data"), filepath.Join(volumes, "comes"))
	exist(t, false, filepath.Join(volumes, "goes"))

	a.stored(&local.StoreResources{Resources: []*mesos.Resource{persistent("stays", nil)}})
	if content, err := os.ReadFile(info); err != nil || !bytes.Equal(content, older("stays")) {
		t.Errorf("legacy file: %q, %v", content, err)
	}
	exist(t, false, filepath.Join(work, "meta/resources/resources.target"))
	same(t, "checkpoint", newAgent(t, work).load(), &local.CheckpointLoaded{Resources: []*mesos.Resource{persistent("stays", nil)}})
}
