package access_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/messages/rights"
)

// numbered returns n grants. NUMBER in the principal and the group is replaced.
func numbered(n int, principal string, level rights.Level, group string) (all []access.Grant) {
	for i := range n {
		number := strings.NewReplacer("NUMBER", fmt.Sprint(i))
		all = append(all, access.Grant{Principal: number.Replace(principal), Level: level, Group: number.Replace(group)})
	}
	return all
}

func expectError(t *testing.T, err error, want string) {
	t.Helper()
	if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
		t.Fatalf("got %v, want %q", err, want)
	}
}

func TestAdminsOfGroupsLeaveRoomForOthers(t *testing.T) {
	for _, test := range []struct {
		staging, prod string
		percent       int
	}{{"/staging", "/prod", 100}, {"/teams/staging", "/teams/prod", 50}} {
		l := newLeader(t, "")
		l.mustGrant("stan", rights.Admin, test.staging)
		l.mustGrant("pam", rights.Admin, test.prod)
		stan, pam := l.provided("stan"), l.provided("pam")
		createToken := func(proof, name, group string) (err error) {
			serve(l.Guard, proof, "/access", func(_ http.ResponseWriter, r *http.Request) {
				_, err = l.CreateToken(r, l.store, name, []access.Grant{{Level: rights.Viewer, Group: group}}, 0)
			})
			return err
		}

		expectError(t, l.grant(stan, numbered(test.percent, "user", rights.Viewer, test.staging+"/NUMBER")...), "")
		expectError(t, l.grant(stan, numbered(1, "user", rights.Viewer, test.staging)...), "grants in "+test.staging)
		expectError(t, l.grant(pam, numbered(1, "user", rights.Viewer, test.prod)...), "")

		for n := range test.percent {
			expectError(t, createToken(stan, fmt.Sprint("ci", n), test.staging), "")
		}
		expectError(t, createToken(stan, "another", test.staging), "tokens, over its limit")
		expectError(t, createToken(pam, "prod", test.prod), "")

		expectError(t, l.grant(stan, numbered(10*test.percent, "userNUMBER", rights.Viewer, test.staging)...), "principals with grants, over its limit")

		// Entries without grants belong to no group.
		for round := range 3 {
			users := fmt.Sprint("round", round, "-NUMBER")
			expectError(t, l.grant(stan, numbered(90, users, rights.Viewer, test.staging)...), "")
			expectError(t, l.grant(stan, numbered(90, users, rights.None, test.staging)...), "")
		}
		l.mustGrant("ann", rights.Viewer, test.staging)
		expectError(t, l.grant(stan, append(numbered(20, "lastNUMBER", rights.Viewer, test.staging),
			append(numbered(20, "lastNUMBER", rights.None, test.staging), numbered(1, "ann", rights.None, test.staging)...)...)...), "")
		if grantees, _, _ := l.store.List(t.Context()); len(grantees) > test.percent+100 {
			t.Errorf("%d entries are stored", len(grantees))
		}
		if level := l.level(basic("ann"), "/"); level != rights.None {
			t.Errorf("a credential has become %v by losing its grant", level)
		}
	}
}

// Grants for the groups of an identity provider add up, and could exceed the header of requests to services.
func TestCrowdedGroupDoesNotLockUserOut(t *testing.T) {
	l := newLeader(t, "")
	l.mustGrant("pam", rights.Deployer, "/prod")
	for _, name := range []string{"a", "b", "c"} {
		expectError(t, l.grant(basic("ops"), numbered(100, "group:"+name, rights.Viewer, "/staging/"+strings.Repeat(name, 180)+"NUMBER")...), "")
	}
	forwarded := httptest.NewRequest(http.MethodGet, "/v2/apps", nil)
	serve(l.Guard, l.provided("pam", "a", "b", "c"), "/services", func(_ http.ResponseWriter, r *http.Request) {
		expectError(t, l.Forward(r, forwarded, "service"), "")
	})
	if got := forwarded.Header.Get("Troupe-Grants"); got != `{"/prod":"deployer"}` {
		t.Errorf("forwarded the grants %.100s", got)
	}
}
