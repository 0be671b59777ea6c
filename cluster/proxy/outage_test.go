package proxy

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/rs/zerolog"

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
				o.add(now, c.fails(second), path, netip.AddrFrom4([4]byte{192, 0, 2, byte(second % c.clients)}))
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
