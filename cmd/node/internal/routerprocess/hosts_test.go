package routerprocess

import (
	"bytes"
	"errors"
	"net"
	"net/netip"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/host/hosttest/guest"
	"github.com/troupe-project/troupe/isolation/network/router/routertest"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/routing"
)

func TestTwoHosts(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	a, b := s.AddHost(1280), s.AddHost(1280)
	checkWire := s.watchWire()
	db, client := s.server(b, "/shop/db"), s.job(a, "/shop")
	virtual := s.resolve(client, "db")
	s.sendLargeMessages(client, virtual)
	checkWire()
	s.expect(client.Namespace, "tcp", virtual, 5432, sees(db, client.Address))
	s.expect(a.Namespace, "tcp", db.Address, 5432, sees(db, client.Gateway))
	hosttest.Eventually(t, "probe ports", func() error {
		if open, closed := a.ProbePort(db.Address, 5432), a.ProbePort(db.Address, 80); open.Error != "" || !closed.Refused {
			return errors.New(open.String() + "; " + closed.String())
		}
		return nil
	})
	if mtu := a.Report().Mtu; mtu != 1200 {
		t.Errorf("the MTU is %d", mtu)
	}

	var moved *routertest.Container
	s.followUDP(client.Namespace, netip.AddrPortFrom(virtual, 5432), sees(db, client.Address), func() string {
		moved = s.server(a, "/shop/db")
		db.GiveUp() // It still runs, as on a host that returns.
		return sees(moved, client.Address)
	})
	s.expectServers(client, virtual, moved)

	// b is revoked and doesn't learn it.
	s.expect(b.Namespace, "tcp", moved.Address, 5432, sees(moved, db.Gateway))
	b.StopAgent()
	s.Apply(&routing.Change{RemovedHosts: []string{b.ID}})
	s.expect(b.Namespace, "tcp", moved.Address, 5432, "no answer")
}

const secret = "plain text "

// sendLargeMessages begins with the datagram, which has to arrive before the client has learned anything about the path.
func (s scene) sendLargeMessages(client *routertest.Container, server netip.Addr) {
	s.t.Helper()
	connection, err := client.DialAddress("udp", server.String()+":5432")
	s.check(err)
	defer connection.Close()
	sent, received := bytes.Repeat([]byte(secret), 8192/len(secret)), make([]byte, 1<<16)
	connection.Write(sent)
	connection.SetReadDeadline(time.Now().Add(hosttest.Patience))
	if n, err := connection.Read(received); !bytes.HasSuffix(received[:n], sent) {
		s.t.Errorf("received %d bytes by UDP: %v", n, err)
	}
	s.connect(client.Namespace, server, 5432)(strings.Repeat(secret, 1<<20/len(secret)) + "end")
}

// watchWire records the packets between hosts, until the returned function checks that they were encrypted.
func (s scene) watchWire() (check func()) {
	var socket *os.File
	s.check(s.Outside.Do(func() error {
		fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, int(nl.Swap16(unix.ETH_P_IP)))
		socket = os.NewFile(uintptr(fd), "wire")
		return err
	}))
	var reading sync.WaitGroup
	var packets, plain int
	reading.Go(func() {
		packet := make([]byte, 1<<17)
		for n, err := socket.Read(packet); err == nil; n, err = socket.Read(packet) {
			if packets++; bytes.Contains(packet[:n], []byte(secret)) {
				plain++
			}
		}
	})
	return func() {
		s.t.Helper()
		socket.Close()
		if reading.Wait(); packets == 0 || plain > 0 {
			s.t.Errorf("%d of %d packets on the wire contain plain text", plain, packets)
		}
	}
}

