package statestore

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cluster/zookeeper/zktest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/local"
)

// put creates entries from alternating keys and values.
func put(texts ...string) (entries []*local.Entry) {
	for i := 0; i < len(texts); i += 2 {
		entries = append(entries, &local.Entry{Key: texts[i], Value: []byte(texts[i+1])})
	}
	return entries
}

func content(t *testing.T, store Store) string {
	t.Helper()
	entries, err := store.Fetch()
	if err != nil {
		t.Fatal(err)
	}
	var texts []string
	for _, entry := range entries {
		texts = append(texts, entry.Key+"="+string(entry.Value))
	}
	return strings.Join(texts, " ")
}

// All stores have the same guarantees.
func TestStores(t *testing.T) {
	file, err := OpenFile(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	shared := takeOver(t, zktest.Start(t, 1), 1)
	if got := content(t, shared); got != "" {
		t.Fatalf("a new registry contains %q", got)
	}
	for name, store := range map[string]Store{"memory": NewMemory(), "file": file, "ZooKeeper": shared} {
		t.Run(name, func(t *testing.T) {
			steps := []struct {
				put    []*local.Entry
				delete []string
				want   string
			}{
				{put("agent/S1", "b"), nil, "agent/S1=b"},
				{put("agent/S0", "a"), nil, "agent/S0=a agent/S1=b"},
				{put("unreachable/S0", "a"), []string{"agent/S0"}, "agent/S1=b unreachable/S0=a"},
				{put("agent/S1", "new"), []string{"agent/S1", "nobody"}, "agent/S1=new unreachable/S0=a"},
			}
			for _, step := range steps {
				if err := store.Store(step.put, step.delete); err != nil {
					t.Fatal(err)
				}
				if got := content(t, store); got != step.want {
					t.Fatalf("after put %v, delete %v: %q, want %q", step.put, step.delete, got, step.want)
				}
			}
		})
	}
}

func TestReopenFile(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "not", "there", "yet")
	file, err := OpenFile(dir)
	if err != nil {
		t.Fatal(err)
	}
	if err := file.Store(put("agent/S0", "a"), nil); err != nil {
		t.Fatal(err)
	}
	if err := file.Close(); err != nil {
		t.Fatal(err)
	}
	again, err := OpenFile(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer again.Close()
	if got := content(t, again); got != "agent/S0=a" {
		t.Errorf("after reopening: %q", got)
	}
}

// If a master closes its file during a write, the write is either stored completely or rejected.
func TestFileClosedDuringWrites(t *testing.T) {
	dir := t.TempDir()
	file, err := OpenFile(dir)
	if err != nil {
		t.Fatal(err)
	}
	stored := make(chan string)
	go func() {
		last := ""
		for i := 0; ; i++ {
			next := strconv.Itoa(i)
			if file.Store(put("agent/S0", next), nil) != nil {
				stored <- "agent/S0=" + last
				return
			}
			last = next
			if i == 0 {
				stored <- ""
			}
		}
	}()
	<-stored
	if err := file.Close(); err != nil {
		t.Fatal(err)
	}
	want := <-stored
	if file, err = OpenFile(dir); err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if got := content(t, file); got != want {
		t.Errorf("the file contains %q, want %q", got, want)
	}
}

func TestFileIsLocked(t *testing.T) {
	hosttest.Long(t)
	dir := t.TempDir()
	file, err := OpenFile(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if _, err := OpenFile(dir); !errors.Is(err, ErrInUse) {
		t.Errorf("a second master on the work_dir: %v, want ErrInUse", err)
	}
}

// A file that is not a registry is rejected and not changed.
func TestOtherFile(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, fileName)
	foreign := strings.Repeat("this is a letter to my aunt. ", 1000)
	if err := os.WriteFile(path, []byte(foreign), 0o600); err != nil {
		t.Fatal(err)
	}
	_, err := OpenFile(dir)
	if err == nil || !strings.Contains(err.Error(), path) {
		t.Errorf("opening it: %v, want an error with %s", err, path)
	}
	if after, _ := os.ReadFile(path); string(after) != foreign {
		t.Error("the file was changed")
	}
}

func TestUnwritableWorkDir(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := OpenFile(filepath.Join(file, "work")); err == nil || !strings.Contains(err.Error(), "work_dir") {
		t.Errorf("got %v, want an error about the work_dir", err)
	}
}
