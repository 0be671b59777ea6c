package quorum

import (
	"testing"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// told is a member that only receives messages.
type told struct {
	actors.Messenger
	messages chan actors.Message
}

func (t told) Send(_ actors.PID, msg actors.Message) { t.messages <- msg }

// A master with a full disk must report this, even if the leadership is unchanged because there was no leader before.
func TestProblemsArePublished(t *testing.T) {
	member := told{messages: make(chan actors.Message, 10)}
	m := NewMasters()
	m.Begin(member, actors.PID{})
	group := m.Join(t.Context(), &mesos.MasterInfo{Id: new("a")})
	<-member.messages // the candidacy
	for _, problem := range []string{"its disk is full", ""} {
		m.Receive(member, actors.PID{}, &local.LeadershipChanged{Candidate: "a", Problem: problem})
		select {
		case <-group.Statuses():
		default:
			t.Errorf("the new problem %q was not reported", problem)
		}
	}
}

func TestLeaderlessReason(t *testing.T) {
	m := NewMasters()
	for _, test := range []struct {
		now  *local.LeadershipChanged
		want string
	}{
		{nil, "the masters are electing a leader"}, // The member hasn't reported anything yet.
		{&local.LeadershipChanged{Present: 2, Missing: []string{"b:5050"}}, "the masters are electing a leader"},
		{&local.LeadershipChanged{Present: 1, Missing: []string{"a:5050", "b:5050"}},
			"2 of 3 masters are required, but a:5050, b:5050 can't be reached; see `ssh a systemctl status troupe-master`"},
		{&local.LeadershipChanged{Leader: &mesos.MasterInfo{}}, ""},
	} {
		if test.now != nil {
			m.Receive(nil, actors.PID{}, test.now)
		}
		if got := m.LeaderlessReason(); got != test.want {
			t.Errorf("%v: got %q, want %q", test.now, got, test.want)
		}
	}
}
