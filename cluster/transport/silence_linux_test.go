package transport

import (
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// wrapping is a connection wrapped like those of the node's port.
type wrapping struct{ net.Conn }

func (w wrapping) NetConn() net.Conn { return w.Conn }

// An unresponsive peer is disconnected in time, however many wrappers the node's port has added to the socket.
func TestSilenceTimeout(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	conn, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	LimitSilence(wrapping{wrapping{conn}})
	control, err := conn.(*net.TCPConn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	control.Control(func(fd uintptr) {
		if got, err := unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT); got != int(silence.Milliseconds()) {
			t.Errorf("sent data may stay unacknowledged for %d ms (%v), want %v", got, err, silence)
		}
	})
}

// pausedConnection returns a connection whose client doesn't read, with short limits of silence.
func pausedConnection(t *testing.T) (server, client net.Conn, finish func()) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	client, dialErr := net.Dial("tcp", listener.Addr().String())
	server, err = listener.Accept()
	if err := errors.Join(dialErr, err); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close(); server.Close() })
	withSocket(server, func(socket int) { unix.SetsockoptInt(socket, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, 1) })
	return server, client, allowPauses(t.Context(), wrapping{server}, 60*time.Millisecond)
}

// A client that pauses gets the whole response, including the part that the handler has left in the socket's buffer.
func TestPausedClientGetsEverything(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	server, client, finish := pausedConnection(t)
	server.SetWriteDeadline(time.Now().Add(2 * time.Second)) // The kernel probes the window several times.
	written, err := server.Write(make([]byte, 64<<20))
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("the write has ended with %v", err)
	}
	go func() {
		finish()
		if unsent := tcpInfo(server).Notsent_bytes; unsent > 0 {
			t.Errorf("finish has left %d bytes", unsent)
		}
		server.Close()
	}()
	if read, err := io.Copy(io.Discard, client); err != nil || read != int64(written) {
		t.Errorf("read %d of %d bytes: %v", read, written, err)
	}
}

// The loss of a client's host ends a blocked write, whether the client has paused before or not.
func TestLostClientIsDisconnected(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	for name, pause := range map[string]time.Duration{"reading": 0, "paused": 300 * time.Millisecond} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server, client, finish := pausedConnection(t)
			defer finish()
			data := make([]byte, 64<<20)
			server.SetWriteDeadline(time.Now().Add(pause))
			server.Write(data)
			withSocket(client, func(socket int) {
				dropAll := &unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}}
				if err := unix.SetsockoptSockFprog(socket, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, dropAll); err != nil {
					t.Error(err)
				}
			})
			server.SetWriteDeadline(time.Now().Add(2 * time.Minute))
			if _, err := server.Write(data); !errors.Is(err, net.ErrClosed) {
				t.Errorf("the write has ended with %v", err)
			}
		})
	}
}
