// Package routertest runs real routers on hosts that are network namespaces, for tests and benchmarks. It takes the place of
// the master and the agents, and needs root.
//
//	c := routertest.New(dir, "", func(err error) { t.Fatal(err) })
//	defer c.Close()
//	a, b := c.AddHost(1500), c.AddHost(1500)
//	db, web := a.Run("/shop/db"), b.Run("/shop/web")
//	connection, err := web.DialAddress("tcp", c.Service("/shop/db").String()+":5432")
package routertest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/rs/zerolog"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/network/router"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/wire"
)

// Range is the range of the network.
var Range = netip.MustParsePrefix("10.108.0.0/14")

// Cluster is a set of hosts that the namespace Outside connects.
type Cluster struct {
	Outside Namespace
	Hosts   []*Host
	Table   routing.Table
	// NameServers are those of the routers; empty: those in /etc/resolv.conf.
	NameServers []string

	dir, program string
	fail         func(error)
	correlation  uint64
	namespaces   []Namespace
}

// New returns a cluster without hosts. program is as in router.Options. fail must not return.
func New(dir, program string, fail func(error)) *Cluster {
	c := &Cluster{dir: dir, program: program, fail: fail, NameServers: []string{"127.0.0.1"}}
	c.Table.Apply(&routing.Change{Range: Range.String()})
	c.Outside = c.NewNamespace()
	c.check(c.Outside.Do(func() error { return os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0) }))
	return c
}

func (c *Cluster) check(err error) {
	if err != nil {
		c.fail(err)
	}
}

// Close removes the routers and namespaces.
func (c *Cluster) Close() {
	var err error
	for _, h := range c.Hosts {
		h.StopAgent()
		err = errors.Join(err, h.Do(func() error { return router.Remove(h.Dir) }))
	}
	for _, n := range c.namespaces {
		n.file.Close()
	}
	c.check(err)
}

// Apply changes the table, and waits until the routers of all running agents have the change.
func (c *Cluster) Apply(change *routing.Change) {
	c.Table.Apply(change)
	c.correlation++
	running := slices.DeleteFunc(slices.Clone(c.Hosts), func(h *Host) bool { return h.Router == nil })
	for _, h := range running {
		h.Router.Receive(nil, actors.PID{}, &local.ApplyTable{AgentId: h.ID, Change: change, Correlation: c.correlation})
	}
	for _, h := range running {
		h.await("confirm a change", func() bool { return h.applied >= c.correlation })
	}
}

// Service returns the virtual address of a service in its own group, which it adds if necessary.
func (c *Cluster) Service(id string) netip.Addr {
	if c.Table.Services[id] == nil {
		c.Apply(&routing.Change{Services: []*routing.Service{
			{Id: id, Number: uint32(len(c.Table.Services) + 1), Names: []string{path.Base(id)}, Groups: []string{path.Dir(id)}},
		}})
	}
	return routing.VirtualAddress(Range, c.Table.Services[id].Number)
}

// Namespace is a network namespace that exists as long as this process keeps it open.
type Namespace struct{ file *os.File }

// NewNamespace returns a namespace that has only the loopback interface.
func (c *Cluster) NewNamespace() (n Namespace) {
	c.check(host.RunInThread(func() (err error) {
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			return err
		}
		n.file, err = os.Open("/proc/thread-self/ns/net")
		return errors.Join(err, netlink.LinkSetUp(&netlink.Device{LinkAttrs: netlink.LinkAttrs{Name: "lo"}}))
	}))
	c.namespaces = append(c.namespaces, n)
	return n
}

// Path returns the file of the namespace.
func (n Namespace) Path() string { return fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), n.file.Fd()) }

// Do calls a function in the namespace.
func (n Namespace) Do(do func() error) error { return host.RunInNetwork(n.Path(), do) }

// DialAddress connects to ip:port within a second.
func (n Namespace) DialAddress(network, address string) (connection net.Conn, err error) {
	err = n.Do(func() error {
		connection, err = net.DialTimeout(network, address, time.Second)
		return err
	})
	return connection, err
}

