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

// restarted returns a master that has no leader, and knows only what it has saved.
func restarted(t *testing.T, saved *bool) *leader {
	l := newLeader(t, "")
	l.Authenticators[access.Scheduler] = l.Authenticators[access.ReadWrite]
	l.Optional = l.Authenticators[access.ReadWrite]
	l.Grants.Lead(nil)
	l.Grants.Remember(saved, func(bool) error { return nil })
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
	for _, test := range []struct {
		name                     string
		saved                    *bool
		services, reads, changes bool
	}{
		{"grants", new(true), true, false, false},
		{"grants without services", new(true), false, false, false},
		{"upgraded or new", nil, true, false, false},
		{"stopped before the first grant", new(false), true, true, false},
		{"configured like Mesos", nil, false, true, true},
		{"configured like Mesos, no grants", new(false), false, true, true},
	} {
		t.Run(test.name, func(t *testing.T) {
			l := restarted(t, test.saved)
			if !test.services {
				l.Grants.Services = nil
			}
			for _, endpoint := range endpoints {
				rule, _ := access.Find(access.MasterEndpoints, endpoint)
				if rule.Realm == access.Open && !rule.Identify {
					continue
				}
				for _, method := range []string{http.MethodGet, http.MethodPost, http.MethodPut, http.MethodDelete} {
					want := test.changes
					if rule.Anybody || method == http.MethodGet && (rule.Realm == access.ReadOnly || rule.Realm == access.Open) {
						want = test.reads
					}
					for _, proof := range []string{basic("ann"), l.provided("dev@example.com")} {
						if got := actsAs(l.Guard, proof, method, endpoint); got != want {
							t.Errorf("%s %s of a user passes: %v", method, endpoint, got)
						}
					}
					if actsAs(l.Guard, "Bearer troupe_secret", method, endpoint) {
						t.Errorf("%s %s of a token passes", method, endpoint)
					}
					if test.services && !actsAs(l.Guard, basic("service"), method, endpoint) {
						t.Errorf("%s %s of a service is refused", method, endpoint)
					}
				}
			}
		})
	}
}

// A standby doesn't report a missing leader if only the standby has a user's credential.
func TestCredentialThatTheLeaderLacks(t *testing.T) {
	for _, hasGrants := range []bool{false, true} {
		standby := restarted(t, &hasGrants)
		standby.Grants.Leader.Leader, standby.Grants.Leader.Client = leaderAddress, &http.Client{Transport: newLeader(t, "")}
		standby.Authenticators[access.ReadWrite] = []access.Authenticator{
			access.Basic{Credentials: access.NewCredentials(access.Credential{Principal: "newcomer", Secret: "secret"})},
		}
		request, response := httptest.NewRequest(http.MethodPost, "/", nil), httptest.NewRecorder()
		request.Header.Set("Authorization", basic("newcomer"))
		standby.Protect("/quorum/restore", http.NotFoundHandler()).ServeHTTP(response, request)
		if response.Code != http.StatusForbidden || !strings.Contains(response.Body.String(), "the same credentials") {
			t.Errorf("grants %t: got %d %s", hasGrants, response.Code, response.Body)
		}
	}
}

func TestNodesWithoutALeader(t *testing.T) {
	wire := &access.Wire{Grants: restarted(t, new(true)).Grants}
	for name, want := range map[string]bool{"ann": false, "service": true} {
		if wire.Allows(name, access.Messages, "troupe.wire.RegisterAgent") != want || wire.Allows(name, access.SchedulerCalls, "SUBSCRIBE") != want {
			t.Errorf("%s: want %v", name, want)
		}
	}
}

// Agents and services keep no decision over a restart, and get none from a master that doesn't know the grants.
func TestOtherDaemonsWithoutALeader(t *testing.T) {
	master := restarted(t, new(true))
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

// After the loss of all logs, a user who was limited must not have all permissions.
func TestLostGrantsLimitAllUsers(t *testing.T) {
	l := newLeader(t, "")
	l.Grants.Remember(new(true), func(enforced bool) error {
		if !enforced {
			t.Error("the master forgets its grants")
		}
		return nil
	})
	expect := func(lost bool) {
		t.Helper()
		wire := &access.Wire{Grants: l.Grants}
		if l.Grants.AreLost(t.Context()) != lost || wire.Allows("ops", access.Messages, "troupe.wire.RegisterAgent") == lost {
			t.Errorf("want lost grants and a limited user: %v", lost)
		}
		if !wire.Allows("service", access.Messages, "troupe.wire.RegisterAgent") {
			t.Error("a service is refused")
		}
	}
	expect(true)
	if err := l.grant(basic("service"), access.Grant{Principal: "ann", Level: rights.Viewer, Group: "/shop"}); err != nil {
		t.Fatal(err)
	}
	expect(false)
}

func TestMastersSaveWhatTheyLearn(t *testing.T) {
	var saved []bool
	var failure error
	save := func(enforced bool) error {
		if failure == nil {
			saved = append(saved, enforced)
		}
		return failure
	}
	l := newLeader(t, "")
	l.Grants.Services = nil
	l.Grants.Remember(new(true), save) // The registry is that of an older backup.
	l.mustGrant("ann", rights.Viewer, "/shop")
	l.mustGrant("ann", rights.Admin, "/shop")
	l.mustGrant("ann", rights.None, "/shop")
	if !slices.Equal(saved, []bool{false, true, true}) { // after the first read, the first grant and the revocation
		t.Errorf("the leader has saved %v", saved)
	}

	standby := &access.Grants{}
	saved = nil
	standby.Remember(nil, save)
	for _, step := range []struct {
		enforced, answered bool
		failure            error
		want               []bool
	}{
		{false, false, nil, nil},
		{false, true, nil, []bool{false}},
		{true, true, errors.New("no space left on device"), []bool{false}},
		{false, true, nil, []bool{false, true}}, // a new leader during its recovery
		{true, true, nil, []bool{false, true}},
	} {
		failure = step.failure
		if standby.LearnFromLeader(func() (bool, bool) { return step.enforced, step.answered }); !slices.Equal(saved, step.want) {
			t.Errorf("after %+v, the standby has saved %v", step, saved)
		}
	}
}
