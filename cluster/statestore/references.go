package statestore

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/references"
)

// keyFrameworkID is the key under which the SDK stores the ID of a framework.
const keyFrameworkID = "framework_id"

// DropOutdatedReferences prepares a backup for its restore. References return only together with the definitions that they describe. The
// restore doesn't change the definitions of a framework without data in the backup, so its references are removed, and marked as missing.
func (b *Backup) DropOutdatedReferences() {
	hasData := map[string]bool{} // by ID
	for _, data := range b.Frameworks {
		if at := slices.IndexFunc(data.Entries, func(entry *local.Entry) bool { return entry.Key == keyFrameworkID }); at >= 0 {
			hasData[string(data.Entries[at].Value)] = true
		}
	}
	var kept []*local.Entry
	for _, entry := range b.Entries {
		stored, framework := &references.Stored{}, &local.RegisteredFramework{}
		if strings.HasPrefix(entry.Key, references.KeyPrefix) && (proto.Unmarshal(entry.Value, stored) != nil || !hasData[stored.FrameworkId]) {
			continue
		}
		id, isFramework := strings.CutPrefix(entry.Key, "framework/")
		if isFramework && !hasData[id] && proto.Unmarshal(entry.Value, framework) == nil && framework.References == references.State_COMPLETE {
			framework.References = references.State_MISSING
			value, _ := proto.MarshalOptions{Deterministic: true}.Marshal(framework) // It was just decoded.
			entry = &local.Entry{Key: entry.Key, Value: value}
		}
		kept = append(kept, entry)
	}
	b.Entries = kept
}
