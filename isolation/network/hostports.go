package network

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"syscall"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/network/internal/firewall"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/termination"
)

// HostPorts decides whether containers get the ports in their routing.PortsLabel. A published port takes precedence over
// a program of the host, so it would silently take that program's clients.
type HostPorts struct {
	// Named is --named_ports: containers can have ports outside their resources.
	Named bool
	// ClosePrivate is the setting close_private_ports of a host from 0.4.0; see routing.ClosesWithoutFirewall.
	ClosePrivate bool
	// Reserved returns the ports of services that may be stopped now, with the name of each service; optional. A port's
	// address is the one on which the service listens.
	Reserved func() map[routing.HostPort]string
}

// Admit returns the order with the addresses on which its ports are published, or the reason why one can't be.
func (h HostPorts) Admit(order *local.LaunchContainer) (*local.LaunchContainer, error) {
	if h.ClosePrivate {
		order = withProtectedPorts(order)
	}
	ports, err := routing.HostPorts(order.GetLabels())
	if len(ports) == 0 {
		return order, err
	}
	var reserved map[routing.HostPort]string
	if h.Reserved != nil {
		reserved = h.Reserved()
	}
	held := resources.New(order.GetResources()...).Ports()
	for i, port := range ports {
		if h.Named || held.Contains(resources.NewRanges(resources.Range{Begin: uint64(port.Number), End: uint64(port.Number)})) {
			ports[i].Address, err = freeAddress(port, reserved)
		} else {
			err = errors.New("it is not in the task's resources, and the agent runs without --named_ports")
		}
		if err != nil {
			return nil, termination.WithCause(termination.PortRefused,
				fmt.Errorf("port %s %s: %w; use another port, or for HTTP a domain (--domain)", port, routing.PortRefused, err))
		}
	}
	order = proto.CloneOf(order)
	order.Labels = routing.WithHostPorts(order.Labels, ports)
	return order, nil
}

// withProtectedPorts lists the ports that ClosePrivate closes as protected, so that no engine relays IPv6 clients to them.
func withProtectedPorts(order *local.LaunchContainer) *local.LaunchContainer {
	var private []uint16
	for _, mapping := range routing.PortMappings(order.GetContainer()) {
		if routing.ClosesWithoutFirewall(order.GetLabels(), mapping.GetHostPort(), true) {
			private = append(private, uint16(mapping.GetHostPort()))
		}
	}
	if len(private) > 0 {
		order = proto.CloneOf(order)
		order.Labels = routing.WithListedPorts(order.Labels, routing.ProtectedPortsLabel, private)
	}
	return order
}

// freeAddress returns the address on which a port can be published.
func freeAddress(port routing.HostPort, reserved map[routing.HostPort]string) (netip.Addr, error) {
	if firewall.IsPublished(port.Number, port.Protocol) {
		return port.Address, errors.New("another container has it")
	}
	if port.Address.IsValid() && port.Address != routing.ExceptLoopback {
		return port.Address, checkUnused(port, port.Address, reserved)
	}
	if checkUnused(port, netip.IPv4Unspecified(), reserved) == nil {
		return port.Address, nil
	}
	others, err := host.OuterAddresses()
	if err != nil {
		return port.Address, err
	}
	// Only a listener on all addresses has this one. It matters on a host that has no others.
	for _, address := range slices.Concat([]netip.Addr{netip.AddrFrom4([4]byte{127, 255, 255, 254})}, others) {
		if err := checkUnused(port, address, reserved); err != nil {
			return port.Address, err
		}
	}
	return routing.ExceptLoopback, nil
}

// checkUnused returns an error if the host needs a port on an address. 0.0.0.0 stands for any address.
func checkUnused(port routing.HostPort, address netip.Addr, reserved map[routing.HostPort]string) error {
	for other, service := range reserved {
		if other.Number == port.Number && other.Protocol == port.Protocol &&
			(!other.Address.IsValid() || other.Address.IsUnspecified() || address.IsUnspecified() || other.Address == address) {
			return fmt.Errorf("it belongs to the service %s", service)
		}
	}
	var socket io.Closer
	var err error
	if at := netip.AddrPortFrom(address, port.Number).String(); port.Protocol == "udp" {
		socket, err = net.ListenPacket("udp4", at)
	} else {
		socket, err = net.Listen("tcp4", at)
	}
	switch {
	case err == nil:
		return socket.Close()
	case errors.Is(err, syscall.EADDRINUSE):
		return errors.New("a program of the host listens on it")
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		return fmt.Errorf("the host doesn't have the address %s", address)
	}
	return err
}
