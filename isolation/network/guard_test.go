package network

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/network/internal/bridge"
	"github.com/troupe-project/troupe/isolation/network/internal/firewall"
	"github.com/troupe-project/troupe/isolation/network/networktest"
	"github.com/troupe-project/troupe/isolation/network/router/routertest"
	"github.com/troupe-project/troupe/messages/egress"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/porttable"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/secrets"
)

// guardScene is this host with the agent "here", and another machine. That one has the two addresses of the agent "there",
// and one outside the cluster. The scene takes the place of the master.
type guardScene struct {
	closePrivate bool // for the next restartAgent

	t      *testing.T
	spaces *routertest.Cluster
	other  routertest.Namespace
	guard  *Guard
	stop   func()

	mu sync.Mutex
	// table is nil while no master leads.
	table *routing.PortTable
}

const (
	here, there, thereToo, stranger = "198.51.100.1", "198.51.100.2", "198.51.100.3", "198.51.100.4"

	// The results of connect other than the client's address.
	refused, dropped = "refused", "dropped"
)

var agentRanges = [][2]uint16{{31000, 32000}}

func newGuardScene(t *testing.T) *guardScene {
	hosttest.NeedRoot(t, "to create networks")
	s := &guardScene{t: t, spaces: routertest.New(t.TempDir(), "", func(err error) { t.Fatal(err) })}
	t.Cleanup(s.spaces.Close)
	s.other = s.spaces.NewNamespace()
	s.run(onHost{}, "ip link set lo up; ip link add other type veth peer name eth0 netns "+s.other.Path()+"; ip address add "+here+"/24 dev other; ip link set other up")
	t.Cleanup(func() { s.run(onHost{}, "nft flush ruleset; ip link delete other") })
	s.run(s.other, fmt.Sprintf("for a in %s %s %s; do ip address add $a/24 dev eth0; done; ip link set eth0 up; ip route add default via %s", there, thereToo, stranger, here))
	s.restartAgent()
	t.Cleanup(func() { s.stop() })
	return s
}

// place is a network namespace.
type place interface{ Do(func() error) error }

type onHost struct{}

func (onHost) Do(do func() error) error { return do() }

func (s *guardScene) run(in place, line string) {
	s.t.Helper()
	var output []byte
	if err := in.Do(func() (err error) { output, err = exec.Command("sh", "-ec", line).CombinedOutput(); return err }); err != nil {
		s.t.Fatalf("%s: %v: %s", line, err, output)
	}
}

func (s *guardScene) restartAgent(running ...*sceneContainer) {
	if s.stop != nil {
		s.stop()
	}
	s.guard = NewGuard(GuardOptions{
		Ranges: agentRanges, ClosePrivate: s.closePrivate, AgentID: func() string { return "here" }, Report: s.respond, Log: zerolog.New(zerolog.NewTestWriter(s.t)),
	})
	for _, c := range running {
		s.guard.Recover(c.GuardedContainer)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var guarding sync.WaitGroup
	guarding.Go(func() { s.guard.Run(ctx) })
	s.stop = func() { cancel(); guarding.Wait() }
}

func (s *guardScene) respond(_ context.Context, report routing.PortReport) (*routing.PortTable, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.table == nil {
		return nil, errors.New("no master leads")
	}
	table := &routing.PortTable{Agents: slices.Clone(s.table.Agents), Open: map[string][]routing.OpenPort{}}
	for _, group := range append(slices.Clone(report.Groups), routing.AllGroups) {
		table.Open[group] = slices.Clone(s.table.Open[group])
	}
	return table, nil
}

// setTable sets the master's table, in which the agent "there" has these properties.
func (s *guardScene) setTable(other routing.PortAgent, open map[string][]routing.OpenPort) {
	s.mu.Lock()
	defer s.mu.Unlock()
	other.ID = "there"
	s.table = &routing.PortTable{Open: maps.Clone(open), Agents: []routing.PortAgent{{ID: "here", Addresses: parseAddresses(here), Ranges: agentRanges}, other}}
}

func (s *guardScene) stopMaster() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.table = nil
}

