package target

import (
	"net"
	"sync"
	"sync/atomic"

	"github.com/troupe-project/troupe/cmd/internal/hostrecord"
	"github.com/troupe-project/troupe/messages/local"
)

var records atomic.Pointer[func() []*local.JoinedHost]

// SetHosts sets the source of the selected cluster's records. It is called at most once, when a message first needs a name.
func SetHosts(read func() []*local.JoinedHost) { records.Store(new(sync.OnceValue(read))) }

// HostName returns the name of a joined host whose hostname is an IP address. It returns other hostnames unchanged.
func HostName(hostname string) string {
	if read := records.Load(); read != nil && net.ParseIP(hostname).IsGlobalUnicast() {
		if record := hostrecord.OfHostname((*read)(), hostname); record != nil {
			return record.Label()
		}
	}
	return hostname
}

// Host returns a hostname for a sentence, such as "host2 (10.0.0.2)". Columns and JSON keep the hostname itself.
func Host(hostname string) string {
	if name := HostName(hostname); name != hostname {
		return name + " (" + hostname + ")"
	}
	return hostname
}
