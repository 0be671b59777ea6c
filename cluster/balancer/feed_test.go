package balancer

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/api/marathon"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// feedScene connects a feed to Marathon's gateway in memory, for a virtual clock. It is also the scheduler and the consumer.
type feedScene struct {
	actors.Messenger
	gateway http.Handler
	// wakeup ends the wait of the scheduler.
	wakeup                    chan struct{}
	number, requests          atomic.Uint64
	last                      atomic.Pointer[pb.FetchRoutes]
	isDown, isFrozen, refuses atomic.Bool
}

func (s *feedScene) Use(map[string]*pb.Route, string) {}

func (s *feedScene) Report(to *pb.FetchRoutes) {
	if s.isDown.Load() {
		for address := range map[string]bool{"a:1": true, "b:1": true, "c:1": true} {
			to.Down = append(to.Down, address)
		}
	}
}

func (s *feedScene) Ask(ctx context.Context, _ actors.PID, call actors.Message) (actors.Message, error) {
	request := call.(*pb.FetchRoutes)
	s.last.Store(request)
	select {
	case <-time.After(request.Wait.AsDuration()):
	case <-s.wakeup:
	case <-ctx.Done():
	}
	if s.isFrozen.Load() {
		<-ctx.Done()
	}
	return &pb.RoutesFetched{Term: "term", Number: s.number.Load()}, ctx.Err()
}

// pipedResponse sends its body when it is flushed.
type pipedResponse struct {
	*httptest.ResponseRecorder
	pipe io.Writer
}

func (p pipedResponse) Flush() { p.Body.WriteTo(p.pipe) }

func (s *feedScene) RoundTrip(r *http.Request) (*http.Response, error) {
	if s.requests.Add(1); s.refuses.Load() {
		return nil, io.ErrClosedPipe
	}
	body, pipe := io.Pipe()
	go func() {
		w := pipedResponse{httptest.NewRecorder(), pipe}
		if s.gateway.ServeHTTP(w, r); r.Context().Err() == nil {
			w.Flush()
		}
		pipe.CloseWithError(r.Context().Err())
	}()
	return &http.Response{StatusCode: http.StatusOK, Body: body}, nil
}

func TestIdleBalancer(t *testing.T) {
	for name, test := range map[string]struct {
		event  func(*feedScene, *Feed)
		period time.Duration
		// least and most limit the requests in the period. The last one has this number and these instances that are down.
		least, most, number uint64
		down                int
	}{
		"no change":        {event: func(*feedScene, *Feed) {}, period: 320 * time.Second, least: 10, most: 10},
		"new routes":       {event: func(s *feedScene, _ *Feed) { s.number.Add(1); s.wakeup <- struct{}{} }, least: 1, most: 1, number: 1},
		"replaced request": {event: func(s *feedScene, _ *Feed) { s.wakeup <- struct{}{} }, least: 1, most: 1},
		"new report":       {event: func(s *feedScene, _ *Feed) { s.isDown.Store(true) }, period: routesWait, least: 1, most: 1, down: 3},
		"lasting report":   {event: func(s *feedScene, _ *Feed) { s.isDown.Store(true) }, period: time.Minute, least: 8, most: 8, down: 3},
		"silent Marathon":  {event: func(s *feedScene, _ *Feed) { s.isFrozen.Store(true) }, period: routesWait + answerTimeout, least: 1, most: 1},
		"outage":           {event: func(s *feedScene, _ *Feed) { s.refuses.Store(true); s.wakeup <- struct{}{} }, period: time.Minute, least: 30, most: 63},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := &feedScene{wakeup: make(chan struct{})}
			s.gateway = marathon.New(marathon.Config{}, s, actors.PID{})
			f := &Feed{Client: &http.Client{Transport: s}, Host: "host", Dir: t.TempDir(), Find: func(context.Context) (string, error) { return "http://marathon", nil }}
			var background sync.WaitGroup
			t.Cleanup(background.Wait)
			f.Start(t.Context(), &background, s, false)
			hosttest.Advance(idleTime + 5*time.Second)
			s.requests.Store(0)
			test.event(s, f)
			hosttest.Advance(test.period)
			synctest.Wait()
			if got, last := s.requests.Load(), s.last.Load(); got < test.least || got > test.most || last.Number != test.number || len(last.Down) != test.down {
				t.Errorf("%s: got %d requests, want %d to %d; the last one is %v", name, got, test.least, test.most, last)
			}
		})
	}
}

// Only a few instances of each version are checked, also if these fail.
func TestChecksOfManyInstances(t *testing.T) {
	p := newProxy(zerolog.Nop(), 100, nil)
	var backends, versions []string
	for n, first := range []int{enoughInstances, enoughInstances, 0} {
		version := fmt.Sprint(n)
		for range manyInstances / 2 {
			backends, versions = append(backends, fmt.Sprint("127.0.0.1:", len(backends)+1)), append(versions, version)
		}
		p.Use(map[string]*pb.Route{"/shop": {Domains: []*pb.Domain{
			{Name: shop, Backends: backends, Versions: versions}, {Name: "www." + shop, Backends: backends, Versions: versions},
		}}}, "")
		for round, want := range []int{first, 0} {
			due := p.selectChecks()
			if len(due) != want {
				t.Errorf("version %s, round %d: got %d checks, want %d", version, round, len(due), want)
			}
			for b := range due {
				b.down.Store(true)
			}
		}
	}
}

func TestManyBalancersShareChecks(t *testing.T) {
	const apps = 2000
	routes := map[string]*pb.Route{}
	for n := range apps {
		routes[fmt.Sprint("/app-", n)] = &pb.Route{Domains: []*pb.Domain{
			{Name: fmt.Sprint("app-", n, ".", shop), Backends: []string{fmt.Sprint("127.0.0.1:", n+1)}},
		}}
	}
	p, feed := newProxy(zerolog.Nop(), 100, nil), &Feed{}
	feed.skippedChecks.Store(9)
	p.drawsCheck = feed.drawsCheck
	p.Use(routes, "")
	if checks := len(p.selectChecks()); checks < apps/20 || checks > apps/5 { // over seven standard deviations
		t.Errorf("got %d checks, want about %d", checks, apps/10)
	}
	if checks := len(p.selectChecks()); checks > 0 {
		t.Errorf("got %d checks of instances that were skipped before", checks)
	}
}

func TestBalancersBeginWithDifferentInstances(t *testing.T) {
	var backends []string
	for port := range 100 {
		backends = append(backends, fmt.Sprint("127.0.0.1:", port+1))
	}
	first := map[uint32]bool{}
	for range 20 {
		p := newProxy(zerolog.Nop(), 100, nil)
		p.Use(map[string]*pb.Route{"/shop": {Domains: []*pb.Domain{{Name: shop, Backends: backends}}}}, "")
		first[p.table.Load().sites[siteKey{shop, ""}].turn.Load()%100] = true
	}
	if len(first) == 1 {
		t.Errorf("all balancers begin at %v", first)
	}
}

func TestRemovalKeepsOtherRoutes(t *testing.T) {
	domains := []*pb.Domain{{Name: "shop.example"}}
	before := (&snapshot{}).with(&pb.RoutesFetched{Routes: []*pb.Route{{AppId: "/a", Domains: domains}, {AppId: "/b", Domains: domains}}})
	if after := before.with(&pb.RoutesFetched{Routes: []*pb.Route{{AppId: "/a"}}}); len(after.routes) != 1 || after.routes["/b"] == nil {
		t.Errorf("routes: %v", after.routes)
	}
}
