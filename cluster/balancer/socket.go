package balancer

import (
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// socket is a TCP connection whose system calls bypass the scheduler. They never block, but a write to a local instance or through a tunnel
// processes the whole packet. The runtime takes that for a blocked thread, and passes its goroutines to another one. Avoiding this
// saves a tenth of the CPU time of small requests.
type socket struct {
	*net.TCPConn
	raw              syscall.RawConn
	reading, writing transfer
}

// transfer holds the arguments and results of a Read or Write, because a closure would be allocated for each call.
type transfer struct {
	mu   sync.Mutex
	data []byte
	done int
	err  syscall.Errno
	// try is receive or send. It returns false if it must wait.
	try func(fd uintptr) bool
}

func newSocket(conn *net.TCPConn) *socket {
	s := &socket{TCPConn: conn}
	s.raw, _ = conn.SyscallConn() // It fails only for nil.
	s.reading.try, s.writing.try = s.reading.receive, s.writing.send
	return s
}

// Read implements net.Conn.
func (s *socket) Read(into []byte) (int, error) {
	n, err := s.reading.run(s.raw.Read, "read", into)
	if n == 0 && err == nil && len(into) > 0 {
		return 0, io.EOF
	}
	return n, err
}

// Write implements net.Conn.
func (s *socket) Write(data []byte) (int, error) { return s.writing.run(s.raw.Write, "write", data) }

// isQuiet reports whether the peer has neither closed an idle connection nor sent anything, which the next request would get.
func (s *socket) isQuiet() bool {
	var first [1]byte
	probe := transfer{data: first[:]}
	return s.raw.Control(func(fd uintptr) { probe.receive(fd) }) == nil && probe.err == unix.EAGAIN
}

func (t *transfer) run(poll func(try func(uintptr) bool) error, name string, data []byte) (int, error) {
	if len(data) == 0 {
		return 0, nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.data, t.done, t.err = data, 0, 0
	err := poll(t.try)
	t.data = nil
	if failure, isOfPoll := err.(*net.OpError); isOfPoll {
		failure.Op = name // Package http tests it.
	} else if t.err != 0 {
		err = &net.OpError{Op: name, Net: "tcp", Err: os.NewSyscallError(name, t.err)}
	}
	return t.done, err
}

func (t *transfer) receive(fd uintptr) bool {
	t.call(unix.SYS_RECVFROM, fd, 0)
	return t.err != unix.EAGAIN
}

func (t *transfer) send(fd uintptr) bool {
	for t.err = 0; t.err == 0 && t.done < len(t.data); {
		t.call(unix.SYS_SENDTO, fd, unix.MSG_NOSIGNAL)
	}
	return t.err != unix.EAGAIN
}

// call transfers the data after done.
func (t *transfer) call(number, fd, flags uintptr) {
	for t.err = unix.EINTR; t.err == unix.EINTR; {
		var n uintptr
		rest := t.data[t.done:]
		if n, _, t.err = unix.RawSyscall6(number, fd, uintptr(unsafe.Pointer(&rest[0])), uintptr(len(rest)), flags, 0, 0); t.err == 0 {
			t.done += int(n)
		}
	}
}