var registered = routing.PortAgent{Addresses: parseAddresses(there, thereToo), Ranges: agentRanges}

func parseAddresses(texts ...string) (all []netip.Addr) {
	for _, text := range texts {
		all = append(all, netip.MustParseAddr(text))
	}
	return all
}

type sceneContainer struct {
	routertest.Namespace
	GuardedContainer
}

func (c *sceneContainer) address() string { return c.Addresses[0].String() }

// connectContainer puts a container on the bridge, without telling the guard. It serves port 80, and publishes it.
func (s *guardScene) connectContainer(group string, port uint16, labels ...string) *sceneContainer {
	id, space := fmt.Sprint("c", port), s.spaces.NewNamespace()
	order := &local.LaunchContainer{ContainerId: &mesos.ContainerID{Value: &id}, Labels: secrets.Scope{Group: group}.AddTo(nil),
		Container: &mesos.ContainerInfo{NetworkInfos: []*mesos.NetworkInfo{{}}}}
	for _, label := range labels {
		order.Labels.Labels = append(order.Labels.Labels, &mesos.Label{Key: &label, Value: new(fmt.Sprint(port))})
	}
	wanted := bridge.Container{ID: id, Interface: "eth0", Namespace: space.Path()}
	for _, protocol := range []string{"tcp", "udp"} {
		wanted.Ports = append(wanted.Ports, bridge.Port{Host: port, Container: 80, Protocol: protocol, Private: slices.Contains(labels, routing.PrivatePortsLabel)})
		network := order.Container.NetworkInfos[0]
		network.PortMappings = append(network.PortMappings, &mesos.NetworkInfo_PortMapping{HostPort: new(uint32(port)), ContainerPort: new(uint32(80)), Protocol: &protocol})
	}
	s.t.Cleanup(func() { bridge.Disconnect(id, "eth0") })
	address, _, err := bridge.Connect(wanted)
	if err != nil {
		s.t.Fatal(err)
	}
	s.serve(space, ":80")
	return &sceneContainer{space, GuardedContainer{Order: order, Addresses: []netip.Addr{address}, Namespace: func() (*os.File, error) { return os.Open(space.Path()) }}}
}

func (s *guardScene) launch(group string, port uint16, labels ...string) *sceneContainer {
	s.t.Helper()
	c := s.connectContainer(group, port, labels...)
	if err := s.guard.Add(context.Background(), c.GuardedContainer); err != nil {
		s.t.Fatal(err)
	}
	return c
}

// serve responds to TCP and UDP with the address of the client.
func (s *guardScene) serve(in place, addresses ...string) {
	s.t.Helper()
	for _, address := range addresses {
		var listener net.Listener
		var packets net.PacketConn
		if err := in.Do(func() (err error) {
			if listener, err = net.Listen("tcp", address); err == nil {
				packets, err = net.ListenPacket("udp", address)
			}
			return err
		}); err != nil {
			s.t.Fatal(err)
		}
		s.t.Cleanup(func() { listener.Close(); packets.Close() })
		go func() {
			for connection, err := listener.Accept(); err == nil; connection, err = listener.Accept() {
				fmt.Fprint(connection, connection.RemoteAddr())
				connection.Close()
			}
		}()
		go func() {
			for _, client, err := packets.ReadFrom(make([]byte, 1)); err == nil; _, client, err = packets.ReadFrom(make([]byte, 1)) {
				packets.WriteTo([]byte(client.String()), client)
			}
		}()
	}
}

