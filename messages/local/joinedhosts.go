package local

import "cmp"

// HostRecordsPath is the path at which the leading master lists the records of its hosts, as SetJoinedHosts.
const HostRecordsPath = "/host-records"

// Label returns the name under which users see a host.
func (x *JoinedHost) Label() string { return cmp.Or(x.GetDisplayName(), x.GetHostname()) }
