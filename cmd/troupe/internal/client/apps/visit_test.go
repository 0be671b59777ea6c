package apps

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cluster/explain"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

func TestWhyRequestsTheURL(t *testing.T) {
	site := http.NewServeMux()
	site.HandleFunc("/works", func(http.ResponseWriter, *http.Request) {})
	site.HandleFunc("/fails", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) })
	site.Handle("/moved", http.RedirectHandler("/works", http.StatusFound))
	site.Handle("/loop", http.RedirectHandler("/loop", http.StatusFound))
	site.Handle("/away", http.RedirectHandler("http://127.0.0.1:1", http.StatusFound))
	plain, secure := httptest.NewServer(site), httptest.NewTLSServer(site)
	defer plain.Close()
	defer secure.Close()
	for _, c := range []struct {
		url, want string
		served    bool
	}{
		{plain.URL + "/moved", "status 200 OK", true},
		{plain.URL + "/away", "status 302 Found", true},
		{plain.URL + "/fails", "status 502 Bad Gateway", false},
		{plain.URL + "/loop", "endless redirects. A proxy or CDN", false},
		{secure.URL, "trusts the authority", false},
		{"https://127.0.0.1:1", "provider's firewall", false},
	} {
		e := &explain.Explanation{}
		explainDomains(t.Context(), e, []*pb.DomainStatus{{Name: "shop.localhost", Url: strings.Replace(c.url, "127.0.0.1", "shop.localhost", 1)}})
		got := e.Summary
		for _, reason := range e.Reasons {
			got += reason.Text + ". " + reason.Advice
		}
		if !strings.Contains(got, c.want) || strings.Contains(got, "It is served") != c.served {
			t.Errorf("%s: got %q, want %q", c.url, got, c.want)
		}
	}
}
