package sockets

import (
	"fmt"
	"net"
	"net/netip"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// start runs a script until the test ends.
func start(t *testing.T, attributes syscall.SysProcAttr, script string) int {
	t.Helper()
	command := exec.Command("bash", "-c", script)
	attributes.Setpgid = true
	command.Dir, command.SysProcAttr = "/", &attributes
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		syscall.Kill(-command.Process.Pid, syscall.SIGKILL)
		command.Wait()
	})
	return command.Process.Pid
}

func listen(t *testing.T) *net.TCPListener {
	t.Helper()
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	return listener
}

// connect returns a script that keeps a connection open.
func connect(listener net.Listener) string {
	return fmt.Sprintf("exec sleep 1000 3<>/dev/tcp/127.0.0.1/%d", listener.Addr().(*net.TCPAddr).Port)
}

func accept(t *testing.T, listener *net.TCPListener) Connection {
	t.Helper()
	listener.SetDeadline(time.Now().Add(hosttest.Patience))
	conn, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return Connection{netip.MustParseAddrPort(conn.RemoteAddr().String()), netip.MustParseAddrPort(conn.LocalAddr().String())}
}

func expect(t *testing.T, what string, c Connection, first int, want bool) {
	t.Helper()
	check := func() error {
		if got, err := c.BelongsTo(first); got != want || err != nil {
			return fmt.Errorf("%s: %v, %v", what, got, err)
		}
		return nil
	}
	if want { // The shell moves the socket to another descriptor after it has connected.
		hosttest.Eventually(t, what, check)
	} else if err := check(); err != nil {
		t.Error(err)
	}
}

func TestProcessesOfOneUser(t *testing.T) {
	listener := listen(t)
	first := start(t, syscall.SysProcAttr{}, "("+connect(listener)+") & wait")
	own := accept(t, listener)
	expect(t, "child of the first process", own, first, true)
	start(t, syscall.SysProcAttr{}, connect(listener))
	expect(t, "other process of the user", accept(t, listener), first, true)

	conn, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	forwarded := accept(t, listener)
	expect(t, "this process", forwarded, first, false)
	conn.Close()
	expect(t, "closed socket", forwarded, first, false)

	remote := Connection{netip.AddrPortFrom(netip.MustParseAddr("192.0.2.77"), own.Client.Port()), own.Server}
	expect(t, "other host with the same port", remote, first, false)
	if remote.IsFromHostOf(first) || !own.IsFromHostOf(first) {
		t.Error("the hosts are confused")
	}
}

func TestOtherUsersAndContainers(t *testing.T) {
	hosttest.NeedRoot(t, "it starts processes as other users and in namespaces")
	as := func(user uint32, namespaces uintptr) syscall.SysProcAttr {
		return syscall.SysProcAttr{Credential: &syscall.Credential{Uid: user, Gid: user}, Cloneflags: namespaces}
	}
	const isolated = syscall.CLONE_NEWPID | syscall.CLONE_NEWNS
	listener := listen(t)
	for _, user := range []uint32{0, 65534} {
		first := start(t, as(user, isolated), connect(listener))
		expect(t, "the container", accept(t, listener), first, true)
		for _, client := range []struct {
			what       string
			attributes syscall.SysProcAttr
			want       bool
		}{
			{"its user on the host", as(user, 0), true},
			{"another user", as(65533, 0), false},
			{"its user in another container", as(user, isolated), false},
			{"its user in a container without a PID namespace", as(user, syscall.CLONE_NEWNS), false},
		} {
			start(t, client.attributes, connect(listener))
			expect(t, fmt.Sprint(client.what, " for user ", user), accept(t, listener), first, client.want)
		}
	}
}

func TestContainerWithItsOwnNetwork(t *testing.T) {
	hosttest.NeedRoot(t, "it creates network namespaces")
	own := syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
	first, other := start(t, own, "exec sleep 1000"), start(t, own, "exec sleep 1000")
	var listener *net.TCPListener
	if err := host.RunInNetwork(proc(first)+"/ns/net", func() error {
		loopback, err := netlink.LinkByName("lo")
		if err == nil {
			err = netlink.LinkSetUp(loopback)
		}
		if err == nil {
			listener, err = net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
		}
		if err != nil {
			return err
		}
		conn, err := net.Dial("tcp", listener.Addr().String())
		if err == nil {
			t.Cleanup(func() { conn.Close(); listener.Close() })
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	c := accept(t, listener)
	expect(t, "the container", c, first, true)
	expect(t, "another container", c, other, false)
	translated := Connection{netip.MustParseAddrPort("192.0.2.77:40000"), c.Server}
	expect(t, "translated address", translated, first, false)
	if !translated.IsFromHostOf(first) || translated.IsFromHostOf(other) {
		t.Error("a translated address is attributed to the wrong container")
	}
}
