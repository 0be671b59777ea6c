package balancer

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// directed is a proxy for one app, whose routes and reports the test handles in the place of Marathon.
type directed struct {
	*Proxy
	url string
}

func newDirected(t *testing.T) directed {
	p := newProxy(zerolog.Nop(), 1000, func(string) bool { return false })
	server := httptest.NewServer(p)
	t.Cleanup(func() { server.CloseClientConnections(); server.Close() })
	return directed{p, server.URL}
}

// use gives the route the domain of the test's server.
func (d directed) use(route *pb.Route, backends ...string) {
	route.AppId, route.Domains = "/web", append(route.Domains, &pb.Domain{Name: "127.0.0.1", Backends: backends})
	d.Use(map[string]*pb.Route{route.AppId: route}, "")
}

// state returns what the proxy reports about the app at a time.
func (d directed) state(now time.Time) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	report := &pb.FetchRoutes{}
	d.reportActivity(now, report)
	return strings.Repeat("idle", len(report.Idle)) + strings.Repeat("waiting", len(report.Waiting))
}

func (d directed) await(t *testing.T, what string, condition func(*activity) bool) {
	t.Helper()
	hosttest.Eventually(t, what, func() error {
		if !condition(&d.metrics.apps["/web"].activity) {
			return errors.New("not yet")
		}
		return nil
	})
}

func hasNoRequests(a *activity) bool { return a.begun.Load() == a.ended.Load() }

func TestFirstRequestsWaitForAnInstance(t *testing.T) {
	const requests = 20
	d, reports, answers := newDirected(t), make(chan struct{}, requests), make(chan string)
	d.reportNow = func() { reports <- struct{}{} }
	d.use(&pb.Route{IdleSeconds: 900, Asleep: true})
	if state := d.state(time.Now().Add(time.Hour)); state != "" {
		t.Errorf("a sleeping app is reported as %s", state)
	}
	for range requests {
		go func() { answers <- answer(http.Post(d.url, "text/plain", strings.NewReader("order"))) }()
	}
	d.await(t, "all requests wait", func(a *activity) bool { return a.waiting.Load() == requests })
	if <-reports; len(reports) > 0 || d.state(time.Now()) != "waiting" {
		t.Errorf("%d reports with the state %q, want one with waiting", 1+len(reports), d.state(time.Now()))
	}
	d.use(&pb.Route{IdleSeconds: 900}) // The instance is starting.
	d.use(&pb.Route{IdleSeconds: 900}, instance(t, func(w http.ResponseWriter, r *http.Request) { io.Copy(w, r.Body) }))
	for range requests {
		if got := <-answers; got != "200 order" {
			t.Errorf("got %s", got)
		}
	}
}

func TestWaitForAnInstanceEnds(t *testing.T) {
	d := newDirected(t)
	d.wakeTimeout = time.Millisecond
	d.use(&pb.Route{IdleSeconds: 900, Asleep: true})
	response := must(http.Get(d.url))
	if got := answer(response, nil); got != "503 the app is still starting" || response.Header.Get("Retry-After") == "" {
		t.Errorf("got %s with %v", got, response.Header)
	}

	d = newDirected(t)
	d.use(&pb.Route{IdleSeconds: 900, Asleep: true})
	answers := make(chan string)
	go func() { answers <- answer(http.Get(d.url)) }()
	d.await(t, "the request waits", func(a *activity) bool { return a.waiting.Load() == 1 })
	d.Use(nil, "")
	if got := <-answers; got != "503 the app has no ready instance" {
		t.Errorf("after the deletion of the app: got %s", got)
	}
}

func TestIdleTime(t *testing.T) {
	d, ended := newDirected(t), make(chan struct{})
	address := instance(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/stream" {
			w.(http.Flusher).Flush()
			<-ended
		}
	})
	route := func() *pb.Route {
		return &pb.Route{IdleSeconds: 60, Domains: []*pb.Domain{{Name: "private.test", Allow: "192.0.2.0/24", Backends: []string{address}}}}
	}
	now := time.Now()
	want := func(after time.Duration, state, when string) {
		t.Helper()
		if now = now.Add(after); d.state(now) != state {
			t.Errorf("%s: got %q, want %q", when, d.state(now), state)
		}
	}
	d.use(route(), address)
	want(0, "", "at first")
	want(59*time.Second, "", "before the idle time")
	want(time.Second, "idle", "after the idle time")

	d.use(route(), address)
	want(0, "idle", "after the same route from another leader")
	refused := must(http.NewRequest(http.MethodGet, d.url, nil))
	refused.Host = "private.test"
	if got := answer(http.DefaultClient.Do(refused)); !strings.HasPrefix(got, "403") {
		t.Fatalf("got %s", got)
	}
	want(0, "idle", "after a refused request")

	stream := must(http.Get(d.url + "/stream"))
	want(0, "", "with a stream")
	want(time.Hour, "", "with a long stream")
	close(ended)
	answer(stream, nil)
	d.await(t, "the stream has ended", hasNoRequests)
	want(time.Hour, "", "at the first report after the stream")
	want(time.Minute, "idle", "long after the stream")

	d.use(&pb.Route{IdleSeconds: 60})
	want(0, "idle", "while the app is closing")
	d.use(route(), address)
	want(0, "", "after its instance has returned")
}

func TestStopMessage(t *testing.T) {
	d := newDirected(t)
	d.use(&pb.Route{StopMessage: "Back at <b>9</b>"})
	if got := answer(http.Get(d.url)); got != "503 Back at <b>9</b>" {
		t.Errorf("got %s", got)
	}
	browser := must(http.NewRequest(http.MethodGet, d.url, nil))
	browser.Header.Set("Accept", "text/html")
	if got := answer(http.DefaultClient.Do(browser)); !strings.HasPrefix(got, "503 <!doctype") || !strings.HasSuffix(got, "<p>Back at &lt;b&gt;9&lt;/b&gt;") {
		t.Errorf("a browser got %s", got)
	}
	d.use(&pb.Route{StopMessage: "Back at 9"}, instance(t, func(http.ResponseWriter, *http.Request) {}))
	if got := answer(http.Get(d.url)); got != "200" {
		t.Errorf("with a ready instance: got %s", got)
	}
}
