package daemon

import (
	"net"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
)

// socketStore keeps the ports of the balancer open during a restart, with the file descriptor store of systemd. Without
// systemd, it only opens ports.
type socketStore struct {
	manager string // address for notifications; empty: there is none
	// interrupts receives SIGINT, with which the unit stops the balancer if no other one follows.
	interrupts chan os.Signal

	mu        sync.Mutex
	inherited []*net.TCPListener
	listeners []*net.TCPListener
}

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
	for name := range strings.SplitSeq(os.Getenv("LISTEN_FDNAMES"), ":") {
		s.remove(name)
	}
	return s
}

func (s *socketStore) isAvailable() bool { return s.manager != "" }

func (s *socketStore) remove(name string) { s.notify("FDSTOREREMOVE=1\nFDNAME="+name, nil) }

func portOf(listener *net.TCPListener) int { return listener.Addr().(*net.TCPAddr).Port }

func socketName(listener *net.TCPListener) string { return "port-" + strconv.Itoa(portOf(listener)) }

// keepOnly closes the inherited sockets that listen hasn't returned, and removes all but these listeners from the store.
func (s *socketStore) keepOnly(used []*net.TCPListener) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, listener := range s.inherited {
		listener.Close()
	}
	for _, listener := range s.listeners {
		if !slices.Contains(used, listener) {
			s.remove(socketName(listener))
		}
	}
	s.inherited, s.listeners = nil, used
}

// takeInherited returns the socket of the previous process for a port; nil if there is none, or the address has changed.
func (s *socketStore) takeInherited(address string, port uint16) *net.TCPListener {
	at := slices.IndexFunc(s.inherited, func(one *net.TCPListener) bool { return portOf(one) == int(port) })
	if at < 0 {
		return nil
	}
	listener := s.inherited[at]
	s.inherited = slices.Delete(s.inherited, at, at+1)
	has, wanted := listener.Addr().(*net.TCPAddr).IP, net.ParseIP(address)
	if has.Equal(wanted) || has.IsUnspecified() && wanted.IsUnspecified() {
		return listener
	}
	listener.Close()
	return nil
}

// listen returns an inherited or a new socket, and stores it for the next process.
func (s *socketStore) listen(address string, port uint16) (listener *net.TCPListener, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if listener = s.takeInherited(address, port); listener == nil {
		if listener, err = listenTCP(address, port); err != nil {
			return nil, err
		}
	}
	if raw, err := listener.SyscallConn(); err == nil {
		raw.Control(func(socket uintptr) {
			s.notify("FDSTORE=1\nFDNAME="+socketName(listener), unix.UnixRights(int(socket)))
		})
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
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, listener := range s.listeners {
		s.remove(socketName(listener))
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
