package daemon

import (
	"net"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// otherNetwork is an address reserved for documentation. A connection to it would use the default route.
const otherNetwork = "192.0.2.1:9"

// ownAddress returns the address under which other hosts reach this one: that of its name, otherwise the source address
// of connections to the given servers (host:port) or over the default route, otherwise the only address. Loopback
// addresses don't count: Debian maps a host's name to 127.0.1.1. If several addresses are left, it returns none and lists
// them.
func ownAddress(servers []string) (own net.IP, several []string) {
	if name, err := os.Hostname(); err == nil {
		ips, _ := net.LookupIP(name)
		if i := slices.IndexFunc(ips, reachable); i >= 0 {
			return ips[i].To4(), nil
		}
	}
	for _, server := range append(slices.Clone(servers), otherNetwork) {
		conn, err := net.Dial("udp4", server) // this sends no data
		if err != nil {
			continue
		}
		ip := conn.LocalAddr().(*net.UDPAddr).IP
		conn.Close()
		if reachable(ip) {
			return ip.To4(), nil
		}
	}
	found := interfaceAddresses()
	if len(found) == 1 {
		return found[0], nil
	}
	for _, ip := range found {
		several = append(several, ip.String())
	}
	return nil, several
}

func reachable(ip net.IP) bool { return ip.To4() != nil && ip.IsGlobalUnicast() }

// interfaceAddresses returns the host's addresses. Those of bridges only count if there are no others, because most
// bridges connect containers, such as docker0.
func interfaceAddresses() []net.IP {
	var cards, bridges []net.IP
	interfaces, _ := net.Interfaces()
	for _, i := range interfaces {
		addresses, _ := i.Addrs()
		for _, address := range addresses {
			network, ok := address.(*net.IPNet)
			switch {
			case !ok || !reachable(network.IP) || i.Flags&net.FlagUp == 0:
			case strings.HasPrefix(i.Name, "troupe"): // It leads to one container.
			case isBridge(i.Name):
				bridges = append(bridges, network.IP)
			default:
				cards = append(cards, network.IP)
			}
		}
	}
	if len(cards) == 0 {
		return bridges
	}
	return cards
}

func isBridge(name string) bool {
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return false
	}
	defer unix.Close(socket)
	info, err := unix.IoctlGetEthtoolDrvinfo(socket, name)
	return err == nil && unix.ByteSliceToString(info.Driver[:]) == "bridge"
}