// Connect links two namespaces with interfaces of that name. They get the addresses .1 and .2 in a subnet such as
// "192.168.1", and the first one is the default gateway of the second.
func (c *Cluster) Connect(first, second Namespace, name, subnet string, mtu int) {
	setUp := func(address string) error {
		link, err := netlink.LinkByName(name)
		if err != nil {
			return err
		}
		return cmp.Or(netlink.AddrAdd(link, &netlink.Addr{IPNet: &net.IPNet{IP: net.ParseIP(address), Mask: net.CIDRMask(24, 32)}}), netlink.LinkSetUp(link))
	}
	c.check(first.Do(func() error {
		attributes := netlink.NewLinkAttrs()
		attributes.Name, attributes.MTU = name, mtu
		return cmp.Or(netlink.LinkAdd(&netlink.Veth{LinkAttrs: attributes, PeerName: name, PeerNamespace: netlink.NsFd(second.file.Fd())}), setUp(subnet+".1"))
	}))
	c.check(second.Do(func() error {
		return cmp.Or(setUp(subnet+".2"), netlink.RouteAdd(&netlink.Route{Gw: net.ParseIP(subnet + ".1")}))
	}))
}

// Host is a machine with an agent.
type Host struct {
	Namespace
	// ID is that of the agent, and the name of its interface, also in Cluster.Outside.
	ID, Dir  string
	Endpoint netip.AddrPort
	Block    netip.Prefix
	// Router is nil while the agent is stopped.
	Router *router.Router

	cluster *Cluster
	members int

	mu      sync.Mutex
	changed chan struct{}
	applied uint64
	report  *routing.RouterReport
	probed  *wire.PortProbed
}

// AddHost adds a machine with the address 192.168.N.2, where N counts from 0.
func (c *Cluster) AddHost(mtu int) *Host {
	space, subnet := c.NewNamespace(), fmt.Sprint("192.168.", len(c.Hosts))
	c.Connect(c.Outside, space, fmt.Sprint("host", len(c.Hosts)), subnet, mtu)
	return c.AddAgent(space, netip.AddrPortFrom(netip.MustParseAddr(subnet+".2"), routing.Port))
}

// AddAgent adds an agent to an existing machine.
func (c *Cluster) AddAgent(machine Namespace, endpoint netip.AddrPort) *Host {
	id := fmt.Sprint("host", len(c.Hosts))
	h := &Host{
		Namespace: machine, ID: id, Dir: filepath.Join(c.dir, id), Endpoint: endpoint, Block: routing.Block(Range, len(c.Hosts)),
		cluster: c, changed: make(chan struct{}, 1),
	}
	c.Hosts = append(c.Hosts, h)
	h.StartAgent()
	if problem := h.Report().Unavailable; problem != "" {
		c.fail(errors.New(problem))
	}
	h.Router.Receive(nil, actors.PID{}, &local.ApplyTable{AgentId: id, Change: c.Table.Snapshot()})
	c.Apply(&routing.Change{Hosts: []*routing.Host{{AgentId: id, Block: h.Block.String(), Endpoint: h.Report().Endpoint, PublicKey: h.Report().PublicKey}}})
	return h
}

// StartAgent opens the router, and waits for its first report. It sends no table.
func (h *Host) StartAgent() {
	opened, err := router.Open(router.Options{
		Dir: h.Dir, KeyFile: h.Dir + ".key", Endpoint: h.Endpoint, NameServers: h.cluster.NameServers, Transient: true,
		Program: h.cluster.program, HostNetwork: h.Path(), Log: zerolog.Nop(),
	})
	h.cluster.check(err)
	h.Router, h.report = opened, nil
	opened.Start(h.receive)
	h.await("report", func() bool { return h.report != nil })
}

// StopAgent closes the router. Its process continues if it has containers.
func (h *Host) StopAgent() {
	if opened := h.Router; opened != nil {
		h.Router = nil
		h.cluster.check(opened.Close())
	}
}

func (h *Host) receive(msg actors.Message) {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch msg := msg.(type) {
	case *local.TableApplied:
		h.applied = msg.Correlation
	case *local.RouterChanged:
		h.report = msg.Report
	case *wire.PortProbed:
		h.probed = msg
	}
	select {
	case h.changed <- struct{}{}:
	default:
	}
}

func (h *Host) await(what string, condition func() bool) {
	holds := func() bool {
		h.mu.Lock()
		defer h.mu.Unlock()
		return condition()
	}
	for timeout := time.After(hosttest.Patience); !holds(); {
		select {
		case <-h.changed:
		case <-timeout:
			log, _ := os.ReadFile(h.Dir + "/log")
			h.cluster.fail(fmt.Errorf("the router of %s didn't %s: %s\n%s", h.ID, what, h.Report().GetError(), log))
		}
	}
}

