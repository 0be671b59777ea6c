package docker

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/cli/opts"
	"github.com/docker/go-connections/nat"
	types "github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/routing"
)

// addNetwork sets the container's network, hostname and published ports.
func (ct *dockerContainer) addNetwork(r *request) error {
	info := ct.order.GetContainer()
	mode := info.GetDocker().GetNetwork()
	switch mode {
	case mesos.ContainerInfo_DockerInfo_HOST:
		r.host.NetworkMode = network.NetworkHost
	case mesos.ContainerInfo_DockerInfo_BRIDGE:
		r.host.NetworkMode = network.NetworkBridge
	case mesos.ContainerInfo_DockerInfo_NONE:
		r.host.NetworkMode = network.NetworkNone
	case mesos.ContainerInfo_DockerInfo_USER:
		if len(info.GetNetworkInfos()) != 1 || info.GetNetworkInfos()[0].GetName() == "" {
			return errors.New("network USER requires exactly one network_infos with the name of a Docker network")
		}
		r.host.NetworkMode = types.NetworkMode(info.GetNetworkInfos()[0].GetName())
	default:
		return fmt.Errorf("unknown network %v; expected HOST, BRIDGE, NONE or USER", mode)
	}
	if name := info.GetHostname(); name != "" {
		if mode == mesos.ContainerInfo_DockerInfo_HOST {
			return fmt.Errorf("hostname '%s' can't be set in the network HOST", name)
		}
		r.config.Hostname = name
	}
	mappings := info.GetDocker().GetPortMappings()
	if len(mappings) > 0 && mode != mesos.ContainerInfo_DockerInfo_BRIDGE && mode != mesos.ContainerInfo_DockerInfo_USER {
		return fmt.Errorf("port_mappings require the network BRIDGE or USER, not %v", mode)
	}
	return ct.addPorts(r, mappings)
}

// addPorts publishes ports of the host. Only ports in the task's resources are allowed.
func (ct *dockerContainer) addPorts(r *request, mappings []*mesos.ContainerInfo_DockerInfo_PortMapping) error {
	r.config.ExposedPorts, r.host.PortBindings = network.PortSet{}, network.PortMap{}
	for _, mapping := range mappings {
		if !container.HoldsPort(ct.order, mapping.GetHostPort()) {
			return fmt.Errorf("port_mappings: host_port %d is not among the ports of the task's resources", mapping.GetHostPort())
		}
		port, err := network.ParsePort(fmt.Sprintf("%d/%s", mapping.GetContainerPort(), mapping.GetProtocol()))
		if err != nil {
			return fmt.Errorf("port_mappings: container_port %d: %w", mapping.GetContainerPort(), err)
		}
		r.config.ExposedPorts[port] = struct{}{}
		listed, _ := routing.FindHostPort(ct.order.GetLabels(), mapping.GetHostPort(), mapping.GetProtocol())
		addresses := []netip.Addr{listed.Address}
		if listed.Address == routing.ExceptLoopback {
			if addresses, err = host.OuterAddresses(); err != nil {
				return err
			}
		} else if !listed.Address.IsValid() && routing.ListsPort(ct.order.GetLabels(), routing.ProtectedPortsLabel, mapping.GetHostPort()) {
			addresses[0] = netip.IPv4Unspecified() // The engine's relay for IPv6 would hide clients from the packet filter.
		}
		for _, address := range addresses {
			r.host.PortBindings[port] = append(r.host.PortBindings[port], network.PortBinding{HostIP: address, HostPort: strconv.Itoa(int(mapping.GetHostPort()))})
		}
	}
	return nil
}

// addDNS sets the name servers of --default_container_dns, unless the task specifies its own settings.
func (ct *dockerContainer) addDNS(r *request) error {
	for _, parameter := range []string{"dns", "dns-search", "dns-opt", "dns-option"} {
		if ct.parameter(parameter) != "" {
			return nil
		}
	}
	settings := ct.containerizer.options.DNS.Bridge
	switch ct.order.GetContainer().GetDocker().GetNetwork() {
	case mesos.ContainerInfo_DockerInfo_BRIDGE:
	case mesos.ContainerInfo_DockerInfo_USER:
		settings = ct.containerizer.options.DNS.User.ForNetwork(string(r.host.NetworkMode))
	default:
		return nil
	}
	r.host.DNSSearch, r.host.DNSOptions = settings.Search, settings.Options
	for _, server := range settings.Nameservers {
		if err := dns(r, server); err != nil {
			return fmt.Errorf("flag --default_container_dns: %w", err)
		}
	}
	return nil
}

