package volume

import (
	"bytes"
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/wire"
)

// measuredDisk contains the volumes of an agent. Their directories have the names of their persistence IDs.
type measuredDisk struct {
	*testing.T
	*Usage
	top string
	all map[string]*resources.Resource
}

func newMeasuredDisk(t *testing.T) *measuredDisk {
	d := &measuredDisk{T: t, top: t.TempDir(), all: map[string]*resources.Resource{}}
	d.restart()
	return d
}

func (d *measuredDisk) restart() {
	d.Usage = NewUsage(func() (map[string]*resources.Resource, error) { return d.all, nil }, filepath.Join(d.top, "usage.json"))
}

// reserve creates or resizes a volume. The name can be empty.
func (d *measuredDisk) reserve(id, name string, megabytes float64) {
	for r := range resources.New(&mesos.Resource{
		Name: new("disk"), Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: &megabytes},
		Reservations: []*mesos.Resource_ReservationInfo{{Type: mesos.Resource_ReservationInfo_DYNAMIC.Enum(), Role: new("troupe"),
			Labels: namedvolume.Label{Framework: "marathon", Name: name, Generation: 1}.Proto()}},
		Disk: &mesos.Resource_DiskInfo{Persistence: &mesos.Resource_DiskInfo_Persistence{Id: &id}},
	}).All() {
		d.all[filepath.Join(d.top, id)] = r
	}
}

// fill replaces the content of a volume, and measures it.
func (d *measuredDisk) fill(id string, megabytes float64) {
	content, folder := make([]byte, int(megabytes*(1<<20))), filepath.Join(d.top, id, Data)
	rand.Read(content) // Some file systems don't allocate space for zeros.
	if err := errors.Join(os.MkdirAll(folder, 0o700), os.WriteFile(filepath.Join(folder, "file"), content, 0o600)); err != nil {
		d.Fatal(err)
	}
	d.measure(d.Context())
}

// expect checks the affected objects and the volumes of all problems.
func (d *measuredDisk) expect(step, want string) {
	d.Helper()
	got := ""
	for _, one := range d.Troubles(d.Context()) {
		got += one.Affected[0] + " [" + one.Volume + "]"
	}
	if got != want {
		d.Errorf("%s: got %q, want %q", step, got, want)
	}
}

func TestOversizedVolume(t *testing.T) {
	const reported = "volume /shop/data [/shop/data]"
	d := newMeasuredDisk(t)
	d.reserve("a", "/shop/data", 4)
	d.fill("a", 4.1)
	d.expect("slightly larger", "")
	d.fill("a", 6)
	d.expect("much larger", reported)
	d.fill("a", 4.1)
	d.expect("still too large", reported)
	d.restart()
	d.expect("before the next agent has measured it", reported)
	directory := filepath.Join(d.top, "a")
	os.Rename(directory, directory+".away")
	d.measure(t.Context())
	d.expect("not mounted", reported)
	os.Rename(directory+".away", directory)
	d.fill("a", 3)
	d.expect("fits again", "")
	d.restart()
	d.expect("fits after a restart", "")

	d.fill("a", 6)
	d.expect("larger again", reported)
	d.reserve("a", "/shop/data", 8)
	d.expect("resized", "")
	d.reserve("a", "/shop/data", namedvolume.DefaultReservation)
	d.fill("a", 40)
	d.expect("without a size", "")
	d.reserve("a", "/shop/data", 4)
	SyncRecords(d.all, []*wire.RecordChange{{Record: &wire.DiskRecord{Id: "a", State: wire.DiskRecord_REPLACED}}})
	d.expect("replaced", "")
	d.reserve("a", "", 4)
	d.expect("without a name", "volume a []")
	clear(d.all)
	d.expect("destroyed", "")
}

// An agent of version 0.3.0 wrote the sample.
func TestUsageOfFormat1CanBeRead(t *testing.T) {
	d := newMeasuredDisk(t)
	content, err := os.ReadFile("testdata/usage1.json")
	if err := errors.Join(err, os.WriteFile(d.file, bytes.ReplaceAll(content, []byte("/var/lib/troupe/agent-1/volumes/roles/troupe"), []byte(d.top)), 0o600)); err != nil {
		t.Fatal(err)
	}
	d.restart()
	d.reserve("shop_files#1#6ea5482d-59ef-49ef-8c6a-eed3d3931191", "/data", 2)
	const want = "volume /data uses 3MB, but its size is 2MB, so it can fill the disk; if it needs that space, raise its size in the definition of its app"
	if found := d.Troubles(t.Context()); len(found) != 1 || found[0].Text != want || found[0].Since != 1798875244 {
		t.Errorf("got %v", found)
	}
}

func TestLargestVolumes(t *testing.T) {
	d := newMeasuredDisk(t)
	d.reserve("a", "/a", 100)
	d.reserve("b", "/b", 100)
	d.reserve("c", "/c", 100)
	d.reserve("d", "", 100)
	for id, megabytes := range map[string]float64{"a": 1, "b": 3, "c": 4, "d": 2} {
		d.fill(id, megabytes)
	}
	SyncRecords(d.all, []*wire.RecordChange{{Record: &wire.DiskRecord{Id: "b", State: wire.DiskRecord_REPLACED}}})
	d.measure(t.Context())
	var top syscall.Stat_t
	if err := syscall.Stat(d.top, &top); err != nil {
		t.Fatal(err)
	}
	if got, want := d.Largest(uint64(top.Dev)), "volume /c (4MB), volume /b@1 (3MB), volume d (2MB)"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := d.Largest(uint64(top.Dev) + 1); got != "" {
		t.Errorf("on another disk: got %q", got)
	}
}

func TestLargestUsersOfAnyKind(t *testing.T) {
	d := newMeasuredDisk(t)
	d.top = hosttest.SmallDisk(t, 12<<10)
	d.Others = func() map[string][]string {
		return map[string][]string{"logs": {filepath.Join(d.top, "first"), filepath.Join(d.top, "second"), filepath.Join(d.top, "removed")}}
	}
	d.reserve("a", "/a", 100)
	for id, megabytes := range map[string]float64{"a": 2, "first": 1, "second": 2, "unknown": 5} {
		d.fill(id, megabytes)
	}
	var top syscall.Stat_t
	if err := syscall.Stat(d.top, &top); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"", "other files of the host (5MB), logs (3MB), volume /a (2MB)"} {
		if got := d.Largest(uint64(top.Dev)); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		d.measure(t.Context())
	}
}