// connect returns the address that the server sees, refused, or dropped. from is the source, such as :0.
func connect(in place, protocol, from, to string) (result string) {
	const timeout = 200 * time.Millisecond
	dialer := net.Dialer{Timeout: timeout, Control: func(_, _ string, socket syscall.RawConn) error {
		return socket.Control(func(fd uintptr) { syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1) })
	}}
	if dialer.LocalAddr, _ = net.ResolveTCPAddr("tcp", from); protocol == "udp" {
		dialer.LocalAddr, _ = net.ResolveUDPAddr("udp", from)
	}
	err := in.Do(func() error {
		connection, err := dialer.Dial(protocol, to)
		if err != nil {
			return err
		}
		defer connection.Close()
		if protocol == "udp" {
			if _, err := connection.Write([]byte("x")); err != nil {
				return err
			}
		}
		connection.SetDeadline(time.Now().Add(timeout))
		response := make([]byte, 100)
		n, err := connection.Read(response)
		result = string(response[:n])
		return err
	})
	switch timedOut, _ := errors.AsType[net.Error](err); {
	case errors.Is(err, syscall.ECONNREFUSED), errors.Is(err, syscall.EPERM):
		return refused
	case timedOut != nil && timedOut.Timeout():
		return dropped
	case err != nil:
		return err.Error()
	}
	return result
}

const reached = "reached"

// await waits until connections by TCP and UDP have a result: reached, refused or dropped.
func (s *guardScene) await(want string, in place, from string, destinations ...string) {
	s.t.Helper()
	for _, to := range destinations {
		for _, protocol := range []string{"tcp", "udp"} {
			s.awaitBy(protocol, want, in, from, to)
		}
	}
}

func (s *guardScene) awaitBy(protocol, want string, in place, from, to string) (got string) {
	s.t.Helper()
	hosttest.Eventually(s.t, fmt.Sprintf("%s from %s to %s is %s", protocol, from, to, want), func() error {
		got = connect(in, protocol, from, to)
		if _, err := netip.ParseAddrPort(got); got != want && (want != reached || err != nil) {
			return errors.New(got)
		}
		return nil
	})
	return got
}

// expectClosed is like await, but doesn't tolerate an earlier connection.
func (s *guardScene) expectClosed(in place, destinations ...string) {
	s.t.Helper()
	for _, to := range destinations {
		for _, protocol := range []string{"tcp", "udp"} {
			if got := connect(in, protocol, ":0", to); got != refused && got != dropped {
				s.t.Errorf("%s to %s: %s", protocol, to, got)
			}
		}
	}
}

