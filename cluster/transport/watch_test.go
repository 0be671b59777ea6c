package transport_test

import (
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/wire"
)

// road is a TCP relay between two nodes. It can be frozen and cut.
type road struct {
	listener net.Listener
	target   string
	mu       sync.Mutex
	flowing  *sync.Cond
	frozen   bool
	passed   int // number of relayed pieces
	conns    []net.Conn
}

func build(t *testing.T, target string) *road {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	r := &road{listener: listener, target: target}
	r.flowing = sync.NewCond(&r.mu)
	go r.serve()
	t.Cleanup(func() {
		listener.Close()
		r.freeze(false)
		r.cut()
	})
	return r
}

func (r *road) serve() {
	for {
		from, err := r.listener.Accept()
		if err != nil {
			return
		}
		to, err := net.Dial("tcp", r.target)
		if err != nil {
			from.Close()
			continue
		}
		r.mu.Lock()
		r.conns = append(r.conns, from, to)
		r.mu.Unlock()
		go r.carry(from, to)
		go r.carry(to, from)
	}
}

func (r *road) carry(from io.ReadCloser, to io.WriteCloser) {
	defer from.Close()
	defer to.Close()
	buffer := make([]byte, 4096)
	for {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}
		r.mu.Lock()
		r.passed++
		r.flowing.Broadcast()
		for r.frozen {
			r.flowing.Wait()
		}
		r.mu.Unlock()
		if _, err := to.Write(buffer[:n]); err != nil {
			return
		}
	}
}

// freeze stops the traffic, as if the machine was stopped: connections stay open.
func (r *road) freeze(frozen bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.frozen = frozen
	r.flowing.Broadcast()
}

// await waits until this many more pieces have been relayed.
func (r *road) await(pieces int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for until := r.passed + pieces; r.passed < until; {
		r.flowing.Wait()
	}
}

// cut closes all connections.
func (r *road) cut() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, conn := range r.conns {
		conn.Close()
	}
	r.conns = nil
}

// over returns the address of an actor on the other side of the relay.
func (r *road) over(name string) actors.PID {
	return actors.PID{Name: name, Address: r.listener.Addr().String()}
}

func TestWatchRemoteActor(t *testing.T) {
	master, agent := begin(t), begin(t)
	for _, c := range []struct {
		name, order string
		want        *local.ActorTerminated
	}{
		{"echo", "stop", &local.ActorTerminated{}},
		{"fragile", "panic", &local.ActorTerminated{Crashed: true, Reason: "requested panic"}},
	} {
		pid := master.configured(c.name)
		c.want.Pid = pid.Text()
		agent.messenger.Watch(pid)
		agent.messenger.Send(pid, text("a last word"))
		agent.messenger.Send(pid, text(c.order))
		agent.expect(text("a last word"), c.want)
	}
}

func TestWatchMissingRemoteActor(t *testing.T) {
	master, agent := begin(t), begin(t)
	pid := master.configured("nobody")
	agent.messenger.Watch(pid)
	agent.expect(&local.ActorTerminated{Pid: pid.Text(), Reason: "no such actor"})
}

func TestConnectionLossIsReportedOnBothSides(t *testing.T) {
	patient := func(s *setting) { s.Limits.Silence = time.Hour } // so long that no node is considered lost
	master, agent := begin(t, patient), begin(t, patient)
	r := build(t, master.wire.Address())
	agent.messenger.Send(r.over("inbox"), text("hello"))
	visitor := master.take().from
	master.messenger.Watch(visitor)
	agent.messenger.Watch(r.over("echo"))
	agent.messenger.Send(r.over("echo"), text("hello"))
	agent.expect(text("hello"))
	r.cut()
	master.expectDisconnected(visitor)
	agent.expectDisconnected(r.over("echo"))
	// A new message opens a new connection.
	agent.messenger.Send(r.over("echo"), text("again"))
	agent.expect(text("again"))
	// The old address of the visitor is still valid, because its incarnation hasn't changed.
	master.messenger.Send(visitor, text("welcome back"))
	agent.expect(text("welcome back"))
}

