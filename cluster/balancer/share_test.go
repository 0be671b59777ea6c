package balancer

import (
	"bufio"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	pb "github.com/troupe-project/troupe/messages/marathon"
)

// Apps hang one after the other. Each gets a share, and none takes the last places.
func TestShares(t *testing.T) {
	s, now := newShares(1000), time.Now()
	fill := func(id string) (held int) {
		for s.acquire(id, now) {
			held++
		}
		return held
	}
	for _, step := range []struct {
		id   string
		want int
	}{{"/shop/web", 750}, {"/shop/api/v1", 50}, {"/blog/web", 67}, {"/wiki", 45}, {"/shop/web", 0}} {
		if got := fill(step.id); got != step.want {
			t.Errorf("%s got %d places, want %d", step.id, got, step.want)
		}
	}
	if got := s.limited(now); len(got) != 4 || s.limited(now.Add(limitedTime)) != nil {
		t.Errorf("got the limited apps %v, or they are never forgotten", got)
	}
	for range 750 {
		s.release("/shop/web")
	}
	if got := fill("/shop/web"); got != 750-50-67-45 {
		t.Errorf("after its recovery, the app got %d places", got)
	}
}

// A group with more apps than there are places doesn't get the last ones either.
func TestShareOfManyApps(t *testing.T) {
	s, now := newShares(1000), time.Now()
	for n := range 2000 {
		for s.acquire(fmt.Sprint("/previews/", n), now) {
		}
	}
	if free := s.limit - s.total; free < 50 || !s.acquire("/shop/web", now) {
		t.Errorf("the group has left %d places", free)
	}
}

// Visitors from many addresses wait for a hung app. Those beyond its share get status 503, and keep no connection.
func TestHungApp(t *testing.T) {
	const limit = 40
	arrived := make(chan struct{})
	hung := instance(t, func(_ http.ResponseWriter, r *http.Request) { arrived <- struct{}{}; <-r.Context().Done() })
	f := serveRoutes(t, func(s *Server) { s.MaxConnections = limit },
		&pb.Route{AppId: "/hung", Domains: []*pb.Domain{{Name: "hung.localhost", Backends: []string{hung}}}},
		&pb.Route{AppId: "/other", Domains: []*pb.Domain{{Name: "other.localhost", Backends: []string{instance(t, echo)}}}})
	for n := range 2 * limit {
		conn := must(dialFrom(t, n+1, f.plain))
		if fmt.Fprint(conn, "GET / HTTP/1.1\r\nHost: hung.localhost\r\n\r\n"); n < limit*3/4 {
			<-arrived
			continue
		}
		if got := answer(http.ReadResponse(bufio.NewReader(conn), nil)); got != "503 too many requests in progress" {
			t.Fatalf("visitor %d got %q", n, got)
		}
		wantClosed(t, conn)
	}
	if got := answer(f.client(1).Get("http://other.localhost")); got != "200 0" {
		t.Errorf("the other app: got %q", got)
	}
	if got := f.server.Feed.query(f.server.proxy, &pb.RoutesFetched{})["limited"]; !slices.Equal(got, []string{"/hung"}) {
		t.Errorf("reported %v as limited", got)
	}
}
