package firewall

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

const (
	// ruleProtocol identifies the routing rules of Troupe. No routing daemon has this number.
	ruleProtocol = 116
	// mainPriority is that of the kernel's rule for the main routing table.
	mainPriority = 32766
)

// writeRoutingRules makes the main routing table decide about the subnets of containers. A VPN can have its own table with a
// default route, which would otherwise get their packets. A host without rules of other programs gets none.
func writeRoutingRules(subnets []netip.Prefix) error {
	rules, err := netlink.RuleList(netlink.FAMILY_V4)
	if err != nil {
		return fmt.Errorf("list the routing rules: %w", err)
	}
	firstOther := mainPriority
	for _, r := range rules {
		if r.Protocol != ruleProtocol && r.Priority > 0 && r.Table != unix.RT_TABLE_LOCAL {
			firstOther = min(firstOther, r.Priority)
		}
	}
	if firstOther == mainPriority {
		subnets = nil
	}
	missing := slices.Clone(subnets)
	for _, r := range rules {
		if r.Protocol != ruleProtocol {
			continue
		}
		if at := slices.Index(missing, prefixOf(r.Dst)); at >= 0 && r.Priority < firstOther {
			missing = slices.Delete(missing, at, at+1)
		} else if failed := netlink.RuleDel(routingRule(prefixOf(r.Dst), r.Priority)); !errors.Is(failed, unix.ENOENT) {
			err = errors.Join(err, failed)
		}
	}
	for _, subnet := range missing {
		// Rules without a priority get that of the first one minus 1, so a much lower one would leave them no room.
		if failed := netlink.RuleAdd(routingRule(subnet, firstOther-1)); !errors.Is(failed, unix.EEXIST) {
			err = errors.Join(err, failed)
		}
	}
	return err
}

func routingRule(to netip.Prefix, priority int) *netlink.Rule {
	r := netlink.NewRule()
	r.Family, r.Priority, r.Table, r.Protocol = netlink.FAMILY_V4, priority, unix.RT_TABLE_MAIN, ruleProtocol
	r.Dst = &net.IPNet{IP: to.Addr().AsSlice(), Mask: net.CIDRMask(to.Bits(), 32)}
	r.SuppressPrefixlen = to.Bits() - 1 // Other addresses of the subnet don't bypass the VPN by the default route.
	return r
}

// prefixOf returns an invalid prefix for nil.
func prefixOf(network *net.IPNet) netip.Prefix {
	if network == nil {
		return netip.Prefix{}
	}
	address, _ := netip.AddrFromSlice(network.IP)
	bits, _ := network.Mask.Size()
	return netip.PrefixFrom(address.Unmap(), bits)
}

// subnetOf returns the subnet of the bridge that contains the destination of a route, or else the destination.
func subnetOf(to netip.Prefix) netip.Prefix {
	for _, subnet := range Subnets {
		if subnet.Contains(to.Addr()) && subnet.Bits() <= to.Bits() {
			return subnet
		}
	}
	return to
}
