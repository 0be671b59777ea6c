// Package loopback finds free ports for test servers.
package loopback

import (
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
	"syscall"
)

// The ports are below the range that Linux uses for outgoing connections (32768 and up). A port in that range could be
// used by any connection before the server starts or while it is down, even by a client of the server, which would then
// connect to itself. Ports below 16,000 are left for programs with fixed ports, such as recorded agents, whose port is
// part of their identity.
const (
	lowest = 16_000
	beyond = 31_000
)

var (
	mu sync.Mutex
	// next is the next port to try. Ports are reused only after all others.
	next = lowest + rand.IntN(beyond-lowest)
	// claims reserve the found ports for this process.
	claims []net.Listener
)

// FreePorts finds n consecutive free ports and returns the first. They are reserved until this process exits, so that
// other callers can't get them while their server restarts.
func FreePorts(n int) (first int, err error) {
	mu.Lock()
	defer mu.Unlock()
	err = fmt.Errorf("found %d", beyond-lowest)
	for tried := 0; tried+n <= beyond-lowest; tried += n {
		if next+n > beyond {
			next = lowest
		}
		first, next = next, next+n
		if err = claim(first, n); err == nil {
			return first, nil
		}
	}
	return 0, fmt.Errorf("find %d consecutive free ports from %d to %d: %w", n, lowest, beyond-1, err)
}

// claim reserves the ports if they are free. A reservation is a socket in the abstract namespace. It is created before
// the port is tested, because the test itself could prevent the restart of another process's server.
func claim(first, n int) (err error) {
	var claimed []net.Listener
	for port := first; err == nil && port < first+n; port++ {
		var socket net.Listener
		if socket, err = net.Listen("unix", "@troupe-loopback-"+strconv.Itoa(port)); err == nil {
			claimed = append(claimed, socket)
		}
	}
	if err == nil {
		err = listen(first, n)
	}
	if err != nil {
		for _, socket := range claimed {
			socket.Close()
		}
		return err
	}
	claims = append(claims, claimed...)
	return nil
}

// listen opens and closes the ports.
func listen(first, n int) error {
	// A child process that is forked in the meantime would keep the listeners open until its exec.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	for port := first; port < first+n; port++ {
		listener, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(port)))
		if err != nil {
			return err
		}
		defer listener.Close()
	}
	return nil
}