func TestFrozenPeerIsDetected(t *testing.T) {
	hosttest.Long(t)
	t.Parallel()
	impatient := func(s *setting) { s.Limits.Silence = short }
	master, agent := begin(t, impatient), begin(t, impatient)
	r := build(t, master.wire.Address())
	agent.messenger.Watch(r.over("echo"))
	agent.messenger.Send(r.over("inbox"), text("hello"))
	visitor := master.take().from
	master.messenger.Watch(visitor)
	// After twice the session timeout without messages, keepalives have kept the stream open.
	r.await(12) // each side sends three per timeout
	agent.messenger.Send(r.over("echo"), text("still there"))
	agent.expect(text("still there"))

	r.freeze(true)
	agent.expectDisconnected(r.over("echo"))
	master.expectDisconnected(visitor)
}

func TestUnacknowledgedMessagesCountAsLost(t *testing.T) {
	hosttest.Long(t)
	t.Parallel()
	impatient := func(s *setting) { s.Limits.Silence = short }
	master, agent := begin(t, impatient), begin(t, impatient)
	r := build(t, master.wire.Address())
	agent.messenger.Watch(r.over("echo"))
	agent.messenger.Send(r.over("echo"), text("hello"))
	agent.expect(text("hello"))
	r.freeze(true)
	for range 7 {
		agent.messenger.Send(r.over("echo"), text("into the void"))
	}
	agent.expectDisconnected(r.over("echo"))
	agent.expectCount("transport/messages_lost", 7)
}

func TestMessageForFormerIncarnationIsDeadLetter(t *testing.T) {
	former := begin(t, func(s *setting) { s.incarnation = 1 })
	agent := begin(t)
	address := former.wire.Address()
	agent.messenger.Send(former.configured("echo"), text("hello"))
	old := agent.take().from
	agent.messenger.Watch(old)
	former.leave(t)
	agent.expectDisconnected(old)

	successor := begin(t, func(s *setting) { s.Bind, s.incarnation = address, 2 })
	agent.messenger.Send(successor.configured("echo"), text("hello, whoever you are"))
	agent.expect(text("hello, whoever you are"))
	agent.messenger.Send(old, text("for your ears only"))
	agent.expectCount("dead_letters", 1)
	agent.messenger.Watch(old)
	agent.expect(&local.ActorTerminated{Pid: old.Text(), Reason: "the node has been restarted"})
	agent.messenger.Send(successor.configured("echo"), text("next"))
	agent.expect(text("next"))
}

// A slow reader costs its peer a limited queue and then the stream, and never blocks an actor.
func TestSlowReaderIsDisconnected(t *testing.T) {
	master := begin(t)
	agent := begin(t, func(s *setting) { s.Limits.Queue = 1 << 20 })
	r := build(t, master.wire.Address())
	agent.messenger.Watch(r.over("echo"))
	agent.messenger.Send(r.over("echo"), text("hello"))
	agent.expect(text("hello"))
	r.freeze(true)
	block := text(strings.Repeat("x", 100_000))
	for range 200 { // 20 MB: more than the queue and the socket buffers together
		agent.messenger.Send(r.over("inbox"), block)
	}
	agent.expectDisconnected(r.over("echo"))
	agent.expectCount("transport/overflows", 1)
}

func TestUnwatchRemoteActor(t *testing.T) {
	master, agent := begin(t), begin(t)
	pid := master.configured("echo")
	agent.messenger.Watch(pid)
	agent.messenger.Send(pid, text("hello"))
	agent.expect(text("hello"))
	if _, err := agent.messenger.Ask(t.Context(), pid, text("watched and unwatched")); err != nil {
		t.Fatal(err)
	}
	agent.messenger.Send(pid, text("stop"))
	agent.expect(&local.ActorTerminated{Pid: pid.Text()})
	agent.messenger.Send(master.configured("nobody"), text("marker"))
	master.expectCount("dead_letters", 1)
	if len(agent.mail) != 0 {
		t.Errorf("got %v", agent.take().msg)
	}
}

// After a failover, thousands of agents connect at once, and it may take long until one of them sends its next frame.
func TestTimeoutOfFirstFrame(t *testing.T) {
	n := begin(t, func(s *setting) { s.Limits.Silence = 60 * time.Millisecond })
	f := forge(t, n)
	f.greet()
	for range 12 { // keepalives, one every 20 ms
		f.receive()
	}
	f.Send(&wire.Frame{Items: sequence(anonymous("inbox", stringValue, nil))})
	n.expect(text(""))
	f.AwaitEnd() // from now on, it is silent
}