// Report returns the latest report of the router.
func (h *Host) Report() *routing.RouterReport {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.report
}

// ProbePort lets the router connect to a member.
func (h *Host) ProbePort(address netip.Addr, port uint32) *wire.PortProbed {
	h.probed = nil
	h.Router.Receive(nil, actors.PID{}, &wire.ProbePort{Address: address.String(), Port: port})
	h.await("probe a port", func() bool { return h.probed != nil })
	return h.probed
}

// Process returns the ID of the router process; 0 if there is none.
func (h *Host) Process() (pid int) {
	for _, file := range host.Glob("/proc", "[0-9]*/environ") {
		if text, _ := os.ReadFile(file); strings.HasPrefix(string(text), `TROUPE_ROUTER={"Dir":"`+h.Dir+`"`) {
			fmt.Sscanf(file, "/proc/%d/", &pid)
		}
	}
	return pid
}

// Container is a member without processes.
type Container struct {
	Namespace
	Member           *routing.Member
	Address, Gateway netip.Addr

	host *Host
}

// Run adds a ready instance of a service, with the published ports.
func (h *Host) Run(service string, ports ...*local.PublishedPort) *Container {
	h.cluster.Service(service)
	c := h.Join(&routing.Member{Service: service, Groups: h.cluster.Table.Services[service].Groups}, &local.Attachment{Ports: ports})
	c.SetReady(true)
	return c
}

// Join adds a member without an endpoint. It fills in the address and the IDs.
func (h *Host) Join(member *routing.Member, attachment *local.Attachment) *Container {
	c := &Container{Namespace: h.cluster.NewNamespace(), Member: member, Address: routing.MemberAddress(h.Block, h.members), host: h}
	h.members++
	member.Address, member.Instance, member.AgentId = c.Address.String(), c.Address.String(), h.ID
	h.cluster.Apply(&routing.Change{Members: []*routing.Member{member}})
	attachment.Id, attachment.Address, attachment.Namespace, attachment.Interface = member.Instance, member.Address, c.Path(), "eth0"
	var err error
	c.Gateway, err = h.Router.Join(context.Background(), attachment)
	h.cluster.check(err)
	return c
}

// SetReady adds or changes the endpoint of the container.
func (c *Container) SetReady(ready bool) {
	c.host.cluster.Apply(&routing.Change{Endpoints: []*routing.Endpoint{{Instance: c.Member.Instance, Service: c.Member.Service, Ready: ready}}})
}

// GiveUp removes the endpoint of the container, which remains a member.
func (c *Container) GiveUp() {
	c.host.cluster.Apply(&routing.Change{RemovedEndpoints: []string{c.Member.Instance}})
}

// Stop removes the container and its member.
func (c *Container) Stop() {
	c.host.Router.Leave(context.Background(), c.Member.Instance)
	c.host.cluster.Apply(&routing.Change{RemovedMembers: []string{c.Member.Address}, RemovedEndpoints: []string{c.Member.Instance}})
}

// Fill adds the services /gN/app, whose ready instances are on hosts that don't exist and have no tunnel.
func (c *Cluster) Fill(services, instances int) {
	const firstBlock, perHost = 100, 200
	change := &routing.Change{}
	for n := range services {
		group := fmt.Sprint("/g", n)
		change.Services = append(change.Services,
			&routing.Service{Id: group + "/app", Number: uint32(len(c.Table.Services) + 1 + n), Names: []string{"app"}, Groups: []string{group}})
	}
	for n := range instances {
		agent, block, service := fmt.Sprint("absent", n/perHost), routing.Block(Range, firstBlock+n/perHost), change.Services[n%services]
		if n%perHost == 0 {
			change.Hosts = append(change.Hosts, &routing.Host{AgentId: agent, Block: block.String()})
		}
		member := &routing.Member{
			Address: routing.MemberAddress(block, n%perHost).String(), AgentId: agent, Instance: fmt.Sprintf("instance-%036d", n), Service: service.Id, Groups: service.Groups,
		}
		change.Members = append(change.Members, member)
		change.Endpoints = append(change.Endpoints, &routing.Endpoint{Instance: member.Instance, Service: service.Id, Ready: true})
	}
	c.Apply(change)
}
