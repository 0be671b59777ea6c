// Package probe runs health checks over HTTP, HTTPS and TCP for schedulers, and measures the load of apps.
package probe

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/troupe-project/troupe/actors"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// atOnce is the number of concurrent checks.
const atOnce = 256

// Adapter responds to Probe (messages/marathon/health.proto). Create it with New.
type Adapter struct {
	client *http.Client
	turns  chan struct{}
}

// New returns an Adapter.
func New() *Adapter {
	return &Adapter{
		turns: make(chan struct{}, atOnce),
		client: &http.Client{
			Transport: &http.Transport{
				// Each check uses a new connection, like other clients.
				DisableKeepAlives: true,
				TLSClientConfig:   taskTLS(),
			},
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		},
	}
}

// taskTLS accepts any certificate. Those of tasks are for other names, and the requests contain nothing confidential.
func taskTLS() *tls.Config { return &tls.Config{InsecureSkipVerify: true} }

// Receive implements actors.Adapter.
func (a *Adapter) Receive(messenger actors.Messenger, from actors.PID, msg actors.Message) {
	probe, ok := msg.(*pb.Probe)
	if !ok {
		return
	}
	a.turns <- struct{}{}
	go func() {
		defer func() { <-a.turns }()
		answer := &pb.Probed{TaskId: probe.TaskId, Check: probe.Check, Readiness: len(probe.ReadyStatuses) > 0, Balancer: probe.Balancer, RoutedPort: probe.RoutedPort}
		switch err := a.ask(probe, answer); {
		case errors.Is(err, errIgnored):
			return
		case err != nil:
			answer.Failure, answer.TimedOut, answer.Refused = err.Error(), os.IsTimeout(err), errors.Is(err, syscall.ECONNREFUSED)
		}
		messenger.Send(from, answer)
	}()
}

// errIgnored marks a response that has no effect on the task's health.
var errIgnored = errors.New("ignored response")

// longestBody limits the stored part of a response, which clients can read.
const longestBody = 4 << 10

// ask runs the check and returns the reason for a failure.
func (a *Adapter) ask(probe *pb.Probe, answer *pb.Probed) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(probe.TimeoutSeconds*float64(time.Second)))
	defer cancel()
	if probe.Protocol == "TCP" {
		connection, err := (&net.Dialer{}).DialContext(ctx, "tcp", probe.Address)
		if err != nil {
			return err
		}
		return connection.Close()
	}
	path, query, _ := strings.Cut(probe.Path, "?")
	target := url.URL{Scheme: strings.ToLower(probe.Protocol), Host: probe.Address, Path: path, RawQuery: query}
	if plain, err := url.PathUnescape(path); err == nil {
		target.Path, target.RawPath = plain, path // Already escaped characters are not escaped again.
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, target.String(), nil)
	if err != nil {
		return err
	}
	if scheme, domain, hasOrigin := strings.Cut(probe.Origin, "://"); hasOrigin {
		request.Host = domain
		request.Header.Set("X-Forwarded-Proto", scheme)
	}
	response, err := a.client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if probe.KeepResponse {
		body, _ := io.ReadAll(io.LimitReader(response.Body, longestBody)) // The beginning of the body may explain the error.
		answer.Response = &pb.ProbeResponse{
			Status: int32(response.StatusCode), ContentType: strings.ToValidUTF8(response.Header.Get("Content-Type"), "\uFFFD"),
			Body: strings.ToValidUTF8(string(body), "\uFFFD"),
		}
	}
	good := response.StatusCode >= 200 && response.StatusCode < 400
	if len(probe.ReadyStatuses) > 0 {
		good = slices.Contains(probe.ReadyStatuses, int32(response.StatusCode))
	}
	if response.StatusCode < 200 && probe.IgnoreHttp1Xx {
		return errIgnored
	}
	if !good {
		return fmt.Errorf("%s returned %s", &target, response.Status)
	}
	return nil
}
