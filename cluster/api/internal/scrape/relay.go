package scrape

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"mime"
	"net"
	"net/http"
	"time"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/operator"
	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/internal/lbsocket"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/resources"
)

const (
	// relayTimeout is longer than the usual timeouts of Prometheus, which ends its request itself.
	relayTimeout = time.Minute
	maxResponse  = 64 << 20
	maxHeader    = 64 << 10
	textFormat   = "text/plain; version=0.0.4; charset=utf-8"
)

// Relay serves the metrics of other programs on an agent's host.
type Relay struct {
	View *view.OfAgent
	// Containers is nil if the containerizer doesn't support the access.
	Containers operator.ContainerAccess
	// BalancerDir is the work directory of the host's load balancer; empty: there is none.
	BalancerDir string
}

// ServeBalancer handles BalancerPath. A host without a balancer has no metrics, which is not a failure.
func (s Relay) ServeBalancer(w http.ResponseWriter, r *http.Request) {
	if !web.Allow(w, r, http.MethodGet) {
		return
	}
	err := fs.ErrNotExist
	if s.BalancerDir != "" {
		err = relay(w, r, "http://localhost/metrics", func(ctx context.Context) (net.Conn, error) { return lbsocket.Dial(ctx, s.BalancerDir) })
	}
	if errors.Is(err, fs.ErrNotExist) {
		web.Send(w, r, textFormat, web.NewBody(nil))
	} else if err != nil {
		web.Refuse(http.StatusBadGateway, "read the metrics of the load balancer: "+err.Error()).Send(w)
	}
}

// ServeApp handles AppPath. The client only selects the task; the port and the path are those of its definition.
func (s Relay) ServeApp(w http.ResponseWriter, r *http.Request) {
	if !web.Allow(w, r, http.MethodGet) {
		return
	}
	framework, id := web.Query(r).Get("framework_id"), web.Query(r).Get("task_id")
	if framework == "" || id == "" {
		web.BadRequest("Expecting 'framework_id=value' and 'task_id=value' in query.\n").Send(w)
		return
	}
	who := access.Rights(r)
	for _, run := range s.View.TaskRuns(local.LocalTaskChanged_LAUNCHED) {
		if run.Task.GetTaskId().GetValue() != id || run.Task.GetFrameworkId().GetValue() != framework {
			continue
		}
		target, found := marathon.MetricsTargetOf(run.Task.Labels)
		if !found || !who.SeesFramework(run.Framework) || !who.SeesTask(run.Task, run.Framework) {
			break
		}
		dial := func(ctx context.Context) (net.Conn, error) { return s.dial(ctx, run, target.Port) }
		if err := relay(w, r, fmt.Sprintf("http://localhost:%d%s", target.Port, target.Path), dial); err != nil {
			web.Refuse(http.StatusBadGateway, fmt.Sprintf("read %s at port %d of %s: %v", target.Path, target.Port, id, err)).Send(w)
		}
		return
	}
	web.Refuse(http.StatusNotFound, "this agent runs no such instance of an app with the label "+marathon.MetricsLabel).Send(w)
}

// dial connects to a port of a task. On the host's network, only the ports in its resources belong to it.
func (s Relay) dial(ctx context.Context, run view.TaskRun, port uint16) (net.Conn, error) {
	if s.Containers == nil {
		return nil, errors.New("the containerizer of this agent doesn't support access to ports")
	}
	shared, err := s.Containers.SharesNetwork(ctx, run.Container())
	if err != nil {
		return nil, err
	}
	if shared && !resources.New(run.Task.Resources...).Ports().Contains(resources.Ranges{{Begin: uint64(port), End: uint64(port)}}) {
		return nil, errors.New("the instance uses the host's network, and this port is not among its resources")
	}
	return s.Containers.Dial(ctx, run.Container(), port)
}

// relay responds with the metrics at a location, unless it returns an error. It sends no credentials, and follows no redirects.
func relay(w http.ResponseWriter, r *http.Request, location string, dial func(context.Context) (net.Conn, error)) error {
	ctx, cancel := context.WithTimeout(r.Context(), relayTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, location, nil)
	if err != nil {
		return err
	}
	for _, name := range []string{"Accept", "Accept-Encoding", "X-Prometheus-Scrape-Timeout-Seconds"} {
		request.Header[name] = r.Header[name]
	}
	transport := &http.Transport{
		DialContext:       func(context.Context, string, string) (net.Conn, error) { return dial(ctx) },
		DisableKeepAlives: true, DisableCompression: true, MaxResponseHeaderBytes: maxHeader,
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("expected the status 200, not %d", response.StatusCode)
	}
	header := w.Header()
	header["Content-Encoding"] = response.Header["Content-Encoding"]
	header.Set("Content-Type", formatOf(response.Header.Get("Content-Type")))
	header.Set("X-Content-Type-Options", "nosniff")
	if web.CopyLive(w, http.MaxBytesReader(nil, response.Body, maxResponse)) != nil {
		panic(http.ErrAbortHandler) // Prometheus must not take a part for all metrics.
	}
	return nil
}

// formatOf returns the content type for a response. Types that Prometheus doesn't know become text, so that a browser never takes an
// app's response for a page of the agent.
func formatOf(contentType string) string {
	switch media, parameters, _ := mime.ParseMediaType(contentType); media {
	case "text/plain", "application/openmetrics-text", "application/vnd.google.protobuf":
		return mime.FormatMediaType(media, parameters)
	}
	return textFormat
}
