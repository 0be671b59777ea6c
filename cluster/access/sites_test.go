package access_test

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/troupe-project/troupe/cluster/access"
)

func TestOtherSites(t *testing.T) {
	l := newLeader(t, "")
	l.Sites = &access.Sites{Own: func() []string { return []string{"host1", ""} }, Allowed: []string{"Mesos.example.com", "*.internal"}}
	open := &access.Guard{Sites: l.Sites}
	const browser, site, script = "Mozilla/5.0", "Sec-Fetch-Site", "/state?jsonp=f"
	login, _, _ := l.Logins.Issue(access.Principal{Name: "ann"})
	for _, test := range []struct {
		host, path string
		headers    []string
		// closed and open are the statuses with and without authenticators.
		closed, open int
	}{
		{"127.0.0.1:5050", "/state", nil, 200, 200},
		{"[::1]:5050", "/state", nil, 200, 200},
		{"[::1]", "/state", nil, 200, 200},
		{"", "/state", nil, 200, 200},
		{"localhost:8000", "/state", nil, 200, 200},
		{"HOST1.:5050", "/state", nil, 200, 200},
		{"mesos.example.com", "/state", nil, 200, 200},
		{"a.b.internal:443", "/state", nil, 200, 200},
		{"other.example", "/state", []string{"Sec-Troupe-Program", "1"}, 200, 200},
		{"other.example", "/health", nil, 200, 200},
		{"other.example", "/redirect", nil, 200, 200},
		{"other.example", "/health/../state", nil, 401, 403},
		{"other.example:5050", "/state", nil, 401, 403},
		{"host1.other.example", "/state", nil, 401, 403},
		{"127.0.0.1.other.example", "/state", nil, 401, 403},
		{"notinternal", "/state", nil, 401, 403},
		{"other.example", "/state", []string{"X-Forwarded-Host", "localhost"}, 401, 403},
		{"other.example", "/state", []string{"Authorization", basic("nobody")}, 401, 403},
		{"other.example", "/state", []string{"Authorization", "Bearer troupe_guess"}, 401, 403},
		{"other.example", "/state", []string{"Cookie", "troupe-session=guess"}, 401, 403},
		{"other.example", "/state", []string{"Authorization", basic("ann")}, 200, 403},
		{"other.example", "/state", []string{"Cookie", "troupe-session=" + login}, 200, 403},

		{"host1", script, []string{"User-Agent", "curl/8"}, 200, 200},
		{"host1", script, []string{"User-Agent", browser, site, "same-origin"}, 200, 200},
		{"host1", script, []string{"User-Agent", browser, site, "none"}, 200, 200},
		{"host1", script, []string{"User-Agent", browser, "Referer", "http://host1/"}, 200, 200},
		{"host1", script, []string{site, "cross-site", "Referer", "https://mesos.example.com/"}, 200, 200},
		{"host1", script, []string{site, "cross-site", "Authorization", basic("ann")}, 200, 403},
		{"host1", "/state", []string{site, "cross-site"}, 200, 200}, // The page can't read the response.
		{"host1", script, []string{site, "cross-site"}, 403, 403},
		{"host1", script, []string{site, "same-site", "Referer", "http://host1:31000/"}, 403, 403},
		{"host1", script, []string{"Referer", "http://other.example/"}, 403, 403},
		{"host1", script, []string{"Origin", "http://other.example"}, 403, 403},
		{"0.0.0.0:5050", script, []string{"User-Agent", browser}, 403, 403},
		{"host1", "/state?a=b;jsonp=f", []string{site, "cross-site"}, 403, 403},
		{"host1", "/state?%6asonp=f", []string{site, "cross-site"}, 403, 403},
		{"host1", "/state?a;jsonp=f", []string{"User-Agent", browser, "Cookie", "troupe-session=" + login}, 403, 403},
	} {
		for guard, want := range map[*access.Guard]int{l.Guard: test.closed, open: test.open, {}: http.StatusOK} {
			r, w := httptest.NewRequest(http.MethodGet, test.path, nil), httptest.NewRecorder()
			r.Host = test.host
			for i := 0; i < len(test.headers); i += 2 {
				r.Header.Set(test.headers[i], test.headers[i+1])
			}
			guard.RefuseOtherSites(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})).ServeHTTP(w, r)
			if challenged := w.Header().Get("WWW-Authenticate") != ""; w.Code != want || challenged != (want == http.StatusUnauthorized) {
				t.Errorf("%s%s with %q: %d %s, want %d", test.host, test.path, test.headers, w.Code, w.Body, want)
			}
		}
	}
}
