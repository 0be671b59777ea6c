package balancer

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"
)

func socketPair(t *testing.T) (*socket, *socket) {
	listener := listen(t)
	a := newSocket(must(net.DialTCP("tcp", nil, listener.Addr().(*net.TCPAddr))))
	b := newSocket(must(listener.AcceptTCP()))
	t.Cleanup(func() { a.Close(); b.Close() })
	return a, b
}

// A write that exceeds the kernel's buffers arrives completely, followed by the end.
func TestSocketTransfersData(t *testing.T) {
	a, b := socketPair(t)
	sent := make([]byte, 16<<20)
	rand.Read(sent)
	go func() {
		defer a.CloseWrite()
		if n, err := a.Write(sent); n != len(sent) || err != nil {
			t.Errorf("wrote %d bytes, %v", n, err)
		}
	}()
	if got, err := io.ReadAll(b); err != nil || !bytes.Equal(got, sent) {
		t.Errorf("got %d bytes, %v", len(got), err)
	}
}

// Packages http and tls tell the errors of a connection apart.
func TestSocketErrors(t *testing.T) {
	a, b := socketPair(t)
	a.SetDeadline(time.Now().Add(10 * time.Millisecond))
	_, unread := a.Read(make([]byte, 1))
	_, unsent := io.Copy(struct{ io.Writer }{a}, zeros{})
	for _, err := range []error{unread, unsent} {
		if failure, is := err.(net.Error); !is || !failure.Timeout() || !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("got %v, want a timeout", err)
		}
	}
	a.SetDeadline(time.Time{})
	b.SetLinger(0)
	b.Close()
	if _, err := a.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("got %v, want a reset", err)
	}
	if _, err := a.Write([]byte("late")); !errors.Is(err, syscall.EPIPE) {
		t.Errorf("got %v, want a broken pipe", err)
	}
	if _, err := b.Read(make([]byte, 1)); !errors.Is(err, net.ErrClosed) {
		t.Errorf("got %v from a closed socket", err)
	}
}
