package routerprocess

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/vishvananda/netlink"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/network/networktest"
	"github.com/troupe-project/troupe/isolation/network/router/routertest"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/routing"
)

var outside = netip.MustParseAddr("192.168.0.1")

func TestInstancesBehindOneAddress(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	h := s.AddHost(1500)
	if h.Process() != 0 {
		t.Error("the router runs without services")
	}
	client, virtual := s.job(h, "/shop"), s.Service("/shop/db")
	if got := s.resolve(client, "db"); got != virtual {
		t.Fatalf("db is %s, want %s", got, virtual)
	}
	s.expect(client.Namespace, "tcp", virtual, 5432, "refused")
	s.expect(client.Namespace, "udp", virtual, 5432, "refused")

	first := s.server(h, "/shop/db")
	s.expect(client.Namespace, "udp", virtual, 5432, sees(first, client.Address))
	s.expect(first.Namespace, "tcp", virtual, 5432, sees(first, first.Gateway))
	if got := s.resolve(first, "db"); got != first.Address {
		t.Errorf("in its instance, db is %s", got)
	}
	idle := s.connect(client.Namespace, virtual, 5432)
	s.check(host.RunInNetwork(h.Dir+"/ns", func() error {
		flows, err := netlink.ConntrackTableList(netlink.ConntrackTable, syscall.AF_INET)
		if !slices.ContainsFunc(flows, func(flow *netlink.ConntrackFlow) bool { return flow.TimeOut > 5*24*3600-600 }) {
			t.Errorf("no connection lasts five days: %v", flows)
		}
		return err
	}))

	second, third := s.server(h, "/shop/db"), s.server(h, "/shop/db")
	s.expectServers(client, virtual, first, second, third)
	second.SetReady(false)
	s.expectServers(client, virtual, first, third)
	s.Apply(&routing.Change{Members: []*routing.Member{
		{Address: first.Member.Address, AgentId: h.ID, Instance: first.Member.Instance, Groups: first.Member.Groups, Service: "/shop/db", Withdrawn: true},
	}})
	s.expectServers(client, virtual, third)
	idle("a withdrawn instance keeps its connections")
	third.Stop()
	s.expectServers(client, virtual, second) // None is ready.

	if output := s.run(h.Namespace, "nsenter --net="+h.Dir+"/ns nft list ruleset"); !strings.Contains(string(output), "chain pick-1") || strings.Contains(string(output), "pick-3") {
		t.Errorf("the rules are:\n%s", output)
	}
	if h.Report().Mtu != 0 {
		t.Error("a single host has a tunnel")
	}
}

