package router

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/messages/local"
)

// The sample has a member of /shop/db, and two attachments. The namespace of the second one doesn't exist.
func TestFormat1IsRead(t *testing.T) {
	r := &Router{options: Options{Dir: "testdata/format1", Log: zerolog.New(zerolog.NewTestWriter(t))}, exists: true}
	r.load()
	if targets := r.table.Targets("/shop/db", nil); r.agentID != "a0" || len(targets) != 1 || targets[0].Address != "10.108.0.2" {
		t.Errorf("agent %q, table %v", r.agentID, r.table.Snapshot())
	}
	if len(r.attachments) != 1 || r.attachments[0].Id != "running" || r.attachments[0].Ports[0].Host != 31000 {
		t.Errorf("attachments: %v", r.attachments)
	}
}

func TestLaterFormatIsRefused(t *testing.T) {
	file := filepath.Join(t.TempDir(), "table")
	os.WriteFile(file, []byte{1 << 3, 2}, 0o600) // field 1 has the value 2
	if _, err := readSaved(file); err == nil || !strings.Contains(err.Error(), "it has the format 2") {
		t.Error(err)
	}
}

// After a reboot, the namespace and the containers are gone.
func TestStateEndsWithTheNamespace(t *testing.T) {
	options := Options{Dir: t.TempDir(), KeyFile: filepath.Join(t.TempDir(), "key")}
	if err := writeSaved(options.Dir+attachmentsFile, &local.SavedRouter{Attachments: []*local.Attachment{{Namespace: "/"}}}); err != nil {
		t.Fatal(err)
	}
	var keys []string
	for range 2 {
		r, err := Open(options)
		if err != nil || r.isNeeded() {
			t.Fatalf("%v, %v", r, err)
		}
		keys = append(keys, string(r.publicKey))
		r.Close()
	}
	if info, err := os.Stat(options.KeyFile); err != nil || info.Mode().Perm() != 0o600 || keys[0] != keys[1] {
		t.Errorf("keys %x in %v, %v", keys, info, err)
	}
}