// A confined container reaches the containers and ports of its group and of those above it, fixed ports, and everything
// outside the agents' ranges.
func TestGuardSeparatesGroups(t *testing.T) {
	s := newGuardScene(t)
	s.setTable(registered, map[string][]routing.OpenPort{
		"/shop": {{AgentID: "here", Port: 31001}, {AgentID: "there", Port: 31011}}, "/shop/api": {{AgentID: "here", Port: 31000}},
		"/blog": {{AgentID: "here", Port: 31002}, {AgentID: "here", Port: 31003}, {AgentID: "there", Port: 31012}}, routing.AllGroups: {{AgentID: "there", Port: 31013}},
	})
	s.serve(onHost{}, ":31003", here+":5432")
	s.serve(s.other, there+":31011", thereToo+":31011", there+":31012", thereToo+":31012", there+":31013", there+":31014", there+":2049", stranger+":31012")
	db, blog := s.launch("/shop", 31001, rights.ConfinedLabel), s.launch("/blog", 31002)
	web, gateway := s.launch("/shop/api", 31000, rights.ConfinedLabel), firewall.Subnets[0].Addr().Next().String()

	ofBlog := []string{blog.address() + ":80", here + ":31002", gateway + ":31002", here + ":31003", there + ":31012", thereToo + ":31012"}
	s.expectClosed(web, append(ofBlog, there+":31014")...) // The master doesn't know the last one yet.
	s.expectClosed(db, web.address()+":80", here+":31000")
	s.await(refused, web, ":0", ofBlog...)
	s.await(reached, web, ":0", db.address()+":80", here+":31001", here+":31000", there+":31011", thereToo+":31011", there+":31013", here+":5432", stranger+":31012")
	s.await(reached, blog, ":0", web.address()+":80", here+":31001", there+":31011")
	s.await(reached, s.other, there+":31500", here+":31000") // The responses go to a closed port.

	t.Run("source ports", func(t *testing.T) {
		for _, protocol := range []string{"tcp", "udp"} {
			if got := s.awaitBy(protocol, reached, web, ":700", there+":2049"); netip.MustParseAddrPort(got).Port() < 1024 {
				t.Errorf("the server sees %s by %s", got, protocol)
			}
			if got := s.awaitBy(protocol, reached, blog, ":701", there+":2049"); got != here+":701" {
				t.Errorf("the server sees the container that is not confined as %s by %s", got, protocol)
			}
		}
	})
	t.Run("relay of IPv6", func(t *testing.T) {
		for _, c := range []*sceneContainer{web, blog} {
			s.run(onHost{}, "ip address add fe80::1/64 nodad dev "+firewall.Link(c.Order.ContainerId.GetValue(), "eth0"))
			s.run(c, "ip address add fe80::2/64 nodad dev eth0")
		}
		relay := func(c *sceneContainer) (address string) {
			c.Do(func() error {
				link, err := net.InterfaceByName("eth0")
				address = fmt.Sprintf("[fe80::1%%%d]:31002", link.Index)
				return err
			})
			return address
		}
		s.awaitBy("tcp", reached, blog, ":0", relay(blog))
		s.expectClosed(web, relay(web))
	})
	t.Run("bridge of a Docker engine", func(t *testing.T) {
		inEngine := s.spaces.NewNamespace()
		s.run(onHost{}, "ip link add docker0 type veth peer name eth0 netns "+inEngine.Path()+"; ip address add 172.17.0.1/16 dev docker0; ip link set docker0 up")
		defer s.run(onHost{}, "ip link delete docker0")
		s.run(inEngine, "ip address add 172.17.0.2/16 dev eth0; ip link set eth0 up; ip route add default via 172.17.0.1")
		s.serve(inEngine, ":80")
		s.await(reached, blog, ":0", "172.17.0.2:80")
		s.await(refused, web, ":0", "172.17.0.2:80", "172.17.0.1:31002")
	})
	t.Run("without the host's rules and the agent", func(t *testing.T) {
		s.stop()
		s.run(onHost{}, "nft flush ruleset")
		s.expectClosed(web, ofBlog...)
	})
}

// Without a master, filters remain, and those of new containers close what the agent doesn't know. Containers of earlier
// versions get theirs when a master responds.
func TestGuardWithoutMaster(t *testing.T) {
	s := newGuardScene(t)
	own, foreign, second := there+":31011", there+":31012", thereToo+":31012"
	s.serve(s.other, own, foreign, second, stranger+":31012", stranger+":80")
	open := map[string][]routing.OpenPort{"/shop": {{AgentID: "there", Port: 31011}}}
	s.setTable(registered, open)
	web, earlier := s.launch("/shop", 31000, rights.ConfinedLabel), s.connectContainer("/shop", 31001, rights.ConfinedLabel)
	s.await(reached, earlier, ":0", foreign)

	s.stopMaster()
	s.restartAgent(web, earlier)
	late := s.launch("/shop", 31002, rights.ConfinedLabel)
	s.expectClosed(late, own, foreign, stranger+":31012")
	s.await(reached, late, ":0", stranger+":80")
	if err := s.guard.updateAll(); err != nil {
		t.Fatal(err)
	}
	s.await(reached, web, ":0", own)
	s.expectClosed(web, foreign)

	s.setTable(registered, open)
	s.await(refused, earlier, ":0", foreign)
	s.await(reached, late, ":0", own, stranger+":31012")

	// A new master knows only the ID of an agent that has not returned.
	s.setTable(routing.PortAgent{Unreported: true, Away: true}, nil)
	if _, err := s.guard.report(t.Context()); err != nil || s.guard.updateAll() != nil {
		t.Fatal(err)
	}
	s.await(reached, web, ":0", own)
	s.expectClosed(web, foreign, second)

	// The host returns with another ID, so the port may belong to another task.
	s.mu.Lock()
	s.table.Agents = append(s.table.Agents, routing.PortAgent{ID: "again", Addresses: registered.Addresses, Ranges: agentRanges})
	s.mu.Unlock()
	s.await(refused, web, ":0", own)

	// After a failover and a restart, the agent doesn't know the addresses of one that has not returned.
	s.setTable(routing.PortAgent{Ranges: agentRanges, Unreported: true, Away: true}, nil)
	s.restartAgent(web)
	if _, err := s.guard.report(t.Context()); err != nil || s.guard.updateAll() != nil {
		t.Fatal(err)
	}
	s.expectClosed(web, foreign, second)
	s.await(reached, web, ":0", stranger+":80")
}

