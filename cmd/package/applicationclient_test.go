package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"slices"
	"sync"
	"testing"
	"time"
)

// domain is that of the application in the manual.
const domain = "shop.example.com"

// client uses the web app from outside the cluster, by HTTPS. Like a browser with several A records, it tries another host
// only if a connection can't be opened. It never repeats a request.
type client struct {
	site *site
	http *http.Client

	mu       sync.Mutex
	entries  []string // the addresses of the domain; the first one is tried first
	requests []request
}

// request is the result of an attempt to write a row.
type request struct {
	row   int
	began time.Time
	err   error
	// Version and Host are those of the instance. entry is the host that has accepted the connection, and certificate
	// the serial number of its certificate.
	Version, Host      string
	entry, certificate string
}

func (r request) String() string {
	return fmt.Sprintf("{row %d at %s through %s to version %q on %q: %v}", r.row, r.began.Format(time.TimeOnly), r.entry, r.Version, r.Host, r.err)
}

func newClient(s *site, authorities *x509.CertPool) *client {
	c := &client{site: s}
	c.http = &http.Client{Timeout: 30 * time.Second, Transport: &http.Transport{
		TLSClientConfig: &tls.Config{RootCAs: authorities}, DisableKeepAlives: true, DialContext: c.dial,
	}}
	return c
}

// addEntry adds an address of the domain.
func (c *client) addEntry(address string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.entries = append(c.entries, address)
}

// removeEntry removes an address of the domain.
func (c *client) removeEntry(address string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.entries = slices.DeleteFunc(slices.Clone(c.entries), func(entry string) bool { return entry == address })
}

// dial connects to the hosts in turn.
func (c *client) dial(ctx context.Context, protocol, _ string) (net.Conn, error) {
	c.mu.Lock()
	c.entries = slices.Concat(c.entries[1:], c.entries[:1])
	entries := c.entries
	c.mu.Unlock()
	var errs []error
	for i, entry := range entries {
		patience := 300 * time.Millisecond
		if i == len(entries)-1 {
			patience = 5 * time.Second
		}
		ctx, cancel := context.WithTimeout(ctx, patience)
		connection, err := c.site.Dial(ctx, protocol, entry+":443")
		cancel()
		if errs = append(errs, err); err == nil {
			return connection, nil
		}
	}
	return nil, errors.Join(errs...)
}

// start sends up to five requests per second until the test ends. A request that hangs doesn't delay the next one.
func (c *client) start(t *testing.T) {
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		for row := 1; t.Context().Err() == nil; row++ {
			written := make(chan struct{})
			running.Go(func() {
				defer close(written)
				c.write(t.Context(), row)
			})
			select {
			case <-written:
				<-time.After(200 * time.Millisecond)
			case <-time.After(time.Second):
			}
		}
	})
}

func (c *client) write(ctx context.Context, row int) {
	r := request{row: row, began: time.Now()}
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(got httptrace.GotConnInfo) {
		r.entry, _, _ = net.SplitHostPort(got.Conn.RemoteAddr().String())
		r.certificate = got.Conn.(*tls.Conn).ConnectionState().PeerCertificates[0].SerialNumber.String()
	}})
	r.err = c.call(ctx, http.MethodPost, fmt.Sprint("/rows/", row), &r)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.requests = append(c.requests, r)
}

// errStorage means that the web app has responded, but can't use PostgreSQL or Redis.
var errStorage = errors.New("storage is unavailable")

func (c *client) call(ctx context.Context, method, path string, answer any) error {
	request, err := http.NewRequestWithContext(ctx, method, "https://"+domain+path, nil)
	if err != nil {
		return err
	}
	response, err := c.http.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	switch {
	case err != nil:
		return err
	case bytes.HasPrefix(body, []byte("storage: ")):
		return fmt.Errorf("%w: %s", errStorage, body)
	case response.StatusCode != http.StatusOK:
		return fmt.Errorf("%s %s: %s: %s", method, path, response.Status, body)
	}
	return json.Unmarshal(body, answer)
}

// since returns the completed requests that began after a time: those that were acknowledged, and those that failed.
func (c *client) since(start time.Time) (acknowledged, failed []request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, r := range c.requests {
		switch {
		case r.began.Before(start):
		case r.err == nil:
			acknowledged = append(acknowledged, r)
		default:
			failed = append(failed, r)
		}
	}
	return acknowledged, failed
}

// forget removes the requests that began between two times.
func (c *client) forget(from, until time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.requests = slices.DeleteFunc(c.requests, func(r request) bool { return r.began.After(from) && r.began.Before(until) })
}

// lostRows returns the rows of these requests that the database doesn't have.
func (c *client) lostRows(ctx context.Context, acknowledged []request) (lost []int, err error) {
	var stored []int
	if err := c.call(ctx, http.MethodGet, "/rows", &stored); err != nil {
		return nil, err
	}
	for _, r := range acknowledged {
		if !slices.Contains(stored, r.row) {
			lost = append(lost, r.row)
		}
	}
	return lost, nil
}
