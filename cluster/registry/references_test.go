package registry

import (
	"bytes"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/references"
)

// A granted stop applies only to one launch of a task, so a backup can keep it.
func TestBackupHasStopGrants(t *testing.T) {
	var file bytes.Buffer
	if err := WriteBackup(&file, &local.BackupHeader{}, []*local.Entry{{Key: "stop/1/k", Value: []byte("\n\x01k")}}); err != nil {
		t.Fatal(err)
	}
	if _, entries, err := ReadBackup(&file); err != nil || len(entries) != 1 || entries[0].Key != "stop/1/k" {
		t.Fatal(entries, err)
	}
}

// After a restore, the references of a framework are missing until it publishes them again.
func TestBackupHasNoReferences(t *testing.T) {
	complete, _ := proto.Marshal(&local.RegisteredFramework{References: references.State_COMPLETE})
	var file bytes.Buffer
	if err := WriteBackup(&file, &local.BackupHeader{}, []*local.Entry{{Key: "framework/f", Value: complete}, {Key: "reference/1/k"}}); err != nil {
		t.Fatal(err)
	}
	header, entries, err := ReadBackup(&file)
	if err != nil || header.Entries != 1 || len(entries) != 1 {
		t.Fatal(header, entries, err)
	}
	restored := &local.RegisteredFramework{}
	if err := proto.Unmarshal(entries[0].Value, restored); err != nil || restored.References != references.State_MISSING {
		t.Error(restored, err)
	}
}