// The guard doesn't wait for its next report to notice a new address of the host.
func TestNewAddressWakesGuard(t *testing.T) {
	if !networktest.Alone(t) {
		return
	}
	changed := make(chan struct{}, 1)
	cancel, err := firewall.Subscribe(changed)
	if err != nil {
		t.Fatal(err)
	}
	defer cancel()
	if output, err := exec.Command("ip", "address", "add", "192.0.2.13/32", "dev", "lo").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	hosttest.Eventually(t, "notice the address", func() error {
		if len(changed) == 0 {
			return errors.New("no notification")
		}
		return nil
	})
}

// A private port is open only to the cluster's hosts while the host has a firewall. Other ports stay public.
func TestGuardClosesPrivatePorts(t *testing.T) {
	s := newGuardScene(t)
	s.setTable(registered, nil)
	s.run(onHost{}, "ip address add 2001:db8::1/64 nodad dev other")
	s.run(s.other, "ip address add 2001:db8::2/64 nodad dev eth0")
	cache, public := s.launch("/shop", 31000, routing.PrivatePortsLabel), s.launch("/blog", 31001)
	const private, relay = here + ":31000", "[2001:db8::1]:31000"

	for _, rules := range []string{
		`nft 'add table inet wall; add chain inet wall input { type filter hook input priority 0; policy drop; }
			add rule inet wall input iif lo accept; add rule inet wall input ct state established accept; add rule inet wall input meta nfproto ipv6 accept'`,
		`iptables-nft -A INPUT -i lo -j ACCEPT; iptables-nft -A INPUT -m conntrack --ctstate ESTABLISHED -j ACCEPT; iptables-nft -A INPUT -j REJECT; iptables-nft -P FORWARD DROP`,
	} {
		s.run(onHost{}, "nft flush ruleset")
		s.await(reached, s.other, stranger+":0", private)
		s.awaitBy("tcp", reached, s.other, ":0", relay)

		s.run(onHost{}, rules)
		s.awaitBy("tcp", refused, s.other, ":0", relay)
		s.await(dropped, s.other, stranger+":0", private, cache.address()+":80")
		s.await(reached, s.other, stranger+":0", here+":31001")
		s.await(reached, s.other, there+":0", private)
		s.await(reached, s.other, thereToo+":0", private)
		s.await(reached, public, ":0", private)
		s.await(reached, onHost{}, ":0", private, "127.0.0.1:31000")
		s.awaitBy("tcp", reached, onHost{}, ":0", "[::1]:31000")
	}
	if report := s.guard.newReport(); !report.HasFirewall || !slices.Contains(report.Addresses, parseAddresses(here)[0]) || strings.Contains(fmt.Sprint(report.Addresses), "172.30.") {
		t.Errorf("the report is %+v", report)
	}
	hosttest.Eventually(t, "the agent reports that the web ports have stayed closed", func() error {
		s.guard.mu.Lock()
		s.guard.host.closedSince = time.Now().Add(-reloadTime)
		s.guard.mu.Unlock()
		report, _ := porttable.ReportOf(s.guard.newReport())
		if report.Machine == "" || !slices.Equal(report.ClosedWebPorts, []uint32{80, 443}) || report.ClosedRanges == nil {
			return fmt.Errorf("the report is %v", report)
		}
		return nil
	})
}

