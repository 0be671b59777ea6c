package node

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/isolation/network"
	"github.com/troupe-project/troupe/messages/egress"
)

// usualPorts are the default ports of masters, agents, Chronos, the batch queue, Marathon, the API of DNS, and the statistics and app IDs of
// balancers. Ports 80 and 443 of balancers are missing on purpose: they serve apps, which can be registries.
var usualPorts = []uint16{5050, 5051, 4400, 4443, 4500, 4543, 8080, 8443, 8123, 9090, 9091}

const (
	// daemonsLifetime is how long the resolved addresses of daemons are used.
	daemonsLifetime = time.Minute
	daemonsTimeout  = 3 * time.Second
)

// daemons tells a node's policy for outgoing requests where Troupe listens: at the ports of masters and agents, and at
// the usual ports of their hosts. Other hosts can use these ports; for example, GitLab's registry has port 5050.
type daemons struct {
	// own is the node's port.
	own uint16
	// ranges are the first and last ports in the agent's resources. Tasks of all groups get them, on other agents too.
	ranges [][2]uint16
	// fetch returns the host:port of all masters and agents. It is set before the agent starts.
	fetch func(context.Context) ([]string, error)

	mu      sync.Mutex
	known   []netip.AddrPort // nil until a master has answered
	fetched time.Time
}

// isTroupe implements egress.Policy.IsTroupe.
func (d *daemons) isTroupe(ctx context.Context, to netip.AddrPort) bool {
	if port := to.Port(); port != d.own && (port == 0 || port == 80 || port == 443) {
		return false
	}
	known, local := d.list(ctx), isLocal(to.Addr())
	if slices.ContainsFunc(known, func(one netip.AddrPort) bool {
		return one == to || local && one.Port() == to.Port() && isLocal(one.Addr())
	}) {
		return true
	}
	inCluster := known == nil || local || slices.ContainsFunc(known, func(one netip.AddrPort) bool { return one.Addr() == to.Addr() })
	isForTasks := slices.ContainsFunc(d.ranges, func(r [2]uint16) bool { return r[0] <= to.Port() && to.Port() <= r[1] })
	return inCluster && (isForTasks || to.Port() == d.own || slices.Contains(usualPorts, to.Port()))
}

// list returns the last known addresses if no master answers.
func (d *daemons) list(ctx context.Context) []netip.AddrPort {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.fetch == nil || d.known != nil && time.Since(d.fetched) < daemonsLifetime {
		return d.known
	}
	ctx, cancel := context.WithTimeout(ctx, daemonsTimeout)
	defer cancel()
	d.fetched = time.Now()
	addresses, err := d.fetch(ctx)
	if err != nil {
		return d.known
	}
	d.known = []netip.AddrPort{}
	for _, address := range addresses {
		host, port, _ := net.SplitHostPort(address)
		resolved, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
		for _, one := range resolved {
			if parsed, err := netip.ParseAddrPort(net.JoinHostPort(one.Unmap().String(), port)); err == nil {
				d.known = append(d.known, parsed)
			}
		}
	}
	return d.known
}

// egressPolicy implements api.MasterConfig.Egress.
func (f *front) egressPolicy(addresses []string, taskPorts [][2]uint16) egress.Policy {
	_, port := f.node.hostPort()
	cluster := &daemons{own: uint16(port), ranges: taskPorts, fetch: func(context.Context) ([]string, error) { return append(addresses, f.node.Address()), nil }}
	return egress.Policy{IsTroupe: cluster.isTroupe, IsContainer: network.LeadsToContainer}
}

// isLocal reports whether an address may belong to this host.
func isLocal(address netip.Addr) bool {
	own, err := net.InterfaceAddrs()
	return err != nil || slices.ContainsFunc(own, func(one net.Addr) bool {
		prefix, err := netip.ParsePrefix(one.String())
		return err == nil && prefix.Addr() == address
	})
}

// auditImages checks the images that earlier agents have stored and used, until ctx ends.
func (c containers) auditImages(ctx context.Context) {
	var classifying sync.WaitGroup
	defer classifying.Wait()
	if c.Images != nil {
		classifying.Go(func() { c.Images.Classify(ctx) })
	}
	for sleep.UntilNext(ctx, monitorInterval) {
		c.AuditImages(ctx)
	}
}

// authorize adds the agent's credential to a request to a master, if it has one and uses TLS.
func (o AgentOptions) authorize(request *http.Request) {
	if o.Wire == nil {
		return
	}
	if own, ok := o.Wire.Own.(*access.Prover); ok && o.TLS != nil {
		own.SetBasicAuth(request)
	}
}
