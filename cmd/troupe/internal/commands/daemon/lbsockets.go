package daemon

import (
	"net"
	"os"
	"os/signal"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"
)

// socketStore keeps the ports of the balancer open during a restart, with the file descriptor store of systemd. Without
// systemd, it only opens ports.
type socketStore struct {
	manager   string // address for notifications; empty: there is none
	inherited []*net.TCPListener
	listeners []*net.TCPListener
	// interrupts receives SIGINT, with which the unit stops the balancer if no other one follows.
	interrupts chan os.Signal
}

const removeSockets = "FDSTOREREMOVE=1\nFDNAME=listener"

// takeSockets removes the sockets of the previous process from the store.
func takeSockets() *socketStore {
	const firstDescriptor = 3
	s := &socketStore{manager: os.Getenv("NOTIFY_SOCKET"), interrupts: make(chan os.Signal, 1)}
	signal.Notify(s.interrupts, os.Interrupt)
	if os.Getenv("LISTEN_PID") != strconv.Itoa(os.Getpid()) {
		return s
	}
	count, _ := strconv.Atoi(os.Getenv("LISTEN_FDS"))
	for n := range count {
		file := os.NewFile(uintptr(firstDescriptor+n), "listener")
		listener, _ := net.FileListener(file)
		if tcp, ok := listener.(*net.TCPListener); ok {
			s.inherited = append(s.inherited, tcp)
		}
		file.Close()
	}
	s.notify(removeSockets, nil)
	return s
}

func (s *socketStore) isAvailable() bool { return s.manager != "" }

// keepOnly closes the inherited sockets that changed settings don't use.
func (s *socketStore) keepOnly(address string, ports ...uint16) {
	s.inherited = slices.DeleteFunc(s.inherited, func(listener *net.TCPListener) bool {
		used := slices.ContainsFunc(ports, func(port uint16) bool { return listensAt(listener, address, port) })
		if !used {
			listener.Close()
		}
		return !used
	})
}

func listensAt(listener *net.TCPListener, address string, port uint16) bool {
	at, ip := listener.Addr().(*net.TCPAddr), net.ParseIP(address)
	return at.Port == int(port) && (at.IP.Equal(ip) || at.IP.IsUnspecified() && ip.IsUnspecified())
}

// listen returns an inherited or a new socket, and stores it for the next process.
func (s *socketStore) listen(address string, port uint16) (listener *net.TCPListener, err error) {
	if at := slices.IndexFunc(s.inherited, func(one *net.TCPListener) bool { return listensAt(one, address, port) }); at >= 0 {
		listener = s.inherited[at]
	} else if listener, err = listenTCP(address, port); err != nil {
		return nil, err
	}
	if raw, err := listener.SyscallConn(); err == nil {
		raw.Control(func(socket uintptr) { s.notify("FDSTORE=1\nFDNAME=listener", unix.UnixRights(int(socket))) })
	}
	s.listeners = append(s.listeners, listener)
	return listener, nil
}

// handOver reports whether the ports stay open for the next process. Before a final stop, as in a reboot, it closes them, so that
// clients try another host. Otherwise their connections would wait in the stored sockets, and then be reset.
func (s *socketStore) handOver() bool {
	signal.Stop(s.interrupts) // It waits for the delivery of the signal that stops the balancer.
	if len(s.interrupts) == 0 {
		return s.isAvailable()
	}
	s.notify(removeSockets, nil)
	for _, listener := range s.listeners {
		if raw, err := listener.SyscallConn(); err == nil { // Unlike Close, this doesn't wait for systemd to close its descriptor.
			raw.Control(func(socket uintptr) { unix.Shutdown(int(socket), unix.SHUT_RD) })
		}
	}
	return false
}

// notify sends a message to systemd. After a failure, the ports are only closed during the next restart.
func (s *socketStore) notify(message string, rights []byte) {
	if !s.isAvailable() {
		return
	}
	if socket, err := unix.Socket(unix.AF_UNIX, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0); err == nil {
		unix.Sendmsg(socket, []byte(message), rights, &unix.SockaddrUnix{Name: s.manager}, 0)
		unix.Close(socket)
	}
}
