package explain

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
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
	h := &Troubles{Handler: &Handler{View: w.view, Ready: func(http.ResponseWriter, *http.Request) bool { return true }}}
	report := func(host, problem string) int {
		form := url.Values{"hostname": {host}, "problem": {problem}}.Encode()
		request := httptest.NewRequest(http.MethodPost, "/failed-agent", strings.NewReader(form))
		request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		response := httptest.NewRecorder()
		h.AgentFailed(response, request)
		return response.Code
	}
	expect := func(want string) {
		t.Helper()
		if got := lines(h.visibleSnapshot(rights.Set{}).troubles(time.Now())); got != want {
			t.Errorf("there are\n%s\nwant\n%s", got, want)
		}
	}
	const journal = " [] ssh host-of-S1 journalctl --unit=troupe-agent --output=cat --lines=5\n"
	h.starts.add(failedStart{"host-of-S1", "an earlier problem", time.Now().Add(-time.Hour)})
	expect("WARNING agent_disconnected: agent host-of-S1 doesn't respond" + journal)
	if status := report("host-of-S1.example", "unknown flags: cpu"); status != http.StatusOK {
		t.Errorf("the report is answered with %d", status)
	}
	expect("WARNING agent_disconnected: agent host-of-S1 doesn't respond; it can't start: unknown flags: cpu" + journal)
	report("host-of-S1", trouble.See("address already in use", "ss", "-ltnp"))
	report("other", "its disk is full")
	expect("WARNING agent_disconnected: agent host-of-S1 doesn't respond; it can't start: address already in use [] ssh host-of-S1 ss -ltnp\n")
	for _, wrong := range [][2]string{{"", "x"}, {"x", ""}, {"x", strings.Repeat("x", longestReport)}} {
		if status := report(wrong[0], wrong[1]); status < 400 {
			t.Errorf("a report of %d bytes by %q is answered with %d", len(wrong[1]), wrong[0], status)
		}
	}
}
