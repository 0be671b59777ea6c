package apps

import (
	"encoding/json"
	"testing"

	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
)

func TestRouteOf(t *testing.T) {
	var apps []marathonapi.App
	if err := json.Unmarshal([]byte(`[
		{"id": "/web", "domains": [{"name": "a.test", "routes": [{}]}, {"name": "old.test", "routes": [{"redirect": "a.test"}]}]},
		{"id": "/api", "domains": [{"name": "a.test", "routes": [{"path": "/api", "stripPath": true}]}, {"name": "*.b.test", "routes": [{"path": "/api"}]}]},
		{"id": "/admin", "domains": [{"name": "a.test", "routes": [{"path": "/admin", "password": "users"}]}]},
		{"id": "/two", "domains": [{"name": "two.test", "directory": "ca", "routes": [{"allow": "::1", "versions": ["1"]}, {"versions": ["2"]}]}]},
		{"id": "/site", "domains": [{"name": "ha.test", "routes": [{}]}]},
		{"id": "/part", "domains": [{"name": "ha.test", "routes": [{"path": "/api"}], "problems": [{"cause": "not_in_haproxy"}]}]},
		{"id": "/broker", "domains": [{"name": "mq.test", "url": "tls://mq.test:8883", "routes": [{"tcp": {"port": 8883}}]}]},
		{"id": "/refused", "domains": [{"name": "c.test"}]}]`), &apps); err != nil {
		t.Fatal(err)
	}
	for _, c := range [][4]string{
		{"a.test", "/api/x", "/api", "The URL takes the route a.test/api, and the app receives the path /x."},
		{"a.test", "/ADMIN", "/web", "The URL takes the route a.test, and the app receives the path /ADMIN. " +
			"The path is also a spelling of a.test/admin. It requires a password from the secret users."},
		{"a.test", "/api/../admin", "", "the URL gets status 400, because its path contains .. and a.test has routes by path"},
		{"old.test", "/x", "/web", "The URL takes the route old.test, which redirects to a.test/x."},
		{"x.b.test", "/", "", "the URL gets status 404, because the domain has only the routes *.b.test/api"},
		{"x.b.test", "", "/api", "The domain has only the routes *.b.test/api."},
		{"mq.test", "", "/broker", "The domain serves no HTTP, and only provides the certificate for tls://mq.test:8883."},
		{"c.test", "", "", ""},
		{"two.test", "/", "/two", "The URL takes the route two.test, and reaches only the versions whose protection it passes. " +
			"Version 1 receives the path /. It allows only ::1. Version 2 receives the path /. It is open to everyone."},
		{"two.test", "/.well-known/acme-challenge/x", "/two", "The URL is an ACME challenge, which the load balancer answers itself."},
		{"ha.test", "/", "/site", "The URL may reach another app or none, because HAProxy doesn't follow the route ha.test/api of /part."},
		{"d.test", "/", "", ""},
	} {
		if id, route := routeOf(apps, c[0], c[1]); id != c[2] || route != c[3] {
			t.Errorf("%s%s: got %q, %q", c[0], c[1], id, route)
		}
	}
}
