// Package agentapi sends the master's HTTP requests to its agents, and authenticates those of agents.
package agentapi

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/json"
	"io"
	"net/http"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/cluster/api/web"
)

const (
	// Timeout limits the time until the response of an agent begins.
	Timeout = 10 * time.Second
	// Concurrency is the maximum number of agents that the master asks at the same time for one purpose.
	Concurrency = 16
	// maxResponse applies to Collect. The largest response is the usage of 200 tasks, with 361 samples of 4 numbers.
	maxResponse = 8 << 20
)

// Client reaches the agents in a view.
type Client struct {
	View      *view.OfMaster
	Transport http.RoundTripper
	// Scheme replaces the scheme of each request.
	Scheme string
	// Proven means that all agents are authenticated. Otherwise the credentials of clients aren't sent to agents.
	Proven bool
}

// Address returns the host:port of a registered agent, or "".
func (c *Client) Address(id string) string { return actors.AddressOf(c.View.AgentPID(id)) }

// RoundTrip sends a request of the master itself. It doesn't follow redirects, because agents don't redirect.
func (c *Client) RoundTrip(request *http.Request) (*http.Response, error) {
	request = request.Clone(request.Context())
	request.URL.Scheme = c.Scheme
	return c.Transport.RoundTrip(request)
}

// SendFor sends a request with the credentials of the client that has caused it.
func (c *Client) SendFor(client, request *http.Request) (*http.Response, error) {
	if proof := client.Header.Get("Authorization"); proof != "" && c.Proven {
		request.Header.Set("Authorization", proof)
	}
	return c.RoundTrip(request)
}

// Get reads a path at an address with the credentials of a client.
func (c *Client) Get(ctx context.Context, client *http.Request, address, path string) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+path, nil)
	if err != nil {
		return nil, err
	}
	return c.SendFor(client, request)
}

// Collect reads JSON from several agents with the client's credentials. paths contains the path for each agent ID. It returns the
// successful responses in any order.
func Collect[Response any](c *Client, r *http.Request, paths map[string]string) (responses []Response) {
	ctx, cancel := context.WithTimeout(r.Context(), Timeout)
	defer cancel()
	var mu sync.Mutex
	var readers errgroup.Group
	readers.SetLimit(Concurrency)
	for agent, path := range paths {
		address := c.Address(agent)
		if address == "" {
			continue
		}
		readers.Go(func() error {
			answer, err := c.Get(ctx, r, address, path)
			if err != nil {
				return nil
			}
			defer answer.Body.Close()
			var response Response
			if answer.StatusCode == http.StatusOK && json.NewDecoder(io.LimitReader(answer.Body, maxResponse)).Decode(&response) == nil {
				mu.Lock()
				defer mu.Unlock()
				responses = append(responses, response)
			}
			return nil
		})
	}
	readers.Wait()
	return responses
}

// CheckToken refuses a token unless the agent has registered with it.
func (c *Client) CheckToken(agent, token string) *web.Refusal {
	// After a failover or a restart of the agent, its registration may still be under way.
	digest := sha256.Sum256([]byte(token))
	if subtle.ConstantTimeCompare(digest[:], c.View.SecretToken(agent)) != 1 {
		return web.Unavailable("no agent is registered with this token")
	}
	return nil
}
