package imagestore

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/messages/images"
)

// Client is the access of an agent to the images of all groups. It is an http.RoundTripper that sends the requests for
// images.Host to any master that can answer them. Set its fields before the first request.
type Client struct {
	// Transport has the TLS settings for masters.
	Transport http.RoundTripper
	Scheme    string
	// Token is the one with whose digest the agent has registered.
	Token string
	// Leader returns the host:port of the agent's master; empty if it has none.
	Leader func() string

	mu      sync.Mutex
	masters []string
	// failed contains the time of each master's last failure.
	failed map[string]time.Time
}

const (
	// responseTimeout is how long an agent waits for the beginning of a master's response.
	responseTimeout = 20 * time.Second
	// hedgeDelay is the time without a response after which the next master is asked as well.
	hedgeDelay = time.Second
	// outageTimeout is how long a request is repeated while no master can answer it.
	outageTimeout = time.Minute
	// retryDelay doubles up to maxRetryDelay. Each agent waits a random part of it, because all of a deployment fail together.
	retryDelay, maxRetryDelay = 500 * time.Millisecond, 4 * time.Second
	// greetingInterval is the time after which an agent learns of new masters, and forgets the failure of one.
	greetingInterval = time.Minute
)

// Run reports the agent's platform to the leader, and learns the other masters from it, until ctx ends.
func (c *Client) Run(ctx context.Context) {
	var greeted string
	var next time.Time
	for sleep.UntilNext(ctx, readInterval) {
		leader := c.Leader()
		if leader == "" || leader == greeted && time.Now().Before(next) {
			continue
		}
		if err := c.greet(ctx, leader); err == nil {
			greeted, next = leader, time.Now().Add(greetingInterval)
		} else if rest.StatusOf(err) == http.StatusNotFound { // Apache Mesos logs each request.
			greeted, next = leader, time.Now().Add(10*greetingInterval)
		}
	}
}

func (c *Client) greet(ctx context.Context, leader string) error {
	ctx, cancel := context.WithTimeout(ctx, responseTimeout)
	defer cancel()
	var masters []string
	client := rest.Client{HTTP: &http.Client{Transport: c.Transport}, URL: c.Scheme + "://" + leader + NodePath, Header: http.Header{agentHeader: {c.Token}}}
	if _, err := client.Call(ctx, http.MethodPost, greetingPath, greeting{ownPlatform}, &masters); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.masters = masters
	return nil
}

// candidates returns the masters in random order, which spreads the load. Those that have just failed are last.
func (c *Client) candidates() []string {
	leader := c.Leader()
	c.mu.Lock()
	defer c.mu.Unlock()
	if leader != "" && !slices.Contains(c.masters, leader) {
		c.masters = append(c.masters, leader)
	}
	var working, failed []string
	for _, i := range rand.Perm(len(c.masters)) {
		if address := c.masters[i]; time.Since(c.failed[address]) < greetingInterval {
			failed = append(failed, address)
		} else {
			working = append(working, address)
		}
	}
	return append(working, failed...)
}

func (c *Client) noteFailure(address string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.failed == nil {
		c.failed = map[string]time.Time{}
	}
	c.failed[address] = time.Now()
}

// RoundTrip implements http.RoundTripper. It waits for the end of a failover, and as long as masters are busy.
func (c *Client) RoundTrip(request *http.Request) (*http.Response, error) {
	if request.URL.Host != images.Host {
		return nil, fmt.Errorf("a pushed image can't refer to %s", request.URL.Host)
	}
	if request.URL.Path == images.DistributionPath+"/" { // Clients ask for the scheme of authentication.
		return &http.Response{StatusCode: http.StatusOK, Header: http.Header{}, Body: http.NoBody, Request: request}, nil
	}
	delay := sleep.Backoff{Min: retryDelay, Max: maxRetryDelay}
	for deadline := time.Now().Add(outageTimeout); ; {
		response, err := c.askAny(request)
		if err == nil {
			return response, nil
		}
		if errors.Is(err, errBusy) {
			deadline = time.Now().Add(outageTimeout)
		}
		if time.Now().After(deadline) || !delay.Wait(request.Context()) {
			return nil, err
		}
	}
}

