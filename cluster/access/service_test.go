package access_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/rights"
)

// mastersWith returns masters whose response to /rights is the current text.
func mastersWith(answer *atomic.Value) *access.Masters {
	return &access.Masters{
		Leader: func(context.Context) (string, error) { return "http://master", nil },
		Client: &http.Client{Transport: roundTrip(func(*http.Request) (*http.Response, error) {
			w := httptest.NewRecorder()
			_, err := w.WriteString(answer.Load().(string))
			return w.Result(), err
		})},
	}
}

// An event stream of a service ends when its user loses a permission, because it may contain values that are now hidden.
func TestStreamEndsWithPermission(t *testing.T) {
	const (
		deployer = `{"principal": "ann"}`
		viewer   = `{"principal": "ann", "acls": [{"action": "run_tasks"}]}`
		stranger = `{"principal": "ann", "acls": [{"action": "get_endpoints", "rules": [{"objects": ["/services/marathon"]}], "otherwise": true}]}`
		revoked  = `{"principal": ""}`
	)
	for _, test := range []struct {
		before, after string
		ends          bool
	}{{deployer, deployer, false}, {viewer, viewer, false}, {viewer, deployer, false}, {deployer, viewer, true}, {viewer, stranger, true}, {viewer, revoked, true}} {
		synctest.Test(t, func(t *testing.T) {
			var answer atomic.Value
			answer.Store(test.before)
			r := httptest.NewRequest(http.MethodGet, "/v2/events", nil)
			r.SetBasicAuth("ann", "secret")
			who, err := mastersWith(&answer).Authenticate(r)
			if err != nil {
				t.Fatal(err)
			}
			r, done, err := new(access.Guard).Admit(r.WithContext(access.With(r.Context(), who)), access.Service{Name: "marathon"}, r.URL.Path)
			if err != nil {
				t.Fatal(err)
			}
			defer done()
			hosttest.Advance(time.Minute)
			answer.Store(test.after)
			hosttest.Advance(11 * time.Second)
			if ended := r.Context().Err() != nil; ended != test.ends {
				t.Errorf("%s, then %s: ended is %v", test.before, test.after, ended)
			}
		})
	}
}

// A user of the masters needs the permission in their ACLs and in those of the agent.
func TestBothACLsApply(t *testing.T) {
	own, err := access.ParseACLs(`{"permissive": false, "view_tasks": [{"principals": {"type": "ANY"}, "users": {"values": ["both", "agent"]}}]}`)
	if err != nil {
		t.Fatal(err)
	}
	var answer atomic.Value
	answer.Store(`{"principal": "ann", "acls": [{"action": "view_tasks", "rules": [{"objects": ["both", "master"], "allowed": true}]}]}`)
	guard := &access.Guard{Group: access.AgentEndpoints, Authorizer: own, Authenticators: map[access.Realm][]access.Authenticator{access.ReadOnly: {mastersWith(&answer)}}}
	r := httptest.NewRequest(http.MethodGet, "/state", nil)
	r.SetBasicAuth("ann", "secret")
	var who rights.Set
	guard.Protect("/state", http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { who = access.Rights(r) })).ServeHTTP(httptest.NewRecorder(), r)
	for _, user := range []string{"both", "agent", "master", "neither"} {
		if who.May(rights.ViewTask, user) != (user == "both") {
			t.Errorf("tasks of %s: %v", user, who)
		}
	}
}

// ACLs can name a service, but no path within it, which would never match.
func TestServicePathsInACLs(t *testing.T) {
	for path, valid := range map[string]bool{
		"/services/marathon": true, "/services/my jobs": true, "/services/%": true, "/services": false, "/services/": false, "/services/marathon/v2/apps": false,
	} {
		_, err := access.ParseACLs(`{"get_endpoints": [{"principals": {"values": ["ann"]}, "paths": {"values": ["` + path + `"]}}]}`)
		if (err == nil) != valid || err != nil && !strings.Contains(err.Error(), "/services/NAME") {
			t.Errorf("%s: %v", path, err)
		}
	}
}
