package registrar

import "github.com/troupe-project/troupe/messages/local"

// prefixStopGrant contains the number of the format, and precedes the key of a sets.Grant.
const prefixStopGrant = "stop/1/"

func changeStopGrants(o *overlay, op *local.ChangeStopGrants) bool {
	changed := len(op.Put) > 0
	for _, entry := range op.Put {
		o.putMessage(prefixStopGrant+entry.Key, entry)
	}
	for _, key := range op.Delete {
		changed = remove(o, prefixStopGrant+key) || changed
	}
	return changed
}
