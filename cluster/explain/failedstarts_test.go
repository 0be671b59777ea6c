package explain

import (
	"testing"
	"time"

	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/trouble"
)

// An agent that can't start again reports the reason, which is shown with the lost agent.
func TestFailedStarts(t *testing.T) {
	w := newWorld(t, agentFact("S1", func(a *local.AgentChanged) { a.Connected = false }))
	w.troubles(led)
	h := &Troubles{Explainer: &Explainer{View: w.view}}
	expect := func(want string) {
		t.Helper()
		if got := lines(h.visibleSnapshot(rights.Set{}).troubles(time.Now())); got != want {
			t.Errorf("there are\n%s\nwant\n%s", got, want)
		}
	}
	const journal = " [] ssh host-of-S1 journalctl --unit=troupe-agent --output=cat --lines=5\n"
	h.starts.add(failedStart{"host-of-S1", "an earlier problem", time.Now().Add(-time.Hour)})
	expect("WARNING agent_disconnected: agent host-of-S1 doesn't respond" + journal)
	h.AgentFailed("host-of-S1.example", "unknown flags: cpu")
	expect("WARNING agent_disconnected: agent host-of-S1 doesn't respond; it can't start: unknown flags: cpu" + journal)
	h.AgentFailed("host-of-S1", trouble.See("address already in use", "ss", "-ltnp"))
	h.AgentFailed("other", "its disk is full")
	expect("WARNING agent_disconnected: agent host-of-S1 doesn't respond; it can't start: address already in use [] ssh host-of-S1 ss -ltnp\n")
}
