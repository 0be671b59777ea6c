package node

import (
	"net"
	"strconv"
	"testing"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/loopback"
	"github.com/troupe-project/troupe/cluster/quorum"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	"github.com/troupe-project/troupe/messages/local"
)

// awaitLeading waits until a master leads with its built-in quorum, in an epoch other than the given one.
func awaitLeading(t *testing.T, master *Node, not uint64) *local.LeadershipChanged {
	t.Helper()
	again, deadline := time.NewTicker(5*time.Millisecond), time.After(patience)
	defer again.Stop()
	for {
		now := master.front.agreement.(*ownQuorum).Now()
		if now.Leading && now.Epoch != not {
			return now
		}
		select {
		case <-again.C:
		case <-deadline:
			t.Fatalf("the master does not lead and received %v", now)
		}
	}
}

// A master with a full disk can't participate, but the others may have a leader.
func TestAddressesOfOtherMasters(t *testing.T) {
	q := &ownQuorum{Masters: quorum.NewMasters(), options: &Quorum{Self: "a:5050"}}
	for _, test := range []struct {
		now  *local.LeadershipChanged
		want string
	}{
		{&local.LeadershipChanged{}, ""},
		{&local.LeadershipChanged{Problem: "its disk is full"}, "b:5050,c:5050"},
	} {
		test.now.Members = []string{"a:5050", "b:5050", "c:5050"}
		q.Receive(nil, actors.PID{}, test.now)
		if got := q.otherMasters(); got != test.want {
			t.Errorf("%v: %q, want %q", test.now, got, test.want)
		}
	}
}

// A quorum member that panics restarts with the state on disk, and its master leads again.
func TestQuorumMemberRestart(t *testing.T) {
	hosttest.Long(t)
	port, err := loopback.FreePorts(1)
	if err != nil {
		t.Fatal(err)
	}
	address := net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
	master := startBrittle(t, MasterOptions{
		Place: Place{Bind: address}, WorkDir: processtest.TempDir(t), Quorum: &Quorum{Members: []string{address}, Self: address}})
	before := awaitLeading(t, master, 0)
	breakIt(master, "quorum")
	if after := awaitLeading(t, master, before.Epoch); after.Epoch < before.Epoch {
		t.Errorf("epoch %d follows epoch %d", after.Epoch, before.Epoch)
	}
	breakIt(master, "quorum-log")
	awaitEnd(t, master, "the actor quorum-log@")
}
