package agentapi

import (
	"context"
	"io"
	"mime"
	"net/http"
	"net/url"
	"time"

	"github.com/troupe-project/troupe/cluster/api/internal/handler"
	"github.com/troupe-project/troupe/cluster/api/web"
)

// Forward passes a request with some of its parameters to a path of an agent. If download is not empty, browsers
// save the response as a file with this name.
func (c *Client) Forward(w http.ResponseWriter, r *http.Request, id, path, download string, parameters ...string) {
	address := c.Address(id)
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
	c.Relay(w, r, address, path+"?"+asked.Encode(), download)
}

// Relay is like Forward for the agent at an address, and a path with its query.
func (c *Client) Relay(w http.ResponseWriter, r *http.Request, address, path, download string) {
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	timeout := time.AfterFunc(Timeout, cancel)
	answer, err := c.Get(ctx, r, address, path)
	timeout.Stop()
	if err != nil {
		web.Refuse(http.StatusBadGateway, "The agent at "+address+" doesn't respond: "+handler.Reason(ctx, err)+". Check that it is running and that this master can reach it.").Send(w)
		return
	}
	defer answer.Body.Close()
	passOn(w, answer, download)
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
