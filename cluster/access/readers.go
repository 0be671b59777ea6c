package access

import (
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/rights"
)

// Every user of a host has its read-only credential. In a cluster with grants, it opens the same files of tasks as the level
// Viewer in /: their output. So does a request without a credential, where changes require one.

// userOfFiles returns the principal whose permissions apply to the files of tasks at an agent, and a further limit for it.
func (g *Guard) userOfFiles(r *http.Request) (who Principal, limit rights.Set) {
	who = Of(r)
	isAnonymous := who.IsZero() && g.IsClosed() // This endpoint doesn't require authentication, but changes do.
	if !who.ReadOnly && !isAnonymous {
		return who, nil
	}
	identified := who
	if isAnonymous {
		identified, _ = g.identify(g.closed(), "", r)
	}
	onlyReads := identified.ReadOnly || identified.IsZero()
	switch hasGrants := g.Masters != nil && g.Masters.mayHaveGrants(r.Context()); {
	case hasGrants && onlyReads:
		return identified, rights.Set{&local.Rights{Action: rights.AccessSandbox.ACL, Groups: []string{"/"}}}
	case hasGrants:
		return identified, nil
	case onlyReads:
		return who, rights.WithoutHostTasks()
	}
	return who, nil
}

// enforcesHeader in a request to /health asks the leading master whether the cluster has had a grant.
const enforcesHeader = "Troupe-Enforces-Grants"

// grantsProbe contains the responses of the leading master to enforcesHeader.
type grantsProbe struct {
	mu              sync.Mutex
	enforced        bool
	asked, answered time.Time
}

// mayHaveGrants returns false only if a leading master has recently reported that the cluster never had a grant.
func (m *Masters) mayHaveGrants(ctx context.Context) bool {
	probe := &m.grants
	probe.mu.Lock()
	defer probe.mu.Unlock()
	if !probe.enforced && time.Since(probe.asked) >= recheckInterval {
		// Otherwise, a client could disconnect early to keep the former answer.
		if enforced, err := m.askForGrants(context.WithoutCancel(ctx)); err == nil {
			probe.enforced, probe.answered = enforced, time.Now()
		}
		probe.asked = time.Now()
	}
	return probe.enforced || time.Since(probe.answered) >= leaderlessValidity
}

func (m *Masters) askForGrants(ctx context.Context) (enforced bool, err error) {
	if m.Leader == nil {
		return false, errUndecided
	}
	ctx, cancel := context.WithTimeout(ctx, recheckInterval)
	defer cancel()
	leader := rest.Client{HTTP: m.Client, Leader: m.Leader, Header: http.Header{enforcesHeader: {"?"}}}
	header, err := leader.Call(ctx, http.MethodGet, "/health", nil, nil)
	return err == nil && header.Get(enforcesHeader) == "true", err
}