// stateOf returns the state to store for a started container.
func stateOf(made types.InspectResponse) state {
	s := state{ID: made.ID, PID: uint32(made.State.Pid), StopSignal: made.Config.StopSignal, Hostname: made.Config.Hostname}
	if made.NetworkSettings == nil {
		return s
	}
	for _, name := range slices.Sorted(maps.Keys(made.NetworkSettings.Networks)) {
		for _, address := range []netip.Addr{made.NetworkSettings.Networks[name].IPAddress, made.NetworkSettings.Networks[name].GlobalIPv6Address} {
			if address.IsValid() {
				s.Network, s.Addresses = name, append(s.Addresses, address.String())
			}
		}
	}
	return s
}

func dns(r *request, value string) error {
	server, err := netip.ParseAddr(value)
	r.host.DNS = append(r.host.DNS, server)
	return err
}

func expose(r *request, value string) error {
	ports, err := network.ParsePortRange(value)
	if err != nil {
		return errors.New("expected PORT or FIRST-LAST, with /PROTOCOL for protocols other than tcp")
	}
	for port := range ports.All() {
		r.config.ExposedPorts[port] = struct{}{}
	}
	return nil
}

// publish publishes ports of the host, even if they are not in the task's resources. Tasks that can set parameters have
// wider permissions anyway.
func publish(r *request, value string) error {
	if strings.Contains(value, "=") {
		value = shortPort(value)
	}
	mappings, err := nat.ParsePortSpec(value)
	if err != nil {
		return errors.New("expected [[ADDRESS:]HOST_PORT:]CONTAINER_PORT[/PROTOCOL]")
	}
	for _, mapping := range mappings {
		port, err := network.ParsePort(string(mapping.Port))
		if err != nil {
			return err
		}
		binding := network.PortBinding{HostPort: mapping.Binding.HostPort}
		if mapping.Binding.HostIP != "" {
			if binding.HostIP, err = netip.ParseAddr(mapping.Binding.HostIP); err != nil {
				return err
			}
		}
		r.config.ExposedPorts[port] = struct{}{}
		r.host.PortBindings[port] = append(r.host.PortBindings[port], binding)
	}
	return nil
}

// shortPort converts published=PORT,target=PORT,protocol=PROTOCOL to the short form.
func shortPort(value string) string {
	fields := map[string]string{"protocol": "tcp"}
	for field := range strings.SplitSeq(value, ",") {
		key, value, _ := strings.Cut(field, "=")
		fields[key] = value
	}
	return fields["published"] + ":" + fields["target"] + "/" + fields["protocol"]
}

// join sets the network. The value can include settings of the container: name=NETWORK,alias=NAME,ip=ADDRESS.
func join(r *request, value string) error {
	var option opts.NetworkOpt
	if err := option.Set(value); err != nil {
		return err
	}
	to := option.Value()[0]
	r.host.NetworkMode = types.NetworkMode(to.Target)
	r.endpoint.Aliases = append(r.endpoint.Aliases, to.Aliases...)
	r.endpoint.DriverOpts, r.endpoint.GwPriority = to.DriverOpts, to.GwPriority
	if to.IPv4Address.IsValid() {
		r.addresses.IPv4Address = to.IPv4Address
	}
	if to.IPv6Address.IsValid() {
		r.addresses.IPv6Address = to.IPv6Address
	}
	r.addresses.LinkLocalIPs = append(r.addresses.LinkLocalIPs, to.LinkLocalIPs...)
	if to.MacAddress != "" {
		return hardwareAddress(r, to.MacAddress)
	}
	return nil
}

func alias(r *request, value string) error {
	r.endpoint.Aliases = append(r.endpoint.Aliases, value)
	return nil
}

func ownAddress(r *request, value string) error {
	address, err := netip.ParseAddr(value)
	if address.Is4() {
		r.addresses.IPv4Address = address
	} else {
		r.addresses.IPv6Address = address
	}
	return err
}

func linkLocal(r *request, value string) error {
	address, err := netip.ParseAddr(value)
	r.addresses.LinkLocalIPs = append(r.addresses.LinkLocalIPs, address)
	return err
}

func hardwareAddress(r *request, value string) error {
	address, err := net.ParseMAC(value)
	r.endpoint.MacAddress = network.HardwareAddr(address)
	return err
}

// addEndpoint adds the settings of the container in its network, if there are any.
func (r *request) addEndpoint() {
	if r.addresses.IPv4Address.IsValid() || r.addresses.IPv6Address.IsValid() || len(r.addresses.LinkLocalIPs) > 0 {
		r.endpoint.IPAMConfig = &r.addresses
	}
	if r.host.NetworkMode.IsUserDefined() {
		r.endpoint.Links = r.host.Links // Only the network bridge uses the links in HostConfig.
	}
	if e := &r.endpoint; e.IPAMConfig != nil || len(e.Links)+len(e.Aliases)+len(e.DriverOpts)+len(e.MacAddress)+e.GwPriority > 0 {
		r.networking.EndpointsConfig = map[string]*network.EndpointSettings{string(r.host.NetworkMode): e}
	}
}
