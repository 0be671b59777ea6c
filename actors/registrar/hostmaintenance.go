package registrar

import (
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/local"
)

// keyHostMaintenance ends with the number of the format. The entry is a local.HostMaintenance, and exists only while that is in progress.
const keyHostMaintenance = "host-maintenance/1"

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