func TestGroups(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	a, b := s.AddHost(1500), s.AddHost(1500)
	near, far := s.server(a, "/a/db"), s.server(b, "/b/db")
	ofA, ofB, web := s.job(a, "/a"), s.job(a, "/b"), s.server(b, "/a/api/web")
	s.expect(ofA.Namespace, "tcp", s.resolve(ofA, "db"), 5432, sees(near, ofA.Address))
	s.expect(ofB.Namespace, "tcp", s.resolve(ofB, "db"), 5432, sees(far, ofB.Address))
	s.expect(web.Namespace, "tcp", s.resolve(web, "db"), 5432, sees(near, web.Address))
	for client, closed := range map[*routertest.Container][]netip.Addr{
		ofA: {far.Address, s.Service("/b/db")}, ofB: {near.Address, s.Service("/a/db")}, near: {web.Address, s.Service("/a/api/web")},
	} {
		for _, address := range closed {
			s.expect(client.Namespace, "tcp", address, 5432, "refused")
		}
	}
	if got := s.lookUp(near.Namespace, "udp", near.Gateway, "web.", dns.TypeA); got != "SERVFAIL" { // The host has no name server.
		t.Errorf("/a/db resolves /a/api/web: %s", got)
	}
	shared := s.job(a, "/b", "/a/api")
	s.expect(shared.Namespace, "tcp", s.resolve(shared, "web"), 5432, sees(web, shared.Address))

	// Only a learns that the groups of a member have changed, so b alone must refuse it.
	changed := &routing.Member{Address: ofA.Member.Address, AgentId: a.ID, Groups: []string{"/b"}}
	b.StopAgent()
	s.Apply(&routing.Change{Members: []*routing.Member{changed}})
	s.expect(ofA.Namespace, "tcp", far.Address, 5432, "refused")
	s.expect(s.job(a, "/b").Namespace, "tcp", far.Address, 5432, "no answer")

	// A member that has configured the address of another one.
	var receiver net.PacketConn
	s.check(near.Do(func() (err error) {
		receiver, err = net.ListenPacket("udp4", ":9")
		return err
	}))
	defer receiver.Close()
	allowed := s.job(a, "/a")
	s.run(ofB.Namespace, "ip address add "+allowed.Address.String()+"/32 dev eth0")
	for _, sender := range []*routertest.Container{ofB, allowed} {
		s.check(sender.Do(func() error {
			connection, err := net.DialUDP("udp4", &net.UDPAddr{IP: allowed.Address.AsSlice()}, &net.UDPAddr{IP: near.Address.AsSlice(), Port: 9})
			if err == nil {
				connection.Write([]byte(sender.Address.String() + "\n"))
				connection.Close()
			}
			return err
		}))
	}
	if got := readLine(receiver.(net.Conn), hosttest.Patience); got != allowed.Address.String() {
		t.Errorf("the first datagram is from %s", got)
	}
}

// Nothing but the router processes runs while the hosts fail.
func TestFailedHosts(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	a, b, c := s.AddHost(1500), s.AddHost(1500), s.AddHost(1500)
	client, onB, onC := s.job(a, "/shop"), s.server(b, "/shop/db"), s.server(c, "/shop/db")
	virtual := s.Service("/shop/db")
	awaitServers := func(servers int) {
		t.Helper()
		began := time.Now()
		hosttest.Eventually(t, "change the targets", func() error {
			sizes := s.run(a.Namespace, "nsenter --net="+a.Dir+"/ns nft list map ip router targets")
			if bytes.Count(sizes, []byte(virtual.String())) != servers || !bytes.Contains(sizes, []byte(onB.Address.String())) {
				return errors.New(string(sizes))
			}
			return nil
		})
		t.Logf("%d targets after %v", servers, time.Since(began))
	}
	for _, h := range s.Hosts {
		h.StopAgent()
	}
	s.run(s.Outside, "ip link set "+c.ID+" down")
	awaitServers(1)
	s.expectServers(client, s.resolve(client, "db"), onB)
	s.run(s.Outside, "ip link set "+c.ID+" up")
	awaitServers(2)
	s.expectServers(client, virtual, onB, onC)

	a.StartAgent()
	s.run(s.Outside, `nft 'add table path; add chain path forward { type filter hook forward priority 0; };
		add rule path forward iifname host1 udp dport 5052 drop; add rule path forward iifname host2 meta length > 1000 drop'`)
	s.awaitReport(a, "report the probes", func(report *routing.RouterReport) bool {
		failed := report.FailedProbes
		return len(failed) == 2 && failed[0].AgentId == b.ID && !failed[0].OnlyLarge && failed[1].AgentId == c.ID && failed[1].OnlyLarge
	})
}

func TestRouterIsKilled(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	a, b := s.AddHost(1500), s.AddHost(1500)
	near, far := s.server(a, "/shop/cache", &local.PublishedPort{Host: 31000, Container: 5432, Protocol: "tcp"}), s.server(b, "/shop/db")
	client := s.job(a, "/shop")
	connections := []func(string){
		s.connect(client.Namespace, s.Service("/shop/cache"), 5432), s.connect(client.Namespace, s.Service("/shop/db"), 5432),
		s.connect(s.Outside, a.Endpoint.Addr(), 31000),
	}
	works := func() {
		t.Helper()
		s.expect(client.Namespace, "tcp", s.resolve(client, "db"), 5432, sees(far, client.Address))
		s.expect(s.Outside, "tcp", a.Endpoint.Addr(), 31000, sees(near, outside))
		for _, echo := range connections {
			echo("still connected")
		}
	}
	began := time.Now()
	s.killRouter(a)
	s.resolve(client, "db")
	t.Logf("names work again after %v", time.Since(began))
	works()

	running := a.Process()
	a.StopAgent()
	a.StartAgent()
	if works(); a.Process() != running {
		t.Error("a restart of the agent has replaced the router process")
	}

	// Without an agent, only the kernel is left. The next agent has no master.
	a.StopAgent()
	s.killRouter(a)
	s.expect(client.Namespace, "tcp", s.Service("/shop/cache"), 5432, sees(near, client.Address))
	s.expect(s.job(b, "/other").Namespace, "tcp", far.Address, 5432, "refused")
	a.StartAgent()
	works()
}

