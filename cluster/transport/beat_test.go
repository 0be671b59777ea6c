package transport

import (
	"errors"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// recorder receives the number of bytes of each write.
type recorder chan int

func (r recorder) Write(frame []byte) (int, error) {
	r <- len(frame)
	return len(frame), nil
}

// An overloaded node doesn't count the time when it didn't run against its peers. The peers do count it. If the node
// also delayed its keepalives by that time, they would consider it lost, and thousands of agents would have to
// re-register again.
func TestHeartbeatsOfStarvedNode(t *testing.T) {
	const interval = time.Second
	node := &Transport{limits: Limits{}.withDefaults(), start: time.Now()}
	sent := make(recorder, 1)
	s := newSession(node, Peer{}, true, &stream{out: sent}, nil)
	node.start = node.start.Add(-interval) // the time of its last write
	node.stalled.Store(int64(interval))    // and has not run since
	s.beat(node.now(), interval)
	select {
	case <-sent:
	case <-time.After(hosttest.Patience):
		t.Error("no keepalive")
	}
}

// After a freeze, a node may check for silent peers first. Peers aren't silent if this node couldn't receive
// anything.
func TestFrozenNodeKeepsPeers(t *testing.T) {
	const pause, frozen = time.Second, time.Hour
	node := &Transport{limits: Limits{}.withDefaults(), start: time.Now()}
	s := newSession(node, Peer{}, true, &stream{out: make(recorder, 1)}, func() {})
	s.heard.Store(node.now())
	for last := node.now(); last < int64(3*pause); {
		node.start = node.start.Add(-frozen)
		last = node.nowAfter(last, pause, pause)
		if s.beat(last, 10*frozen); !s.standing() {
			t.Fatalf("the peer was disconnected after %v", time.Duration(last))
		}
	}
}

// While a node handles a message, however long that takes, it receives nothing else. The peer doesn't count as
// silent.
func TestBusyNodeKeepsPeer(t *testing.T) {
	const long = time.Hour
	enough := errors.New("closed by the test")
	node := &Transport{limits: Limits{}.withDefaults(), start: time.Now(), readers: newReaders(t.Context()), count: func(string, int64) {}}
	node.config.Allow = []Rule{{From: "*", To: []string{"echo"}, Messages: []string{"google.protobuf.StringValue"}}}
	l := queuedMessage{header: header{to: "echo", name: "google.protobuf.StringValue"}}
	items := l.appendTo(nil)
	s := newSession(node, Peer{}, true, streamOf(append(appendFrameHead(nil, frame{items: items}), items...)), func() {})
	node.config.Admit = func(Peer, proto.Message) (proto.Message, error) {
		s.beat(node.now()+int64(long), long)
		return nil, enough
	}
	if cause := s.serve(); !errors.Is(cause, enough) {
		t.Errorf("the session ends with %v", cause)
	}
}

// A node that stops doesn't wait for the peer's next keepalive, even if an actor sends something after the stop has begun.
func TestDrainCoversLaterItems(t *testing.T) {
	s := newSession(&Transport{limits: Limits{}.withDefaults(), start: time.Now()}, Peer{}, true, nil, nil)
	s.writing = true // The test takes the frames.
	for i := range 2 {
		if err := s.putWatch(itemWatch, watch{"a", "b"}); err != nil {
			t.Fatal(err)
		}
		if i == 0 {
			s.drain()
		}
		out, _ := s.nextFrame()
		if f, err := parseFrame(append(out.head, out.items...)); err != nil || !f.urgent {
			t.Errorf("frame %d doesn't request an acknowledgment: %v", i, err)
		}
	}
}
