package hosts

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"github.com/troupe-project/troupe/cmd/troupe/internal/client/remote"
)

// This file chooses the addresses of new hosts, by testing which ones the other hosts reach.

// sharedSpace is used by VPNs, in addition to the private ranges.
var sharedSpace = netip.MustParsePrefix("100.64.0.0/10")

func isPrivate(address string) bool {
	ip, err := netip.ParseAddr(address)
	return err == nil && (ip.IsPrivate() || sharedSpace.Contains(ip))
}

// ipv4 returns the IPv4 addresses of the machine's interfaces.
func (m *machine) ipv4() []string {
	return where(m.addresses, func(address string) bool { return net.ParseIP(address).To4() != nil })
}

// isOnContainerBridge reports whether an address belongs to Troupe's links to containers, or to a bridge without the default route,
// such as docker0.
func (m *machine) isOnContainerBridge(address string) (found bool) {
	found = strings.Contains(m.facts["gateways"], " inet "+address+"/")
	ip := binary.LittleEndian.Uint32(net.ParseIP(address).To4())
	for _, bridge := range strings.Fields(m.facts["bridges"]) {
		contains, isDefault := false, false
		for route := range strings.Lines(m.facts["routes"]) {
			var name, unused string
			var network, mask uint32
			fmt.Sscanf(route, "%s %x %s %s %s %s %s %x", &name, &network, &unused, &unused, &unused, &unused, &unused, &mask) // Errors are ignored, because the header line matches no bridge.
			if name+"/bridge" == bridge {
				contains, isDefault = contains || ip&mask == network, isDefault || mask == 0
			}
		}
		found = found || contains && !isDefault
	}
	return found
}

// dialedAddresses returns the public addresses to which ssh connects.
func (m *machine) dialedAddresses(ctx context.Context) (addresses []string) {
	name, err := m.Hostname(ctx)
	if err != nil {
		return nil
	}
	ips, _ := net.DefaultResolver.LookupIP(ctx, "ip4", name) // This fails if only a jump host can resolve the name.
	for _, ip := range ips {
		if ip.IsGlobalUnicast() && !isPrivate(ip.String()) {
			addresses = append(addresses, ip.String())
		}
	}
	return addresses
}

// candidates returns the addresses at which other hosts may reach a machine. If network is valid, it returns only the addresses in that
// network.
func (m *machine) candidates(ctx context.Context, network netip.Prefix) []string {
	all := m.ipv4()
	if !slices.ContainsFunc(all, func(address string) bool { return !isPrivate(address) }) { // The machine may be behind NAT.
		all = append(all, m.dialedAddresses(ctx)...)
	}
	return where(all, func(address string) bool {
		if network.IsValid() {
			return network.Contains(netip.MustParseAddr(address))
		}
		return !m.isOnContainerBridge(address)
	})
}

const (
	endProbe = `systemctl stop troupe-probe troupe-probe-udp 2> /dev/null || true`

	// startProbe listens at $targets, and responds with the boot ID. The ID is needed because the same private address can lead to
	// different machines.
	startProbe = `
set --
for target in $targets; do set -- "$@" "--listen=$target"; done
systemd-run --quiet --collect --unit=troupe-probe --property=RuntimeMaxSec=120 \
	systemd-socket-activate --accept --inetd "$@" cat /proc/sys/kernel/random/boot_id
timeout 20 bash -c 'until true < "/dev/tcp/${0%:*}/${0#*:}"; do sleep 0.05; done 2> /dev/null' "$target"`

	// connectTo prints each of the $targets that responds, followed by its response. It also prints each of the $services that accepts a
	// connection.
	connectTo = `
try() { timeout 5 bash -c '{ [ -z "$1" ] || read -r "$1" && echo "$0 $line"; } < "/dev/tcp/${0%:*}/${0#*:}"' "$@" 2> /dev/null || true; }
for target in ${targets-}; do try "$target" line & done
for target in $services; do try "$target" "" & done
wait`
)

// targets returns each address with each TCP port of the cluster.
func targets(addresses ...string) (all []string) {
	for _, address := range addresses {
		for _, port := range clusterPorts {
			if port.protocol == "tcp" {
				all = append(all, fmt.Sprint(address, ":", port.number))
			}
		}
	}
	return all
}

// probeResult contains the results of a probe.
type probeResult struct {
	candidates map[*machine][]string
	// responses contains the output of connectTo on each machine.
	responses map[*machine][]string
}

