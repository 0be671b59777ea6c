package firewall

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/net/netutil"
	"golang.org/x/sys/unix"
)

// redirectFlows makes the kernel forget UDP flows to the ports of containers that lead elsewhere, such as to a former
// container. Otherwise a steady sender would keep its flow permanently.
func redirectFlows(containers []Container) {
	stale := staleFlows{targets: map[uint16]netip.Addr{}}
	for _, c := range containers {
		for _, port := range c.Ports {
			if port.Protocol == "udp" {
				stale.targets[port.Host] = c.Address
			}
		}
	}
	if len(stale.targets) == 0 {
		return
	}
	var err error
	if stale.local, err = net.InterfaceAddrs(); err == nil {
		_, err = netlink.ConntrackDeleteFilters(netlink.ConntrackTable, unix.AF_INET, stale)
	}
	warn(err, "failed to redirect UDP flows to a new container")
}

type staleFlows struct {
	targets map[uint16]netip.Addr // by the port of the host
	local   []net.Addr
}

// MatchConntrackFlow implements netlink.CustomConntrackFilter.
func (s staleFlows) MatchConntrackFlow(flow *netlink.ConntrackFlow) bool {
	target, isPublished := s.targets[flow.Forward.DstPort]
	if !isPublished || flow.Forward.Protocol != unix.IPPROTO_UDP || flow.Reverse.SrcIP.Equal(target.AsSlice()) {
		return false
	}
	return flow.Forward.DstIP.IsLoopback() || slices.ContainsFunc(s.local, func(address net.Addr) bool {
		network, ok := address.(*net.IPNet)
		return ok && network.IP.Equal(flow.Forward.DstIP)
	})
}

// relay passes the IPv6 connections to a TCP port of the host to a container, which only has IPv4.
type relay struct {
	listen string
	target netip.AddrPort
}

// maxRelayed is the number of concurrent connections of a relay. Further ones wait. It protects the agent's files.
const maxRelayed = 1000

// updateRelays opens and closes the listeners of relays. Established connections continue.
func updateRelays() {
	wanted := map[relay]bool{}
	for _, c := range containers {
		for _, port := range c.Ports {
			listen := fmt.Sprint(":", port.Host)
			if port.Protected || port.Private && hasFirewall { // The container can't tell the clients of a relay apart.
				listen = "[::1]" + listen
			}
			if port.Protocol == "tcp" && !port.Address.IsValid() {
				wanted[relay{listen, netip.AddrPortFrom(c.Address, port.Container)}] = true
			}
		}
	}
	for r, listener := range listeners {
		if !wanted[r] {
			listener.Close()
			delete(listeners, r)
		}
	}
	for r := range wanted {
		if listeners[r] != nil {
			continue
		}
		if listener, err := net.Listen("tcp6", r.listen); err == nil { // It fails without IPv6, or if the port is in use.
			listeners[r] = netutil.LimitListener(listener, maxRelayed)
			go r.serve(listeners[r])
		}
	}
}

func (r relay) serve(listener net.Listener) {
	for {
		client, err := listener.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil: // too many open files
			time.Sleep(100 * time.Millisecond)
		default:
			go r.pass(client)
		}
	}
}

// pass copies data until the container closes the connection.
func (r relay) pass(client net.Conn) {
	defer client.Close()
	server, err := net.DialTCP("tcp4", nil, net.TCPAddrFromAddrPort(r.target))
	if err != nil {
		return
	}
	defer server.Close()
	go func() {
		io.Copy(server, client)
		server.CloseWrite()
	}()
	io.Copy(client, server)
}
