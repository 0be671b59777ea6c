package world

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// bridge connects all hosts with each other and with this process.
const bridge = "world"

// Host is a simulated machine with its own address.
type Host struct {
	Name    string
	Address string
}

// Network contains hosts that can reach each other until they are partitioned. This process can always reach all hosts.
type Network struct {
	Hosts []*Host
}

// NewNetwork creates hosts with these names, at most 200.
func NewNetwork(names ...string) (*Network, error) {
	n := &Network{}
	for _, args := range [][]string{
		{"link", "add", bridge, "type", "bridge"},
		{"addr", "add", "10.99.0.1/24", "dev", bridge},
		{"link", "set", bridge, "up"},
	} {
		if err := run("ip", args...); err != nil {
			return nil, fmt.Errorf("create the network: %w", err)
		}
	}
	for i, name := range names {
		host := &Host{Name: name, Address: fmt.Sprintf("10.99.0.%d", 10+i)}
		if err := host.connect(i); err != nil {
			return nil, fmt.Errorf("create the host %s: %w", name, err)
		}
		n.Hosts = append(n.Hosts, host)
	}
	return n, nil
}

// Remove deletes all hosts, so that another network can be created. Their processes must have ended.
func (n *Network) Remove() error {
	for i, h := range n.Hosts {
		if err := errors.Join(run("ip", "link", "delete", portName(i)), run("ip", "netns", "delete", h.Name)); err != nil {
			return fmt.Errorf("remove the host %s: %w", h.Name, err)
		}
	}
	return run("ip", "link", "delete", bridge)
}

// portName returns the name of the bridge's end of a host's connection.
func portName(i int) string { return fmt.Sprintf("port%d", i) }

// connect creates the namespace, its connection to the bridge, and a firewall that accepts all packets.
func (h *Host) connect(i int) error {
	cable := portName(i)
	for _, args := range [][]string{
		{"netns", "add", h.Name},
		{"link", "add", cable, "type", "veth", "peer", "name", "eth0", "netns", h.Name},
		{"link", "set", cable, "master", bridge, "up"},
		{"-n", h.Name, "addr", "add", h.Address + "/24", "dev", "eth0"},
		{"-n", h.Name, "link", "set", "eth0", "up"},
		{"-n", h.Name, "link", "set", "lo", "up"},
	} {
		if err := run("ip", args...); err != nil {
			return err
		}
	}
	return h.firewall("add table ip world",
		"add set ip world unheard { type ipv4_addr; }",
		"add chain ip world input { type filter hook input priority 0; }",
		"add rule ip world input ip saddr @unheard drop")
}

func (h *Host) firewall(rules ...string) error {
	args := append(h.Enter(), "nft", strings.Join(rules, "; "))
	return run(args[0], args[1:]...)
}

// Enter returns the prefix that makes a command line run on the host.
func (h *Host) Enter() []string { return []string{"nsenter", "--net=/run/netns/" + h.Name} }

// Deafen drops all packets from the senders to the host. Packets in the other direction still arrive.
func (h *Host) Deafen(senders ...*Host) error {
	var addresses []string
	for _, sender := range senders {
		if sender != h {
			addresses = append(addresses, sender.Address)
		}
	}
	if len(addresses) == 0 {
		return nil
	}
	return h.firewall("add element ip world unheard { " + strings.Join(addresses, ", ") + " }")
}

// Part drops all packets between two groups of hosts, in both directions.
func (n *Network) Part(one, other []*Host) error {
	for _, sides := range [][2][]*Host{{one, other}, {other, one}} {
		for _, h := range sides[0] {
			if err := h.Deafen(sides[1]...); err != nil {
				return err
			}
		}
	}
	return nil
}

// Others returns all hosts except those.
func (n *Network) Others(those ...*Host) []*Host {
	return slices.DeleteFunc(slices.Clone(n.Hosts), func(h *Host) bool { return slices.Contains(those, h) })
}

// Heal ends all partitions, including those in one direction.
func (n *Network) Heal() error {
	for _, h := range n.Hosts {
		if err := h.firewall("flush set ip world unheard"); err != nil {
			return err
		}
	}
	return nil
}
