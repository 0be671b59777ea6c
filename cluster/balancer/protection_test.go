package balancer

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/rs/zerolog"

	pb "github.com/troupe-project/troupe/messages/marathon"
)

// A denied domain still gets its certificate.
func TestProtectedDomains(t *testing.T) {
	backends := []string{instance(t, func(http.ResponseWriter, *http.Request) {})}
	p := newProxy(zerolog.Nop(), 100, func(string) bool { return true })
	p.Use(map[string]*pb.Route{"/shop": {Domains: []*pb.Domain{
		{Name: "plain.example", Denied: true, Backends: backends}, {Name: "denied.example", Source: pb.Domain_ACME, Denied: true, Backends: backends},
		{Name: "hsts.example", Source: pb.Domain_ACME, Hsts: true, Backends: backends},
	}}}, "print")
	for url, want := range map[string]int{
		"http://plain.example/": 403, "https://denied.example/": 403, "http://denied.example/": 308, "http://denied.example" + pb.ChallengePath + "a": 200,
		"https://denied.example" + pb.ChallengePath + "a": 200, "https://denied.example" + pb.ChallengePath + "a/b": 403, "https://hsts.example/": 200,
	} {
		got := httptest.NewRecorder()
		p.ServeHTTP(got, httptest.NewRequest(http.MethodGet, url, nil))
		if hsts := got.Header().Get("Strict-Transport-Security"); got.Code != want || (hsts != "") != (url == "https://hsts.example/") {
			t.Errorf("%s: got %d with HSTS %q, want %d", url, got.Code, hsts, want)
		}
	}
}
