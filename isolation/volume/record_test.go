package volume_test

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/isolation/volume"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/wire"
)

// sync applies changes, and returns what is found of the volume "a".
func (a *agent) sync(changes ...*wire.RecordChange) *wire.FoundVolume {
	all, _ := a.Volumes()
	return volume.SyncRecords(all, changes)[0]
}

func (a *agent) recordFile() string { return filepath.Join(a.directory, "a", "record") }

// sampleRecord is the content of testdata/record.1.
var sampleRecord = &wire.DiskRecord{
	Id: "a", Name: "/shop/data", Generation: 2, ClusterId: "c1", State: wire.DiskRecord_CURRENT, Decision: 3, Used: true, Counter: 41, LastUse: 1767225600,
	Predecessors: []*wire.Predecessor{{Id: "z", Counter: 7}}, Periods: []*wire.UsePeriod{{Id: "p1"}, {Id: "p2", Start: 30}},
}

func TestRecordOfFormat1CanBeRead(t *testing.T) {
	a := newAgent(t)
	sample, err := os.ReadFile("testdata/record.1")
	must(t, err, os.WriteFile(a.recordFile(), sample, 0o600))
	if found := a.sync(); !proto.Equal(found.Record, sampleRecord) {
		t.Errorf("got %v", found)
	}
	must(t, os.WriteFile(a.recordFile(), append([]byte("2"), sample[1:]...), 0o600))
	if found := a.sync(); found.Record != nil || !strings.Contains(found.Error, "format 2") {
		t.Errorf("a later format gives %v", found)
	}
}

// A copy that was closed for a move stays closed after an upgrade.
func TestRecordOfMoveCanBeRead(t *testing.T) {
	a := newAgent(t)
	sample, err := os.ReadFile("testdata/record-moving.1")
	must(t, err, os.WriteFile(a.recordFile(), sample, 0o600))
	if found := a.sync(); found.Record.GetMovingTo() != "b" {
		t.Errorf("got %v, want a move to b", found)
	}
}

func TestInterruptedWriteLeavesOneRecord(t *testing.T) {
	a := newAgent(t)
	former := a.sync().Record
	before, err := os.ReadFile(a.recordFile())
	a.sync(&wire.RecordChange{Expected: former, Record: sampleRecord})
	after, err2 := os.ReadFile(a.recordFile())
	must(t, err, err2)
	line := len(after) / 2
	for written, want := range map[int]*wire.DiskRecord{20: former, line: sampleRecord, line + 20: sampleRecord} {
		must(t, os.WriteFile(a.recordFile(), append(bytes.Clone(after[:written]), before[written:]...), 0o600))
		if found := a.sync(); !proto.Equal(found.Record, want) {
			t.Errorf("after %d bytes: got %v, want %v", written, found, want)
		}
	}
	must(t, os.WriteFile(a.recordFile(), make([]byte, len(after)), 0o600))
	if found := a.sync(&wire.RecordChange{Record: sampleRecord}); found.Record != nil || !strings.Contains(found.Error, "damaged") {
		t.Errorf("a damaged record gives %v", found)
	}
}

func TestOnlyTheExpectedRecordIsReplaced(t *testing.T) {
	a := newAgent(t)
	for _, expected := range []*wire.DiskRecord{nil, {Id: "a", Counter: 1}} {
		if found := a.sync(&wire.RecordChange{Expected: expected, Record: sampleRecord}); found.Record.GetCounter() != 0 {
			t.Errorf("expecting %v gives %v", expected, found)
		}
	}
	must(t, os.Rename(filepath.Join(a.directory, "b", "record"), a.recordFile()))
	if found := a.sync(); found.Record != nil || !strings.Contains(found.Error, "another volume") {
		t.Errorf("the disk of another volume gives %v", found)
	}
}

