package balancer

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

func TestOutages(t *testing.T) {
	const hour = 3600
	always := func(int) bool { return true }
	until := func(end int) func(int) bool { return func(second int) bool { return second < end } }
	for _, c := range []struct {
		name           string
		sends, fails   func(second int) bool
		paths, clients int   // 0 paths: the home page
		want           []int // seconds at which the outage begins and ends
	}{
		{"the home page", always, always, 0, 1, []int{60}},
		{"many paths", always, always, 3, 1, []int{60}},
		{"many clients", always, always, 1, 3, []int{60}},
		{"nearly all requests", always, func(s int) bool { return s%20 != 7 }, 0, 1, []int{60}},
		{"a request per minute", func(s int) bool { return s%60 == 0 }, always, 0, 1, []int{540}},
		{"a slight improvement", always, func(s int) bool { return s < 100 || s%4 != 0 }, 0, 1, []int{60}},
		{"a recovery", always, until(100), 0, 1, []int{60, 120}},
		{"a recovery with one request", until(101), until(100), 0, 1, []int{60, 129}},
		{"no more requests", until(100), always, 0, 1, []int{60, 699}},
		{"one client with a broken URL", always, always, 1, 1, nil},
		{"a short failure", always, until(59), 0, 1, nil},
		{"a short failure of an idle site", until(50), always, 0, 1, nil},
		{"a few errors", func(s int) bool { return s%60 == 0 && s < 500 }, always, 0, 1, nil},
		{"half of the requests", always, func(s int) bool { return s%2 == 0 }, 0, 1, nil},
	} {
		var o outage
		var got []int
		for second := range hour {
			now, path, before := time.Unix(int64(second), 0), "/", o.lasts()
			if c.paths > 0 {
				path += fmt.Sprint(second % c.paths)
			}
			if c.sends(second) {
				o.add(now, map[bool]result{false: succeeded, true: failed}[c.fails(second)], path, netip.AddrFrom4([4]byte{192, 0, 2, byte(second % c.clients)}))
			}
			if o.expire(now); o.lasts() != before {
				got = append(got, second)
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: changes at %v, want %v", c.name, got, c.want)
		}
	}
}

// Marathon learns of a version that responds with errors or closes its connections, also without a canary.
func TestOutageIsReported(t *testing.T) {
	for name, c := range map[string]struct {
		handler http.HandlerFunc
		want    int
	}{
		"status 404":  {http.NotFound, 0},
		"status 500":  {func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusInternalServerError) }, 1},
		"no response": {func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }, 1},
	} {
		p := newProxy(zerolog.Nop(), 100, nil)
		p.Use(map[string]*pb.Route{"/shop": {ExtendedDomains: []*pb.Domain{
			{Name: "a.test", Path: "/api", Backends: []string{instance(t, c.handler)}, Versions: []string{"v1"}},
		}}}, "")
		for range 3 * sampleSize {
			p.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("GET", "http://a.test/api", nil))
			if o := &p.metrics.apps["/shop"].versions["v1"].outage; !o.began.IsZero() {
				o.began = o.began.Add(-sampleTime)
			}
		}
		report := &pb.FetchRoutes{}
		if p.Report(report); len(report.Traffic) != c.want || c.want > 0 && report.Traffic[0].AppId+report.Traffic[0].Version != "/shopv1" {
			t.Errorf("%s: reported %v", name, report.Traffic)
		}
	}
}

// One of two instances hangs. Its version has no outage, but the instance is reported, and the timeouts are errors of the app.
func TestHangingInstanceIsReported(t *testing.T) {
	clients := make(chan context.CancelFunc, 1)
	working := instance(t, func(http.ResponseWriter, *http.Request) { <-clients })
	hanging := instance(t, func(_ http.ResponseWriter, r *http.Request) {
		(<-clients)()
		<-r.Context().Done()
	})
	p := newProxy(zerolog.Nop(), 100, nil)
	p.patience = patience{longest: time.Hour}
	p.Use(map[string]*pb.Route{"/shop": {Domains: []*pb.Domain{{Name: "a.test", Backends: []string{working, hanging}, Versions: []string{"v1", "v1"}}}}}, "")
	const timeouts = 3 * sampleSize
	for range 2 * timeouts {
		func() {
			defer func() { recover() }() // The handler aborts if the client has left.
			ctx, leave := context.WithCancel(t.Context())
			clients <- leave
			p.ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, "GET", "http://a.test/", nil))
		}()
		if o := &p.backends[hanging].outage; !o.began.IsZero() {
			o.began = o.began.Add(-sampleTime)
		}
	}
	report := &pb.FetchRoutes{}
	if p.Report(report); !slices.Equal(report.Failing, []string{hanging}) || len(report.Traffic) > 0 {
		t.Errorf("reported %v, want only %s", report, hanging)
	}
	shown := httptest.NewRecorder()
	promhttp.HandlerFor(p.metrics.registry, promhttp.HandlerOpts{}).ServeHTTP(shown, httptest.NewRequest("GET", "/metrics", nil))
	if want := fmt.Sprintln(`requests_total{app="/shop",code="5xx"}`, timeouts); !strings.Contains(shown.Body.String(), want) {
		t.Errorf("the metrics lack %s%s", want, shown.Body)
	}
}

