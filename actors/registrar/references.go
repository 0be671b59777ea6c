package registrar

import (
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/references"
)

// prefixReference contains the number of the format, and precedes the key of a references.Stored.
const prefixReference = references.KeyPrefix + "1/"

func changeReferences(o *overlay, op *local.ChangeReferences) bool {
	changed := len(op.Put) > 0
	for _, entry := range op.Put {
		o.putMessage(prefixReference+entry.Key, entry)
	}
	for _, key := range op.Delete {
		changed = remove(o, prefixReference+key) || changed
	}
	return changed
}
