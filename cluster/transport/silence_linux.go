package transport

import (
	"context"
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/cluster/sleep"
)

// silence is how long a peer may leave sent data unacknowledged. Without this limit, the kernel retries for 15
// minutes before it reports that the machine on the other side is lost, and a framework there would count as
// connected.
const silence = 30 * time.Second

// resend is the maximum interval between retransmissions of unacknowledged data. Otherwise, the kernel would double
// the interval each time, and after a network outage of ten seconds wait for ten more.
const resend = 2 * time.Second

// LimitSilence makes the kernel close a connection whose peer leaves sent data unacknowledged for too long.
func LimitSilence(conn net.Conn) {
	// The connection may not use TCP, and older kernels don't support the second option. Then only the write
	// deadlines apply.
	withSocket(conn, func(socket int) {
		_ = unix.SetsockoptInt(socket, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(silence.Milliseconds()))
		_ = unix.SetsockoptInt(socket, unix.IPPROTO_TCP, unix.TCP_RTO_MAX_MS, int(resend.Milliseconds()))
	})
}

// AllowPauses lets the client of the request with this context stop reading for any time. Its connection is closed only if
// its host stops responding. The handler must call finish, which waits until the response has been sent or the request is
// canceled. AllowPauses does nothing if the request didn't arrive over a Transport.
func AllowPauses(request context.Context) (finish func()) {
	if v, ok := request.Value(visitorKey{}).(*acceptedConn); ok {
		return allowPauses(request, v, silence)
	}
	return func() {}
}

func allowPauses(request context.Context, conn net.Conn, limit time.Duration) (finish func()) {
	// The kernel's limit also applies to a peer that acknowledges all probes of its full window.
	withSocket(conn, func(socket int) { _ = unix.SetsockoptInt(socket, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, 0) })
	watching, stop := context.WithCancel(request)
	go func() {
		for sleep.For(watching, limit/6) {
			const attempts = 3
			if info := tcpInfo(conn); max(info.Retransmits, info.Probes) >= attempts && time.Duration(info.Last_ack_recv)*time.Millisecond >= limit {
				conn.Close()
			}
		}
	}()
	return func() {
		// Afterwards, the limits for silent and for idle connections would discard the rest of the response.
		for began := time.Now(); tcpInfo(conn).Notsent_bytes > 0; {
			if !sleep.For(request, min(time.Since(began)/10+time.Millisecond, time.Second)) {
				break
			}
		}
		stop()
		LimitSilence(conn)
	}
}

// tcpInfo returns zeros for a closed connection.
func tcpInfo(conn net.Conn) (info unix.TCPInfo) {
	withSocket(conn, func(socket int) {
		if found, err := unix.GetsockoptTCPInfo(socket, unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			info = *found
		}
	})
	return info
}

// withSocket unwraps conn, and calls use if it has an open socket.
func withSocket(conn net.Conn, use func(socket int)) {
	for {
		wrapped, ok := conn.(interface{ NetConn() net.Conn })
		if !ok {
			break
		}
		conn = wrapped.NetConn()
	}
	if raw, ok := conn.(syscall.Conn); ok {
		if control, err := raw.SyscallConn(); err == nil {
			control.Control(func(fd uintptr) { use(int(fd)) })
		}
	}
}
