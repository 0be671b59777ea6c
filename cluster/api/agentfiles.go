package api

import (
	"net/http"
	"path"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/web"
)

// ToAgents contains the settings for HTTP requests from a master to its agents. The zero value uses unencrypted
// connections.
type ToAgents struct {
	// Client sends the requests; nil: the transport of http.DefaultClient.
	Client *http.Client
	// Scheme is "http" if empty.
	Scheme string
	// Proven means that all agents are authenticated. Only then are the credentials of a client forwarded to them,
	// because otherwise anybody could register as an agent to collect credentials.
	Proven bool
}

// transport returns the transport for requests to agents.
func (to ToAgents) transport() http.RoundTripper {
	if to.Client != nil && to.Client.Transport != nil {
		return to.Client.Transport
	}
	return http.DefaultTransport
}

// agentFiles handles /agent-files/{browse,read,download}, which Mesos doesn't have. It forwards requests to /files/… of
// the agent in the parameter "agent", for browsers that can only reach the master. The agent checks the permissions.
func (m *Master) agentFiles(w http.ResponseWriter, r *http.Request) {
	what := path.Base(r.URL.Path)
	if what != "browse" && what != "read" && what != "download" {
		web.NotFound().Send(w)
		return
	}
	if !m.leads(w, r) || !web.Allow(w, r, http.MethodGet) {
		return
	}
	query := web.Query(r)
	if !m.view.ShowsSandbox(access.Rights(r), query.Get("path")) {
		web.Refuse(http.StatusForbidden, "").Send(w)
		return
	}
	download := ""
	if what == "download" {
		download = path.Base(query.Get("path"))
	}
	m.toAgents.Forward(w, r, query.Get("agent"), "/files/"+what, download, "path", "offset", "length", "cursor", "lines", "since", "times", "encoding")
}
