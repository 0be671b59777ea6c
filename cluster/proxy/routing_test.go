package proxy

import (
	"fmt"
	"net/http"
	"net/http/httptest"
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
	known := parseUsers([]byte("ann:$apr1$salt$VEpBc9VHGUKwI9.yg13Iu0\nbob:" + string(must(bcrypt.GenerateFromPassword([]byte("word"), bcrypt.MinCost)))))
	p.users = func(secret string) *users { return map[string]*users{"users": known}[secret] }
	p.Use(map[string]*pb.Route{"/shop": {ExtendedDomains: []*pb.Domain{
		{Name: "a.test", Backends: app("web")}, {Name: "a.test", Path: "/api", StripPath: true, Backends: app("api")},
		{Name: "a.test", Path: "/admin", Password: "users", Backends: app("admin")}, {Name: "a.test", Path: "/lost", Password: "lost"},
		{Name: "a.test", Path: "/lan", Allow: "10.0.0.0/8"}, {Name: "a.test", Path: "/us", Allow: "192.0.2.1", Backends: app("us")},
		{Name: "www.a.test", Redirect: "a.test"}, {Name: "*.a.test", Backends: app("any")},
	}}}, "")
	for url, want := range map[string]string{
		"a.test/apis": "200 web /apis", "a.test/api": "200 api / /api", "a.test/api/a%2Fb?c": "200 api /a%2Fb?c /api",
		"a.test/admin": "401", "a.test//admin": "401", "a.test/ADMIN/x": "401", "a.test/%61dmin": "401", "a.test/admin%2Fx": "401", "a.test/admin;x": "401",
		"a.test/./admin": "401", "a.test/x/../admin": "400", "a.test/api/%2e%2e%2fadmin": "400", "ann:wrong@a.test/admin": "401",
		"ann:secret@a.test/admin": "200 admin /admin", "bob:word@a.test/admin": "200 admin /admin", "bob:secret@a.test/admin": "401",
		"ann:secret@a.test/lost": "403", "a.test/lan": "403", "a.test/us": "200 us /us",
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