var errBusy = errors.New("it is busy with other downloads")

// answer is the result of a request to one master.
type answer struct {
	response *http.Response
	err      error
}

// askAny returns the first response that has the wanted content, or says that it doesn't exist.
func (c *Client) askAny(request *http.Request) (*http.Response, error) {
	decided, decide := context.WithCancel(context.Background())
	defer decide()
	masters, answers := c.candidates(), make(chan answer)
	failure := errors.New("no master provides the image")
	var notFound *http.Response
	for pending := 0; len(masters)+pending > 0; {
		if len(masters) > 0 {
			go c.ask(decided, masters[0], request, answers)
			masters, pending = masters[1:], pending+1
		}
		select {
		case <-time.After(hedgeDelay):
		case got := <-answers:
			switch pending--; {
			case got.err != nil:
				failure = fmt.Errorf("%w; %w", failure, got.err)
			case got.response.StatusCode == http.StatusNotFound && !strings.Contains(request.URL.Path, "/manifests/"):
				notFound = got.response // The agent may reach a master that this one can't.
			default:
				return got.response, nil
			}
		}
	}
	if notFound != nil && !errors.Is(failure, errBusy) {
		return notFound, nil
	}
	return nil, failure
}

// ask sends a request to one master, and delivers its answer unless another one has decided the request.
func (c *Client) ask(decided context.Context, address string, original *http.Request, answers chan<- answer) {
	ctx, cancel := context.WithCancelCause(original.Context())
	stalled := time.AfterFunc(responseTimeout, func() { cancel(errors.New("it doesn't respond")) })
	keep := context.AfterFunc(decided, func() { cancel(nil) })
	response, err := c.send(ctx, address, original)
	keep()
	stalled.Stop()
	if err != nil {
		c.noteFailure(address)
		err = failureAt(address, cmp.Or(context.Cause(ctx), err))
		cancel(nil)
	} else {
		response.Request, response.Body = original, &download{response.Body, stalled, cancel}
	}
	select {
	case answers <- answer{response, err}:
	case <-decided.Done():
		if err == nil {
			response.Body.Close()
		}
	}
}

// send returns an error for all responses after which another master can do better.
func (c *Client) send(ctx context.Context, address string, original *http.Request) (*http.Response, error) {
	request := original.Clone(ctx)
	request.URL.Scheme, request.URL.Host, request.Host, request.URL.Path = c.Scheme, address, "", NodePath+original.URL.Path
	request.Header.Set(agentHeader, c.Token)
	response, err := c.Transport.RoundTrip(request)
	if err != nil || response.StatusCode < http.StatusMultipleChoices {
		return response, err
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(io.LimitReader(response.Body, 64<<10)) // A part of the message is still useful.
	switch {
	case response.StatusCode == http.StatusTooManyRequests:
		return nil, errBusy
	case response.StatusCode == http.StatusNotFound && response.Header.Get("Content-Type") == "application/json":
		response.Body = io.NopCloser(bytes.NewReader(body))
		return response, nil
	}
	return nil, &rest.Error{StatusCode: response.StatusCode, Status: response.Status, Header: response.Header, Body: body}
}

// download is a body that fails if its master stops sending. The puller then asks for the rest.
type download struct {
	io.ReadCloser
	stalled *time.Timer
	cancel  context.CancelCauseFunc
}

func (d *download) Read(p []byte) (int, error) {
	d.stalled.Reset(responseTimeout)
	defer d.stalled.Stop()
	return d.ReadCloser.Read(p)
}

func (d *download) Close() error {
	defer d.cancel(nil)
	return d.ReadCloser.Close()
}
