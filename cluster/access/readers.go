package access

import (
	"net/http"

	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/rights"
)

// Every user of a host has its read-only credential. At an agent, it opens the same files of tasks as the level Viewer in /: their
// output. So does a request without a credential, where changes require one.

// userOfFiles returns the principal whose permissions apply to the files of tasks, and a further limit for it.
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
	switch isLimited := g.Group == AgentEndpoints && !(isAnonymous && g.OpenSandboxes); {
	case isLimited && onlyReads:
		return identified, rights.Set{&local.Rights{Action: rights.AccessSandbox.ACL, Groups: []string{"/"}}}
	case isLimited:
		return identified, nil
	case onlyReads:
		return who, rights.WithoutHostTasks()
	}
	return who, nil
}
