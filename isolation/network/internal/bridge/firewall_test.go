package bridge

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/network/internal/firewall"
)

// probe is like ask with a short timeout, for connections whose packets may be dropped.
func (s space) probe(address string) error {
	return s.do(func() error {
		connection, err := net.DialTimeout("tcp", address, 200*time.Millisecond)
		if err != nil {
			return err
		}
		return connection.Close()
	})
}

func (s space) await(address string) {
	s.t.Helper()
	hosttest.Eventually(s.t, "connect to "+address, func() error { return s.probe(address) })
}

// firewalls load rules in the way of common programs. Each blocks port 81 of 198.51.100.2 with a rule of its own.
var firewalls = []struct{ name, load string }{
	{"Debian", `nft 'flush ruleset; add table inet filter; add chain inet filter forward { type filter hook forward priority filter; }
		add rule inet filter forward tcp dport 81 reject'`},
	{"firewalld", `nft 'flush ruleset; add table inet firewalld; add chain inet firewalld zone; add rule inet firewalld zone reject
		add chain inet firewalld filter_FORWARD { type filter hook forward priority filter + 10; }
		add rule inet firewalld filter_FORWARD tcp dport 81 reject; add rule inet firewalld filter_FORWARD jump zone
		add rule inet firewalld filter_FORWARD reject with icmpx admin-prohibited'`},
	{"ufw", ufw},
	{"ufw that rejects", ufw + "; iptables-nft -A ufw-reject-forward -j REJECT"},
}

const ufw = `nft flush ruleset; iptables-nft -P FORWARD DROP
	for chain in before reject; do iptables-nft -N ufw-$chain-forward; iptables-nft -A FORWARD -j ufw-$chain-forward; done
	iptables-nft -A ufw-before-forward -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
	iptables-nft -A ufw-before-forward -p tcp --dport 81 -j REJECT`

// After a firewall has replaced all rules, containers are connected again. The specific rules of the firewall still apply.
func TestFirewallIsReloaded(t *testing.T) {
	other := neighbor(t, "other", "198.51.100")
	container, _ := start(t, "c", 31000)
	var blocked net.Listener
	if err := other.do(func() (err error) { blocked, err = net.Listen("tcp4", ":81"); return err }); err != nil {
		t.Fatal(err)
	}
	defer blocked.Close()
	container.await("198.51.100.2:81")
	for _, f := range firewalls {
		command(t, f.load)
		other.await("198.51.100.1:31000")
		container.await("198.51.100.2:80")
		hosttest.Eventually(t, f.name+" blocks port 81", func() error { // A repair may have preceded its last rules.
			if err := container.probe("198.51.100.2:81"); !errors.Is(err, unix.ECONNREFUSED) {
				return fmt.Errorf("got %v", err)
			}
			return nil
		})
	}
	command(t, `iptables-nft -S | grep -F 'troupe+'`)         // iptables can still read its table.
	command(t, `nft list table ip troupe | nft --check -f -`) // A saved ruleset can be loaded.
}

