// Package lbsocket connects an agent to the load balancer on its host, through a socket in the balancer's work directory. Unlike the
// port of the statistics, the socket needs no setting, and no other program can take it.
//
// Addresses of sockets are limited to 108 bytes, so both sides use a path below /proc/self/fd.
package lbsocket

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

const name = "socket"

func pathOf(file *os.File) string { return fmt.Sprintf("/proc/self/fd/%d", file.Fd()) }

// Listen creates the socket in a directory. Closing the listener removes it.
func Listen(dir string) (net.Listener, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	directory, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	os.Remove(filepath.Join(dir, name)) // A killed balancer leaves it. Listen reports a failure.
	socket, err := net.Listen("unix", filepath.Join(pathOf(directory), name))
	if err != nil {
		directory.Close()
		return nil, err
	}
	return listener{socket, directory}, nil
}

// listener keeps the directory open, because the address of the socket refers to it.
type listener struct {
	net.Listener
	directory *os.File
}

func (l listener) Close() error {
	defer l.directory.Close()
	return l.Listener.Close()
}

// Dial connects to the socket in a directory. The error is fs.ErrNotExist if no balancer runs, unless it was killed. Dial follows
// no symbolic link, because the balancer owns the directory and has fewer privileges than the agent.
func Dial(ctx context.Context, dir string) (net.Conn, error) {
	socket, err := os.OpenFile(filepath.Join(dir, name), unix.O_PATH|unix.O_NOFOLLOW, 0)
	if err != nil {
		return nil, err
	}
	defer socket.Close()
	return new(net.Dialer).DialContext(ctx, "unix", pathOf(socket))
}
