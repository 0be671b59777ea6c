package hosts

import (
	"context"
	"net"
	"slices"
	"strings"
	"sync"
	"time"
)

// This file finds out whether the cluster's ports are open to the internet. A host can't know that, because NAT can forward a public
// address to a private one.

// reachTimeout is the time after which a port counts as closed by a firewall.
const reachTimeout = 2 * time.Second

// reachedPorts returns the cluster's TCP ports that this computer reaches at the public addresses of a machine.
func (m *machine) reachedPorts(ctx context.Context) []string {
	public := where(append(m.ipv4(), m.dialedAddresses(ctx)...), func(address string) bool { return !isPrivate(address) })
	slices.Sort(public)
	all := targets(slices.Compact(public)...)
	var attempts sync.WaitGroup
	for i, target := range all {
		attempts.Go(func() {
			if connection, err := (&net.Dialer{Timeout: reachTimeout}).DialContext(ctx, "tcp", target); err == nil {
				connection.Close()
			} else {
				all[i] = ""
			}
		})
	}
	attempts.Wait()
	return where(all, func(target string) bool { return target != "" })
}

// reportReach prints what this computer reaches of the machines.
func (a *addition) reportReach(ctx context.Context) {
	reached := make([][]string, len(a.machines))
	_ = onEach(a.machines, func(m *machine) error {
		reached[slices.Index(a.machines, m)] = m.reachedPorts(ctx)
		return nil
	})
	if open := slices.Concat(reached...); len(open) > 0 {
		a.report("this computer reaches %s, so these ports may be open to the internet. They require TLS and credentials; a firewall can limit them", strings.Join(open, ", "))
		return
	}
	a.report("as intended, this computer reaches none of the cluster's ports at a public address; the ports 80 and 443 serve your domains")
}
