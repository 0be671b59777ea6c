package api

import (
	"cmp"
	"context"
	"errors"
	"io"
	"mime"
	"net/http"
	"net/url"
	"path"
	"time"

	"github.com/troupe-project/troupe/actors"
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

// send sends a request to an agent, with the credentials of the client that caused it. It doesn't follow redirects,
// because agents don't redirect.
func (to ToAgents) send(request, client *http.Request) (*http.Response, error) {
	request.URL.Scheme = cmp.Or(to.Scheme, "http")
	if proof := client.Header.Get("Authorization"); proof != "" && to.Proven {
		request.Header.Set("Authorization", proof)
	}
	return to.transport().RoundTrip(request)
}

// agentTimeout is the timeout for the beginning of an agent's response.
const agentTimeout = 10 * time.Second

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
	m.passToAgent(w, r, query.Get("agent"), "/files/"+what, download, "path", "offset", "length", "cursor", "lines", "since", "times", "encoding")
}

// passToAgent forwards a request with some of its parameters to a path of an agent. If download is not empty, browsers
// save the response as a file with this name.
func (m *Master) passToAgent(w http.ResponseWriter, r *http.Request, id, path, download string, parameters ...string) {
	address := m.agentAddress(id)
	if address == "" {
		web.Unavailable("Agent '" + id + "' is not registered at the moment. Retry when it has reconnected.").Send(w)
		return
	}
	query, asked := web.Query(r), url.Values{}
	for _, name := range parameters {
		if query.Has(name) {
			asked.Set(name, query.Get(name))
		}
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	timeout := time.AfterFunc(agentTimeout, cancel)
	answer, err := m.askAgent(ctx, r, address, path+"?"+asked.Encode())
	timeout.Stop()
	if err != nil {
		web.Refuse(http.StatusBadGateway, "The agent at "+address+" doesn't respond: "+reason(ctx, err)+". Check that it is running and that this master can reach it.").Send(w)
		return
	}
	defer answer.Body.Close()
	passOn(w, answer, download)
}

// agentAddress returns the host:port of a registered agent, or "".
func (m *Master) agentAddress(id string) string {
	return actors.AddressOf(m.view.AgentPID(id))
}

// reason returns the cause of an error without the address, which is already in the message.
func reason(ctx context.Context, err error) string {
	if ctx.Err() != nil {
		return "timeout"
	}
	if inner := errors.Unwrap(err); inner != nil {
		return inner.Error()
	}
	return err.Error()
}

func (m *Master) askAgent(ctx context.Context, r *http.Request, address, path string) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+path, nil)
	if err != nil {
		return nil, err
	}
	return m.config.ToAgents.send(request, r)
}

// passOn returns the agent's response. Files come from tasks, and a browser must not treat them as content of the
// master. Therefore the content type is set here.
func passOn(w http.ResponseWriter, answer *http.Response, download string) {
	header := w.Header()
	header.Set("X-Content-Type-Options", "nosniff")
	header.Set("Content-Security-Policy", "sandbox; default-src 'none'")
	switch {
	case answer.StatusCode == http.StatusUnauthorized, answer.StatusCode == http.StatusForbidden:
		web.Refuse(http.StatusForbidden, "You have no permission to read this file of the agent.").Send(w)
		return
	case answer.StatusCode != http.StatusOK:
		text, _ := io.ReadAll(io.LimitReader(answer.Body, 4096)) // An incomplete message is still useful.
		status := answer.StatusCode
		if status < http.StatusBadRequest {
			status = http.StatusBadGateway
		}
		web.Refuse(status, string(text)).Send(w)
		return
	case download != "":
		header.Set("Content-Type", "application/octet-stream")
		header.Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": download}))
	default:
		header.Set("Content-Type", "application/json")
	}
	web.SendFile(w, answer.Body, answer.ContentLength)
}