// Clients request the home page every second, and leave without a response.
func TestUnansweredRequests(t *testing.T) {
	for _, c := range []struct {
		name    string
		waits   time.Duration
		clients int
		want    bool
	}{
		{"a patient client", 10 * time.Second, 1, true},
		{"an impatient client", 5 * time.Second, 1, false},
		{"many impatient clients", 5 * time.Second, 3, true},
		{"many clients that cancel", time.Second, 3, false},
	} {
		v := &versionMetrics{}
		for second := range 100 {
			o, sent := observer{instance: &backend{}, version: v, path: "/", client: netip.AddrFrom4([4]byte{3: byte(second % c.clients)}), patience: &defaultPatience}, time.Unix(int64(second), 0)
			o.addUnanswered(sent, sent.Add(c.waits))
		}
		if v.outage.isConfirmed() != c.want {
			t.Errorf("%s: outage is %t", c.name, !c.want)
		}
	}
}

// Only a complete request that expects a prompt header can hang.
func TestHangingRequests(t *testing.T) {
	endless, upload := io.Pipe()
	defer upload.Close()
	go upload.Write([]byte("begin"))
	for name, c := range map[string]struct {
		body   io.Reader
		accept string
		stays  bool
		// header is sent before the instance hangs, unless it is nil.
		header http.Header
		part   string
		want   int
	}{
		"a client that leaves": {want: 1},
		"a client that stays":  {stays: true, want: 1},
		"a complete upload":    {body: strings.NewReader(strings.Repeat("x", 2*smallBody)), want: 1},
		"a slow upload":        {body: endless},
		"server-sent events":   {accept: "text/event-stream"},
		"a missing body":       {header: http.Header{"Content-Length": {"5000"}}, want: 1},
		"half of a body":       {header: http.Header{"Content-Length": {"10"}}, part: "12345", want: 1},
		"a silent stream":      {header: http.Header{}},
	} {
		ctx, leave := context.WithCancel(t.Context())
		arrived := make(chan struct{})
		p := newProxy(zerolog.Nop(), 100, nil)
		if p.patience = (patience{longest: time.Hour}); c.stays {
			p.patience.longest = 0
		}
		hang := func(w http.ResponseWriter, r *http.Request) {
			if c.body != io.Reader(endless) {
				io.Copy(io.Discard, r.Body)
			}
			if c.header == nil {
				close(arrived)
			} else {
				maps.Copy(w.Header(), c.header)
				io.WriteString(w, c.part)
				http.NewResponseController(w).Flush()
			}
			<-ctx.Done()
			io.Copy(io.Discard, r.Body)
			<-r.Context().Done()
		}
		p.Use(map[string]*pb.Route{"/shop": {Domains: []*pb.Domain{{Name: "a.test", Backends: []string{instance(t, hang)}, Versions: []string{"v1"}}}}}, "")
		check := func() error {
			v := p.metrics.apps["/shop"].versions["v1"]
			v.mu.Lock()
			defer v.mu.Unlock()
			if v.outage.errors != c.want {
				return fmt.Errorf("%s: %d errors, want %d", name, v.outage.errors, c.want)
			}
			return nil
		}
		front := httptest.NewServer(p)
		request := must(http.NewRequestWithContext(ctx, "POST", front.URL, c.body))
		request.Host, request.Header["Accept"] = "a.test", []string{c.accept}
		go func() {
			if response, err := front.Client().Do(request); err == nil && c.header != nil {
				io.ReadFull(response.Body, make([]byte, len(c.part)))
				close(arrived)
			}
		}()
		if <-arrived; c.stays {
			hosttest.Eventually(t, "the request counts", check)
		}
		leave()
		front.Close() // It waits for the handler.
		if err := check(); err != nil && !c.stays {
			t.Error(err)
		}
	}
}

// The outage in a route ends only with requests that succeed: not by a restart of the balancer, a new version, or idle time.
func TestRecovery(t *testing.T) {
	p := newProxy(zerolog.Nop(), 100, nil)
	use := func(version string) *outage {
		p.Use(map[string]*pb.Route{"/shop": {Failing: true, Domains: []*pb.Domain{{Name: "a.test", Backends: []string{"127.0.0.1:1"}, Versions: []string{version}}}}}, "")
		return &p.metrics.apps["/shop"].versions[version].outage
	}
	now := time.Now()
	expect := func(state string, after time.Duration, want string) {
		t.Helper()
		now = now.Add(after)
		if failing, recovered := p.metrics.traffic(now); fmt.Sprint(len(failing), recovered) != want {
			t.Errorf("%s: failing %v, recovered %v", state, failing, recovered)
		}
	}
	o := use("v1")
	expect("after a restart", time.Hour, "0 []")
	for range sampleSize {
		o.add(now, failed, "/", netip.Addr{})
	}
	expect("after errors", 0, "1 []")
	expect("without requests", time.Hour, "0 []")
	o = use("v2")
	expect("with a new version", time.Hour, "0 []")
	o.add(now, succeeded, "/", netip.Addr{})
	expect("after a success", 0, "0 [/shop]")
}
