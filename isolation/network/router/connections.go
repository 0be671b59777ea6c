package router

import (
	"errors"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/messages/local"
)

// Connections counts the connections that members have opened to a container. The kernel remembers a closed one for up to two minutes. Load
// balancers and health checks connect from a host, so they don't count.
func (r *Router) Connections(container string) (count int, err error) {
	r.mu.Lock()
	attachments := r.attachments
	r.mu.Unlock()
	at := slices.IndexFunc(attachments, func(a *local.Attachment) bool { return a.Id == container })
	if at < 0 {
		return 0, nil
	}
	var flows []*netlink.ConntrackFlow
	err = host.RunInNetwork(r.options.Dir+namespaceFile, func() (err error) {
		flows, err = netlink.ConntrackTableList(netlink.ConntrackTable, unix.AF_INET)
		return err
	})
	r.mu.Lock()
	defer r.mu.Unlock()
	address := attachments[at].Address
	for _, flow := range flows {
		client, server := flow.Forward.SrcIP.String(), flow.Reverse.SrcIP.String()
		if server == address && client != address && r.table.Members[client] != nil {
			count++
		}
	}
	if count > 0 && errors.Is(err, netlink.ErrDumpInterrupted) {
		return count, nil
	}
	return count, err
}