func TestAgentsOnOneMachine(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	machine, loopback := s.NewNamespace(), netip.MustParseAddr("127.0.0.1")
	s.Service("/shop/db")
	var occupant net.PacketConn
	s.check(machine.Do(func() (err error) {
		occupant, err = net.ListenPacket("udp4", ":5053")
		return err
	}))
	a, b := s.AddAgent(machine, netip.AddrPortFrom(loopback, 5052)), s.AddAgent(machine, netip.AddrPortFrom(loopback, 5053))
	s.awaitReport(b, "report the port", func(report *routing.RouterReport) bool {
		return strings.Contains(report.Error, "UDP port 5053 is in use")
	})
	occupant.Close()
	web, db := s.server(a, "/shop/web"), s.server(b, "/shop/db")
	s.expect(web.Namespace, "tcp", s.resolve(web, "db"), 5432, sees(db, web.Address))
	s.expect(machine, "tcp", web.Address, 5432, sees(web, web.Gateway))
	s.expect(machine, "tcp", db.Address, 5432, sees(db, db.Gateway))
	s.awaitReport(b, "clear the error", func(report *routing.RouterReport) bool { return report.Error == "" })
}

func TestOnAnotherKernel(t *testing.T) {
	t.Parallel()
	modules := strings.Fields(`
		lib/libcrc32c net/netfilter/nfnetlink net/netfilter/nf_tables net/ipv4/netfilter/nf_defrag_ipv4 net/ipv6/netfilter/nf_defrag_ipv6
		net/netfilter/nf_conntrack net/netfilter/nf_nat net/netfilter/nf_conntrack_netlink net/netfilter/nft_nat net/netfilter/nft_chain_nat
		net/netfilter/nft_masq net/netfilter/nft_ct net/netfilter/nft_numgen net/netfilter/nft_reject net/ipv4/netfilter/nf_reject_ipv4
		net/ipv4/netfilter/nft_reject_ipv4 net/netfilter/nft_fib net/ipv4/netfilter/nft_fib_ipv4 drivers/net/veth drivers/net/tun
		net/sched/sch_ingress net/sched/cls_bpf
		net/ipv4/udp_tunnel net/ipv6/ip6_udp_tunnel lib/crypto/libchacha arch/x86/crypto/chacha-x86_64 arch/x86/crypto/poly1305-x86_64
		lib/crypto/libchacha20poly1305 lib/crypto/libcurve25519-generic arch/x86/crypto/curve25519-x86_64 drivers/net/wireguard/wireguard`)
	for n := range modules {
		modules[n] = "kernel/" + modules[n]
	}
	guest.Test(t, guest.Options{Run: "TestKernelTunnelOnOneHost", Modules: modules})
}

func TestKernelTunnelOnOneHost(t *testing.T) {
	if !guest.Inside() {
		t.Skip("this test loads a kernel module, so TestOnAnotherKernel runs it in a guest")
	}
	s := newScene(t)
	s.check(unix.DeleteModule("wireguard", 0))
	s.Service("/shop/db")
	a, b := s.AddHost(1500), s.AddHost(1500)
	module, err := os.Open("/modules/wireguard.ko")
	s.check(err)
	defer module.Close()
	s.check(unix.FinitModule(int(module.Fd()), "", 0))
	s.killRouter(a)
	checkWire := s.watchWire()
	db, client := s.server(b, "/shop/db"), s.job(a, "/shop")
	s.awaitReport(a, "use the kernel", func(report *routing.RouterReport) bool { return report.Mtu == 1280 && !report.UserspaceTunnel })
	s.awaitReport(b, "use wireguard-go", func(report *routing.RouterReport) bool { return report.UserspaceTunnel })
	s.sendLargeMessages(client, s.resolve(client, "db"))
	checkWire()
	s.expect(client.Namespace, "tcp", s.Service("/shop/none"), 5432, "refused")

	// The kernel's tunnel needs no process, and the next process takes over its peers.
	a.StopAgent()
	s.killRouter(a)
	s.expect(client.Namespace, "tcp", s.Service("/shop/db"), 5432, sees(db, client.Address))
	a.StartAgent()
	s.expect(b.Namespace, "tcp", client.Address, 5432, "refused")
	b.StopAgent()
	s.Apply(&routing.Change{RemovedHosts: []string{b.ID}})
	s.expect(b.Namespace, "tcp", client.Address, 5432, "no answer")
}

