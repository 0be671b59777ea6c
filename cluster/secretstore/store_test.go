package secretstore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rs/zerolog"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/live"
	"github.com/troupe-project/troupe/actors/registrar"
	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// lead starts a registrar on the entries, as a new leading master does, and returns its store.
func lead(t *testing.T, entries statestore.Store, protection Protection) *Store {
	t.Helper()
	node := live.NewNode(live.Config{Address: "127.0.0.1:0", Log: zerolog.Nop()})
	t.Cleanup(func() { node.Stop(context.Background()) })
	adapter, err := node.Open("store", statestore.NewAdapter(entries))
	if err != nil {
		t.Fatal(err)
	}
	spec := actors.SpecOf(actors.StopActor, registrar.New)
	pid, err := node.SpawnAs("registrar", "registrar", spec, &local.RegistrarConfig{StorePid: adapter.Self().Text()})
	if err != nil {
		t.Fatal(err)
	}
	ask := func(ctx context.Context, question actors.Message) (actors.Message, error) {
		return node.Messenger().Ask(ctx, pid, question)
	}
	answer, err := ask(t.Context(), &local.RecoverRegistry{MasterInfo: &mesos.MasterInfo{Id: new("m"), Ip: new(uint32(1)), Port: new(uint32(1))}})
	if err != nil || answer.(*local.RegistryRecovered).Error != "" {
		t.Fatal(answer, err)
	}
	return New(ask, protection)
}

