package network

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/containernetworking/cni/libcni"
	"github.com/containernetworking/cni/pkg/invoke"
	"github.com/containernetworking/cni/pkg/types"
	current "github.com/containernetworking/cni/pkg/types/100"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/network/bridge"
	"github.com/troupe-project/troupe/isolation/network/internal/firewall"
)

// builtInPlugin is the type of the plugin that the agent contains. Configurations can also use it under another network
// name. The agent treats it like other plugins, except that it runs no program.
const builtInPlugin = "troupe-bridge"

// builtInNetwork is the network for containers in bridge mode, unless a configuration defines one with this name.
func builtInNetwork() *libcni.NetworkConfigList {
	list, err := libcni.ConfListFromBytes(fmt.Appendf(nil,
		`{"cniVersion": "1.0.0", "name": %q, "plugins": [{"type": %q, "capabilities": {"portMappings": true}}]}`, container.BridgeNetwork, builtInPlugin))
	if err != nil {
		panic(err) // The text is constant.
	}
	return list
}

// findPlugin returns the path of a plugin, or the name of the built-in one.
func findPlugin(plugin string, directories []string) (string, error) {
	if plugin == builtInPlugin {
		return plugin, nil
	}
	return invoke.FindInPath(plugin, directories)
}

// runBuiltIn runs the built-in plugin with the input and the environment of a CNI plugin.
func runBuiltIn(input []byte, environment []string) ([]byte, error) {
	variables := map[string]string{}
	for _, variable := range environment {
		name, value, _ := strings.Cut(variable, "=")
		variables[name] = value
	}
	id, on := variables["CNI_CONTAINERID"], variables["CNI_IFNAME"]
	switch variables["CNI_COMMAND"] {
	case "DEL":
		return nil, bridge.Disconnect(id, on)
	case "ADD":
	default:
		return nil, fmt.Errorf("%s doesn't support the command %s", builtInPlugin, variables["CNI_COMMAND"])
	}
	var configuration struct {
		CNIVersion    string
		RuntimeConfig struct{ PortMappings []portMapping }
	}
	if err := json.Unmarshal(input, &configuration); err != nil {
		return nil, err
	}
	wanted := bridge.Container{ID: id, Interface: on, Namespace: variables["CNI_NETNS"]}
	for _, port := range configuration.RuntimeConfig.PortMappings {
		if port.HostPort > 1<<16-1 || port.ContainerPort > 1<<16-1 || port.HostPort == 0 || port.ContainerPort == 0 {
			return nil, fmt.Errorf("port mapping %d:%d: expected ports from 1 to 65535", port.HostPort, port.ContainerPort)
		}
		wanted.Ports = append(wanted.Ports, bridge.Port{Host: uint16(port.HostPort), Container: uint16(port.ContainerPort), Protocol: port.Protocol})
	}
	address, gateway, err := bridge.Connect(wanted)
	if err != nil {
		return nil, err
	}
	result := &current.Result{
		CNIVersion: current.ImplementedSpecVersion, Interfaces: []*current.Interface{{Name: on, Sandbox: wanted.Namespace}}, DNS: hostResolvers(gateway),
		IPs: []*current.IPConfig{{Interface: current.Int(0), Gateway: gateway.AsSlice(), Address: net.IPNet{IP: address.AsSlice(), Mask: net.CIDRMask(32, 32)}}},
	}
	converted, err := result.GetAsVersion(configuration.CNIVersion)
	if err != nil {
		return nil, err
	}
	return json.Marshal(converted)
}

// resolverFiles are the configurations of the host's name servers. The first one can refer to a server on 127.0.0.53,
// which containers can't reach. The second one contains the servers that systemd-resolved uses.
var resolverFiles = []string{"/etc/resolv.conf", "/run/systemd/resolve/resolv.conf"}

// hostResolvers returns the name servers of the host if its /etc/resolv.conf doesn't work in containers. They reach
// a server on the host's loopback interface at their gateway.
func hostResolvers(gateway netip.Addr) types.DNS {
	for n, file := range resolverFiles {
		content, _ := os.ReadFile(file)
		dns := types.DNS{}
		for line := range strings.Lines(string(content)) {
			switch words := strings.Fields(line); {
			case len(words) < 2:
			case words[0] == "nameserver":
				if address, err := netip.ParseAddr(words[1]); err == nil && !address.IsLoopback() {
					dns.Nameservers = append(dns.Nameservers, words[1])
				}
			case words[0] == "search":
				dns.Search = words[1:]
			case words[0] == "options":
				dns.Options = words[1:]
			}
		}
		if n == 0 && firewall.LocalNameServer().IsValid() {
			dns.Nameservers = slices.Insert(dns.Nameservers, 0, gateway.String())
			return dns
		}
		if len(dns.Nameservers) > 0 && n == 0 {
			return types.DNS{} // The container uses the host's file.
		}
		if len(dns.Nameservers) > 0 {
			return dns
		}
	}
	return types.DNS{}
}

// bridged returns the connections of a running container to the built-in bridge.
func bridged(folder string) (connections []firewall.Container) {
	attachments, _ := readRecord(folder) // Networks logs the error.
	for _, a := range attachments {
		addresses := a.info().GetIpAddresses()
		if !a.isBuiltIn() || len(addresses) == 0 {
			continue
		}
		c := firewall.Container{ID: filepath.Base(folder), Interface: a.Interface}
		c.Address, _ = netip.ParseAddr(addresses[0].GetIpAddress())
		for _, port := range a.Ports {
			c.Ports = append(c.Ports, firewall.Port{Host: uint16(port.HostPort), Container: uint16(port.ContainerPort), Protocol: port.Protocol})
		}
		connections = append(connections, c)
	}
	return connections
}

// needsPlugins returns an error if containers are connected to networks of other plugins, whose folders are unknown.
func needsPlugins(directory string) error {
	folders, _ := os.ReadDir(directory)
	for _, folder := range folders {
		attachments, err := readRecord(directory + "/" + folder.Name())
		if err != nil {
			return err
		}
		if !areBuiltIn(attachments) {
			return errors.New("recovered containers are connected to CNI networks: disconnecting them requires --network_cni_config_dir and --network_cni_plugins_dir")
		}
	}
	return nil
}

func areBuiltIn(attachments []attachment) bool {
	return !slices.ContainsFunc(attachments, func(a attachment) bool { return !a.isBuiltIn() })
}

// isBuiltIn reports whether the attachment uses only the built-in plugin.
func (a *attachment) isBuiltIn() bool {
	return !slices.ContainsFunc(a.Plugins, func(text json.RawMessage) bool {
		var plugin struct{ Type string }
		return json.Unmarshal(text, &plugin) != nil || plugin.Type != builtInPlugin
	})
}
