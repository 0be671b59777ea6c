package explain

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/trouble"
)

// failedStarts contains the last reason of each host why its agent could not start. Agents report it before they exit.
type failedStarts struct {
	mu   sync.Mutex
	last []failedStart // latest last
}

type failedStart struct {
	host, problem string
	at            time.Time
}

// mostFailedStarts limits the memory that clients can use.
const mostFailedStarts = 100

func (f *failedStarts) add(one failedStart) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.last = append(slices.DeleteFunc(f.last, func(former failedStart) bool { return former.host == one.host }), one)
	f.last = f.last[max(0, len(f.last)-mostFailedStarts):]
}

// since returns why the agent on a host could not start after it was lost, or an empty string.
func (f *failedStarts) since(host string, lost time.Time) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, one := range slices.Backward(f.last) {
		if isSameHost(one.host, host) && !one.at.Before(lost) {
			return one.problem
		}
	}
	return ""
}

// isSameHost also compares a name with a fully qualified one.
func isSameHost(a, b string) bool {
	return a == b || strings.HasPrefix(a, b+".") || strings.HasPrefix(b, a+".")
}

// AgentFailed records why the agent of a host can't start.
func (t *Troubles) AgentFailed(host, problem string) {
	t.starts.add(failedStart{host, problem, t.View.Now()})
}

// explainAbsence adds to the trouble of a lost agent why it can't return: its host was revoked, or it can't start.
func (s *snapshot) explainAbsence(lost *trouble.Trouble, id, host string) *trouble.Trouble {
	lost.Hosts = []string{cmp.Or(host, id)}
	if s.view.IsDeactivated(id) {
		lost.Text += "; it was drained or deactivated"
		s.expectedAbsences = append(s.expectedAbsences, lost)
	}
	if s.isRevoked != nil && s.isRevoked(host) {
		lost.Text += "; its host was revoked, so stop its tasks there and remove the agent, or let the host join again"
		lost.Next, lost.Step = "", reason.Do(reason.MarkGone, id)
		return lost
	}
	if s.failedStart == nil || host == "" {
		return lost
	}
	if problem, command := trouble.Split(s.failedStart(host, atSeconds(lost.Since)), host); problem != "" {
		lost.Text += "; it can't start: " + problem
		if command != "" {
			lost.Next = command
		}
	}
	return lost
}
