package transport_test

import (
	"context"
	"io"
	"net"
	"testing"
	"time"

	"github.com/troupe-project/troupe/actors"
)

// A node that knows a later leader rejects messages of a former one, even if that still considers itself the leader.
func TestMessagesOfFormerLeaderAreRejected(t *testing.T) {
	former, next, agent := begin(t), begin(t), begin(t)
	former.wire.Lead("", 3)
	next.wire.Lead("", 4)
	agent.messenger.Send(former.configured("echo"), text("one"))
	agent.expect(text("one"))
	agent.messenger.Send(next.configured("echo"), text("two"))
	agent.expect(text("two"))
	agent.messenger.Watch(former.configured("echo"))
	agent.messenger.Send(former.configured("echo"), text("three"))
	agent.expectDisconnected(former.configured("echo"))
	agent.expectCount("transport/streams_broken", 1)
	if n := agent.Counters()["transport/violations"]; n != 0 {
		t.Errorf("messages of a former leader counted as %d violations", n)
	}
}

// An epoch from the node's detector applies before the node has connected to the new leader.
func TestDetectedEpoch(t *testing.T) {
	former, agent := begin(t), begin(t)
	former.wire.Lead("", 3)
	agent.messenger.Send(former.configured("echo"), text("one"))
	agent.expect(text("one"))
	agent.wire.Obey(4)
	agent.wire.Obey(2) // a late notification doesn't lower the epoch
	agent.messenger.Watch(former.configured("echo"))
	agent.messenger.Send(former.configured("echo"), text("two"))
	agent.expectDisconnected(former.configured("echo"))
	former.wire.Lead("", 5)
	agent.messenger.Send(former.configured("echo"), text("three"))
	agent.expect(text("three"))
}

// A cluster restored from a backup may have lower epochs than its predecessor. A node switches to it when its
// detector does, and then rejects messages from leaders of the former cluster.
func TestEpochsOfDifferentClusters(t *testing.T) {
	former, restored, agent := begin(t), begin(t), begin(t)
	former.wire.Lead("former", 9)
	restored.wire.Lead("restored", 3)
	agent.wire.Follow(former.configured("echo").Address)
	agent.messenger.Send(former.configured("echo"), text("one"))
	agent.expect(text("one"))
	agent.messenger.Watch(restored.configured("echo"))
	agent.messenger.Send(restored.configured("echo"), text("early"))
	agent.expectDisconnected(restored.configured("echo"))
	agent.wire.Follow(restored.configured("echo").Address)
	agent.messenger.Send(restored.configured("echo"), text("two"))
	agent.expect(text("two"))
	agent.messenger.Watch(former.configured("echo"))
	agent.messenger.Send(former.configured("echo"), text("late"))
	agent.expectDisconnected(former.configured("echo"))
	restored.wire.Lead("restored", 2)
	agent.messenger.Watch(restored.configured("echo"))
	agent.messenger.Send(restored.configured("echo"), text("lower"))
	agent.expectDisconnected(restored.configured("echo"))
}

// After all masters were rolled back, their leader has a lower epoch. The node obeys it if its detector keeps pointing to
// it, but never a node that doesn't lead or that the detector has not found.
func TestRolledBackLeader(t *testing.T) {
	for name, c := range map[string]struct {
		epoch            uint64
		detected, obeyed bool
	}{"detected": {3, true, true}, "not detected": {3, false, false}, "standby": {0, true, false}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			brief := func(s *setting) { s.Limits.Silence = 1200 * time.Millisecond }
			master, agent := begin(t, brief), begin(t, brief)
			master.wire.Lead("", c.epoch)
			agent.wire.Obey(9)
			agent.wire.Follow("127.0.0.1:1")
			if c.detected {
				agent.wire.Follow(master.configured("echo").Address)
			}
			rejected := func() {
				agent.messenger.Watch(master.configured("echo"))
				agent.messenger.Send(master.configured("echo"), text("early"))
				agent.expectDisconnected(master.configured("echo"))
			}
			for range 5 { // Their backoff takes more than half of the silence.
				rejected()
			}
			if !c.obeyed {
				rejected()
				return
			}
			var err error
			for range 30 { // The first attempt succeeds unless the process was stalled.
				ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
				_, err = agent.messenger.Ask(ctx, master.configured("echo"), text("accepted"))
				if cancel(); err == nil {
					return
				}
			}
			t.Errorf("the leader is still rejected: %v", err)
		})
	}
}

// Repeated requests to a former leader are sent with exponential backoff.
func TestFormerLeaderIsNotRetriedImmediately(t *testing.T) {
	former, agent := begin(t), begin(t)
	former.wire.Lead("", 3)
	agent.wire.Obey(4)
	began := time.Now()
	for range 6 {
		agent.messenger.Watch(former.configured("echo"))
		agent.messenger.Send(former.configured("echo"), text("again"))
		agent.expectDisconnected(former.configured("echo"))
	}
	// The minimum duration of five delays. Without them, the requests take a few milliseconds.
	if took, least := time.Since(began), 25*(1+2+4+8+16)*time.Millisecond; took < least {
		t.Errorf("six requests took %v, want at least %v", took, least)
	}
}

// A node that stops leading, or leads again, closes its streams, so that no message of one epoch is sent in another.
func TestNewEpochClosesStreams(t *testing.T) {
	leader, agent := begin(t), begin(t)
	leader.wire.Lead("", 3)
	agent.messenger.Watch(leader.configured("echo"))
	agent.messenger.Send(leader.configured("echo"), text("one"))
	agent.expect(text("one"))
	leader.wire.Lead("", 0)
	agent.expectDisconnected(leader.configured("echo"))
}

// Nodes that don't obey each other keep their streams when one of them starts to lead: they may just have elected it.
func TestStreamsBetweenStandbysAreKept(t *testing.T) {
	equals := func(s *setting) { s.Equals = "agent" }
	leader, other := begin(t, equals), begin(t, equals)
	other.messenger.Send(leader.configured("echo"), text("one"))
	other.expect(text("one"))
	leader.wire.Lead("", 3)
	leader.wire.Lead("", 0)
	other.messenger.Send(leader.configured("echo"), text("two"))
	other.expect(text("two"))
	other.expectCount("transport/streams_opened", 1)
	if n := other.Counters()["transport/streams_broken"]; n != 0 {
		t.Errorf("%d streams broke", n)
	}
}

// Messages queued for a connection were intended for the leader at that time. If another one has led since and the
// same node leads again, it must not mistake an agent's old task list for the current one.
func TestQueuedMessagesForFormerLeaderAreDropped(t *testing.T) {
	leader, agent := begin(t), begin(t)
	leader.wire.Lead("", 5)
	way, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer way.Close()
	agent.wire.Obey(3)
	there := actors.PID{Name: "echo", Address: way.Addr().String()}
	agent.messenger.Send(there, text("old"))
	conn, err := way.Accept() // The agent is connecting now and waits.
	if err != nil {
		t.Fatal(err)
	}
	agent.wire.Obey(5)
	agent.messenger.Send(there, text("new"))
	on, err := net.Dial("tcp", leader.wire.Address())
	if err != nil {
		t.Fatal(err)
	}
	go io.Copy(on, conn)
	go io.Copy(conn, on)
	agent.expect(text("new"))
}