// Without a firewall, a protected port is closed and a firewalled one is open. ClosePrivate decides only about other private ports, also
// those of a running container.
func TestGuardClosesPrivatePortsWithoutFirewall(t *testing.T) {
	s := newGuardScene(t)
	s.setTable(registered, nil)
	cache, public := s.launch("/shop", 31000, routing.PrivatePortsLabel), s.launch("/blog", 31001)
	protected := s.launch("/shop", 31002, routing.PrivatePortsLabel, routing.ProtectedPortsLabel)
	firewalled := s.launch("/shop", 31003, routing.PrivatePortsLabel, routing.FirewalledPortsLabel)
	s.await(reached, s.other, stranger+":0", here+":31000", here+":31003")
	s.await(dropped, s.other, stranger+":0", here+":31002")

	s.closePrivate = true
	s.restartAgent(cache, public, protected, firewalled)
	s.await(dropped, s.other, stranger+":0", here+":31000", here+":31002")
	s.await(reached, s.other, there+":0", here+":31000", here+":31002")
	s.await(reached, s.other, stranger+":0", here+":31001", here+":31003")
	if report := s.guard.newReport(); report.HasFirewall || !report.ClosesPrivatePorts {
		t.Errorf("the report is %+v", report)
	}
	for c, want := range map[*sceneContainer]string{cache: "31000", public: "", firewalled: ""} { // The engines then relay no IPv6 to it.
		order, err := HostPorts{ClosePrivate: true}.Admit(c.Order)
		got := ""
		for _, label := range order.GetLabels().GetLabels() {
			if label.GetKey() == routing.ProtectedPortsLabel {
				got = label.GetValue()
			}
		}
		if got != want || err != nil {
			t.Errorf("the protected ports are %q, not %q: %v", got, want, err)
		}
	}
}

func TestLeadsToContainer(t *testing.T) {
	s := newGuardScene(t)
	policy := egress.Policy{IsContainer: LeadsToContainer}
	if err := policy.Check(t.Context(), netip.AddrPortFrom(s.launch("/blog", 31001).Addresses[0], 80)); !errors.Is(err, egress.ErrForbidden) {
		t.Errorf("the address of a container: %v", err)
	}
	if err := policy.Check(t.Context(), netip.MustParseAddrPort("198.51.100.2:80")); err != nil {
		t.Errorf("the address of another machine: %v", err)
	}
}

// A firewall that the agent can't change is reported while the host has containers.
func TestGuardReportsFirewall(t *testing.T) {
	s := newGuardScene(t)
	s.run(onHost{}, "iptables-legacy -P FORWARD DROP")
	defer s.run(onHost{}, "iptables-legacy -P FORWARD ACCEPT")
	s.stop()
	if err := s.guard.readHost(); err != nil || len(s.guard.host.obstacles) > 0 {
		t.Errorf("without containers: %v, %v", s.guard.host.obstacles, err)
	}
	s.restartAgent()
	s.launch("/blog", 31001)
	hosttest.Eventually(t, "report the firewall", func() error {
		if found := s.guard.Troubles(t.Context()); len(found) != 1 || !strings.Contains(found[0].Next, "-I FORWARD -i troupe+ -j ACCEPT") {
			return fmt.Errorf("found %v", found)
		}
		return nil
	})
}
