package registrar

import (
	"strings"

	"github.com/troupe-project/troupe/messages/local"
)

// The registrar only stores the list of joined hosts. The master's actor doesn't get it; see cluster/invitation.

// prefixJoinedHost ends with the number of the format.
const prefixJoinedHost = "joined-host-1/" // <name>: local.JoinedHost

func setJoinedHosts(o *overlay, op *local.SetJoinedHosts) bool {
	for _, host := range op.Hosts {
		o.putMessage(prefixJoinedHost+host.Name, host)
	}
	return len(op.Hosts) > 0
}

// JoinedHosts returns the joined hosts in the entries of a registry. It skips damaged entries, which Check reports.
func JoinedHosts(entries []*local.Entry) (hosts []*local.JoinedHost) {
	for _, entry := range entries {
		if strings.HasPrefix(entry.Key, prefixJoinedHost) {
			_ = decodeInto(&hosts, &local.JoinedHost{}, entry.Value)
		}
	}
	return hosts
}
