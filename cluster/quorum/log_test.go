package quorum

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/logfile"
	"github.com/troupe-project/troupe/messages/wire"
)

func entry(index, term uint64, data string) *wire.LogEntry {
	return &wire.LogEntry{Index: &index, Term: &term, Data: []byte(data)}
}

func open(t *testing.T, workDir string) (*Log, *local.QuorumLogRead) {
	t.Helper()
	l, err := OpenLog(workDir, zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	read, err := l.read()
	if err != nil {
		t.Fatal(err)
	}
	return l, read
}

// written returns the directory and the file of a closed log with some writes.
func written(t *testing.T) (workDir, path string) {
	t.Helper()
	workDir = t.TempDir()
	l, read := open(t, workDir)
	if !read.Blank {
		t.Error("a log that doesn't exist is not blank")
	}
	for _, write := range []*local.WriteQuorumLog{
		{Term: 1, Vote: 7},
		{Term: 1, Vote: 7, Commit: 1, Entries: []*wire.LogEntry{entry(1, 1, "a"), entry(2, 1, "b"), entry(3, 1, "c")}},
		{Entries: []*wire.LogEntry{entry(2, 2, strings.Repeat("B", 2000))}},
	} {
		if err := l.write(write); err != nil {
			t.Fatal(err)
		}
	}
	l.Close()
	return workDir, filepath.Join(workDir, folderName, logName)
}

// recordsOf returns the content of the file without the zeros at its end.
func recordsOf(t *testing.T, path string) []byte {
	t.Helper()
	whole, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return bytes.TrimRight(whole, "\x00")
}

func TestLogRoundTrip(t *testing.T) {
	workDir, _ := written(t)
	want := &local.QuorumLogRead{Term: 1, Vote: 7, Commit: 1, Entries: []*wire.LogEntry{entry(1, 1, "a"), entry(2, 2, strings.Repeat("B", 2000))}}
	l, read := open(t, workDir)
	if !proto.Equal(read, want) {
		t.Errorf("read %v, want %v", read, want)
	}
	snapshot := &wire.LogSnapshot{Data: []byte("all"), Metadata: &wire.LogSnapshot_Metadata{Index: new(uint64(2)), Term: new(uint64(2))}}
	if err := l.write(&local.WriteQuorumLog{Term: 3, Anew: true, Snapshot: snapshot, Entries: []*wire.LogEntry{entry(3, 3, "d")}}); err != nil {
		t.Fatal(err)
	}
	l.Close()
	want = &local.QuorumLogRead{Term: 3, Snapshot: snapshot, Entries: []*wire.LogEntry{entry(3, 3, "d")}}
	if _, read = open(t, workDir); !proto.Equal(read, want) {
		t.Errorf("after a snapshot: read %v, want %v", read, want)
	}
}

// Regardless of where the last write was cut off, all earlier writes are kept.
func TestTornWriteIsRemoved(t *testing.T) {
	workDir, path := written(t)
	whole := recordsOf(t, path)
	last := bytes.Index(whole, []byte("\x22\x01c")) + 3 // end of the previous write
	for _, damage := range map[string]func() []byte{
		"its end is missing":        func() []byte { return whole[:len(whole)-1] },
		"only its head is there":    func() []byte { return whole[:last+12] },
		"its head is not all there": func() []byte { return whole[:last+3] },
		"a sector was not written": func() []byte {
			torn := []byte(string(whole))
			clear(torn[1024:1536])
			return torn
		},
	} {
		if err := os.WriteFile(path, damage(), 0o600); err != nil {
			t.Fatal(err)
		}
		l, read := open(t, workDir)
		if len(read.Entries) != 3 || string(read.Entries[1].Data) != "b" {
			t.Errorf("%d bytes: read %v", len(damage()), read)
		}
		if err := l.write(&local.WriteQuorumLog{Entries: []*wire.LogEntry{entry(4, 2, "on")}}); err != nil {
			t.Error(err)
		}
		l.Close()
		if l, read = open(t, workDir); len(read.Entries) != 4 {
			t.Errorf("written after a torn write: %v", read)
		}
		l.Close()
	}
}

// A log that is cut off or zeroed anywhere before its last record is reported as damaged, and is left unchanged. It
// still counts as the registry of a quorum.
func TestDamagedLogIsLeftAlone(t *testing.T) {
	workDir, path := written(t)
	whole := recordsOf(t, path)
	l, err := OpenLog(workDir, zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	for at := range bytes.Index(whole, []byte("\x22\x01c")) {
		for _, damaged := range [][]byte{whole[:at], append(whole[:at:at], make([]byte, len(whole)-at)...)} {
			if err := os.WriteFile(path, damaged, 0o600); err != nil {
				t.Fatal(err)
			}
			if _, err := l.read(); !errors.Is(err, errDamaged) || !strings.Contains(err.Error(), path) {
				t.Fatalf("damage from byte %d on: the error is %v", at, err)
			}
			if l.write(&local.WriteQuorumLog{Anew: true}) == nil || CheckAlone(workDir) == nil {
				t.Fatalf("damage from byte %d on: the log counts as empty", at)
			}
			if after, err := os.ReadFile(path); err != nil || !bytes.Equal(after, damaged) {
				t.Fatalf("damage from byte %d on: the file was changed: %v", at, err)
			}
		}
	}
}

// The log of a master that only waited is empty, in this version and in earlier ones. A restore needs no force.
func TestRestoreAfterWaiting(t *testing.T) {
	earlier, current := t.TempDir(), t.TempDir()
	if err := errors.Join(os.Mkdir(filepath.Join(earlier, folderName), 0o755),
		os.WriteFile(filepath.Join(earlier, folderName, logName), []byte(logfile.Magic), 0o600)); err != nil {
		t.Fatal(err)
	}
	l, _ := open(t, current)
	if err := errors.Join(l.write(&local.WriteQuorumLog{Blank: true, Identity: &wire.QuorumIdentity{Member: new("disk")}}), l.Close()); err != nil {
		t.Fatal(err)
	}
	for _, workDir := range []string{earlier, current} {
		if err := Restore(workDir, statestore.Backup{}, false); err != nil {
			t.Error(err)
		}
		if kept, _ := filepath.Glob(filepath.Join(workDir, folderName, "*.replaced*")); len(kept) > 0 {
			t.Errorf("an empty log was kept: %v", kept)
		}
	}
}

// Each command that replaces a log keeps it, however often the command is repeated, and also if the log is damaged.
func TestReplacedLogsAreKept(t *testing.T) {
	workDir, path := written(t)
	contents := func(*local.QuorumLogRead) (*local.QuorumState, uint64, string, error) {
		return &local.QuorumState{}, 1, "", nil
	}
	restore := func() error { return Restore(workDir, statestore.Backup{}, true) }
	recovery := func() error { _, err := Recover(workDir, contents); return err }
	online := func() error {
		l, err := OpenLog(workDir, zerolog.Nop())
		if err != nil {
			return err
		}
		return errors.Join(l.write(&local.WriteQuorumLog{Anew: true, KeepFormer: true, Snapshot: &wire.LogSnapshot{}}), l.Close())
	}
	var want [][]byte
	for i, command := range []func() error{restore, restore, recovery, recovery, online, online, restore} {
		if i >= 5 {
			if err := os.Truncate(path, int64(i)); err != nil {
				t.Fatal(err)
			}
		}
		want = append(want, recordsOf(t, path))
		if err := command(); err != nil {
			t.Fatalf("command %d: %v", i, err)
		}
	}
	for i := range want {
		kept := strings.TrimSuffix(fmt.Sprintf("%s.replaced.%d", path, i+1), ".1")
		if !bytes.Equal(recordsOf(t, kept), want[i]) {
			t.Errorf("%s isn't the log that command %d replaced", kept, i)
		}
	}
}

func TestLogIsLocked(t *testing.T) {
	workDir := t.TempDir()
	open(t, workDir)
	if _, err := OpenLog(workDir, zerolog.Nop()); !errors.Is(err, ErrInUse) {
		t.Errorf("a second one: %v", err)
	}
}

// After a failed write, nothing is appended until the log was read again.
func TestFailedWriteClosesLog(t *testing.T) {
	workDir := t.TempDir()
	l, _ := open(t, workDir)
	l.file.Close()
	for range 2 {
		if err := l.write(&local.WriteQuorumLog{Term: 1}); err == nil {
			t.Error("a write to a closed file succeeded")
		}
	}
	if _, err := l.read(); err != nil {
		t.Fatal(err)
	}
	if err := l.write(&local.WriteQuorumLog{Term: 1}); err != nil {
		t.Error(err)
	}
}

// A master with a full disk can't rewrite its log, and reports how to find out what uses the space.
func TestFullDiskError(t *testing.T) {
	workDir := hosttest.SmallDisk(t, 64)
	l, _ := open(t, workDir)
	filling, err := os.Create(filepath.Join(workDir, "filling"))
	if err != nil {
		t.Fatal(err)
	}
	defer filling.Close()
	for err == nil {
		_, err = filling.Write(make([]byte, 4096))
	}
	if _, err := l.read(); err == nil || !strings.Contains(l.problem(err), "no space left on device; see `df -h "+l.path+"`") {
		t.Errorf("the problem is %v", err)
	}
}

// A log can begin with a backup. The cluster then has a name that differs from those of other clusters.
func TestRestoredLog(t *testing.T) {
	workDir, _ := written(t)
	entries := []*local.Entry{{Key: "agent/1", Value: []byte("there")}}
	backup := statestore.Backup{Entries: entries, Frameworks: []*local.FrameworkData{{Framework: "marathon", Entries: entries}}}
	if err := Restore(workDir, backup, false); !errors.Is(err, ErrNotEmpty) {
		t.Errorf("over an existing log: %v", err)
	}
	if err := Restore(workDir, backup, true); err != nil {
		t.Fatal(err)
	}
	_, read := open(t, workDir)
	state := &local.QuorumState{}
	if err := proto.Unmarshal(read.GetSnapshot().GetData(), state); err != nil {
		t.Fatal(err)
	}
	if read.Blank || len(read.Entries) > 0 || state.Cluster == "" || len(state.Entries) != 1 || !proto.Equal(state.Entries[0], entries[0]) ||
		len(state.Frameworks) != 1 || !proto.Equal(state.Frameworks[0], backup.Frameworks[0]) {
		t.Errorf("the log is %v with %v", read, state)
	}
	if err := Restore(workDir, backup, true); !errors.Is(err, ErrInUse) {
		t.Errorf("while a master uses it: %v", err)
	}
}

// Without --masters, a master would create an empty registry in addition to that of the quorum.
func TestStartWithoutMasters(t *testing.T) {
	workDir := t.TempDir()
	expect := func(want string) {
		t.Helper()
		if err := CheckAlone(workDir); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
	expect("")
	if err := Restore(workDir, statestore.Backup{}, false); err != nil {
		t.Fatal(err)
	}
	expect("started without --masters")
	own, err := statestore.OpenFile(workDir)
	if err != nil {
		t.Fatal(err)
	}
	defer own.Close()
	before := time.Now().Add(-time.Hour)
	if err := os.Chtimes(filepath.Join(workDir, folderName, logName), before, before); err != nil {
		t.Fatal(err)
	}
	expect("")
	if LeavesBehind(workDir) {
		t.Error("a log with entries left files behind")
	}
	if err := os.RemoveAll(filepath.Join(workDir, folderName)); err != nil {
		t.Fatal(err)
	}
	if !LeavesBehind(workDir) {
		t.Error("without a log, the local registry was removed")
	}
}

// lastResponse keeps the last message of a log.
type lastResponse struct {
	actors.Messenger
	msg actors.Message
}

func (r *lastResponse) Send(_ actors.PID, msg actors.Message) { r.msg = msg }

// A master starts and writes on a full disk, also if its log is larger than the usual headroom.
func TestLogUsesHeadroomOnFullDisk(t *testing.T) {
	workDir := hosttest.SmallDisk(t, 32<<10)
	for n, size := range []int{1 << 20, 10_000, 10_000} {
		l, err := OpenLog(workDir, zerolog.Nop())
		if err != nil {
			t.Fatal(err)
		}
		var last lastResponse
		l.Receive(&last, actors.PID{}, &local.ReadQuorumLog{})
		if read := last.msg.(*local.QuorumLogRead); read.Error != "" || len(read.Entries) != n {
			t.Fatalf("start %d: %d entries, error %q", n, len(read.Entries), read.Error)
		}
		if n > 0 {
			hosttest.FillDisk(t, workDir)
		}
		l.Receive(&last, actors.PID{}, &local.WriteQuorumLog{Term: 1, Entries: []*wire.LogEntry{entry(uint64(n+1), 1, strings.Repeat("x", size))}})
		if written := last.msg.(*local.QuorumLogWritten); written.Error != "" {
			t.Fatalf("write %d: %s", n, written.Error)
		}
		l.Close()
		hosttest.FillDisk(t, workDir)
	}
}
