package dockertest

import (
	"context"
	"fmt"
	"io"
	"net"

	"github.com/troupe-project/troupe/isolation/host"
)

// Reach makes an address in the test's network available at the same address in the engine's network. This can be a
// registry, or an agent whose executors run in Docker.
func (e *Engine) Reach(address string) {
	e.t.Helper()
	var listener net.Listener
	err := host.RunInNetwork(fmt.Sprintf("/proc/%d/ns/net", e.process.Process.Pid), func() (err error) {
		listener, err = net.Listen("tcp", address)
		return err
	})
	if err != nil {
		e.t.Fatal(err)
	}
	e.forward(listener, func() (net.Conn, error) { return net.Dial("tcp", address) })
}

// Publish makes a port that containers have published available at this address in the test's network.
func (e *Engine) Publish(address string) {
	e.t.Helper()
	listener, err := net.Listen("tcp", address)
	if err != nil {
		e.t.Fatal(err)
	}
	e.forward(listener, func() (net.Conn, error) { return e.Dial(context.Background(), "tcp", address) })
}

// Dial connects to an IP address in the engine's network.
func (e *Engine) Dial(ctx context.Context, protocol, address string) (connection net.Conn, err error) {
	err = host.RunInNetwork(fmt.Sprintf("/proc/%d/ns/net", e.process.Process.Pid), func() (err error) {
		connection, err = (&net.Dialer{}).DialContext(ctx, protocol, address)
		return err
	})
	return connection, err
}

// forward forwards connections until the test ends.
func (e *Engine) forward(listener net.Listener, dial func() (net.Conn, error)) {
	e.t.Cleanup(func() { listener.Close() })
	go func() {
		for {
			from, err := listener.Accept()
			if err != nil {
				return
			}
			go connect(from, dial)
		}
	}()
}

// connect copies data in both directions until either side closes the connection.
func connect(from net.Conn, dial func() (net.Conn, error)) {
	defer from.Close()
	to, err := dial()
	if err != nil {
		return
	}
	defer to.Close()
	done := make(chan struct{}, 2)
	for _, way := range [][2]net.Conn{{to, from}, {from, to}} {
		go func() {
			io.Copy(way[0], way[1])
			done <- struct{}{}
		}()
	}
	<-done
}
