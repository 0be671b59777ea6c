package network

import (
	"cmp"
	"context"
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
	"github.com/troupe-project/troupe/isolation/network/internal/bridge"
	"github.com/troupe-project/troupe/isolation/network/internal/firewall"
	"github.com/troupe-project/troupe/isolation/network/internal/resolvconf"
	"github.com/troupe-project/troupe/messages/routing"
)

// bridgePlugin is the type of a plugin that the agent contains. Configurations can also use it under another network
// name. The agent treats it like other plugins, except that it runs no program.
const bridgePlugin = "troupe-bridge"

// builtInPlugins contains the plugin for each network that needs no configuration. A configuration with the same name
// replaces the network.
var builtInPlugins = map[string]string{container.BridgeNetwork: bridgePlugin, routing.Name: routerPlugin}

func builtInNetwork(name string) *libcni.NetworkConfigList {
	list, err := libcni.ConfListFromBytes(fmt.Appendf(nil,
		`{"cniVersion": "1.0.0", "name": %q, "plugins": [{"type": %q, "capabilities": {"portMappings": true}}]}`, name, builtInPlugins[name]))
	if err != nil {
		panic(err) // The text is constant.
	}
	return list
}

// findPlugin returns the path of a plugin, or the name of a built-in one.
func findPlugin(plugin string, directories []string) (string, error) {
	if plugin == bridgePlugin || plugin == routerPlugin {
		return plugin, nil
	}
	return invoke.FindInPath(plugin, directories)
}

// call is the input and the environment of a built-in plugin.
type call struct {
	isDeletion        bool
	id, on, namespace string

	CNIVersion    string
	RuntimeConfig struct{ PortMappings []portMapping }
	Args          map[string]json.RawMessage
}

// runBuiltIn runs a built-in plugin with the input and the environment of a CNI plugin.
func (o *Options) runBuiltIn(ctx context.Context, plugin string, input []byte, environment []string) ([]byte, error) {
	variables := map[string]string{}
	for _, variable := range environment {
		name, value, _ := strings.Cut(variable, "=")
		variables[name] = value
	}
	c := &call{id: variables["CNI_CONTAINERID"], on: variables["CNI_IFNAME"], namespace: variables["CNI_NETNS"]}
	switch variables["CNI_COMMAND"] {
	case "DEL":
		c.isDeletion = true
	case "ADD":
		if err := cmp.Or(json.Unmarshal(input, c), c.validate()); err != nil {
			return nil, err
		}
	default:
		return nil, fmt.Errorf("%s doesn't support the command %s", plugin, variables["CNI_COMMAND"])
	}
	return o.runCall(ctx, plugin, c)
}

func (o *Options) runCall(ctx context.Context, plugin string, c *call) ([]byte, error) {
	if plugin == routerPlugin {
		return o.runRouterPlugin(ctx, c)
	}
	return runBridgePlugin(c)
}

// directCall returns the call for an attachment whose only plugin is a built-in one, or nil. Bypassing libcni and its cache of
// results saves a millisecond of CPU time per container.
func directCall(a *attachment, arguments *libcni.RuntimeConf) (plugin string, c *call) {
	var configuration struct {
		Type         string
		Capabilities struct{ PortMappings bool }
		Args         map[string]json.RawMessage
	}
	if len(a.Plugins) != 1 || json.Unmarshal(a.Plugins[0], &configuration) != nil || configuration.Type != bridgePlugin && configuration.Type != routerPlugin {
		return "", nil
	}
	c = &call{id: arguments.ContainerID, on: arguments.IfName, namespace: arguments.NetNS, CNIVersion: current.ImplementedSpecVersion, Args: configuration.Args}
	if configuration.Capabilities.PortMappings {
		c.RuntimeConfig.PortMappings = a.Ports
	}
	return configuration.Type, c
}

func (c *call) validate() error {
	for _, port := range c.RuntimeConfig.PortMappings {
		if port.HostPort > 1<<16-1 || port.ContainerPort > 1<<16-1 || port.HostPort == 0 || port.ContainerPort == 0 {
			return fmt.Errorf("port mapping %d:%d: expected ports from 1 to 65535", port.HostPort, port.ContainerPort)
		}
	}
	return nil
}

