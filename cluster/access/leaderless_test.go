package access_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/messages/rights"
)

// restarted returns a master that has no leader.
func restarted(t *testing.T) *leader {
	l := newLeader(t, "")
	l.Authenticators[access.Scheduler] = l.Authenticators[access.ReadWrite]
	l.Optional = l.Authenticators[access.ReadWrite]
	l.Grants.Lead(nil)
	return l
}

// actsAs reports whether the guard passes a request to its endpoint as one of a principal.
func actsAs(g *access.Guard, proof, method, endpoint string) (passed bool) {
	r := httptest.NewRequest(method, "/", nil)
	r.Header.Set("Authorization", proof)
	g.Protect(endpoint, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { passed = access.Name(r) != "" })).ServeHTTP(httptest.NewRecorder(), r)
	return passed
}

func TestEveryEndpointWithoutALeader(t *testing.T) {
	endpoints := access.Entrances(access.MasterEndpoints)
	if !slices.Contains(endpoints, "/quorum/restore") {
		t.Fatalf("the master has the endpoints %v", endpoints)
	}
	l := restarted(t)
	want := map[string]bool{
		basic("ann"): false, l.provided("dev@example.com"): false, "Bearer troupe_secret": false, basic("service"): true, basic("ops"): true,
	}
	for _, endpoint := range endpoints {
		if rule, _ := access.Find(access.MasterEndpoints, endpoint); rule.Realm == access.Open && !rule.Identify {
			continue
		}
		for _, method := range []string{http.MethodGet, http.MethodPost, http.MethodPut, http.MethodDelete} {
			for proof, passes := range want {
				if actsAs(l.Guard, proof, method, endpoint) != passes {
					t.Errorf("%s %s with %s: want %v", method, endpoint, proof, passes)
				}
			}
		}
	}
}

// A standby doesn't report a missing leader if only the standby has a user's credential.
func TestCredentialThatTheLeaderLacks(t *testing.T) {
	standby := restarted(t)
	standby.Grants.Leader.Leader, standby.Grants.Leader.Client = leaderAddress, &http.Client{Transport: newLeader(t, "")}
	standby.Authenticators[access.ReadWrite] = []access.Authenticator{
		access.Basic{Credentials: access.NewCredentials(access.Credential{Principal: "newcomer", Secret: "secret"})},
	}
	request, response := httptest.NewRequest(http.MethodPost, "/", nil), httptest.NewRecorder()
	request.Header.Set("Authorization", basic("newcomer"))
	standby.Protect("/quorum/restore", http.NotFoundHandler()).ServeHTTP(response, request)
	if response.Code != http.StatusForbidden || !strings.Contains(response.Body.String(), "the same credentials") {
		t.Errorf("got %d %s", response.Code, response.Body)
	}
}

func TestNodesWithoutALeader(t *testing.T) {
	wire := &access.Wire{Grants: restarted(t).Grants}
	for name, want := range map[string]bool{"ann": false, "service": true} {
		if wire.Allows(name, access.Messages, "troupe.wire.RegisterAgent") != want || wire.Allows(name, access.SchedulerCalls, "SUBSCRIBE") != want {
			t.Errorf("%s: want %v", name, want)
		}
	}
}

// Agents and services keep no decision over a restart, and get none from a master that doesn't know the grants.
func TestOtherDaemonsWithoutALeader(t *testing.T) {
	master := restarted(t)
	for _, find := range []func(context.Context) (string, error){leaderAddress, func(context.Context) (string, error) { return "", errors.New("no leader") }} {
		own := access.NewCredentials(access.Credential{Principal: "root", Secret: "secret"})
		accepted := []access.Authenticator{
			access.Basic{Credentials: own}, &access.Masters{Leader: find, Client: &http.Client{Transport: master}}, access.NewLogins(own, access.NewTokens([]byte("key"))),
		}
		agent := &access.Guard{Group: access.AgentEndpoints, Authenticators: map[access.Realm][]access.Authenticator{access.ReadOnly: accepted}}
		for proof, want := range map[string]bool{basic("root"): true, basic("ann"): false, master.provided("dev@example.com"): false, "Bearer troupe_secret": false} {
			if got := actsAs(agent, proof, http.MethodGet, "/state"); got != want {
				t.Errorf("%s passes: %v", proof, got)
			}
		}
	}
}

// A master repeats a save that has failed, and keeps the rest of its record.
func TestMastersSaveRevocations(t *testing.T) {
	var saved []access.Record
	failure := errors.New("no space left on device")
	l := newLeader(t, "")
	l.Grants.Remember(access.Record{Limited: []string{"bob"}}, func(record access.Record) error {
		if failure == nil {
			saved = append(saved, record)
		}
		return failure
	})
	l.mustGrant("ann", rights.Viewer, "/shop")
	l.mustGrant("ann", rights.None, "/shop")
	failure = nil
	err := errors.Join(l.Grants.SynchronizeRevocations(t.Context()), l.Grants.SynchronizeRevocations(t.Context()))
	if err != nil || len(saved) != 1 || len(saved[0].Revocations) != 1 || !slices.Equal(saved[0].Limited, []string{"bob"}) {
		t.Errorf("the master has saved %v: %v", saved, err)
	}
}
