package daemon

import (
	"net"
	"os"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"
)

// socketStore keeps the ports of the balancer open during a restart, with the file descriptor store of systemd. Without
// systemd, it only opens ports.
type socketStore struct {
	manager   string // address for notifications; empty: there is none
	inherited []*net.TCPListener
}

// takeSockets removes the sockets of the previous process from the store.
func takeSockets() *socketStore {
	const firstDescriptor = 3
	s := &socketStore{manager: os.Getenv("NOTIFY_SOCKET")}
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
	s.notify("FDSTOREREMOVE=1\nFDNAME=listener", nil)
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
	return listener, nil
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
