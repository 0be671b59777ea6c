package registry

import (
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/references"
)

// withoutReferences returns the entries for a backup, in which the references of all frameworks are missing. Frameworks keep their
// later definitions during a restore, so the master must not rely on the earlier ones.
func withoutReferences(entries []*local.Entry) (kept []*local.Entry) {
	for _, entry := range entries {
		if strings.HasPrefix(entry.GetKey(), references.KeyPrefix) {
			continue
		}
		framework := &local.RegisteredFramework{}
		if strings.HasPrefix(entry.GetKey(), "framework/") && proto.Unmarshal(entry.Value, framework) == nil && framework.References == references.State_COMPLETE {
			framework.References = references.State_MISSING
			value, _ := proto.MarshalOptions{Deterministic: true}.Marshal(framework) // It was just decoded.
			entry = &local.Entry{Key: entry.Key, Value: value}
		}
		kept = append(kept, entry)
	}
	return kept
}