func keyFile(t *testing.T, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(path, []byte(strings.Repeat(content, 32)), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func set(t *testing.T, s *Store, name, value string) *local.SecretInfo {
	t.Helper()
	info, err := s.Set(t.Context(), nil, name, []byte(value), "alice")
	if err != nil {
		t.Fatalf("set %s: %v", name, err)
	}
	return info
}

func expect(t *testing.T, s *Store, name, want string) {
	t.Helper()
	if value, err := s.Get(t.Context(), name); err != nil || string(value) != want {
		t.Errorf("%s is %q, %v; want %q", name, value, err, want)
	}
}

func expectRefusal(t *testing.T, err error, status int, text string) {
	t.Helper()
	if !errors.Is(err, &Error{Status: status}) || !strings.Contains(err.Error(), text) {
		t.Errorf("the error is %v, want status %d and %q", err, status, text)
	}
}

// Repeating a command changes nothing, and the next leader has both values.
func TestRepeatedChanges(t *testing.T) {
	entries, protection := statestore.NewMemory(), Protection{File: keyFile(t, "a")}
	s := lead(t, entries, protection)
	set(t, s, "shop/db", "one")
	_, err := s.Rollback(t.Context(), "shop/db", "")
	expectRefusal(t, err, http.StatusConflict, "no previous value")
	if first, second := set(t, s, "shop/db", "two"), set(t, s, "shop/db", "two"); first.Unchanged || !second.Unchanged || first.Changed != second.Changed {
		t.Errorf("setting a value twice: %v, %v", first, second)
	}
	for value, same := range map[string]bool{"two": true, "one": false} {
		if info, err := s.Compare(t.Context(), "shop/db", []byte(value)); err != nil || info.Unchanged != same {
			t.Errorf("compare with %s: %v, %v", value, info, err)
		}
	}
	s = lead(t, entries, protection)
	expect(t, s, "shop/db", "two")
	for _, unchanged := range []bool{false, true} {
		if info, err := s.Rollback(t.Context(), "shop/db", ""); err != nil || info.Unchanged != unchanged {
			t.Errorf("rollback: %v, %v", info, err)
		}
		expect(t, s, "shop/db", "one")
	}
}

// A rollback skips corrected values, and never returns to one that an earlier rollback has withdrawn.
func TestCorrectedValues(t *testing.T) {
	s := lead(t, statestore.NewMemory(), Protection{File: keyFile(t, "a")})
	set(t, s, "shop/db", "good")
	set(t, s, "shop/db", "bad")
	for range 2 {
		if _, err := s.Correct(t.Context(), nil, "shop/db", []byte("worse"), ""); err != nil {
			t.Fatal(err)
		}
		expect(t, s, "shop/db", "worse")
		if _, err := s.Rollback(t.Context(), "shop/db", ""); err != nil {
			t.Fatal(err)
		}
		expect(t, s, "shop/db", "good")
	}
}

// Someone who can write to ZooKeeper can't give a value to another group.
func TestValuesAreBoundToNames(t *testing.T) {
	entries, protection := statestore.NewMemory(), Protection{File: keyFile(t, "a")}
	s := lead(t, entries, protection)
	set(t, s, "shop/db", "the password")
	moved := proto.CloneOf(s.secrets["shop/db"])
	moved.Name = "blog/db"
	if err := s.write(t.Context(), &local.ChangeSecrets{Put: []*local.StoredSecret{moved}}); err != nil {
		t.Fatal(err)
	}
	_, err := s.Get(t.Context(), "blog/db")
	expectRefusal(t, err, http.StatusConflict, "damaged")
	stored, _ := entries.Fetch()
	for _, entry := range stored {
		if bytes.Contains(entry.Value, []byte("the password")) || bytes.Contains(entry.Value, s.key[:]) {
			t.Errorf("%s isn't encrypted", entry.Key)
		}
	}
}

// A master that gets a new file wraps the data key with it. Masters that still have the former one can lead, too.
func TestNewKeyFile(t *testing.T) {
	entries, former, next := statestore.NewMemory(), keyFile(t, "a"), keyFile(t, "b")
	set(t, lead(t, entries, Protection{File: former}), "db", "one")
	expectRefusal(t, lead(t, entries, Protection{File: next}).Check(t.Context()), http.StatusConflict, "import-key")
	expect(t, lead(t, entries, Protection{File: next, Former: []string{"/missing", former}}), "db", "one")
	for _, file := range []string{former, next} {
		expect(t, lead(t, entries, Protection{File: file}), "db", "one")
	}
	_, err := lead(t, statestore.NewMemory(), Protection{}).Set(t.Context(), nil, "db", nil, "")
	expectRefusal(t, err, http.StatusConflict, "--secrets_key")
}

// A lost key is replaced only on request, after users have deleted their secrets.
func TestLostDataKey(t *testing.T) {
	entries := statestore.NewMemory()
	s := lead(t, entries, Protection{File: keyFile(t, "a")})
	set(t, s, "shop/db", "one")
	set(t, s, ".acme/account", "key")
	s = lead(t, entries, Protection{File: keyFile(t, "b")})
	_, err := s.Set(t.Context(), nil, "shop/db", []byte("two"), "")
	expectRefusal(t, err, http.StatusConflict, "import-key")
	expectRefusal(t, s.ResetKey(t.Context()), http.StatusConflict, "the secret shop/db")
	if err := s.Delete(t.Context(), "shop/db"); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{".acme/account", "shop/db"} {
		_, err = s.Set(t.Context(), nil, name, []byte("another"), "")
		expectRefusal(t, err, http.StatusConflict, "import-key")
	}
	withKey := lead(t, entries, Protection{File: keyFile(t, "a")})
	expect(t, withKey, ".acme/account", "key")
	expectRefusal(t, withKey.ResetKey(t.Context()), http.StatusConflict, "not lost")

	s = lead(t, entries, Protection{File: keyFile(t, "b")})
	if err := s.ResetKey(t.Context()); err != nil {
		t.Fatal(err)
	}
	set(t, s, "shop/db", "two")
	expect(t, s, "shop/db", "two")
	_, err = s.Get(t.Context(), ".acme/account")
	expectRefusal(t, err, http.StatusNotFound, "no secret")
}

func TestLimits(t *testing.T) {
	s := lead(t, statestore.NewMemory(), Protection{Transient: true})
	_, err := s.Set(t.Context(), nil, "db", make([]byte, MaxValueBytes+1), "")
	expectRefusal(t, err, http.StatusRequestEntityTooLarge, "64 KB")
	_, err = s.Set(t.Context(), nil, "shop/../db", nil, "")
	expectRefusal(t, err, http.StatusUnprocessableEntity, "invalid name")
	stored := 0
	for ; stored <= maxTotalBytes/MaxValueBytes; stored++ {
		if _, err = s.Set(t.Context(), nil, fmt.Sprint("large-", stored), make([]byte, MaxValueBytes), ""); err != nil {
			break
		}
	}
	expectRefusal(t, err, http.StatusConflict, "32 MB")
	if stored < 500 {
		t.Errorf("only %d large secrets fit", stored)
	}
	set(t, s, ".acme/account", strings.Repeat("x", MaxValueBytes)) // Users can't fill the room of services.
}

// full is a registry whose disk can fill up.
type full struct {
	*statestore.Memory
	is bool
}

func (f *full) Store(put []*local.Entry, remove []string) error {
	if f.is {
		return errors.New("no space left on device")
	}
	return f.Memory.Store(put, remove)
}

func TestFailedWrite(t *testing.T) {
	entries, protection := &full{Memory: statestore.NewMemory()}, Protection{File: keyFile(t, "a")}
	s := lead(t, entries, protection)
	set(t, s, "db", "one")
	entries.is = true
	_, err := s.Set(t.Context(), nil, "db", []byte("two"), "")
	expectRefusal(t, err, http.StatusServiceUnavailable, "no space left")
	entries.is = false
	expect(t, lead(t, entries, protection), "db", "one")
}

func restore(t *testing.T, path string) statestore.Store {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	backup, err := statestore.ReadBackup(bytes.NewReader(content))
	entries := statestore.NewMemory()
	if err := errors.Join(err, entries.Store(backup.Entries, nil)); err != nil {
		t.Fatal(err)
	}
	return entries
}

// The files in testdata were written in the first formats. Later versions must read them, with either key.
func TestFirstFormat(t *testing.T) {
	for _, file := range []string{"testdata/masters.key", keyFile(t, "b")} {
		entries := restore(t, "testdata/secrets-1.backup")
		s := lead(t, entries, Protection{File: file})
		if file != "testdata/masters.key" {
			exported, _ := os.ReadFile("testdata/data-1.key")
			key, err := ParseKey(exported)
			if err != nil {
				t.Fatal(err)
			}
			expectRefusal(t, s.ImportKey(t.Context(), newKey()), http.StatusConflict, "need "+key.ID())
			if err := s.ImportKey(t.Context(), key); err != nil {
				t.Fatal(err)
			}
			s = lead(t, entries, Protection{File: file})
		}
		expect(t, s, "shop/db", "second")
		if _, err := s.Rollback(t.Context(), "shop/db", ""); err != nil {
			t.Fatal(err)
		}
		expect(t, s, "shop/db", "first")
	}
}

func TestDamagedKeyFile(t *testing.T) {
	key := newKey()
	other := string(newKey().Marshal())
	mixed := strings.Replace(string(key.Marshal()), key.ID(), "0123456789abcdef", 1)
	for content, want := range map[string]string{"": "not a data key", other[:len(other)-30]: "not a data key", mixed: "damaged"} {
		if _, err := ParseKey([]byte(content)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %s", content, err, want)
		}
	}
}
