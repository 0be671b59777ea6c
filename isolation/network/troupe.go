package network

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/containernetworking/cni/pkg/types"

	"github.com/troupe-project/troupe/isolation/network/internal/resolvconf"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/routing"
)

// routerPlugin is the type of the built-in plugin for the network "troupe".
const routerPlugin = "troupe-router"

// internalLabel is the label of a NetworkInfo that keeps a container from connecting to other networks.
const internalLabel = "internal"

// Router connects containers to the network "troupe"; see package router.
type Router interface {
	Join(ctx context.Context, joining *local.Attachment) (gateway netip.Addr, err error)
	Leave(ctx context.Context, id string)
	Connections(id string) (int, error)
	Range() netip.Prefix
}

// Range returns the range of the network "troupe"; an invalid one if it is unknown. It uses the router that is set at the time of the call.
func (o *Options) Range() netip.Prefix {
	if o.Router == nil {
		return netip.Prefix{}
	}
	return o.Router.Range()
}

// Connections counts the connections that other containers have opened to one on the network "troupe".
func (o Options) Connections(id string) (int, error) {
	if o.Router == nil {
		return 0, nil
	}
	return o.Router.Connections(id)
}

// Defines reports whether a CNI configuration has a name. It then replaces the built-in network of that name.
func (o Options) Defines(name string) bool { return readCatalog(o.ConfigDirs).networks[name] != nil }

// runRouterPlugin joins or leaves the network. The agent's actor has put the address into the NetworkInfo.
func (o *Options) runRouterPlugin(ctx context.Context, c *call) ([]byte, error) {
	if c.isDeletion {
		if o.Router != nil { // Otherwise, the interface disappears with the container's namespace.
			o.Router.Leave(ctx, c.id)
		}
		return nil, nil
	}
	var arguments struct {
		Info json.RawMessage `json:"network_info"`
	}
	info := &mesos.NetworkInfo{}
	if err := errors.Join(json.Unmarshal(c.Args["org.apache.mesos"], &arguments), codec.UnmarshalJSON(arguments.Info, info)); err != nil {
		return nil, err
	}
	if o.Router == nil || len(info.GetIpAddresses()) == 0 || info.GetIpAddresses()[0].GetIpAddress() == "" {
		return nil, fmt.Errorf("the container has no address: the network %s requires masters with --network_range, and only tasks can join it", routing.Name)
	}
	address, err := netip.ParseAddr(info.GetIpAddresses()[0].GetIpAddress())
	if err != nil {
		return nil, err
	}
	joining := &local.Attachment{Id: c.id, Address: address.String(), Namespace: c.namespace, Interface: c.on}
	joining.Internal = routing.Label(info, internalLabel) == "true"
	if joining.NameServers, err = routing.NameServers(routing.Label(info, routing.DNSLabel)); err != nil {
		return nil, err
	}
	for _, port := range c.RuntimeConfig.PortMappings {
		address, _ := port.HostIP.MarshalText() // empty for all addresses
		joining.Ports = append(joining.Ports, &local.PublishedPort{
			Host: port.HostPort, Container: port.ContainerPort, Protocol: port.Protocol, Address: string(address),
			Private: port.Private, Protected: port.Protected,
		})
	}
	gateway, err := o.Router.Join(ctx, joining)
	if err != nil {
		return nil, err
	}
	return c.result(address, gateway, o.routerResolvers(gateway))
}

// routerResolvers returns the resolv.conf of a member. With ndots:0, `db` is tried before the host's search domains. musl then
// ignores these, so the router tries them too. The short timeout repeats a query that was lost during a restart of the router.
func (o *Options) routerResolvers(gateway netip.Addr) types.DNS {
	dns := o.DNS.ForNetwork(routing.Name)
	if len(dns.Nameservers) == 0 {
		dns = resolvconf.Read(resolvconf.File)
	}
	dns.Nameservers = []string{gateway.String()}
	dns.Options = uniqueOptions(slices.Concat([]string{"timeout:2", "attempts:3"}, dns.Options, []string{"ndots:0"}))
	return dns
}

// uniqueOptions keeps the last option with each name. Of repeated ones, glibc uses the last, but musl the first.
func uniqueOptions(options []string) (unique []string) {
	for _, option := range options {
		name, _, _ := strings.Cut(option, ":")
		unique = append(slices.DeleteFunc(unique, func(earlier string) bool { return earlier == name || strings.HasPrefix(earlier, name+":") }), option)
	}
	return unique
}
