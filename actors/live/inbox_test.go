package live_test

import (
	"testing"

	"github.com/rs/zerolog"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/live"
	"github.com/troupe-project/troupe/messages/peers"
)

// stuck is an actor and an adapter that waits for the test twice in each turn.
type stuck chan struct{}

func (s stuck) Receive(actors.Context, actors.Message) { <-s; <-s }

type stuckAdapter struct{ stuck }

func (s stuckAdapter) Receive(actors.Messenger, actors.PID, actors.Message) {
	s.stuck.Receive(nil, nil)
}

func TestInboxLimitsOnlyTheSlowReceiver(t *testing.T) {
	node := live.NewNode(live.Config{Address: "127.0.0.1:0", Log: zerolog.Nop()})
	defer node.Stop(t.Context())
	actor, adapter := make(stuck), make(stuck)
	if _, err := node.SpawnAs("slow actor", "stuck", actors.Spec{New: func(actors.Message) actors.Actor { return actor }}, nil); err != nil {
		t.Fatal(err)
	}
	if _, err := node.Open("adapter", stuckAdapter{adapter}); err != nil {
		t.Fatal(err)
	}
	node.Messenger().Send(node.PID("adapter"), &emptypb.Empty{}) // The actor is busy with Started.
	for name, turns := range map[string]stuck{"slow actor": actor, "adapter": adapter} {
		turns <- struct{}{}
		reserve := node.Inbox(actors.EscapeName(name))
		if !reserve(peers.MaxInbox) || reserve(1) {
			t.Errorf("%s: the mailbox doesn't become full at its limit", name)
		}
		if !node.Inbox("outside")(1) {
			t.Errorf("%s blocks another receiver", name)
		}
		node.Messenger().Send(node.PID(name), &emptypb.Empty{})
		turns <- struct{}{}
		turns <- struct{}{}
		if !reserve(1) {
			t.Errorf("%s: the mailbox stays full", name)
		}
		close(turns)
	}
}
