package named

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/shards"
	"github.com/troupe-project/troupe/messages/typed"
)

// Each error of Client.Ask wraps one of these.
var (
	// ErrNotHandled means that the request has had no effect, and never will.
	ErrNotHandled = errors.New("not handled")
	// ErrMaybeHandled means that the request may have had its effect, or may still have it.
	ErrMaybeHandled = errors.New("may have been handled")
)

var errClosed = errors.New("the client is closed")

// Client sends requests to named actors from code that is not an actor. Its methods can be called concurrently.
type Client struct {
	messenger actors.Messenger
	lifetime  context.Context
	end       context.CancelFunc

	mu      sync.Mutex
	router  Router
	waiting map[uint64]chan *shards.Response
}

// NewClient returns a client on the node of a messenger. The contact is any worker, or the scheduler.
func NewClient(messenger actors.Messenger, contact actors.PID) (_ *Client, err error) {
	c := &Client{router: Router{Contact: contact, LastID: rand.Uint64()}, waiting: map[uint64]chan *shards.Response{}}
	if c.messenger, err = messenger.Open("named-client-"+uuid.NewString(), clientAdapter{c}); err != nil {
		return nil, err
	}
	c.lifetime, c.end = context.WithCancel(context.Background())
	go c.tick()
	return c, nil
}

// Close ends the client and its requests.
func (c *Client) Close() {
	c.end()
	c.messenger.Close()
}

// Ask sends a message, and returns the reply, which is nil if the actor gave none. It waits while the actor moves or its worker is
// replaced, for at most 30 seconds.
func (c *Client) Ask(ctx context.Context, to Address, msg actors.Message) (actors.Message, error) {
	request, err := NewRequest(to, msg, time.Now())
	if err = cmp.Or(err, ctx.Err()); err != nil {
		return nil, fmt.Errorf("ask %.100s: %w: %w", to, ErrNotHandled, err)
	}
	done := make(chan *shards.Response, 1)
	c.mu.Lock()
	if c.waiting == nil {
		c.mu.Unlock()
		return nil, fmt.Errorf("ask %s: %w: %w", to, ErrNotHandled, errClosed)
	}
	c.router.Ask(c.messenger, request)
	c.waiting[request.Id] = done
	c.mu.Unlock()

	var response *shards.Response
	select {
	case response = <-done:
	case <-ctx.Done():
		c.mu.Lock()
		c.deliver(c.router.Cancel(request.Id, context.Cause(ctx).Error()))
		c.mu.Unlock()
		response = <-done
	}
	return replyOf(to, response)
}

func replyOf(to Address, response *shards.Response) (actors.Message, error) {
	switch {
	case response.Outcome == shards.Response_NOT_HANDLED:
		return nil, fmt.Errorf("ask %s: %w: %s", to, ErrNotHandled, response.Reason)
	case response.Outcome != shards.Response_HANDLED:
		return nil, fmt.Errorf("ask %s: %w: %s", to, ErrMaybeHandled, response.Reason)
	case len(response.Body) == 0:
		return nil, nil
	}
	reply, err := typed.Unpack[actors.Message](response.Body)
	if err != nil {
		return nil, fmt.Errorf("ask %s: %w: %w", to, ErrMaybeHandled, err)
	}
	return reply, nil
}

// deliver requires the lock.
func (c *Client) deliver(results []Result) {
	for _, result := range results {
		c.waiting[result.Request.Id] <- result.Response
		delete(c.waiting, result.Request.Id)
	}
}

func (c *Client) tick() {
	for ticks := time.Tick(TickInterval); c.lifetime.Err() == nil; <-ticks {
		c.mu.Lock()
		c.deliver(c.router.Tick(c.messenger))
		c.mu.Unlock()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for id := range c.waiting {
		c.deliver(c.router.Cancel(id, errClosed.Error()))
	}
	c.waiting = nil
}

// clientAdapter keeps Receive out of the methods of Client.
type clientAdapter struct{ *Client }

func (c clientAdapter) Receive(messenger actors.Messenger, from actors.PID, msg actors.Message) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.deliver(c.router.Receive(messenger, from, msg))
}
