// Package agentapi sends the master's HTTP requests to its agents, and authenticates those of agents.
package agentapi

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/api/internal/handler"
	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/cluster/api/web"
)

const (
	// Timeout limits the time until the response of an agent begins.
	Timeout = 10 * time.Second
	// Concurrency is the maximum number of agents that the master asks at the same time for one purpose.
	Concurrency = 16
	// maxResponse applies to Each. The largest response is the usage of 200 tasks, with 361 samples of 4 numbers.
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

// ErrDisconnected is the error for a host without a connected agent.
var ErrDisconnected = errors.New("its agent is not connected")

// Each reads from several agents with the client's credentials. paths contains the path for each agent ID. It calls use once for each
// agent, concurrently, with the body of the response or with an error.
func (c *Client) Each(r *http.Request, paths map[string]string, use func(agent string, body io.Reader, err error)) {
	ctx, cancel := context.WithTimeout(r.Context(), Timeout)
	defer cancel()
	read := func(agent string) error {
		address := c.Address(agent)
		if address == "" {
			return ErrDisconnected
		}
		answer, err := c.Get(ctx, r, address, paths[agent])
		if err != nil {
			return errors.New("its agent doesn't respond: " + handler.Reason(ctx, err))
		}
		defer answer.Body.Close()
		switch answer.StatusCode {
		case http.StatusOK:
			use(agent, http.MaxBytesReader(nil, answer.Body, maxResponse), nil)
			return nil
		case http.StatusNotFound:
			return errors.New("its agent needs an upgrade")
		}
		return errors.New("its agent responds with " + answer.Status)
	}
	var readers errgroup.Group
	readers.SetLimit(Concurrency)
	for agent := range paths {
		readers.Go(func() error {
			if err := read(agent); err != nil {
				use(agent, nil, err)
			}
			return nil
		})
	}
	readers.Wait()
}

// Collect is like Each for JSON. It returns the successful responses in any order.
func Collect[Response any](c *Client, r *http.Request, paths map[string]string) (responses []Response) {
	var mu sync.Mutex
	c.Each(r, paths, func(_ string, body io.Reader, err error) {
		var response Response
		if err == nil && json.NewDecoder(body).Decode(&response) == nil {
			mu.Lock()
			defer mu.Unlock()
			responses = append(responses, response)
		}
	})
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
