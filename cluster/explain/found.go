package explain

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/troupe-project/troupe/messages/alerts"
)

// Found returns the problems for the alerter. It also returns the sessions of the requested observers, if these are agents, frameworks
// or apps.
func (t *Troubles) Found(ctx context.Context, request *alerts.FindProblems) *alerts.ProblemsFound {
	s := t.visibleSnapshot(nil)
	s.forAlerter = true
	found := &alerts.ProblemsFound{Troubles: t.find(ctx, s)}
	s.addHostNames(found.Troubles)
	for _, one := range found.Troubles {
		one.Text, one.Output, one.Reason = "", "", "" // These fields can contain output of tasks.
	}
	if len(request.Observers) == 0 {
		return found
	}
	sessions := s.sessions()
	for _, name := range request.Observers {
		// A new leader doesn't know which tasks run on the agents that haven't registered.
		if session, exists := sessions[name]; exists || strings.HasPrefix(name, "app ") && len(s.recovering) > 0 {
			found.Observers = append(found.Observers, &alerts.Observer{Name: name, Session: session})
		}
	}
	return found
}

// isTooRecent reports whether a problem is omitted because a failover or a restart began less than a short delay ago. The alerter gets
// such problems at once. It waits with its own timers, so a clock that was set back neither delays nor resolves an alert.
func (s *snapshot) isTooRecent(now, since time.Time, delay time.Duration) bool {
	return !s.forAlerter && now.Sub(since) < delay
}

// sessions returns Observer.session for all agents and frameworks, by name. The session of a disconnected one is empty. If several
// have the same name, a connected one takes precedence. An app with a task on a disconnected agent also has an empty session, because
// its framework knows only the task's last state.
func (s *snapshot) sessions() map[string]string {
	sessions := map[string]string{}
	add := func(name string, connected bool, registered float64) {
		session := ""
		if connected {
			session = fmt.Sprintf("%f", registered)
		}
		sessions[name] = max(sessions[name], session)
	}
	away := map[string]bool{} // contains the IDs of the disconnected agents
	for _, a := range s.agents {
		if !a.Fact.Connected || !s.silent[addressOf(a)].IsZero() {
			away[a.ID()] = true
		}
		add("agent "+hostOf(a), !away[a.ID()], max(a.Fact.RegisteredTime, a.Fact.ReregisteredTime))
	}
	for _, info := range s.recovering {
		add("agent "+info.GetHostname(), false, 0)
	}
	for _, lost := range s.lost {
		add("agent "+lost.Hostname, false, 0)
	}
	for _, f := range s.registered {
		add(observerOf(f), f.Fact.Connected, max(f.Fact.RegisteredTime, f.Fact.ReregisteredTime))
		if len(away) == 0 {
			continue
		}
		for _, task := range f.Tasks {
			if away[task.GetAgentId().GetValue()] && appOf(task) != "" {
				add("app "+appOf(task), false, 0)
			}
		}
	}
	return sessions
}
