package bridge

import (
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/network/networktest"
)

func TestMain(m *testing.M) { os.Exit(networktest.Main(m)) }

// space is a network namespace, as of a container or another machine.
type space struct {
	t    *testing.T
	file string
}

func newSpace(t *testing.T) space {
	t.Helper()
	s := space{t, filepath.Join(t.TempDir(), "ns")}
	if err := os.WriteFile(s.file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	err := host.RunInThread(func() error {
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			return err
		}
		if output, err := exec.Command("ip", "link", "set", "lo", "up").CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, output)
		}
		return unix.Mount("/proc/thread-self/ns/net", s.file, "", unix.MS_BIND, "")
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { unix.Unmount(s.file, unix.MNT_DETACH) })
	return s
}

func (s space) do(do func() error) error {
	target, err := os.Open(s.file)
	if err != nil {
		return err
	}
	defer target.Close()
	return host.RunInThread(func() error {
		if err := unix.Setns(int(target.Fd()), unix.CLONE_NEWNET); err != nil {
			return err
		}
		return do()
	})
}

// connect creates an interface on the host that leads to eth0.
func (s space) connect(name string) {
	s.t.Helper()
	file, err := os.Open(s.file)
	if err != nil {
		s.t.Fatal(err)
	}
	defer file.Close()
	attributes := netlink.NewLinkAttrs()
	attributes.Name = name
	if err := netlink.LinkAdd(&netlink.Veth{LinkAttrs: attributes, PeerName: "eth0", PeerNamespace: netlink.NsFd(file.Fd())}); err != nil {
		s.t.Fatal(err)
	}
}

// serve answers each connection to port 80 with a name and the address of the client.
func (s space) serve(name string) {
	s.t.Helper()
	err := s.do(func() error {
		listener, err := net.Listen("tcp4", ":80")
		if err != nil {
			return err
		}
		s.t.Cleanup(func() { listener.Close() })
		go func() {
			for {
				connection, err := listener.Accept()
				if err != nil {
					return
				}
				client, _, _ := net.SplitHostPort(connection.RemoteAddr().String())
				fmt.Fprintln(connection, name, client)
				connection.Close()
			}
		}()
		return nil
	})
	if err != nil {
		s.t.Fatal(err)
	}
}

// ask returns the answer of a server.
func ask(address string) string {
	connection, err := (&net.Dialer{Timeout: 5 * time.Second}).Dial("tcp", address)
	if err != nil {
		return err.Error()
	}
	defer connection.Close()
	answer, _ := io.ReadAll(connection)
	return strings.TrimSpace(string(answer))
}

func (s space) ask(address string) (answer string) {
	if err := s.do(func() error { answer = ask(address); return nil }); err != nil {
		return err.Error()
	}
	return answer
}

func command(t *testing.T, line string) {
	t.Helper()
	if output, err := exec.Command("sh", "-ec", line).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s", line, err, output)
	}
}

// remaining lists the interfaces, routes and rules of containers on the host.
func remaining(t *testing.T) string {
	t.Helper()
	output, err := exec.Command("sh", "-c", "ip -o link; ip route; nft list ruleset").Output()
	if err != nil {
		t.Fatal(err)
	}
	var found []string
	for line := range strings.Lines(string(output)) {
		if strings.Contains(line, "troupe") {
			found = append(found, line)
		}
	}
	return strings.Join(found, "")
}

// neighbor creates another machine on an interface of the host. The host has the address 1 of the network, and is the
// gateway of the machine, which has the address 2.
func neighbor(t *testing.T, name, network string) space {
	t.Helper()
	hosttest.NeedRoot(t, "to create networks")
	other := newSpace(t)
	other.connect(name)
	command(t, fmt.Sprintf("ip link set lo up; ip addr add %s.1/24 dev %s; ip link set %[2]s up; echo 0 > /proc/sys/net/ipv4/ip_forward", network, name))
	t.Cleanup(func() { command(t, "nft flush ruleset; ip link delete "+name) })
	other.run(fmt.Sprintf("ip addr add %s.2/24 dev eth0; ip link set eth0 up; ip route add default via %[1]s.1", network))
	other.serve(name)
	return other
}

func (s space) run(line string) {
	s.t.Helper()
	if err := s.do(func() error { command(s.t, line); return nil }); err != nil {
		s.t.Fatal(err)
	}
}

// start connects a container that listens on port 80, and publishes this port. At the end of the test, it disconnects the
// container.
func start(t *testing.T, id string, port uint16) (space, netip.Addr) {
	t.Helper()
	container := newSpace(t)
	t.Cleanup(func() { stop(t, id) })
	address, _, err := Connect(Container{ID: id, Interface: "eth0", Namespace: container.file,
		Ports: []Port{{Host: port, Container: 80, Protocol: "tcp"}, {Host: port, Container: 80, Protocol: "udp"}}})
	if err != nil {
		t.Fatal(err)
	}
	container.serve(id)
	return container, address
}

func stop(t *testing.T, id string) {
	t.Helper()
	if err := Disconnect(id, "eth0"); err != nil {
		t.Error(err)
	}
}

// Two containers that listen on port 80 have different ports on the host. These work from the host, through 127.0.0.1,
// from other containers, from the container itself, and from other machines, also with a firewall that drops forwarded
// packets.
func TestPublishedPorts(t *testing.T) {
	other := neighbor(t, "other", "198.51.100")
	command(t, `nft 'add table ip filter; add chain ip filter FORWARD { type filter hook forward priority filter; policy drop; }'	# as Docker`)
	containers, addresses := make([]space, 2), make([]netip.Addr, 2)
	for n := range containers {
		containers[n], addresses[n] = start(t, fmt.Sprint("c", n), uint16(31000+n))
	}
	gateway := "172.30.0.1"
	for what, test := range map[string]struct{ got, want string }{
		"127.0.0.1 on the host":         {ask("127.0.0.1:31000"), "c0 " + gateway},
		"second container":              {ask("127.0.0.1:31001"), "c1 " + gateway},
		"IPv6":                          {ask("[::1]:31001"), "c1 " + gateway},
		"address of the host":           {ask("198.51.100.1:31000"), "c0 198.51.100.1"},
		"another machine":               {other.ask("198.51.100.1:31001"), "c1 198.51.100.2"},
		"another container":             {containers[0].ask("198.51.100.1:31001"), "c1 " + addresses[0].String()},
		"the container itself":          {containers[0].ask("198.51.100.1:31000"), "c0 " + gateway},
		"container's own address":       {containers[0].ask(addresses[1].String() + ":80"), "c1 " + addresses[0].String()},
		"from a container to elsewhere": {containers[0].ask("198.51.100.2:80"), "other 198.51.100.1"},
	} {
		if test.got != test.want {
			t.Errorf("%s: got %q, want %q", what, test.got, test.want)
		}
	}
	for n := range containers {
		stop(t, fmt.Sprint("c", n)) // The second call, at the end of the test, finds nothing.
	}
	if left := remaining(t); left != "" {
		t.Errorf("the host still has\n%s", left)
	}
	command(t, "grep -x 0 /proc/sys/net/ipv4/conf/other/forwarding")
}
