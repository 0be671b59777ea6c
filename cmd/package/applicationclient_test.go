package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// instance is a task in Marathon's API.
type instance struct {
	ID, Host, State    string
	Ports              []int
	HealthCheckResults []struct{ Alive bool }
}

func (i instance) serves() bool {
	return i.State == "TASK_RUNNING" && len(i.HealthCheckResults) > 0 && i.HealthCheckResults[0].Alive
}

// client uses the web app from outside the cluster. Like a load balancer, it reads the instances from Marathon, and tries
// the next one if an instance doesn't respond. Every request writes a row.
type client struct {
	http      *http.Client
	marathons []string // URLs with a credential

	mu           sync.Mutex
	preferred    int        // the index of the Marathon that has responded last
	known        []instance // of the web app
	acknowledged []int
	failures     []error
	version      string // of the instance that has responded last
}

func newClient(s *site) *client {
	authority := x509.NewCertPool()
	authority.AppendCertsFromPEM([]byte(s.hosts[0].MustRun("cat /etc/troupe/ssl/ca.crt")))
	c := &client{http: &http.Client{Timeout: 20 * time.Second, Transport: &http.Transport{
		TLSClientConfig: &tls.Config{RootCAs: authority}, DisableKeepAlives: true,
		DialContext: func(ctx context.Context, protocol, address string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
			defer cancel()
			return s.Dial(ctx, protocol, address)
		},
	}}}
	for _, h := range s.hosts {
		principal, secret, _ := strings.Cut(strings.TrimSpace(h.MustRun("cat /etc/troupe/credential")), " ")
		c.marathons = append(c.marathons, "https://"+principal+":"+secret+"@"+h.address+":8443")
	}
	return c
}

// start sends up to ten requests per second until the test ends.
func (c *client) start(t *testing.T) {
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		for row := 1; t.Context().Err() == nil; row++ {
			c.write(t.Context(), row)
			<-time.After(100 * time.Millisecond)
		}
	})
}

func (c *client) call(ctx context.Context, method, url string, answer any) error {
	request, err := http.NewRequestWithContext(ctx, method, url, nil)
	if err != nil {
		return err
	}
	response, err := c.http.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s %s: %s", method, request.URL.Redacted(), response.Status)
	}
	return json.NewDecoder(response.Body).Decode(answer)
}

// instances returns the tasks of an app, from the first Marathon that responds.
func (c *client) instances(ctx context.Context, app string) ([]instance, error) {
	c.mu.Lock()
	first := c.preferred
	c.mu.Unlock()
	var errs []error
	for i := range c.marathons {
		at := (first + i) % len(c.marathons)
		var answer struct{ App struct{ Tasks []instance } }
		ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
		err := c.call(ctx, http.MethodGet, c.marathons[at]+"/v2/apps/"+app, &answer)
		cancel()
		if err == nil {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.preferred = at
			return answer.App.Tasks, nil
		}
		errs = append(errs, err)
	}
	return nil, errors.Join(errs...)
}

// request sends a request to the web app, beginning with its nth instance. If all known instances fail, it asks Marathon
// for the current ones.
func (c *client) request(ctx context.Context, n int, method, path string, answer any) error {
	c.mu.Lock()
	known := c.known
	c.mu.Unlock()
	errs := []error{errors.New("no instance responds")}
	try := func(all []instance) bool {
		for i := range all {
			one := all[(n+i)%len(all)]
			err := c.call(ctx, method, fmt.Sprintf("http://%s:%d%s", one.Host, one.Ports[0], path), answer)
			if err == nil {
				return true
			}
			errs = append(errs, err)
		}
		return false
	}
	done := try(known)
	if done && len(errs) == 1 && n%10 != 0 {
		return nil
	}
	current, err := c.instances(ctx, "shop/web")
	if err == nil {
		current = slices.DeleteFunc(current, func(i instance) bool { return !i.serves() })
		c.mu.Lock()
		c.known = current
		c.mu.Unlock()
	}
	if done || try(current) {
		return nil
	}
	return errors.Join(append(errs, err)...)
}

func (c *client) write(ctx context.Context, row int) {
	var answer struct{ Version string }
	err := c.request(ctx, row, http.MethodPut, fmt.Sprint("/rows/", row), &answer)
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil {
		c.failures = append(c.failures, err)
		return
	}
	c.acknowledged, c.version = append(c.acknowledged, row), answer.Version
}

// results returns the acknowledged rows and the failed requests so far, and the version that has responded last.
func (c *client) results() (acknowledged []int, failures []error, version string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.acknowledged), slices.Clone(c.failures), c.version
}

// lostRows returns the acknowledged rows that the database doesn't have.
func (c *client) lostRows(ctx context.Context) ([]int, error) {
	acknowledged, _, _ := c.results()
	var stored struct{ Rows []int }
	if err := c.request(ctx, 0, http.MethodGet, "/rows", &stored); err != nil {
		return nil, err
	}
	return slices.DeleteFunc(acknowledged, func(row int) bool { return slices.Contains(stored.Rows, row) }), nil
}
