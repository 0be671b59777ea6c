package api

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/service"
)

// startService returns a service that responds with its name.
func startService(t *testing.T, id int, name, kind string) *local.FrameworkChanged {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, name) }))
	t.Cleanup(server.Close)
	fact := serviceFact(id, name, kind)
	fact.Framework.WebuiUrl = &server.URL
	return fact
}

// Load balancers, which can't list the services, and `troupe secret list` reach Marathon under any name.
func TestKindLeadsToOnlyService(t *testing.T) {
	host := access.Credential{Principal: "host", Secret: "s"}
	known := access.NewCredentials(host)
	known.AddBalancers(func(string) bool { return true })
	all := []access.Authenticator{access.Basic{Credentials: known}}
	guard := &access.Guard{Group: access.MasterEndpoints, Authenticators: map[access.Realm][]access.Authenticator{access.ReadOnly: all, access.ReadWrite: all}}
	apps, more, usual := startService(t, 0, "apps", service.Marathon), startService(t, 1, "more", service.Marathon), startService(t, 2, "marathon", service.Marathon)
	stopped, foreign := proto.CloneOf(usual), proto.CloneOf(usual)
	stopped.Connected, foreign.Framework.Principal = false, new("ann")
	for name, test := range map[string]struct {
		frameworks []*local.FrameworkChanged
		want       string
	}{
		"another name":      {[]*local.FrameworkChanged{apps, startService(t, 3, "marathon-jobs", service.Chronos)}, "apps"},
		"usual name":        {[]*local.FrameworkChanged{apps, usual}, "marathon"},
		"usual one stopped": {[]*local.FrameworkChanged{apps, stopped}, ""},
		"two other names":   {[]*local.FrameworkChanged{apps, more}, ""},
		"not a service":     {[]*local.FrameworkChanged{apps, foreign}, "apps"},
	} {
		m := NewMaster(MasterConfig{Access: guard, ServicePrincipals: []string{"services"}})
		m.View().Receive(nil, actors.PID{}, &local.MasterViewChanged{Facts: leading()})
		for _, fact := range test.frameworks {
			changeFramework(m, fact)
		}
		for path, who := range map[string]access.Credential{"/v2/apps": host, "/v2/routes": host.ForBalancer()} {
			r, w := httptest.NewRequest(http.MethodGet, "/services/marathon"+path, nil), httptest.NewRecorder()
			r.SetBasicAuth(who.Principal, who.Secret)
			if m.ServeHTTP(w, r); test.want == "" && w.Code != http.StatusNotFound || test.want != "" && w.Body.String() != test.want {
				t.Errorf("%s, %s: got %d %s, want %q", name, path, w.Code, w.Body, test.want)
			}
		}
	}
}
