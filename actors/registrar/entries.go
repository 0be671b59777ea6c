package registrar

import (
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/references"
)

// These keys contain the number of their format.
const (
	prefixReference    = references.KeyPrefix + "1/" // <key>: references.Stored
	prefixStopGrant    = "stop/1/"                   // <key>: sets.Grant
	keyHostMaintenance = "host-maintenance/1"        // local.HostMaintenance, only while one is in progress
)

// keyedEntry is an entry whose key the master has chosen.
type keyedEntry interface {
	proto.Message
	GetKey() string
}

// changeEntries stores and deletes entries below a prefix. It reports whether anything may have changed.
func changeEntries[E keyedEntry](o *overlay, prefix string, put []E, obsolete []string) bool {
	changed := len(put) > 0
	for _, entry := range put {
		o.putMessage(prefix+entry.GetKey(), entry)
	}
	for _, key := range obsolete {
		changed = remove(o, prefix+key) || changed
	}
	return changed
}

func setHostMaintenance(o *overlay, maintenance *local.HostMaintenance) bool {
	if maintenance == nil {
		return remove(o, keyHostMaintenance)
	}
	if stored := (&local.HostMaintenance{}); o.getMessage(keyHostMaintenance, stored) && proto.Equal(stored, maintenance) {
		return false
	}
	o.putMessage(keyHostMaintenance, maintenance)
	return true
}
