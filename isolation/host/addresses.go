package host

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
)

// OuterAddresses returns the IPv4 addresses of the host outside 127.0.0.0/8.
func OuterAddresses() (addresses []netip.Addr, err error) {
	all, err := net.InterfaceAddrs()
	if err != nil {
		return nil, fmt.Errorf("list the addresses of the host: %w", err)
	}
	for _, one := range all {
		prefix, _ := netip.ParsePrefix(one.String())
		if address := prefix.Addr(); address.Is4() && !address.IsLoopback() && !slices.Contains(addresses, address) {
			addresses = append(addresses, address)
		}
	}
	return addresses, nil
}
