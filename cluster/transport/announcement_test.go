package transport_test

import (
	"testing"
	"time"
)

func TestLeaderConfirmation(t *testing.T) {
	leader, agent := begin(t), begin(t)
	expect := func(state string, maxAge time.Duration, want bool) {
		t.Helper()
		agent.messenger.Send(leader.configured("echo"), text(state))
		agent.expect(text(state))
		if got := agent.wire.LeaderConfirmation([]string{"a", "b"}, maxAge); (got > 0) != want {
			t.Errorf("%s: valid for %v", state, got)
		}
	}
	agent.wire.Follow(leader.configured("echo").Address)
	expect("earlier version", time.Hour, false)
	leader.wire.Announce(false, []string{"a", "b"})
	expect("standby", time.Hour, false)
	leader.wire.Announce(true, []string{"a", "b", "c"})
	expect("new master", time.Hour, false)
	leader.wire.Announce(true, []string{"b", "a"})
	expect("leader", time.Hour, true)
	expect("silent", 0, false)
	agent.wire.Follow("127.0.0.1:1")
	expect("former leader", time.Hour, false)
}
