package balancer

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/rs/zerolog"
	"golang.org/x/crypto/bcrypt"

	pb "github.com/troupe-project/troupe/messages/marathon"
)

func TestSites(t *testing.T) {
	app := func(name string) []string {
		return []string{instance(t, func(w http.ResponseWriter, r *http.Request) {
			fmt.Fprint(w, name, " ", r.RequestURI, " ", r.Header.Get("X-Forwarded-Prefix"))
		})}
	}
	p := newProxy(zerolog.Nop(), 100, nil)
	// The first hash is from `openssl passwd -apr1 -salt salt secret`.
	known := parseUsers([]byte("ann:$apr1$salt$VEpBc9VHGUKwI9.yg13Iu0:a comment\nbob:" + string(must(bcrypt.GenerateFromPassword([]byte("word"), bcrypt.MinCost)))))
	p.users = func(secret string) *users { return map[string]*users{"users": known}[secret] }
	p.Use(map[string]*pb.Route{"/shop": {ExtendedDomains: []*pb.Domain{
		{Name: "a.test", Backends: app("web")}, {Name: "a.test", Path: "/api", StripPath: true, Backends: app("api")},
		{Name: "a.test", Path: "/admin", Password: "users", Backends: app("admin")}, {Name: "a.test", Path: "/lost", Password: "lost"},
		{Name: "a.test", Path: "/lan", Allow: "10.0.0.0/8"}, {Name: "a.test", Path: "/us", Allow: "192.0.2.1", Backends: app("us")},
		{Name: "www.a.test", Redirect: "a.test"}, {Name: "old.test", Redirect: "a.test/api"}, {Name: "*.a.test", Backends: app("any")},
	}}}, "")
	for url, want := range map[string]string{
		"a.test/apis": "200 web /apis", "a.test/api": "200 api / /api", "a.test/api/a%2Fb?c": "200 api /a%2Fb?c /api",
		"a.test/admin": "401", "a.test//admin": "401", "a.test/ADMIN/x": "401", "a.test/%61dmin": "401", "a.test/admin%2Fx": "401", "a.test/admin;x": "401",
		"a.test/./admin": "401", "a.test/x/../admin": "400", "a.test/api/%2e%2e%2fadmin": "400", "ann:wrong@a.test/admin": "401",
		"ann:secret@a.test/admin": "200 admin /admin", "bob:word@a.test/admin": "200 admin /admin", "bob:secret@a.test/admin": "401",
		"ann:secret@a.test/lost": "403", "a.test/lan": "403", "a.test/us": "200 us /us",
		"old.test/x?y": "308 http://a.test/api/x?y", "old.test/api/x": "308 http://a.test/api/x",
		"www.a.test/x?y": "308 http://a.test/x?y", "b.a.test/": "200 any /", "c.b.a.test/": "404",
	} {
		recorder, request := httptest.NewRecorder(), httptest.NewRequest("GET", "http://"+url, nil)
		if password, has := request.URL.User.Password(); has {
			request.SetBasicAuth(request.URL.User.Username(), password)
		}
		p.ServeHTTP(recorder, request)
		if got := answer(recorder.Result(), nil); !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %q, want %q", url, got, want)
		}
	}
}

// During an update, a request reaches only the instances whose own protection it passes.
func TestRulesOfVersions(t *testing.T) {
	app := func(name string) []string {
		return []string{instance(t, func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, name, r.RequestURI) })}
	}
	p := newProxy(zerolog.Nop(), 100, nil)
	known := parseUsers([]byte("ann:$apr1$salt$VEpBc9VHGUKwI9.yg13Iu0"))
	p.users, p.trusted = func(string) *users { return known }, must(pb.ParseNetworks("::ffff:192.0.2.1"))
	p.Use(map[string]*pb.Route{"/shop": {ExtendedDomains: []*pb.Domain{
		{Name: "a.test", Path: "/x", Password: "users", StripPath: true, Backends: app("old")},
		{Name: "a.test", Path: "/x", Allow: "10.0.0.1,192.0.2.1", Backends: app("new")},
	}}}, "")
	for _, c := range []struct{ password, from, want string }{
		{"", "10.0.0.2,", "401 unauthorized"}, {"", "10.0.0.1", "200 new/x/y"}, {"wrong", "10.0.0.1", "200 new/x/y"},
		{"secret", "10.0.0.1", "200 new/x/y, 200 old/y"}, {"secret", "10.0.0.2", "200 old/y"},
	} {
		got := map[string]bool{}
		for range 4 {
			recorder, request := httptest.NewRecorder(), httptest.NewRequest("GET", "http://a.test/x/y", nil)
			request.SetBasicAuth("ann", c.password)
			request.Header.Set("X-Forwarded-For", c.from)
			p.ServeHTTP(recorder, request)
			got[fmt.Sprint(recorder.Code, " ", strings.TrimSpace(recorder.Body.String()))] = true
		}
		if all := strings.Join(slices.Sorted(maps.Keys(got)), ", "); all != c.want {
			t.Errorf("%v: got %q", c, all)
		}
	}
}