func TestHostAndOutside(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	h := s.AddHost(1500)
	s.serve(s.Outside, "outside")
	ports := []*local.PublishedPort{{Host: 31000, Container: 5432, Protocol: "tcp"}, {Host: 31000, Container: 5432, Protocol: "udp"}}
	db, other := s.server(h, "/shop/db", ports...), s.job(h, "/other")
	s.expect(db.Namespace, "tcp", outside, 5432, "outside sees 192.168.0.2")
	s.expect(h.Namespace, "tcp", db.Address, 5432, sees(db, db.Gateway))
	s.expect(h.Namespace, "tcp", s.Service("/shop/db"), 5432, sees(db, db.Gateway))
	s.expect(s.Outside, "tcp", h.Endpoint.Addr(), 31000, sees(db, outside))
	s.expect(h.Namespace, "tcp", netip.MustParseAddr("127.0.0.1"), 31000, sees(db, db.Gateway))
	s.expect(other.Namespace, "tcp", h.Endpoint.Addr(), 31000, sees(db, db.Gateway))
	s.run(s.Outside, "ip route add "+routertest.Range.String()+" via 192.168.0.2")
	s.expect(s.Outside, "tcp", db.Address, 5432, "no answer")

	internal := h.Join(&routing.Member{Groups: []string{"/shop"}}, &local.Attachment{Internal: true})
	s.expect(internal.Namespace, "tcp", s.resolve(internal, "db"), 5432, sees(db, internal.Address))
	s.expect(internal.Namespace, "tcp", outside, 5432, "refused")
	if got := s.lookUp(internal.Namespace, "udp", internal.Gateway, "wiki.test.", dns.TypeA); got != "NXDOMAIN" {
		t.Errorf("an internal member resolves another name: %s", got)
	}

	// A reload of the firewall, and a network manager that removes foreign routes.
	s.run(h.Namespace, `nft 'flush ruleset; add table inet firewall; add chain inet firewall forward { type filter hook forward priority 0; policy drop; }'`)
	s.expect(internal.Namespace, "tcp", db.Address, 5432, sees(db, internal.Address))
	s.run(h.Namespace, "ip route flush root "+routertest.Range.String())
	s.awaitAnswer(s.Outside, "tcp", h.Endpoint.Addr(), 31000, sees(db, outside))
	s.awaitAnswer(h.Namespace, "tcp", db.Address, 5432, sees(db, db.Gateway))

	s.run(h.Namespace, "ip link delete $(ip -o link | grep -o 'troupe[0-9a-f]*')")
	s.awaitAnswer(s.Outside, "tcp", h.Endpoint.Addr(), 31000, sees(db, outside))

	var successor *routertest.Container
	s.followUDP(s.Outside, netip.AddrPortFrom(h.Endpoint.Addr(), 31000), sees(db, outside), func() string {
		db.Stop()
		s.expect(s.Outside, "tcp", h.Endpoint.Addr(), 31000, "refused")
		successor = s.server(h, "/shop/db", ports...)
		return sees(successor, outside)
	})

	for _, c := range []*routertest.Container{successor, other, internal} {
		c.Stop()
	}
	s.Apply(&routing.Change{AllServices: true})
	s.awaitNoRouter(h)
	last := s.server(h, "/shop/db", ports...)
	s.expect(s.Outside, "tcp", h.Endpoint.Addr(), 31000, sees(last, outside))
	last.Stop()
	h.StopAgent()
	s.awaitNoRouter(h)

	// The last container exits after its agent.
	h.StartAgent()
	s.Apply(s.Table.Snapshot())
	last = s.server(h, "/shop/db", ports...)
	h.StopAgent()
	s.run(last.Namespace, "ip link delete eth0")
	s.awaitNoRouter(h)
}

func (s scene) awaitNoRouter(h *routertest.Host) {
	s.t.Helper()
	hosttest.Eventually(s.t, "remove the router", func() error {
		left := string(s.run(h.Namespace, "ip link; ip route; nft list ruleset"))
		if _, err := os.Stat(h.Dir + "/ns"); strings.Contains(left, "troupe") || h.Process() != 0 || err == nil {
			return fmt.Errorf("the host has the process %d and:\n%s", h.Process(), left)
		}
		return nil
	})
}

func (s scene) awaitAnswer(from routertest.Namespace, network string, address netip.Addr, port uint16, want string) {
	s.t.Helper()
	hosttest.Eventually(s.t, fmt.Sprintf("%s to %s:%d", network, address, port), func() error {
		if got := ask(from, network, address, port); got != want {
			return errors.New(got)
		}
		return nil
	})
}

// followUDP checks that a steady sender reaches the successor of its receiver. replace returns the new greeting.
func (s scene) followUDP(from routertest.Namespace, to netip.AddrPort, before string, replace func() string) {
	s.t.Helper()
	sender, err := from.DialAddress("udp", to.String())
	s.check(err)
	defer sender.Close()
	await := func(want string) {
		s.t.Helper()
		began := time.Now()
		hosttest.Eventually(s.t, "reach the receiver", func() error {
			sender.Write([]byte("hello"))
			// Without the deletion of its flow, a sender that is never silent would reach no successor.
			if got := readLine(sender, 200*time.Millisecond); got != want {
				return errors.New(got)
			}
			return nil
		})
		s.t.Logf("%s after %v", want, time.Since(began))
	}
	await(before)
	await(replace())
}

