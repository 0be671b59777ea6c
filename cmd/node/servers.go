package node

import (
	"context"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/porttable"
	"github.com/troupe-project/troupe/messages/routing"
)

// The port table contains the addresses of the masters, and of the frameworks that have an API, such as Marathon with its
// health checks. The leading master's node resolves their names for its actor.

const (
	// serversInterval is the time between two checks for changed servers. Until the masters are known, that time is serversRetry.
	serversInterval = 2 * time.Second
	serversRetry    = 100 * time.Millisecond
	// serversAge is how long the addresses of a name are used.
	serversAge     = 10 * time.Second
	resolveTimeout = time.Second
)

// followServers sends the servers to the master's actor after each change, until the term ends.
func (t *term) followServers(master actors.PID) {
	ctx, cancel := context.WithCancel(context.Background())
	var following sync.WaitGroup
	t.closers = append(t.closers, func() error { cancel(); following.Wait(); return nil })
	following.Go(func() {
		var names serverNames
		var sent *routing.Servers
		for interval := serversRetry; sleep.UntilNext(ctx, interval); {
			if servers := t.node.front.servers(ctx, &names); len(servers.Masters) > 0 && !proto.Equal(servers, sent) {
				sent, interval = servers, serversInterval
				t.node.runtime.Messenger().Send(master, &local.ServersResolved{Servers: servers})
			}
		}
	})
}

func (f *front) servers(ctx context.Context, names *serverNames) *routing.Servers {
	servers, hosts := &routing.Servers{}, f.current.Load().FrameworkHosts()
	for _, server := range f.versions(ctx, "").GetServers() {
		host, _, _ := net.SplitHostPort(server.Address)
		if hosts = append(hosts, host); server.Name == masterName {
			servers.Masters = append(servers.Masters, server.Address)
		}
	}
	slices.Sort(servers.Masters)
	servers.Addresses = porttable.IPv4(names.resolve(ctx, hosts))
	return servers
}

// serverNames caches the addresses of names. If a name can't be resolved, its last addresses are used.
type serverNames struct {
	addresses map[string][]netip.Addr
	resolved  time.Time
}

func (s *serverNames) resolve(ctx context.Context, names []string) []netip.Addr {
	isOutdated := time.Since(s.resolved) > serversAge
	if isOutdated {
		s.resolved = time.Now()
	}
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	addresses := map[string][]netip.Addr{}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		former, isKnown := s.addresses[name]
		if addresses[name] = former; isOutdated || !isKnown {
			if found, err := net.DefaultResolver.LookupNetIP(ctx, "ip4", name); err == nil {
				addresses[name] = found
			}
		}
	}
	s.addresses = addresses
	return slices.Concat(slices.Collect(maps.Values(addresses))...)
}