func TestMissingFilesAreNotReplaced(t *testing.T) {
	a := newAgent(t)
	a.sync(&wire.RecordChange{Expected: a.sync().Record, Record: sampleRecord})
	must(t, os.Remove(filepath.Join(a.directory, "b", "record")))
	for _, id := range []string{"a", "b"} {
		err := a.attach(t.Context(), "1", namedvolume.Mount{ID: id, Content: namedvolume.FromImage}, nil, func(*os.Root) error { return nil })
		if err == nil || !strings.Contains(err.Error(), "files are missing") {
			t.Errorf("volume %s: got %v", id, err)
		}
	}
}

// The agent may not have noticed the damage yet.
func TestDamagedRecordPreventsLaunch(t *testing.T) {
	a := newAgent(t)
	must(t, os.Mkdir(filepath.Join(a.directory, "a", volume.Data), 0o755), os.WriteFile(a.recordFile(), []byte("junk\n"), 0o600))
	if err := a.attach(t.Context(), "1", namedvolume.Mount{ID: "a"}, nil, nil); err == nil || !strings.Contains(err.Error(), "it is damaged") {
		t.Errorf("got %v", err)
	}
}

func TestOnlyTasksMayEmptyAVolume(t *testing.T) {
	a := newAgent(t)
	rows := filepath.Join(a.directory, "a", volume.Data, "rows")
	use := func() *wire.FoundVolume {
		former := a.sync().Record
		return a.sync(&wire.RecordChange{Expected: former, Record: &wire.DiskRecord{Id: "a", Used: true, Counter: former.Counter + 1}})
	}
	expect := func(when string, found *wire.FoundVolume, want bool) {
		t.Helper()
		if found.HasFiles != want || found.Error != "" {
			t.Errorf("%s: got %v", when, found)
		}
	}
	must(t, os.Mkdir(filepath.Dir(rows), 0o755))
	use()
	expect("never written", a.sync(), true)
	must(t, os.WriteFile(rows, nil, 0o644))
	use()
	must(t, os.Remove(rows))
	expect("emptied without a task", a.sync(), false)
	expect("read again", a.sync(), false)
	must(t, os.Mkdir(filepath.Join(filepath.Dir(rows), "lost+found"), 0o700))
	expect("a new file system", a.sync(), false)
	if err := a.Backup(t.Context(), "a", io.Discard); !errors.Is(err, namedvolume.ErrConflict) {
		t.Errorf("a backup of missing files: got %v", err)
	}
	must(t, os.WriteFile(rows, nil, 0o644))
	expect("brought back", a.sync(), true)
	must(t, os.Remove(rows))
	expect("emptied by a task", use(), true)
	expect("after that task", a.sync(), true)
}

// The agent counts a launch as a use, before or after the container mounts the volume.
func TestFilesRemovedJustBeforeLaunch(t *testing.T) {
	for _, countsFirst := range []bool{false, true} {
		a := newAgent(t)
		rows := filepath.Join(a.directory, "a", volume.Data, "rows")
		use := func(at time.Time) *wire.FoundVolume {
			former := a.sync().Record
			return a.sync(&wire.RecordChange{Expected: former, Record: &wire.DiskRecord{Id: "a", Used: true, Counter: former.Counter + 1, LastUse: at.Unix()}})
		}
		attach := func() error { return a.attach(t.Context(), "1", namedvolume.Mount{ID: "a"}, nil, nil) }
		must(t, os.Mkdir(filepath.Dir(rows), 0o755), os.WriteFile(rows, nil, 0o644))
		use(time.Now().Add(-time.Minute))
		must(t, os.Remove(rows))
		if countsFirst {
			use(time.Now())
		}
		if err := attach(); err == nil || !strings.Contains(err.Error(), "files are missing") {
			t.Errorf("counted first: %v: got %v", countsFirst, err)
		}
		if found := use(time.Now()); found.HasFiles {
			t.Errorf("counted first: %v: got %v", countsFirst, found)
		}
		must(t, os.WriteFile(rows, nil, 0o644), attach())
		use(time.Now())
		must(t, os.Remove(rows))
		if now := a.sync().Record.LastUse; !use(time.Unix(now, 0)).HasFiles {
			t.Errorf("counted first: %v: a task can't empty the volume after its files have returned", countsFirst)
		}
	}
}
