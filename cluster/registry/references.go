package registry

import (
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/references"
)

// withoutReferences removes the references of frameworks from the entries of a backup, and marks them as missing. A restore of the
// masters doesn't change the frameworks' definitions, so references from the time of the backup would be outdated.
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
