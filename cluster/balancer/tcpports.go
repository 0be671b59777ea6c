package balancer

import (
	"context"
	"errors"
	"maps"
	"net"
	"slices"
	"sync"
	"syscall"
	"time"

	pb "github.com/troupe-project/troupe/messages/marathon"
)

// tcpPorts is the Consumer of a Server. It adds the listeners for the TCP ports of apps to the Proxy.
type tcpPorts struct {
	*Proxy
	server  *Server
	clients *connections
	// serving counts the goroutines of listeners and connections.
	serving sync.WaitGroup

	listenersMu sync.Mutex
	// ctx is set by start.
	ctx       context.Context
	stopped   bool
	web       []*net.TCPListener
	listeners map[int32]*net.TCPListener
	failed    map[int32]error
}

// start opens the ports of the present routes. web are the listeners for HTTP and HTTPS.
func (t *tcpPorts) start(ctx context.Context, web ...*net.TCPListener) {
	t.listenersMu.Lock()
	defer t.listenersMu.Unlock()
	t.ctx, t.web, t.listeners = ctx, web, map[int32]*net.TCPListener{}
	t.update()
	t.release()
	context.AfterFunc(ctx, func() {
		for _, listener := range t.stop() {
			listener.Close()
		}
	})
}

// stop returns all listeners. The ports of later routes are still opened, and their connections wait for the next balancer.
func (t *tcpPorts) stop() []*net.TCPListener {
	t.listenersMu.Lock()
	defer t.listenersMu.Unlock()
	t.stopped = true
	return t.all()
}

func (t *tcpPorts) all() []*net.TCPListener {
	return slices.AppendSeq(slices.Clone(t.web), maps.Values(t.listeners))
}

// Report implements Consumer. It first updates the listeners, so the report that confirms a route also says whether its port is open.
func (t *tcpPorts) Report(to *pb.FetchRoutes) {
	t.Proxy.Report(to)
	t.listenersMu.Lock()
	defer t.listenersMu.Unlock()
	if t.ctx != nil && t.ctx.Err() == nil {
		t.update()
	}
	to.Balancer = &pb.Balancer{TcpPorts: slices.Sorted(maps.Keys(t.listeners))}
	for _, port := range slices.Sorted(maps.Keys(t.failed)) {
		if errors.Is(t.failed[port], syscall.EADDRINUSE) {
			to.Balancer.OccupiedPorts = append(to.Balancer.OccupiedPorts, port)
		}
	}
}

// update makes the listeners agree with the routes. Connections outlast their listener.
func (t *tcpPorts) update() {
	wanted, failed := t.table.Load().ports, map[int32]error{}
	for port, listener := range t.listeners {
		if wanted[port] == nil && !t.stopped {
			delete(t.listeners, port)
			t.release()
			listener.Close()
		}
	}
	for port, to := range wanted {
		if t.listeners[port] != nil {
			continue
		}
		listener, err := t.server.ListenTCP(uint16(port))
		if err != nil {
			if failed[port] = err; t.failed[port] == nil {
				t.log.Error().Str("app", to.app.id).Err(err).Msg("failed to open a TCP port; retrying")
			}
			continue
		}
		if t.listeners[port] = listener; !t.stopped {
			t.serving.Go(func() { t.accept(t.ctx, limitedListener{listener, t.clients}, port) })
		}
	}
	t.failed = failed
}

func (t *tcpPorts) release() {
	if t.server.KeepOnly != nil {
		t.server.KeepOnly(t.all())
	}
}

// accept serves a port until its listener is closed.
func (t *tcpPorts) accept(ctx context.Context, listener net.Listener, port int32) {
	for {
		switch conn, err := listener.Accept(); {
		case err == nil:
			t.serving.Go(func() { t.serveTCP(ctx, conn.(*clientConnection), port, t.server.Feed.certificateFor) })
		case errors.Is(err, net.ErrClosed):
			return
		default: // For example, the process has too many open files.
			time.Sleep(drainInterval)
		}
	}
}

// await reports whether all connections have ended before ctx. The listeners must be closed.
func (t *tcpPorts) await(ctx context.Context) bool {
	ended := make(chan struct{})
	go func() { t.serving.Wait(); close(ended) }()
	select {
	case <-ended:
		return true
	case <-ctx.Done():
		return false
	}
}
