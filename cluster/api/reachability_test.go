package api

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func TestUnreachableAPI(t *testing.T) {
	refusing, closed := httptest.NewServer(http.NotFoundHandler()), httptest.NewServer(nil)
	defer refusing.Close()
	closed.Close()
	at := func(server *httptest.Server) func(context.Context) error {
		return func(ctx context.Context) error { return reach(ctx, server.URL, http.DefaultTransport.RoundTrip) }
	}
	blocked := announcedAPI{"agent h2", "h2", "10.0.0.2:5051"}
	checks := map[announcedAPI]func(context.Context) error{{"agent h1", "h1", "10.0.0.1:5051"}: at(refusing), blocked: at(closed)}
	var all reachability
	for second := int64(0); second < 25; second += 5 {
		if found := all.check(t.Context(), time.Unix(second, 0), checks); len(found) > 0 {
			t.Fatalf("after %d s: %v", second, found)
		}
	}
	if found := all.check(t.Context(), time.Unix(25, 0), checks); len(found) != 1 || !strings.Contains(found[0].Text, "can't reach agent h2 at 10.0.0.2:5051") {
		t.Fatalf("got %v", found)
	}
	checks[blocked] = at(refusing)
	if found := all.check(t.Context(), time.Unix(30, 0), checks); len(found) > 0 {
		t.Errorf("after the repair: %v", found)
	}
}

func TestReachabilityChecksHaveConstantRate(t *testing.T) {
	var count atomic.Int32
	checks := map[announcedAPI]func(context.Context) error{}
	for n := range 100 {
		checks[announcedAPI{name: strconv.Itoa(n)}] = func(context.Context) error { count.Add(1); return nil }
	}
	var all reachability
	for second := int64(0); second < 800; second += 4 {
		all.check(t.Context(), time.Unix(second, 0), checks)
	}
	if got := count.Load(); got != 200 {
		t.Errorf("got %d checks, want two for each address", got)
	}
}