// result returns the output of a plugin that has created the interface.
func (c *call) result(address, gateway netip.Addr, dns types.DNS) ([]byte, error) {
	result := &current.Result{
		CNIVersion: current.ImplementedSpecVersion, Interfaces: []*current.Interface{{Name: c.on, Sandbox: c.namespace}}, DNS: dns,
		IPs: []*current.IPConfig{{Interface: current.Int(0), Gateway: gateway.AsSlice(), Address: net.IPNet{IP: address.AsSlice(), Mask: net.CIDRMask(32, 32)}}},
	}
	converted, err := result.GetAsVersion(c.CNIVersion)
	if err != nil {
		return nil, err
	}
	return json.Marshal(converted)
}

func runBridgePlugin(c *call) ([]byte, error) {
	if c.isDeletion {
		return nil, bridge.Disconnect(c.id, c.on)
	}
	wanted := bridge.Container{ID: c.id, Interface: c.on, Namespace: c.namespace}
	for _, port := range c.RuntimeConfig.PortMappings {
		wanted.Ports = append(wanted.Ports, bridge.Port{
			Host: uint16(port.HostPort), Container: uint16(port.ContainerPort), Protocol: port.Protocol, Address: port.HostIP,
			Private: port.Private, Protected: port.Protected,
		})
	}
	address, gateway, err := bridge.Connect(wanted)
	if err != nil {
		return nil, err
	}
	return c.result(address, gateway, hostResolvers(gateway))
}

// resolvedFile contains the servers that systemd-resolved uses. The host's own file can refer to its stub on 127.0.0.53,
// which containers can't reach.
const resolvedFile = "/run/systemd/resolve/resolv.conf"

// hostResolvers returns the name servers of the host if its /etc/resolv.conf doesn't work in containers. They reach
// a server on the host's loopback interface at their gateway.
func hostResolvers(gateway netip.Addr) types.DNS {
	withoutLoopback := func(dns types.DNS) types.DNS {
		dns.Nameservers = slices.DeleteFunc(slices.Clone(dns.Nameservers), func(server string) bool { return netip.MustParseAddr(server).IsLoopback() })
		return dns
	}
	configured := resolvconf.Read(resolvconf.File)
	dns := withoutLoopback(configured)
	if resolvconf.LocalServer(configured).IsValid() {
		dns.Nameservers = slices.Insert(dns.Nameservers, 0, gateway.String())
		return dns
	}
	if len(dns.Nameservers) > 0 {
		return types.DNS{} // The container uses the host's file.
	}
	if dns = withoutLoopback(resolvconf.Read(resolvedFile)); len(dns.Nameservers) > 0 {
		return dns
	}
	return types.DNS{}
}

// bridged returns the connections of a running container to the built-in bridge.
func bridged(folder string) (connections []firewall.Container) {
	attachments, _ := readRecord(folder) // Networks logs the error.
	for _, a := range attachments {
		addresses := a.info().GetIpAddresses()
		if !a.usesOnly(bridgePlugin) || len(addresses) == 0 {
			continue
		}
		c := firewall.Container{ID: filepath.Base(folder), Interface: a.Interface}
		c.Address, _ = netip.ParseAddr(addresses[0].GetIpAddress())
		for _, port := range a.Ports {
			c.Ports = append(c.Ports, firewall.Port{
				Host: uint16(port.HostPort), Container: uint16(port.ContainerPort), Protocol: port.Protocol, Address: port.HostIP,
				Private: port.Private, Protected: port.Protected,
			})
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
	return !slices.ContainsFunc(attachments, func(a attachment) bool { return !a.usesOnly(bridgePlugin) && !a.usesOnly(routerPlugin) })
}

// usesOnly reports whether all plugins of the attachment have a type.
func (a *attachment) usesOnly(kind string) bool {
	return !slices.ContainsFunc(a.Plugins, func(text json.RawMessage) bool {
		var plugin struct{ Type string }
		return json.Unmarshal(text, &plugin) != nil || plugin.Type != kind
	})
}
