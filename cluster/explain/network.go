package explain

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/text"
	"github.com/troupe-project/troupe/messages/trouble"
)

const kindTunnelBlocked = "tunnel_blocked"

// NetworkTroubles returns the problems of the network "troupe". A cluster that doesn't use it has none.
func NetworkTroubles(network *routing.Network) (found []*trouble.Trouble) {
	whole, err := netip.ParsePrefix(network.GetRange())
	if err != nil {
		return nil
	}
	add := func(kind string, severity trouble.Severity, hosts []string, next, format string, args ...any) {
		one := &trouble.Trouble{Kind: kind, Severity: severity, Next: next, Text: fmt.Sprintf(format, args...), AffectedCount: uint32(len(hosts))}
		for _, host := range hosts[:min(len(hosts), listedHosts)] {
			one.Affected = append(one.Affected, "agent "+host)
		}
		if len(hosts) > 0 {
			one.Hosts, one.Observer, one.OnHost = []string{hosts[0]}, "agent "+hosts[0], next != ""
			one.Locate(hosts[0])
		}
		found = append(found, one)
	}
	blocked, narrow := map[string][]string{}, map[string][]string{} // hostnames of the senders, by the receiver's ID
	var slow []string
	for _, a := range network.Agents {
		if !a.Connected { // Other troubles report it, and its last report may be outdated.
			continue
		}
		own := []string{a.Hostname}
		for _, probe := range a.Report.GetFailedProbes() {
			if probe.OnlyLarge {
				narrow[probe.AgentId] = append(narrow[probe.AgentId], a.Hostname)
			} else {
				blocked[probe.AgentId] = append(blocked[probe.AgentId], a.Hostname)
			}
		}
		if a.Report.GetUserspaceTunnel() && a.Host != nil {
			slow = append(slow, a.Hostname)
		}
		if routes := routing.Overlapping(whole, a.Report.GetRoutes()); len(routes) > 0 {
			add("network_overlap", trouble.Severity_WARNING, own, "ip route",
				"the route %s of host %s overlaps the range %s of the network %s; remove the route, or set another --network_range on all masters",
				listOf(routes), a.Hostname, whole, routing.Name)
		}
		if problem := a.Report.GetError(); problem != "" {
			add("router_failing", trouble.Severity_CRITICAL, own, "journalctl -u troupe-agent",
				"the router of host %s fails: %s", a.Hostname, text.FirstLine(problem))
		}
		if a.Refusal != "" && a.Report != nil {
			add("network_closed", trouble.Severity_NOTICE, own, "", "agent %s gets no new tasks on the network %s: %s", a.Hostname, routing.Name, text.FirstLine(a.Refusal))
		}
	}
	for _, a := range network.Agents {
		if senders := blocked[a.AgentId]; len(senders) > 0 && a.Connected && a.Host != nil {
			add(kindTunnelBlocked, trouble.Severity_CRITICAL, append([]string{a.Hostname}, senders...), "sudo nft list ruleset",
				"%s; %s", blockedText(listOf(senders), a), openPort(a))
		}
		if senders := narrow[a.AgentId]; len(senders) > 0 && a.Connected && a.Host != nil {
			add("tunnel_mtu", trouble.Severity_CRITICAL, append([]string{a.Hostname}, senders...), "ip link",
				"%s; %s", narrowText(listOf(senders), a), lowerMTU)
		}
	}
	if hosts := slices.DeleteFunc(slices.Clone(network.Agents), func(a *routing.AgentState) bool { return a.Host == nil }); len(slow) > 0 && len(hosts) > 1 {
		add("tunnel_slow", trouble.Severity_NOTICE, slow, "sudo modprobe wireguard",
			"the kernel of %s has no WireGuard, so traffic to other hosts uses the slower wireguard-go; load the module, and restart the agent", listOf(slow))
	}
	return found
}

const listedHosts = 3

// listOf joins the first items of a list.
func listOf(items []string) string {
	if len(items) > listedHosts {
		return fmt.Sprintf("%s and %d more", strings.Join(items[:listedHosts], ", "), len(items)-listedHosts)
	}
	return strings.Join(items, ", ")
}

func tunnelPort(a *routing.AgentState) uint16 {
	endpoint, _ := netip.ParseAddrPort(a.Host.GetEndpoint())
	return endpoint.Port()
}

func blockedText(from string, to *routing.AgentState) string {
	return fmt.Sprintf("the tunnel from %s to %s (%s) gets no answers", from, to.Hostname, to.Host.GetEndpoint())
}

func openPort(to *routing.AgentState) string {
	return fmt.Sprintf("allow UDP port %d between these hosts", tunnelPort(to))
}

func narrowText(from string, to *routing.AgentState) string {
	return fmt.Sprintf("the path from %s to %s drops packets of the tunnel's MTU, %d bytes", from, to.Hostname, to.Report.GetMtu())
}

const lowerMTU = "set the MTU of the hosts' interfaces to that of the path, and restart their agents"