// probe tests the connections from all machines to the new ones, and from the new ones to services.
func probe(ctx context.Context, all, added []*machine, services []string, network netip.Prefix) (probeResult, error) {
	r := probeResult{map[*machine][]string{}, map[*machine][]string{}}
	for _, m := range added {
		r.candidates[m] = where(m.candidates(ctx, network), func(address string) bool {
			// A host that has to move gets a public address only on request.
			return m.authority == "" || address != m.advertised && slices.Contains(m.addresses, address) && (isPrivate(address) || network.IsValid())
		})
		if len(r.candidates[m]) == 0 {
			return r, fmt.Errorf("%s has no suitable IPv4 address, only %s; choose a network of all hosts with --network", m.Destination, strings.Join(m.addresses, ", "))
		}
	}
	if len(all) == 1 {
		return r, nil
	}
	err := onEach(added, func(m *machine) error {
		free := where(m.ipv4(), func(address string) bool { return m.authority == "" || address != m.advertised })
		_, err := m.Run(ctx, startProbe, remote.Values{"targets": strings.Join(targets(free...), " ")})
		return err
	})
	var mu sync.Mutex
	if err == nil {
		err = onEach(all, func(from *machine) error {
			values := remote.Values{"targets": "", "services": ""}
			for _, to := range where(added, func(to *machine) bool { return to != from }) {
				values["targets"] += " " + strings.Join(targets(r.candidates[to]...), " ")
			}
			if slices.Contains(added, from) {
				values["services"] = strings.Join(services, " ")
			}
			output, err := from.Run(ctx, connectTo, values)
			mu.Lock()
			defer mu.Unlock()
			r.responses[from] = strings.Split(output, "\n")
			return err
		})
	}
	return r, errors.Join(err, onEach(added, func(m *machine) error {
		_, err := m.Run(ctx, endProbe, nil)
		return err
	}))
}

// failures returns an error for each machine that hasn't reached all targets. bootID is the expected response, and is empty for services.
func (r probeResult) failures(machines []*machine, targets []string, bootID string) error {
	var problems []error
	for _, from := range machines {
		if missed := where(targets, func(target string) bool { return !slices.Contains(r.responses[from], target+" "+bootID) }); len(missed) > 0 {
			problems = append(problems, fmt.Errorf("%s can't connect to %s", from.Destination, strings.Join(missed, ", ")))
		}
	}
	return errors.Join(problems...)
}

// choose returns the first address of each new machine that all others reach. The addresses are either all private or all public.
func (r probeResult) choose(all, added []*machine, private bool) (map[*machine]string, error) {
	chosen := map[*machine]string{}
	var problems []error
	for _, m := range added {
		others := where(all, func(other *machine) bool { return other != m })
		candidates := where(r.candidates[m], func(address string) bool { return isPrivate(address) == private })
		switch i := slices.IndexFunc(candidates, func(address string) bool { return r.failures(others, targets(address), m.bootID) == nil }); {
		case i >= 0:
			chosen[m] = candidates[i]
		case len(candidates) > 0:
			problems = append(problems, r.failures(others, targets(candidates[0]), m.bootID))
		case len(r.candidates[m]) > 0 && slices.ContainsFunc(all, func(other *machine) bool { return other.authority != "" }):
			problems = append(problems, fmt.Errorf("%s has no address in the network of the cluster, only %s", m.Destination, strings.Join(r.candidates[m], ", ")))
		}
	}
	if len(chosen) < len(added) {
		return nil, errors.Join(problems...)
	}
	return chosen, nil
}

// chooseAddresses returns the addresses for the added machines, and prefers a private network. all contains the added machines and the
// connected hosts of their cluster. existing contains all hosts of that cluster. The result includes a cluster's only host if
// that host needs another address.
func chooseAddresses(ctx context.Context, all, added []*machine, existing []*host, network netip.Prefix) (map[*machine]string, error) {
	if len(added) == 0 {
		return nil, nil
	}
	var services []string
	kinds := []bool{true, false} // whether the addresses are private, in the order of preference
	for _, h := range existing {
		if h.master.GetPresent() {
			services, kinds = append(services, h.master.Address), []bool{isPrivate(h.address)}
		}
		if h.agent.GetActive() {
			services = append(services, h.agentAddress())
		}
	}
	r, err := probe(ctx, all, added, services, network)
	if err != nil {
		return nil, err
	}
	problems := []error{r.failures(added, services, "")}
	// The first host had no other one to test its address with.
	if len(existing) == 1 && existing[0].machine.listensPrivately() && !slices.ContainsFunc(services, func(service string) bool { return r.failures(added, []string{service}, "") == nil }) {
		if chosen, err := chooseAddresses(ctx, all, all, nil, network); err == nil {
			return chosen, nil
		}
		problems = append(problems, fmt.Errorf("%s has no other private address that the new hosts reach; to move it to a public one, use --network", existing[0]))
	}
	for _, private := range kinds {
		chosen, err := r.choose(all, added, private)
		if chosen != nil && problems[0] == nil {
			return chosen, nil
		}
		problems = append(problems, err)
	}
	return nil, errors.Join(append(problems, errors.New("connect all hosts to one network, and let their firewalls admit each other at "+clusterPortsText))...)
}
