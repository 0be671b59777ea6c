package reason

import "testing"

// A later server can send actions that this version doesn't know.
func TestInstructions(t *testing.T) {
	why := New("failed", "/a b", "it fails").Advise("Fix it.").Then("Show its output", AppLogs, "/a b").Then("Repair it", "later", "/a b").
		Then("List the agents", ListAgents)
	if got, want := why.Instructions(), "Fix it. Show its output: troupe app logs '/a b'. List the agents: troupe agents"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
