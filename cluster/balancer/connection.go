package balancer

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"io"
	"math"
	"net/http"
	"net/http/httputil"
	"slices"
	"syscall"
	"time"
)

// This file speaks HTTP/1.1 to instances, in the goroutine of the request. http.Transport passes each request through two
// other goroutines, and with httputil.ReverseProxy a request in the benchmark https takes 44 µs instead of 26. Package http
// still parses the responses.

// continueTimeout is how long a body waits for the status 100 that its client expects.
const continueTimeout = time.Second

var errStatus = errors.New("invalid status")

// connection is a connection to an instance that carries one request at a time.
type connection struct {
	*backendConnection
	limited   io.LimitedReader // limits the header of a response
	reader    *bufio.Reader
	writer    *bufio.Writer
	idleSince time.Time

	// The following belong to the current request.
	stopWatching func() bool // reports that the client hasn't left
	uploaded     chan error  // nil unless the body is streamed
	silent       bool        // No byte of a response has arrived.
}

func newConnection(conn *backendConnection) *connection {
	c := &connection{backendConnection: conn, limited: io.LimitedReader{R: conn}, writer: bufio.NewWriter(conn)}
	c.reader = bufio.NewReader(&c.limited)
	return c
}

// roundTrip sends a request, passes on interim responses, and returns the final one. finish must follow.
func (c *connection) roundTrip(x *exchange) (*http.Response, error) {
	c.stopWatching, c.uploaded = context.AfterFunc(x.request.Context(), func() { c.Close() }), nil
	if x.isRepeatable() {
		c.repeatableAt.Store(&x.site)
		defer c.repeatableAt.Store(nil)
	}
	x.writeHead(c.writer)
	c.writer.Write(x.content)
	unsent := c.writer.Flush() // An instance can respond before it has read everything.
	proceed := func(bool) {}
	if x.body != nil && unsent == nil {
		proceed = c.startUpload(x)
	}
	defer proceed(false)
	c.limited.N = maxResponseHeader
	_, err := c.reader.Peek(1)
	for c.silent = err != nil; err == nil; {
		var response *http.Response
		switch response, err = http.ReadResponse(c.reader, x.request); {
		case err != nil:
		case response.StatusCode < http.StatusContinue:
			err = errStatus
		case response.StatusCode >= http.StatusOK, response.StatusCode == http.StatusSwitchingProtocols:
			c.limited.N, response.Close = math.MaxInt64, response.Close || unsent != nil
			proceed(!response.Close)
			return response, nil
		default:
			if x.relayInterim(response); response.StatusCode == http.StatusContinue {
				proceed(true)
			}
		}
	}
	return nil, cmp.Or(unsent, err)
}

// startUpload streams the body. If its client expects the status 100, the first call of proceed decides whether it is sent.
func (c *connection) startUpload(x *exchange) (proceed func(bool)) {
	decision, uploaded := make(chan bool, 1), make(chan error, 1)
	body, chunked, expects := x.body, x.request.ContentLength < 0, x.request.Header["Expect"] != nil
	c.uploaded = uploaded
	if !expects {
		body.start() // From now on, no other attempt may read it.
	}
	go func() {
		if expects {
			select {
			case wanted := <-decision:
				if !wanted {
					return
				}
			case <-time.After(continueTimeout):
			}
		}
		err := c.upload(body, chunked)
		if uploaded <- err; body.hasFailed() {
			c.Close() // The instance would wait for the rest.
		}
	}()
	return func(wanted bool) {
		select {
		case decision <- wanted:
		default:
		}
	}
}

func (c *connection) upload(body *streamedBody, chunked bool) error {
	to := io.Writer(c.writer)
	if chunked {
		to = httputil.NewChunkedWriter(c.writer)
	}
	buffer := bufferPool.Get().(*[bufferSize]byte)
	defer bufferPool.Put(buffer)
	for {
		n, err := body.Read(buffer[:])
		if to.Write(buffer[:n]); err == io.EOF && chunked {
			c.writer.WriteString("0\r\n")
			body.trailer.Write(c.writer)
			c.writer.WriteString("\r\n")
		}
		if unsent := c.writer.Flush(); unsent != nil || err == io.EOF {
			return unsent
		} else if err != nil {
			return err
		}
	}
}

// finish ends a request. It keeps the connection for the next one if both messages are complete.
func (c *connection) finish(complete bool) {
	if c.uploaded != nil {
		complete = complete && len(c.uploaded) > 0 && <-c.uploaded == nil
	}
	if c.stopWatching() && complete && c.reader.Buffered() == 0 {
		c.backend.keep(c)
	} else {
		c.Close()
	}
}

// wasStale reports whether a request on a reused connection may have failed because the instance was closing it as idle.
func (c *connection) wasStale(err error) bool {
	return c.silent && (err == io.EOF || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE))
}

// take returns the idle connection that was used last; nil if there is none.
func (b *backend) take(now time.Time) *connection {
	for {
		b.mu.Lock()
		last := len(b.idle) - 1
		if last < 0 {
			b.mu.Unlock()
			return nil
		}
		c := b.idle[last]
		b.idle[last], b.idle = nil, b.idle[:last]
		b.mu.Unlock()
		if now.Sub(c.idleSince) < backendIdleTimeout && c.isQuiet() {
			return c
		}
		c.Close()
	}
}

func (b *backend) keep(c *connection) {
	c.idleSince, c.stopWatching = time.Now(), nil
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.idle) < maxIdleConnections && !b.closed.Load() {
		b.idle = append(b.idle, c)
	} else {
		c.Close()
	}
}

// closeIdle closes the connections that have been idle for at least this long.
func (b *backend) closeIdle(limit time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.idle = slices.DeleteFunc(b.idle, func(c *connection) bool {
		expired := time.Since(c.idleSince) >= limit
		if expired {
			c.Close()
		}
		return expired
	})
}
