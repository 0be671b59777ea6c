package detector

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/live"
	"github.com/troupe-project/troupe/cluster/election"
	"github.com/troupe-project/troupe/cluster/transport"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// history is a source that delivers a fixed sequence.
type history []election.Status

func (h history) String() string { return "history" }

func (h history) Watch(context.Context, zerolog.Logger) <-chan election.Status {
	standings := make(chan election.Status, len(h))
	for _, s := range h {
		standings <- s
	}
	close(standings)
	return standings
}

// Added and removed standby masters don't cause agents to re-register. Actors that wait for the leader are still
// notified, because the leader may have a quorum again.
func TestNewLeadersAreDistinguished(t *testing.T) {
	leader := func() *mesos.MasterInfo {
		return &mesos.MasterInfo{Id: new("m1"), Ip: new(uint32(1)), Port: new(uint32(5050))}
	}
	nobody := election.Status{}
	type notification struct {
		epoch uint64
		same  bool
	}
	told := make(chan notification)
	last := election.Status{Leader: leader(), Epoch: 9, Masters: 1}
	stop := Watch(history{
		{Leader: leader(), Epoch: 7, Masters: 1},
		{Leader: leader(), Epoch: 7, Masters: 2},
		{Leader: leader(), Epoch: 7, Masters: 3},
		nobody,
		{Masters: 1},
		{Leader: leader(), Epoch: 7, Masters: 2},
		{Leader: leader(), Epoch: 8, Masters: 2},
		last,
	}, zerolog.Nop(), func(_ context.Context, now election.Status, same bool) { told <- notification{now.Epoch, same} })
	defer stop()
	var all []notification
	for n := range told {
		if all = append(all, n); n.epoch == last.Epoch {
			break
		}
	}
	if want := []notification{{7, false}, {7, true}, {7, true}, {0, false}, {7, false}, {8, false}, {9, false}}; !slices.Equal(all, want) {
		t.Errorf("detected the leaders %v, want %v", all, want)
	}
}

// leaders is a source that is controlled by the test.
type leaders chan election.Status

func (l leaders) String() string { return "leaders" }

func (l leaders) Watch(context.Context, zerolog.Logger) <-chan election.Status { return l }

type follower chan string

func (f follower) Receive(_ actors.Messenger, _ actors.PID, msg actors.Message) {
	f <- msg.(*local.MasterDetected).Pid
}

// The hostname of a lost master may have been deleted. Its successor must be found nevertheless.
func TestNextLeaderIsFoundDespiteUnknownHostname(t *testing.T) {
	node := live.NewNode(live.Config{Address: "127.0.0.1:0"})
	defer node.Stop(t.Context())
	detected := make(follower, 1)
	messenger, err := node.Open("follower", detected)
	if err != nil {
		t.Fatal(err)
	}
	wire, err := transport.Listen(transport.Config{})
	if err != nil {
		t.Fatal(err)
	}
	source := make(leaders)
	defer Follow(node.Messenger(), wire, source, messenger.Self(), zerolog.Nop())()
	for epoch, host := range []string{"", "127.0.0.1"} { // no resolver is asked for an empty name, which doesn't exist
		select {
		case source <- election.Status{Leader: &mesos.MasterInfo{Hostname: &host, Port: new(uint32(5050))}, Epoch: uint64(epoch + 1)}:
		case <-time.After(hosttest.Patience):
			t.Fatal("detector still looks up the previous leader")
		}
	}
	if pid := <-detected; pid != "master@127.0.0.1:5050" {
		t.Errorf("detected %s", pid)
	}
}