func TestNameServer(t *testing.T) {
	if !networktest.Alone(t) {
		return
	}
	file := filepath.Join(t.TempDir(), "resolv.conf")
	s := newScene(t)
	s.check(errors.Join(os.WriteFile(file, []byte("nameserver 127.0.0.2\nnameserver 127.0.0.1\n"), 0o644), syscall.Mount(file, "/etc/resolv.conf", "", syscall.MS_BIND, "")))
	s.NameServers = nil
	h := s.AddHost(1500)
	s.check(h.Do(func() error {
		packets, udpErr := net.ListenPacket("udp4", "127.0.0.1:53")
		listener, err := net.Listen("tcp4", "127.0.0.1:53")
		for _, server := range []*dns.Server{{PacketConn: packets}, {Listener: listener}} {
			server.Handler = dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) {
				response, name, address := new(dns.Msg).SetReply(query), query.Question[0].Name, outside
				if strings.HasPrefix(name, "db.blog.") { // an instance in another group
					address = routing.MemberAddress(h.Block, 100)
				}
				header := dns.RR_Header{Name: name, Rrtype: dns.TypeA, Class: dns.ClassINET}
				response.Answer = []dns.RR{&dns.A{Hdr: header, A: address.AsSlice()}}
				w.WriteMsg(response)
			})
			go server.ActivateAndServe()
		}
		return errors.Join(udpErr, err)
	}))
	client, virtual := s.job(h, "/shop"), s.Service("/shop/db").String()
	spelled := strings.ReplaceAll(client.Address.String(), ".", "-") + ".address.mesos."
	unused, _ := dns.ReverseAddr(routing.MemberAddress(h.Block, 100).String())
	reversed, _ := dns.ReverseAddr(client.Address.String())
	for _, server := range []netip.Addr{client.Gateway, netip.MustParseAddr("127.0.0.11")} {
		for _, network := range []string{"udp", "tcp"} {
			for _, row := range []struct {
				name string
				kind uint16
				want string
			}{
				{"db.", dns.TypeA, virtual}, {"db.", dns.TypeAAAA, "NOERROR"}, {"db.shop.marathon.vip.mesos.", dns.TypeA, virtual},
				{"no.marathon.vip.mesos.", dns.TypeA, "NXDOMAIN"}, {"wiki.test.", dns.TypeA, outside.String()},
				{"db.blog.marathon.mesos.", dns.TypeA, "NXDOMAIN"}, {"bridged.blog.marathon.mesos.", dns.TypeA, outside.String()},
				{reversed, dns.TypePTR, spelled}, {spelled, dns.TypeA, client.Address.String()}, {unused, dns.TypePTR, "NXDOMAIN"},
			} {
				if got := s.lookUp(client.Namespace, network, server, row.name, row.kind); got != row.want {
					t.Errorf("%s at %s by %s: %s, want %s", row.name, server, network, got, row.want)
				}
			}
		}
	}
	// A header that announces a question, without one.
	pid := h.Process()
	connection, err := client.DialAddress("udp", client.Gateway.String()+":53")
	s.check(err)
	defer connection.Close()
	connection.Write([]byte{0, 1, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0})
	if s.resolve(client, "db"); h.Process() != pid {
		t.Error("an incomplete query has ended the router")
	}
}

func TestRoutesOfTheHost(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	h := s.AddHost(1500)
	s.run(h.Namespace, "ip route add 0.0.0.0/1 via 192.168.0.1; ip route add 128.0.0.0/1 via 192.168.0.1; ip route add 10.109.0.0/16 via 192.168.0.1 table 52")
	db, client := s.server(h, "/shop/db"), s.job(h, "/shop")
	s.expect(client.Namespace, "tcp", s.resolve(client, "db"), 5432, sees(db, client.Address))
	s.awaitReport(h, "report the routes", func(report *routing.RouterReport) bool {
		return slices.Equal(report.Routes, []string{"10.109.0.0/16", "192.168.0.0/24"})
	})
}

// An agent returns after its block was given to another one.
func TestNewBlock(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	h := s.AddHost(1500)
	former, formerBlock := s.server(h, "/shop/db"), h.Block
	h.Block = routing.Block(routertest.Range, 7)
	s.Apply(&routing.Change{Hosts: []*routing.Host{{AgentId: h.ID, Block: h.Block.String()}}})
	db, client := s.server(h, "/shop/db"), s.job(h, "/shop")
	s.expectServers(client, s.resolve(client, "db"), db)
	s.expect(h.Namespace, "tcp", db.Address, 5432, sees(db, db.Gateway))
	if left := s.run(former.Namespace, "ip link"); strings.Contains(string(left), "eth0") {
		t.Errorf("a container of the former block is still connected:\n%s", left)
	}
	if routes := s.run(h.Namespace, "ip route"); strings.Contains(string(routes), formerBlock.String()) {
		t.Errorf("the host routes the former block:\n%s", routes)
	}
}

