package disk

import (
	"cmp"
	"io"
	"testing"

	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/messages/batch"
	"github.com/troupe-project/troupe/messages/local"
)

func TestRecoverMarksBatchQueue(t *testing.T) {
	logs, workDir := Logs{}, t.TempDir()
	queue := &local.FrameworkData{Framework: batch.Service, Entries: []*local.Entry{{Key: "batch/header"}}}
	if err := cmp.Or(logs.Restore(workDir, statestore.Backup{Frameworks: []*local.FrameworkData{queue}}, false), logs.Recover(io.Discard, workDir, false)); err != nil {
		t.Fatal(err)
	}
	state, err := logs.Backup(workDir)
	if err != nil {
		t.Fatal(err)
	}
	if entries := state.Frameworks[0].Entries; len(entries) != 2 || entries[1].Key != batch.RestoredKey {
		t.Errorf("got the entries %v, want the mark of a restore after the header", entries)
	}
}
