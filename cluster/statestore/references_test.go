package statestore

import (
	"bytes"
	"strings"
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
	if backup, err := ReadBackup(&file); err != nil || len(backup.Entries) != 1 || backup.Entries[0].Key != "stop/1/k" {
		t.Fatal(backup.Entries, err)
	}
}

// References return with the definitions of their framework. Those of other frameworks are missing until they are published again.
func TestReferencesReturnWithDefinitions(t *testing.T) {
	saved := Backup{
		Header:     &local.BackupHeader{},
		Frameworks: []*local.FrameworkData{{Framework: "chronos", Entries: []*local.Entry{{Key: keyFrameworkID, Value: []byte("inside")}}}},
	}
	for _, id := range []string{"inside", "outside"} {
		framework, _ := proto.Marshal(&local.RegisteredFramework{References: references.State_COMPLETE})
		reference, _ := proto.Marshal(&references.Stored{FrameworkId: id})
		saved.Entries = append(saved.Entries, &local.Entry{Key: "framework/" + id, Value: framework}, &local.Entry{Key: "reference/1/" + id, Value: reference})
	}
	var file bytes.Buffer
	if err := saved.Write(&file); err != nil {
		t.Fatal(err)
	}
	describe := func(entries []*local.Entry) (text string) {
		for _, entry := range entries {
			framework := &local.RegisteredFramework{}
			if text += entry.Key + " "; strings.HasPrefix(entry.Key, "framework/") && proto.Unmarshal(entry.Value, framework) == nil {
				text += framework.References.String() + " "
			}
		}
		return text
	}
	whole, err := ReadBackup(bytes.NewReader(file.Bytes()))
	whole.DropOutdatedReferences()
	if got, want := describe(whole.Entries), "framework/inside COMPLETE reference/1/inside framework/outside MISSING "; err != nil || got != want {
		t.Errorf("with the data of frameworks: got %q, %v, want %q", got, err, want)
	}
	whole, err = ReadBackup(&file)
	whole.Frameworks = nil
	whole.DropOutdatedReferences()
	entries := whole.Entries
	if got, want := describe(entries), "framework/inside MISSING framework/outside MISSING "; err != nil || got != want {
		t.Errorf("without it: got %q, %v, want %q", got, err, want)
	}
}
