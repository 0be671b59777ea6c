package router

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/routing"
)

// kernel has the wanted state of the router's namespace, and remembers which parts the kernel still lacks.
type kernel struct {
	settings
	log    zerolog.Logger
	space  namespace
	uplink uplink
	// mtu applies to all packets between members.
	mtu int

	// network and block are invalid until the host has a block. They remain if it loses it.
	network, block netip.Prefix
	// configured is the layout for which addresses and routes exist.
	configured layout

	filter     *filter
	flows      *flows
	tunnel     tunnel
	containers containers
	names      *nameServer

	interfaces      interfaceList
	disconnected    disconnected
	trafficReported time.Time

	// correlation is that of the last change that is not confirmed yet.
	correlation uint64
	problem     string
}

// layout contains the addresses on which rules and routes depend.
type layout struct {
	network, block netip.Prefix
	// gateway is the address of the router in the network, and uplink that on the bridge. host is the other end of the
	// uplink.
	gateway, uplink, host netip.Addr
}

func openKernel(s settings, log zerolog.Logger) (k *kernel, err error) {
	k = &kernel{settings: s, log: log, disconnected: disconnected{recent: map[int]bool{}}}
	if k.space, err = openNamespace(s.Dir); err != nil {
		return nil, fmt.Errorf("create the network namespace: %w", err)
	}
	if k.uplink, err = openUplink(k.space, s.Dir); err != nil {
		return nil, fmt.Errorf("connect the router to the bridge: %w", err)
	}
	k.mtu = min(s.MTU, k.uplink.mtu-overhead) // The uplink has the MTU of the host's default routes.
	k.filter, k.flows = newFilter(k.space.do), newFlows()
	go k.flows.run(k.space, log)
	k.tunnel = tunnel{space: k.space, keyFile: s.KeyFile, port: int(s.Endpoint.Port()), mtu: k.mtu}
	return k, nil
}

func (k *kernel) layout() layout {
	return layout{k.network, k.block, routing.RouterAddress(k.block), k.uplink.address, k.uplink.gateway}
}

func (k *kernel) isConfigured() bool { return k.configured.network.IsValid() }

// change changes the wanted state. It ignores invalid addresses, which the master doesn't accept.
func (k *kernel) change(change *local.ChangeKernel) {
	k.correlation = cmp.Or(change.Correlation, k.correlation)
	if change.Tunnel != nil {
		network, _ := routing.ParseRange(change.Tunnel.Range)
		if block, _ := netip.ParsePrefix(change.Tunnel.Block); network.Contains(block.Addr()) {
			k.network, k.block = network, block
		}
		k.tunnel.setPeers(change.Tunnel.Hosts, change.Tunnel.Block)
	}
	if change.All {
		k.filter.clearTable()
	}
	for _, class := range change.Classes {
		if address, ok := parseAddress(class.Address); ok {
			if k.filter.setClass(address, class.Class); class.Class != 0 {
				k.flows.setRemoved(address, false)
			}
		}
	}
	for _, member := range change.LostMembers {
		if address, ok := parseAddress(member); ok {
			k.flows.setRemoved(address, true)
		}
	}
	for _, permit := range change.Permits {
		k.filter.setPermit(permit.Client, permit.Target, !permit.Removed)
	}
	for _, service := range change.Services {
		virtual, ok := parseAddress(service.Address)
		if !ok {
			continue
		}
		var targets []netip.Addr
		for _, text := range service.Targets {
			if target, ok := parseAddress(text); ok {
				targets = append(targets, target)
			}
		}
		k.flows.setTargets(virtual, targets)
		// A new process doesn't know which targets the previous one had.
		if lost := k.filter.setTargets(virtual, targets); len(lost) > 0 || change.All {
			k.flows.restrict(destination{address: virtual}, lost...)
		}
		if service.Exclusive && len(targets) > 0 {
			k.flows.evict(virtual, targets)
		}
		if service.Removed {
			k.filter.removeService(virtual)
		}
	}
}

func parseAddress(text string) (netip.Addr, bool) {
	address, _ := netip.ParseAddr(text)
	return address, address.Is4()
}

// synchronize writes the parts that the kernel lacks. It returns the correlation of the changes that it has completed.
func (k *kernel) synchronize() (applied uint64) {
	var err error
	if k.block.IsValid() {
		if err = k.writeRules(); err != nil {
			k.setProblem(err)
			return 0
		}
		if k.flows.hasMarks() {
			k.readTraffic()
			k.flows.clean()
		}
		err = errors.Join(k.writeContainers(), k.tunnel.write(k.layout()))
	}
	k.setProblem(err)
	applied, k.correlation = k.correlation, 0
	return applied
}

// writeRules writes the filter before addresses and routes, so that no packet passes unchecked.
func (k *kernel) writeRules() error {
	if err := k.filter.write(k.layout()); err != nil {
		return fmt.Errorf("write the nftables table: %w", err)
	}
	if k.configured == k.layout() {
		return nil
	}
	if err := errors.Join(k.space.setGateway(k.layout().gateway), k.uplink.setRoutes(k.network, k.block, k.mtu)); err != nil {
		return fmt.Errorf("set addresses and routes: %w", err)
	}
	k.configured, k.containers.written, k.containers.published = k.layout(), false, false
	return nil
}

// checkUplink restores the interface and the routes on the host, which a network manager may have removed. It reports
// whether they were intact.
func (k *kernel) checkUplink() bool {
	if !k.isConfigured() || k.uplink.addRoutes(k.network, k.block, k.mtu) == nil {
		return true
	}
	uplink, err := openUplink(k.space, k.Dir)
	if err != nil {
		k.log.Warn().Err(err).Msg("failed to restore the interface of the router on the host")
		return false
	}
	k.uplink, k.configured.uplink = uplink, netip.Addr{}
	return false
}

func (k *kernel) serveNames(resolve func(*local.ResolveName) *local.NameResolved) {
	if k.names == nil {
		k.names = newNameServer(k.NameServers, resolve)
		if err := k.names.start(k.space); err != nil {
			k.log.Fatal().Err(err).Msg("failed to start the name server")
		}
	}
	k.names.network.Store(new(k.network))
	k.names.setClients(k.containers.attachments)
}

func (k *kernel) setProblem(err error) {
	problem := ""
	if err != nil {
		problem, _, _ = strings.Cut(err.Error(), "\n")
	}
	if problem != k.problem && err != nil {
		k.log.Error().Err(err).Msg("failed to apply the table; retrying")
	}
	k.problem = problem
}

// report returns the part of the report that the process knows.
func (k *kernel) report() *routing.RouterReport {
	report := &routing.RouterReport{Error: k.problem}
	if k.tunnel.device != nil {
		_, report.UserspaceTunnel = k.tunnel.device.(userspaceDevice)
		report.Mtu = uint32(k.mtu)
	}
	return report
}
