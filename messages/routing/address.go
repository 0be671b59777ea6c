package routing

import (
	"encoding/binary"
	"fmt"
	"net/netip"
)

const (
	// Name is the name of the network in definitions and tasks.
	Name = "troupe"
	// Port is the UDP port of the tunnels.
	Port = 5052
	// Auto is the value of --network_range with which the master chooses the range.
	Auto = "auto"

	// ServiceLabel and InstanceLabel are labels of a NetworkInfo that contain these fields of its Member.
	ServiceLabel  = "troupe.service"
	InstanceLabel = "troupe.instance"

	// MaxMembers is the number of members in a block.
	MaxMembers = 253
	// MaxServices is the highest number of a service.
	MaxServices = 1<<14 - 2

	// DefaultRangeBits is the prefix length of the AutoRanges, which are the smallest ranges.
	DefaultRangeBits = 14

	largestRangeBits, virtualBits, blockBits = 10, 18, 24
)

// AutoRanges are the candidates for Auto. They avoid the built-in bridge, and the defaults of Docker, Kubernetes and the large clouds.
var AutoRanges = []string{"10.108.0.0/14", "10.196.0.0/14", "172.24.0.0/14"}

// ParseRange parses the range of a network.
func ParseRange(text string) (netip.Prefix, error) {
	prefix, err := netip.ParsePrefix(text)
	hasSize := err == nil && prefix.Bits() >= largestRangeBits && prefix.Bits() <= DefaultRangeBits
	if !hasSize || !prefix.Addr().Is4() || prefix != prefix.Masked() || !prefix.Addr().IsGlobalUnicast() {
		return netip.Prefix{}, fmt.Errorf("invalid network range %q: expected an IPv4 range of a size from /%d to /%d, such as %s",
			text, DefaultRangeBits, largestRangeBits, AutoRanges[0])
	}
	return prefix, nil
}

// MaxHosts returns the number of blocks in a range. They are followed by the /18 of the virtual addresses.
func MaxHosts(network netip.Prefix) int {
	return 1<<(blockBits-network.Bits()) - 1<<(blockBits-virtualBits)
}

// Block returns the block with an index below MaxHosts.
func Block(network netip.Prefix, index int) netip.Prefix {
	return netip.PrefixFrom(offset(network, index<<8), blockBits)
}

// BlockIndex returns the index of the block that contains an address; -1 if there is none.
func BlockIndex(network netip.Prefix, address netip.Addr) int {
	if !address.Is4() || !network.Contains(address) || VirtualRange(network).Contains(address) {
		return -1
	}
	first, octets := network.Addr().As4(), address.As4()
	return int(binary.BigEndian.Uint32(octets[:])-binary.BigEndian.Uint32(first[:])) >> 8
}

// RangeOf returns the range of the default size that contains an IPv4 address.
func RangeOf(address netip.Addr) netip.Prefix {
	return netip.PrefixFrom(address, DefaultRangeBits).Masked()
}

// RouterAddress returns the address of a block's router.
func RouterAddress(block netip.Prefix) netip.Addr { return offset(block, 1) }

// MemberAddress returns the address with an index below MaxMembers.
func MemberAddress(block netip.Prefix, index int) netip.Addr { return offset(block, 2+index) }

// HoldsMember reports whether the address is one for members of the block.
func HoldsMember(block, address string) bool {
	prefix, _ := netip.ParsePrefix(block)
	parsed, _ := netip.ParseAddr(address)
	return parsed.Is4() && prefix.Contains(parsed) && parsed.As4()[3] >= 2 && parsed.As4()[3] < 2+MaxMembers
}

// VirtualRange returns the part of a range that contains the addresses of services.
func VirtualRange(network netip.Prefix) netip.Prefix {
	return netip.PrefixFrom(offset(network, MaxHosts(network)<<8), virtualBits)
}

// VirtualAddress returns the address of the service with a number.
func VirtualAddress(network netip.Prefix, number uint32) netip.Addr {
	return offset(VirtualRange(network), int(number))
}

// Overlapping returns the routes that overlap a range. Routes shorter than /8 don't count, because VPNs use them
// instead of a default route.
func Overlapping(network netip.Prefix, routes []string) (overlapping []string) {
	for _, text := range routes {
		if route, err := netip.ParsePrefix(text); err == nil && route.Bits() >= 8 && route.Overlaps(network) {
			overlapping = append(overlapping, text)
		}
	}
	return overlapping
}

func offset(prefix netip.Prefix, n int) netip.Addr {
	address := prefix.Addr().As4()
	binary.BigEndian.PutUint32(address[:], binary.BigEndian.Uint32(address[:])+uint32(n))
	return netip.AddrFrom4(address)
}