// Containers that join and leave at the same time share requests. Each call returns only after its own change.
func TestConcurrentAttachments(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	h := s.AddHost(1500)
	stays := s.server(h, "/shop/db", &local.PublishedPort{Host: 31000, Container: 5432, Protocol: "tcp"})
	var containers []*routertest.Container
	for range 8 {
		containers = append(containers, s.server(h, "/shop/db"))
	}
	forAll := func(do func(c *routertest.Container, port uint16)) {
		var running sync.WaitGroup
		for n, c := range containers {
			running.Go(func() { do(c, uint16(31001+n)) })
		}
		running.Wait()
	}
	leave := func(c *routertest.Container, port uint16) {
		h.Router.Leave(t.Context(), c.Member.Instance)
		if got := ask(s.Outside, "tcp", h.Endpoint.Addr(), port); got != "refused" && got != "no answer" {
			t.Errorf("port %d after leaving: %s", port, got)
		}
	}
	forAll(leave)
	forAll(func(c *routertest.Container, port uint16) { // The former interface has the same name, and may still exist.
		_, err := h.Router.Join(t.Context(), &local.Attachment{
			Id: c.Member.Instance, Address: c.Member.Address, Namespace: c.Path(), Interface: "eth0",
			Ports: []*local.PublishedPort{{Host: uint32(port), Container: 5432, Protocol: "tcp"}},
		})
		if got := ask(s.Outside, "tcp", h.Endpoint.Addr(), port); err != nil || got != sees(c, outside) && got != "no answer" {
			t.Errorf("port %d after joining: %s, %v", port, got, err)
		}
	})
	for n, c := range containers {
		s.expect(s.Outside, "tcp", h.Endpoint.Addr(), uint16(31001+n), sees(c, outside))
	}
	forAll(leave)
	if got := ask(containers[0].Namespace, "tcp", stays.Address, 5432); strings.Contains(got, " sees ") {
		t.Errorf("a container that has left reaches a member: %s", got)
	}
	s.expect(s.Outside, "tcp", h.Endpoint.Addr(), 31000, sees(stays, outside))
	for _, c := range containers { // The test keeps the namespaces, so the router has to delete the interfaces.
		hosttest.Eventually(t, "delete the interface", func() error {
			if links := string(s.run(c.Namespace, "ip link")); strings.Contains(links, "eth0") {
				return errors.New(links)
			}
			return nil
		})
	}
}

// Changes that arrive together share a transaction. The confirmation of the last one covers them all.
func TestSeriesOfChanges(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	h := s.AddHost(1500)
	servers, client := []*routertest.Container{s.server(h, "/shop/db"), s.server(h, "/shop/db"), s.server(h, "/shop/db")}, s.job(h, "/shop")
	db := s.resolve(client, "db")
	for _, last := range servers {
		for n := range 100 {
			member := servers[n%len(servers)].Member
			change := &routing.Change{Endpoints: []*routing.Endpoint{{Instance: member.Instance, Service: member.Service, Ready: n < 90 && n%2 == 0}}}
			s.Table.Apply(change)
			h.Router.Receive(nil, actors.PID{}, &local.ApplyTable{AgentId: h.ID, Change: change})
		}
		last.SetReady(true)
		s.expectServers(client, db, last)
	}
}

func TestInvalidAttachments(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	h := s.AddHost(1500)
	address := s.job(h, "/shop").Address.String()
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for _, row := range []struct {
		ctx        context.Context
		attachment *local.Attachment
		want       string
	}{
		{ended, &local.Attachment{Id: "a", Address: "10.108.0.99"}, "10.108.0.99 is not assigned"},
		{t.Context(), &local.Attachment{Id: "b", Address: address, Ports: []*local.PublishedPort{{Protocol: "sctp"}}}, "tcp and udp, not 'sctp'"},
		{t.Context(), &local.Attachment{Id: "c", Address: address, Interface: "eth0", Namespace: h.Dir + "/missing"}, "create the interface eth0"},
	} {
		if _, err := h.Router.Join(row.ctx, row.attachment); err == nil || !strings.Contains(err.Error(), row.want) {
			t.Errorf("%v: %v", row.attachment, err)
		}
	}
}

// The largest tables fit into one transaction.
func TestLargeTable(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	h := s.AddHost(1500)
	db, client := s.server(h, "/shop/db"), s.job(h, "/shop")
	s.Fill(1000, 10_000)
	s.killRouter(h)
	s.expect(client.Namespace, "tcp", s.resolve(client, "db"), 5432, sees(db, client.Address))
	s.resolve(s.job(h, "/g999"), "app.g999.marathon.vip.mesos")
}