// When an instance on a lost host is given up or removed, the other ends of its connections get a reset, although they send nothing.
func TestConnectionsOfLostHost(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	a, lost := s.AddHost(1500), s.AddHost(1500)
	client, cache := s.job(a, "/shop"), a.Run("/shop/cache")
	db, removed, unreachable := s.server(lost, "/shop/db"), s.server(lost, "/shop/old"), s.server(lost, "/shop/queue")
	var listener net.Listener
	s.check(cache.Do(func() (err error) {
		listener, err = (&net.ListenConfig{KeepAlive: -1}).Listen(t.Context(), "tcp4", ":5432")
		return err
	}))
	defer listener.Close()
	dial := func(from routertest.Namespace, to netip.Addr) (connection net.Conn) {
		hosttest.Eventually(t, "connect", func() (err error) {
			connection, err = from.DialAddress("tcp", to.String()+":5432")
			return err
		})
		t.Cleanup(func() { connection.Close() })
		s.check(connection.(*net.TCPConn).SetKeepAlive(false))
		return connection
	}
	waiting := map[string]net.Conn{
		"by name": dial(client.Namespace, s.Service("/shop/db")), "by address": dial(client.Namespace, db.Address), "of the host": dial(a.Namespace, s.Service("/shop/db")),
		"to a removed member": dial(client.Namespace, removed.Address),
	}
	for _, connection := range waiting {
		readLine(connection, hosttest.Patience)
	}
	dial(db.Namespace, cache.Address)
	accepted, err := listener.Accept()
	s.check(err)
	defer accepted.Close()
	waiting["of a server"] = accepted
	continues := s.connect(client.Namespace, unreachable.Address, 5432)

	s.run(s.Outside, "ip link set "+lost.ID+" down")
	s.Apply(&routing.Change{RemovedMembers: []string{removed.Member.Address}, RemovedEndpoints: []string{db.Member.Instance}})
	for name, connection := range waiting {
		if got := readLine(connection, hosttest.Patience); !strings.Contains(got, "reset by peer") {
			t.Errorf("the connection %s: %s", name, got)
		}
	}
	s.run(s.Outside, "ip link set "+lost.ID+" up")
	continues("a member that was not given up keeps its connections")
}

// When an exclusive service gets another target, only the connections through its address to the former one are reset.
func TestConnectionsOfFormerPrimary(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	a, b := s.AddHost(1500), s.AddHost(1500)
	former, next, virtual := s.server(b, "/shop/db"), s.server(a, "/shop/db"), s.Service("/shop/db")
	service := proto.CloneOf(s.Table.Services["/shop/db"])
	service.Exclusive = true
	s.Apply(&routing.Change{Services: []*routing.Service{service}, RemovedEndpoints: []string{next.Member.Instance}})
	client := s.job(a, "/shop")
	waiting := map[string]net.Conn{}
	for name, from := range map[string]routertest.Namespace{"another host": client.Namespace, "its host": s.job(b, "/shop").Namespace, "itself": former.Namespace} {
		hosttest.Eventually(t, "connect", func() (err error) {
			waiting[name], err = from.DialAddress("tcp", virtual.String()+":5432")
			return err
		})
		defer waiting[name].Close()
		s.check(waiting[name].(*net.TCPConn).SetKeepAlive(false))
		readLine(waiting[name], hosttest.Patience)
	}
	direct, byName := s.connect(client.Namespace, former.Address, 5432), s.connect(client.Namespace, virtual, 5432)

	s.Apply(&routing.Change{RemovedEndpoints: []string{former.Member.Instance}})
	byName("connections stay until there is a successor")
	s.Apply(&routing.Change{Endpoints: []*routing.Endpoint{{Instance: next.Member.Instance, Service: service.Id, Ready: true}}})
	byName = s.connect(client.Namespace, virtual, 5432)
	for name, connection := range waiting {
		if got := readLine(connection, hosttest.Patience); !strings.Contains(got, "reset by peer") {
			t.Errorf("the connection from %s: %s", name, got)
		}
	}
	direct("connections to the member's own address stay")
	byName("so do those to the successor")
}
