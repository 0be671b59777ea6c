package statestore

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/local"
)

func backupOf(t *testing.T, entries ...*local.Entry) []byte {
	t.Helper()
	var file bytes.Buffer
	if err := WriteBackup(&file, &local.BackupHeader{Build: "1.2", Node: "10.0.0.1:5050", MadeNanos: 5}, entries); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

func TestBackupRoundTrip(t *testing.T) {
	for _, want := range [][]*local.Entry{nil, put("format", "1"), put("agent/S0", "", "format", "1", "weight/a/b", "\x00\n")} {
		backup, err := ReadBackup(bytes.NewReader(backupOf(t, want...)))
		header, got := backup.Header, backup.Entries
		if err != nil {
			t.Fatal(err)
		}
		if header.Node != "10.0.0.1:5050" || header.MadeNanos != 5 || header.Entries != uint64(len(want)) {
			t.Errorf("header %v", header)
		}
		if fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
}

// Missing, modified and additional data is always detected.
func TestDamagedBackups(t *testing.T) {
	whole := backupOf(t, put("agent/S0", "an agent", "format", "1")...)
	refused := func(what string, file []byte) {
		t.Helper()
		_, err := ReadBackup(bytes.NewReader(file))
		if !errors.Is(err, ErrDamagedBackup) && !errors.Is(err, ErrNoBackup) && !errors.Is(err, ErrNewerBackup) {
			t.Errorf("%s: %v", what, err)
		}
	}
	for i := range whole {
		refused(fmt.Sprintf("cut off after %d bytes", i), whole[:i])
		for _, bit := range []byte{1, 0x10, 0x80} {
			changed := bytes.Clone(whole)
			changed[i] ^= bit
			refused(fmt.Sprintf("byte %d of %d is %q instead of %q", i, len(whole), changed[i], whole[i]), changed)
		}
	}
	refused("followed by something", append(bytes.Clone(whole), "1\nx"...))
	_, err := ReadBackup(bytes.NewReader(whole[:len(whole)-1]))
	if want := "damaged: the checksum can't be read: read a record of 32 bytes: unexpected EOF"; fmt.Sprint(err) != want {
		t.Errorf("cut off: %v, want %s", err, want)
	}
}

// Framework data is written after the registry, in several parts. Backups without it have the older format.
func TestBackupWithFrameworks(t *testing.T) {
	var apps []*local.Entry
	for i := range 3 * entriesTogether {
		apps = append(apps, put("app/"+strconv.Itoa(i), "web")...)
	}
	whole := Backup{Header: &local.BackupHeader{}, Entries: put("format", "1"), Frameworks: []*local.FrameworkData{
		{Framework: "chronos", Principal: "jobs", Entries: apps[:1]}, {Framework: "marathon", Entries: apps},
	}}
	for _, frameworks := range [][]*local.FrameworkData{whole.Frameworks, nil} {
		whole.Frameworks = frameworks
		var file bytes.Buffer
		if err := whole.Write(&file); err != nil {
			t.Fatal(err)
		}
		read, err := ReadBackup(&file)
		if err != nil {
			t.Fatal(err)
		}
		if want := uint32(min(len(frameworks), 1) + 1); read.Header.Format != want {
			t.Errorf("the format is %d, want %d", read.Header.Format, want)
		}
		if len(read.Entries) != 1 || !slices.EqualFunc(read.Frameworks, frameworks, func(a, b *local.FrameworkData) bool { return proto.Equal(a, b) }) {
			t.Errorf("read %v", read)
		}
	}
}

func TestOtherFilesAndNewerBackups(t *testing.T) {
	_, err := ReadBackup(strings.NewReader("PK\x03\x04 something else"))
	if !errors.Is(err, ErrNoBackup) {
		t.Errorf("another file: %v", err)
	}
	header, err := proto.Marshal(&local.BackupHeader{Magic: backupMagic, Format: backupFormat + 1, Build: "9.0"})
	if err != nil {
		t.Fatal(err)
	}
	_, err = ReadBackup(bytes.NewReader(codec.AppendRecord(nil, header)))
	if want := "created by a newer version, 9.0: format 3, but this build supports formats up to 2"; fmt.Sprint(err) != want {
		t.Errorf("a newer one: %v, want %s", err, want)
	}
}

// observed is a store that records its content after each write.
type observed struct {
	*Memory
	after []map[string]string
}

func (o *observed) Store(put []*local.Entry, delete []string) error {
	if err := o.Memory.Store(put, delete); err != nil {
		return err
	}
	now := map[string]string{}
	for key, value := range o.entries {
		now[key] = string(value)
	}
	o.after = append(o.after, now)
	return nil
}

// While a registry is being replaced in several writes, it is marked as incomplete.
func TestInterruptedReplaceIsMarked(t *testing.T) {
	store := &observed{Memory: NewMemory()}
	if err := store.Memory.Store(put("agent/old", "x", "agent/kept", "old", "format", "1"), nil); err != nil {
		t.Fatal(err)
	}
	wanted := put("agent/kept", "new", "format", "1")
	for i := range 10 {
		wanted = append(wanted, put(fmt.Sprint("agent/", i), strings.Repeat("x", replacedAtOnce/4))...)
	}
	if err := Replace(store, put("format", "unfinished")[0], wanted); err != nil {
		t.Fatal(err)
	}
	if len(store.after) < 4 {
		t.Errorf("%d writes, want several", len(store.after))
	}
	last := len(store.after) - 1
	for i, now := range store.after {
		if want := map[bool]string{true: "1", false: "unfinished"}[i == last]; now["format"] != want {
			t.Errorf("format after write %d of %d: %q, want %q", i+1, last+1, now["format"], want)
		}
	}
	if now := store.after[last]; len(now) != len(wanted) || now["agent/kept"] != "new" {
		t.Errorf("%d entries at the end, want %d", len(now), len(wanted))
	}
}

func FuzzReadBackup(f *testing.F) {
	var file bytes.Buffer
	if err := WriteBackup(&file, &local.BackupHeader{}, put("format", "1")); err != nil {
		f.Fatal(err)
	}
	f.Add(file.Bytes())
	f.Add([]byte("3\nabc"))
	f.Fuzz(func(t *testing.T, content []byte) {
		backup, err := ReadBackup(bytes.NewReader(content))
		header, entries := backup.Header, backup.Entries
		if err == nil && header.Entries != uint64(len(entries)) {
			t.Errorf("%d entries of %d", len(entries), header.Entries)
		}
	})
}
