package machine

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"
)

// Network is a switch that belongs to no machine, so that any of them can be powered off. The test is connected to it,
// too. Nothing else can be reached from it.
//
//	network := machine.NewNetwork(t, "10.0.0.254")
//	host := network.Boot("host1", "10.0.0.1")
//	connection, err := network.Dial(ctx, "tcp", "10.0.0.1:80")
type Network struct {
	shared    string // see Share
	t         testing.TB
	namespace *os.File
	cards     atomic.Int32
}

// NewNetwork creates a /24 network and moves the calling test into it, with the given address. Its listeners can then be
// reached from the machines.
func NewNetwork(t testing.TB, address string) *Network {
	t.Helper()
	EnterNetwork(t)
	namespace, err := os.Open(ownNetwork)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { namespace.Close() })
	// Without a hardware address of its own, a bridge changes it when ports are added and removed.
	if err := ip("link add switch address 02:00:00:00:00:00 up type bridge", "address add "+address+"/24 dev switch"); err != nil {
		t.Fatal(err)
	}
	return &Network{t: t, namespace: namespace}
}

// Boot starts a machine that ends with the test. Its interface eth0 has the given address. Machines can boot concurrently.
func (n *Network) Boot(name, address string) *Machine {
	n.t.Helper()
	m := newDebian(n.t, name)
	m.shared = n.shared
	m.card = &card{network: n, number: int(n.cards.Add(1)), address: address}
	return m.begin()
}

// Share mounts a folder of the host in the machines that boot from now on, like a network file system. The paths must have no
// spaces or colons.
func (n *Network) Share(from, to string) { n.shared += " " + from + ":" + to }

// Dial connects to an IP address in the network. Any goroutine can call it.
func (n *Network) Dial(ctx context.Context, protocol, address string) (connection net.Conn, err error) {
	err = n.inside(func() error {
		connection, err = (&net.Dialer{}).DialContext(ctx, protocol, address)
		return err
	})
	return connection, err
}

// ownNetwork is the network namespace of the calling thread.
const ownNetwork = "/proc/thread-self/ns/net"

// inside calls a function in the namespace of the switch. The function may leave it.
func (n *Network) inside(do func() error) error {
	runtime.LockOSThread()
	former, err := os.Open(ownNetwork)
	if err != nil {
		runtime.UnlockOSThread()
		return err
	}
	defer former.Close()
	if err = unix.Setns(int(n.namespace.Fd()), unix.CLONE_NEWNET); err == nil {
		err = do()
	}
	if stuck := unix.Setns(int(former.Fd()), unix.CLONE_NEWNET); stuck != nil {
		return errors.Join(err, stuck) // The thread stays locked, so that no other goroutine uses it.
	}
	runtime.UnlockOSThread()
	return err
}

// card is the connection of a machine to a switch. Without one (nil), a machine shares the network of the test.
type card struct {
	network *Network
	number  int
	address string
}

// connect calls start in a new network namespace with the card. As after a real boot, it has no other interfaces, routes
// or firewall rules.
func (c *card) connect(start func() error) error {
	if c == nil {
		return start()
	}
	return c.network.inside(func() error {
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			return err
		}
		ofSwitch := fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), c.network.namespace.Fd())
		if err := ip(
			"link set lo up",
			fmt.Sprintf("link add eth0 address 02:00:00:00:00:%02x type veth peer name port%[1]d netns %s", c.number, ofSwitch),
			"address add "+c.address+"/24 dev eth0",
			"link set eth0 up",
		); err != nil {
			return err
		}
		if err := c.network.inside(func() error { return ip(fmt.Sprintf("link set port%d master switch up", c.number)) }); err != nil {
			return err
		}
		return start()
	})
}

func (c *card) disconnect() error {
	if c == nil {
		return nil
	}
	return c.network.inside(func() error {
		port := fmt.Sprint("port", c.number)
		if err := ip("link delete " + port); err != nil && ip("link show "+port) == nil { // It vanishes after a machine's own shutdown.
			return err
		}
		return nil
	})
}

// ip runs commands of the program ip in the network of the calling thread.
func ip(lines ...string) error {
	command := exec.Command("ip", "-batch", "-")
	command.Stdin = strings.NewReader(strings.Join(lines, "\n"))
	if output, err := command.CombinedOutput(); err != nil {
		return fmt.Errorf("ip %q: %w: %s", lines, err, output)
	}
	return nil
}