// A container never reaches services on the loopback interface of the host, even without the rules.
func TestLoopbackWithoutRules(t *testing.T) {
	neighbor(t, "other", "198.51.100")
	container, _ := start(t, "c", 31000)
	listener, err := net.Listen("tcp", "127.0.0.2:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	container.run("echo 1 > /proc/sys/net/ipv4/conf/eth0/route_localnet; ip address flush dev lo")
	// The rule is replaced by one that a repair accepts, so that it stays missing.
	command(t, `nft 'flush chain ip troupe raw; add rule ip troupe raw accept comment "protect services on the loopback interface"'`)
	if container.probe(listener.Addr().String()) == nil {
		t.Error("the container has connected to", listener.Addr())
	}
	command(t, "tc qdisc delete dev "+firewall.Link("c", "eth0")+" clsact")
	container.await(listener.Addr().String()) // The filter was the only protection.
}

// A machine with a route to a container's address reaches only the ports that the host publishes.
func TestNoDirectAccessFromOtherMachines(t *testing.T) {
	other := neighbor(t, "other", "198.51.100")
	container, address := start(t, "c", 31000)
	second, _ := start(t, "d", 31001)
	direct := address.String() + ":80"
	other.await("198.51.100.1:31000")
	container.await("198.51.100.2:80")
	second.await(direct)
	if other.probe(direct) == nil {
		t.Error("the other machine has connected to", direct)
	}
}

// While the table is missing, as after `nft flush ruleset`, other machines reach no container. The host still does.
func TestNoDirectAccessWithoutRules(t *testing.T) {
	other := neighbor(t, "other", "198.51.100")
	container, address := start(t, "c", 31000)
	direct, link := address.String()+":80", firewall.Link("c", "eth0")
	var receiver net.PacketConn
	if err := container.do(func() (err error) { receiver, err = net.ListenPacket("udp4", ":80"); return err }); err != nil {
		t.Fatal(err)
	}
	defer receiver.Close()
	receivesDatagram := func() bool {
		if err := other.do(func() error {
			sender, err := net.Dial("udp4", direct)
			if err == nil {
				defer sender.Close()
				_, err = sender.Write([]byte("x"))
			}
			return err
		}); err != nil {
			t.Fatal(err)
		}
		receiver.SetDeadline(time.Now().Add(200 * time.Millisecond))
		_, _, err := receiver.ReadFrom(make([]byte, 1))
		return err == nil
	}
	expectClosed := func(when string) {
		t.Helper()
		if connects, receives := other.probe(direct) == nil, receivesDatagram(); connects || receives {
			t.Errorf("%s, the other machine reaches %s by TCP: %v, by UDP: %v", when, direct, connects, receives)
		}
		if got := ask(direct); !strings.HasPrefix(got, "c ") {
			t.Errorf("%s, the host gets %q", when, got)
		}
	}
	command(t, `nft 'add table ip troupe { flags dormant; }'`) // A repair would restore a deleted table.
	expectClosed("after its start")

	command(t, "tc qdisc delete dev "+link+" clsact; tc qdisc add dev "+link+" ingress") // as in version 0.1.0
	other.await(direct)
	hosttest.Eventually(t, "a datagram arrives without the filter", func() error {
		if !receivesDatagram() {
			return errors.New("none has arrived")
		}
		return nil
	})
	for range 2 {
		if err := firewall.Add(firewall.Container{ID: "c", Interface: "eth0", Address: address}); err != nil {
			t.Fatal(err)
		}
		expectClosed("after a restart of the agent")
	}
}

// The host routes between its other networks only if ip_forward is set.
func TestHostIsNoRouter(t *testing.T) {
	left := neighbor(t, "left", "198.51.100")
	container, _ := start(t, "c", 31000)
	neighbor(t, "right", "192.0.2")
	container.await("192.0.2.2:80") // through an interface that is newer than the container
	if left.probe("192.0.2.2:80") == nil {
		t.Error("the host routes between its networks")
	}
	command(t, "echo 1 > /proc/sys/net/ipv4/ip_forward")
	left.await("192.0.2.2:80")
	command(t, "echo 0 > /proc/sys/net/ipv4/ip_forward") // which also resets the setting of all interfaces
	container.await("192.0.2.2:80")
	if left.probe("192.0.2.2:80") == nil {
		t.Error("the host still routes between its networks")
	}
}

func TestUDPSenderReachesReplacement(t *testing.T) {
	other := neighbor(t, "other", "198.51.100")
	start(t, "bystander", 31001) // keeps the table, and with it the flows
	var sender net.Conn
	if err := other.do(func() (err error) { sender, err = net.Dial("udp", "198.51.100.1:31000"); return err }); err != nil {
		t.Fatal(err)
	}
	defer sender.Close()
	for _, id := range []string{"first", "second"} {
		container, _ := start(t, id, 31000)
		var receiver net.PacketConn
		if err := container.do(func() (err error) { receiver, err = net.ListenPacket("udp4", ":80"); return err }); err != nil {
			t.Fatal(err)
		}
		hosttest.Eventually(t, id+" receives a datagram", func() error {
			sender.Write([]byte("x"))
			receiver.SetDeadline(time.Now().Add(100 * time.Millisecond))
			_, _, err := receiver.ReadFrom(make([]byte, 1))
			return err
		})
		receiver.Close()
		stop(t, id)
	}
}

// A name server that listens only on the loopback interface answers at the gateway, also behind a firewall.
func TestNameServerOnLoopback(t *testing.T) {
	neighbor(t, "other", "198.51.100")
	configuration := filepath.Join(t.TempDir(), "resolv.conf")
	if err := errors.Join(os.WriteFile(configuration, []byte("nameserver 127.0.0.1\n"), 0o644),
		unix.Mount(configuration, "/etc/resolv.conf", "", unix.MS_BIND, "")); err != nil {
		t.Fatal(err)
	}
	defer unix.Unmount("/etc/resolv.conf", unix.MNT_DETACH)
	command(t, `nft 'add table inet filter; add chain inet filter input { type filter hook input priority filter; policy drop; }'`)
	server, err := net.Listen("tcp", "127.0.0.1:53")
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	container, _ := start(t, "c", 31000)
	container.await("172.30.0.1:53")
	connection, err := server.Accept()
	if err != nil || !strings.HasPrefix(connection.RemoteAddr().String(), "127.0.0.1:") {
		t.Fatalf("the server sees %v, %v", connection.RemoteAddr(), err)
	}
	connection.Close()
}

// The two routes with which a VPN replaces the default one occupy no subnet, but limit the MTU.
func TestRoutesOfVPN(t *testing.T) {
	neighbor(t, "other", "198.51.100")
	neighbor(t, "vpn", "192.0.2")
	command(t, "ip link set vpn mtu 1400; ip route add default dev other; ip route add 0.0.0.0/1 dev vpn; ip route add 128.0.0.0/1 dev vpn")
	start(t, "c", 31000)
	if link, err := netlink.LinkByName(firewall.Link("c", "eth0")); err != nil || link.Attrs().MTU != 1400 {
		t.Errorf("got %+v, %v", link, err)
	}
}

// The number of rules doesn't depend on the number of containers. Entries of containers that are gone are removed.
func TestOneTable(t *testing.T) {
	neighbor(t, "other", "198.51.100")
	chains := func() string {
		output, err := exec.Command("nft", "--terse", "list", "ruleset").CombinedOutput()
		if err != nil {
			t.Fatal(err, string(output))
		}
		return string(output)
	}
	start(t, "first", 31000)
	before := chains()
	command(t, "nft 'add element ip troupe ports { tcp . 31001 : 172.30.0.1 . 80 }'")
	start(t, "second", 31001)
	start(t, "same port", 31001)
	stop(t, "same port")
	if after := chains(); after != before {
		t.Errorf("with one container:\n%s\nwith two:\n%s", before, after)
	}
	if got := ask("127.0.0.1:31001"); !strings.HasPrefix(got, "second ") {
		t.Errorf("the port leads to %q", got)
	}
}

// Containers that are disconnected at the same time share requests to the kernel. The others stay connected.
func TestManyDisconnect(t *testing.T) {
	neighbor(t, "other", "198.51.100")
	start(t, "stays", 31000)
	const containers = 8
	for n := range uint16(containers) {
		start(t, fmt.Sprint("c", n), 31001+n)
	}
	var stopping sync.WaitGroup
	for n := range containers {
		stopping.Go(func() {
			stop(t, fmt.Sprint("c", n))
			if _, err := netlink.LinkByName(firewall.Link(fmt.Sprint("c", n), "eth0")); err == nil {
				t.Errorf("the interface of container %d remains", n)
			}
		})
	}
	stopping.Wait()
	if got := ask("127.0.0.1:31000"); !strings.HasPrefix(got, "stays ") {
		t.Errorf("the port of the remaining container leads to %q", got)
	}
	if ports, err := exec.Command("nft", "list", "map", "ip", "troupe", "ports").Output(); err != nil || strings.Count(string(ports), ". 3100") != 2 {
		t.Errorf("ports, %v:\n%s", err, ports)
	}
}

// udev replaces the MAC address of an interface unless a program has chosen it.
func TestAddressOfTheLinkIsFixed(t *testing.T) {
	neighbor(t, "other", "198.51.100")
	start(t, "c", 31000)
	const setByProgram = "3"
	command(t, `unshare --mount sh -ec 'mount -t sysfs -o ro sysfs /sys; grep -x `+setByProgram+` /sys/class/net/`+firewall.Link("c", "eth0")+`/addr_assign_type'`)
}

// A VPN whose routing table precedes the main one doesn't get the packets for containers.
func TestRoutingTableOfVPN(t *testing.T) {
	other := neighbor(t, "other", "198.51.100")
	neighbor(t, "vpn", "192.0.2")
	rules := func() string {
		output, err := exec.Command("ip", "rule").CombinedOutput()
		if err != nil {
			t.Fatal(err, string(output))
		}
		return string(output)
	}
	before := rules()
	container, address := start(t, "c", 31000)
	if now := rules(); now != before {
		t.Errorf("without a VPN, the rules are:\n%s", now)
	}
	command(t, "ip route add default dev vpn table 52; ip route add throw 198.51.100.0/24 table 52")
	for _, priority := range []string{"5270", "100"} {
		command(t, "ip rule add pref "+priority+" lookup 52")
		container.await("198.51.100.2:80")
		other.await("198.51.100.1:31000")
		if got := ask(address.String() + ":80"); !strings.HasPrefix(got, "c ") {
			t.Errorf("the host gets %q", got)
		}
	}
	stop(t, "c")
	command(t, "ip rule delete pref 5270; ip rule delete pref 100; ip route flush table 52")
	if after := rules(); after != before {
		t.Errorf("after the last container, the rules are:\n%s", after)
	}
}

// awaitObstacle waits until the agent reports a firewall with this text; empty: none.
func awaitObstacle(t *testing.T, text string) (remedy string) {
	t.Helper()
	hosttest.Eventually(t, "the obstacle is '"+text+"'", func() error {
		found, err := firewall.Obstacles()
		if err != nil || len(found) != min(len(text), 1) || text != "" && !strings.Contains(found[0].Problem, text) {
			return fmt.Errorf("found %v, %v", found, err)
		}
		if text != "" {
			remedy = found[0].Remedy
		}
		return nil
	})
	return remedy
}

// The agent can't add rules to a table that firewalld owns, so it reports the table.
func TestFirewallWithOwner(t *testing.T) {
	neighbor(t, "other", "198.51.100")
	container, _ := start(t, "c", 31000)
	owner := exec.Command("nft", "--interactive")
	input, err := owner.StdinPipe()
	if err := errors.Join(err, owner.Start()); err != nil {
		t.Fatal(err)
	}
	defer owner.Wait()
	defer input.Close()
	fmt.Fprintln(input, "add table inet firewalld { flags owner; }; add chain inet firewalld forward { type filter hook forward priority 10; }; add rule inet firewalld forward reject")
	if remedy := awaitObstacle(t, "table inet firewalld"); !strings.Contains(remedy, "NftablesTableOwner=no") {
		t.Errorf("the remedy is %q", remedy)
	}
	fmt.Fprintln(input, `insert rule inet firewalld forward iifname "troupe*" accept; insert rule inet firewalld forward ct state established accept`) // like a zone
	awaitObstacle(t, "")
	container.await("198.51.100.2:80")

	input.Close()
	owner.Wait()                  // The kernel deletes the table with its owner.
	command(t, firewalls[1].load) // without an owner
	container.await("198.51.100.2:80")
	awaitObstacle(t, "")
}

// The reported commands let containers pass iptables-legacy.
func TestLegacyFirewall(t *testing.T) {
	other := neighbor(t, "other", "198.51.100")
	container, _ := start(t, "c", 31000)
	const reset = "iptables-legacy -F; iptables-legacy -P FORWARD ACCEPT"
	defer command(t, reset)
	for _, rules := range []string{"-P FORWARD DROP", "-A FORWARD -j REJECT"} {
		command(t, reset+"; iptables-legacy -A FORWARD -i other -p tcp --dport 81 -j DROP")
		awaitObstacle(t, "")
		command(t, "iptables-legacy "+rules)
		if container.probe("198.51.100.2:80") == nil {
			t.Errorf("the container passes %s", rules)
		}
		command(t, awaitObstacle(t, "iptables-legacy"))
		awaitObstacle(t, "")
		container.await("198.51.100.2:80")
		other.await("198.51.100.1:31000")
	}
}
