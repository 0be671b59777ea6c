package access_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/rights"
)

// leader is the guard of a leading master with an identity provider and an empty registry.
type leader struct {
	*access.Guard
	t     *testing.T
	store *access.Store
	// failure is the error of the registrar for writes.
	failure string
}

func newLeader(t *testing.T, acls string) *leader {
	known := access.NewCredentials(access.Credential{Principal: "ops", Secret: "secret"}, access.Credential{Principal: "ann", Secret: "secret"},
		access.Credential{Principal: "service", Secret: "secret"})
	grants := &access.Grants{Credentials: known, Services: []string{"service"}, Admins: []string{"ops"}, Provider: true}
	logins := access.NewLogins(known, access.NewTokens([]byte("key")))
	logins.Reserved, logins.Grants = known, grants
	accepted := []access.Authenticator{access.Basic{Credentials: known}, logins}
	l := &leader{t: t, Guard: &access.Guard{Group: access.MasterEndpoints, Grants: grants, Logins: logins,
		Authenticators: map[access.Realm][]access.Authenticator{access.ReadOnly: accepted, access.ReadWrite: accepted}}}
	if acls != "" {
		rules, err := access.ParseACLs(acls)
		if err != nil {
			t.Fatal(err)
		}
		l.Authorizer = rules
	}
	l.store = &access.Store{Ask: func(_ context.Context, question proto.Message) (proto.Message, error) {
		if _, lists := question.(*local.ListGrantees); lists {
			return &local.GranteesListed{}, nil
		}
		return &local.RegistryOperationApplied{Error: l.failure}, nil
	}}
	grants.Lead(l.store)
	return l
}

func basic(name string) string {
	r := &http.Request{Header: http.Header{}}
	r.SetBasicAuth(name, "secret")
	return r.Header.Get("Authorization")
}

// provided returns the proof of a user of the identity provider.
func (l *leader) provided(name string, groups ...string) string {
	token, _, err := l.Logins.Issue(access.Principal{Name: name, Groups: groups})
	if err != nil {
		l.t.Fatal(err)
	}
	return "Bearer " + token
}

// serve calls handle if the guard admits a request.
func serve(g *access.Guard, proof, endpoint string, handle http.HandlerFunc) *httptest.ResponseRecorder {
	r, w := httptest.NewRequest(http.MethodGet, endpoint, nil), httptest.NewRecorder()
	r.Header.Set("Authorization", proof)
	g.Protect(endpoint, handle).ServeHTTP(w, r)
	return w
}

func status(g *access.Guard, proof, endpoint string) int {
	return serve(g, proof, endpoint, func(http.ResponseWriter, *http.Request) {}).Code
}

func (l *leader) grant(proof string, changes ...access.Grant) error {
	err := errors.New("not admitted")
	serve(l.Guard, proof, "/access", func(_ http.ResponseWriter, r *http.Request) { err = l.ChangeGrants(r, l.store, changes, false) })
	return err
}

func (l *leader) mustGrant(principal string, level rights.Level, group string) {
	l.t.Helper()
	if err := l.grant(basic("ops"), access.Grant{Principal: principal, Level: level, Group: group}); err != nil {
		l.t.Fatal(err)
	}
}

func (l *leader) level(proof, group string) (level rights.Level) {
	serve(l.Guard, proof, "/access", func(_ http.ResponseWriter, r *http.Request) { level = access.Rights(r).Level(group) })
	return level
}

// RoundTrip responds like the endpoint /rights.
func (l *leader) RoundTrip(r *http.Request) (*http.Response, error) {
	return serve(l.Guard, r.Header.Get("Authorization"), "/rights", func(w http.ResponseWriter, r *http.Request) {
		json.NewEncoder(w).Encode(map[string]any{"principal": access.Name(r), "grants": access.Of(r).Grants(), "acls": l.AllRights(r)})
	}).Result(), nil
}

func leaderAddress(context.Context) (string, error) { return "http://master", nil }

func TestUsersHaveOnlyTheirGrants(t *testing.T) {
	l := newLeader(t, "")
	dev, other := l.provided("dev@example.com", "shop-dev"), l.provided("other@example.com")
	first := access.Grant{Principal: "group:shop-dev", Level: rights.Deployer, Group: "/shop"}
	for _, proof := range []string{other, basic("ann")} {
		if status(l.Guard, proof, "/state") != http.StatusForbidden || l.grant(proof, first) == nil {
			t.Error("a user has access to a cluster without grants")
		}
	}
	l.mustGrant(first.Principal, first.Level, first.Group)
	if l.level(dev, "/shop/eu") != rights.Deployer || l.level(dev, "/shop2") != rights.None || status(l.Guard, dev, "/flags") != http.StatusForbidden {
		t.Error("the grant of the group doesn't apply")
	}
	l.mustGrant(first.Principal, rights.None, first.Group)
	for _, proof := range []string{dev, other, basic("ann")} {
		if w := serve(l.Guard, proof, "/state", nil); w.Code != http.StatusForbidden || !strings.Contains(w.Body.String(), "troupe access grant") {
			t.Errorf("without a grant: %d %s", w.Code, w.Body)
		}
	}
	l.mustGrant("ann", rights.Admin, "/")
	if err := l.grant(basic("ann"), access.Grant{Principal: "ann", Group: "/"}); err == nil || !strings.Contains(err.Error(), "no longer") {
		t.Errorf("an admin locks itself out: %v", err)
	}
}

// Under the name of Mesos, credentials need no grant, unless they have had one. Users of the provider always do.
func TestPermissiveMaster(t *testing.T) {
	l := newLeader(t, "")
	l.Grants.Admins, l.Grants.Permissive = nil, true
	if l.level(basic("ann"), "/") != rights.Admin || l.level(l.provided("dev@example.com"), "/") != rights.None {
		t.Error("want an unlimited credential, and a limited user of the provider")
	}
	if err := l.grant(basic("ops"), access.Grant{Principal: "ann", Level: rights.Viewer, Group: "/shop"}); err == nil {
		t.Error("a credential gets a grant that a restore would turn into all permissions")
	}
	if l.leadWith(storedGrantees{"ann": {Principal: "ann"}}); l.level(basic("ann"), "/") != rights.None {
		t.Error("a credential with a revoked grant is unlimited")
	}
	l.Grants.Remember(access.Record{Limited: []string{"ann"}}, nil)
	if l.leadWith(nil); l.level(basic("ann"), "/") != rights.None {
		t.Error("a credential is unlimited after the restore of a backup from before its grant")
	}
	l.Grants.Lead(nil)
	if ann, ops := status(l.Guard, basic("ann"), "/flags"), status(l.Guard, basic("ops"), "/flags"); ann == ops || ops != http.StatusOK {
		t.Errorf("without a leader, ann gets %d and ops %d", ann, ops)
	}
}

func TestRulesOfTheACLsKeepTheirMeaning(t *testing.T) {
	l := newLeader(t, `{"permissive": false,
		"run_tasks": [{"principals": {"values": ["ops"]}, "users": {"type": "ANY"}}, {"principals": {"values": ["group:frozen"]}, "users": {"type": "NONE"}}],
		"teardown_frameworks": [{"principals": {"values": ["ops"]}, "framework_principals": {"type": "ANY"}}],
		"get_endpoints": [{"principals": {"values": ["group:auditors"]}, "paths": {"values": ["/services/marathon"]}}],
		"view_flags": [{"principals": {"values": ["group:support"]}, "flags": {"type": "ANY"}}]}`)
	l.mustGrant("group:dev", rights.Deployer, "/shop")
	for _, test := range []struct {
		groups     []string
		shop, blog rights.Level
		flags      int
	}{
		{[]string{"dev"}, rights.Deployer, rights.None, http.StatusForbidden},
		{[]string{"dev", "frozen"}, rights.Viewer, rights.None, http.StatusForbidden},
		{[]string{"dev", "auditors"}, rights.Deployer, rights.Viewer, http.StatusForbidden},
		{[]string{"support"}, rights.None, rights.None, http.StatusOK},
	} {
		proof := l.provided("user@example.com", test.groups...)
		if shop, blog, flags := l.level(proof, "/shop"), l.level(proof, "/blog"), status(l.Guard, proof, "/flags"); shop != test.shop || blog != test.blog || flags != test.flags {
			t.Errorf("%v: %v of /shop, %v of /blog, %d for /flags", test.groups, shop, blog, flags)
		}
	}
}

// A route that its author has not marked is closed.
func TestUnlistedRoutesRefuseLimitedUsers(t *testing.T) {
	l := newLeader(t, `{"view_tasks": [{"principals": {"type": "ANY"}, "users": {"type": "ANY"}}]}`)
	l.mustGrant("ann", rights.Admin, "/shop")
	if ann, ops := status(l.Guard, basic("ann"), "/new"), status(l.Guard, basic("ops"), "/new"); ann != http.StatusForbidden || ops != http.StatusOK {
		t.Errorf("ann: %d, ops: %d", ann, ops)
	}
}

func TestLimitedUsersCantRegisterNodes(t *testing.T) {
	l := newLeader(t, "")
	l.mustGrant("ann", rights.Admin, "/shop")
	wire := &access.Wire{Grants: l.Grants}
	for name, want := range map[string]bool{"ann": false, "ops": true, "service": true, "host-with-certificate": true} {
		if wire.Allows(name, access.Messages, "troupe.wire.RegisterAgent") != want || wire.Allows(name, access.SchedulerCalls, "SUBSCRIBE") != want {
			t.Errorf("%s: want %v", name, want)
		}
	}
}

// Whenever a grant is revoked, an agent refuses requests and ends streams within five seconds.
func TestRevocationWithinFiveSeconds(t *testing.T) {
	for delay := time.Duration(0); delay < 5*time.Second; delay += 300 * time.Millisecond {
		synctest.Test(t, func(t *testing.T) {
			l := newLeader(t, "")
			l.mustGrant("group:dev", rights.Viewer, "/shop")
			// The agent also has the key of the logins, which must not let it decide by itself.
			accepted := []access.Authenticator{&access.Masters{Leader: leaderAddress, Client: &http.Client{Transport: l}}, access.NewLogins(nil, access.NewTokens([]byte("key")))}
			agent := &access.Guard{Group: access.AgentEndpoints, Authenticators: map[access.Realm][]access.Authenticator{access.ReadOnly: accepted}}
			dev := l.provided("dev@example.com", "dev")
			status(agent, dev, "/state")
			hosttest.Advance(100 * time.Millisecond) // The cached decision and the stream have different ages.
			var streams []context.Context
			for _, guard := range []*access.Guard{agent, l.Guard} {
				go serve(guard, dev, "/state", func(_ http.ResponseWriter, r *http.Request) {
					streams = append(streams, r.Context())
					<-r.Context().Done()
				})
				synctest.Wait()
			}
			hosttest.Advance(10*time.Second + delay)
			if len(streams) != 2 || streams[0].Err() != nil || streams[1].Err() != nil || status(agent, dev, "/state") != http.StatusOK {
				t.Fatal("the user has no access before the revocation")
			}
			l.mustGrant("group:dev", rights.None, "/shop")
			hosttest.Advance(5 * time.Second)
			if streams[0].Err() == nil || streams[1].Err() == nil || status(agent, dev, "/state") != http.StatusForbidden {
				t.Errorf("revoked after %v: the user still has access", delay)
			}
			l.Logins.Revoke(strings.TrimPrefix(dev, "Bearer "))
			hosttest.Advance(5 * time.Second)
			if got := status(agent, dev, "/state"); got != http.StatusUnauthorized {
				t.Errorf("after logging out: %d", got)
			}
		})
	}
}

// A standby master applies the decisions of the leader. Without one, it accepts only admins.
func TestStandbyAsksTheLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, standby := newLeader(t, ""), newLeader(t, "")
		l.mustGrant("ann", rights.Admin, "/shop")
		var token access.Credential
		serve(l.Guard, basic("ops"), "/tokens", func(_ http.ResponseWriter, r *http.Request) {
			token, _ = l.CreateToken(r, l.store, "ci", []access.Grant{{Level: rights.Viewer, Group: "/shop"}}, 0)
		})
		standby.Grants.Lead(nil)
		var isLeaderLost atomic.Bool
		standby.Grants.Leader.Client = &http.Client{Transport: l}
		standby.Grants.Leader.Leader = func(ctx context.Context) (string, error) {
			if isLeaderLost.Load() {
				return "", errors.New("no leader")
			}
			return leaderAddress(ctx)
		}
		check := func(when string, want string) {
			got := ""
			for _, proof := range []string{basic("ops"), basic("ann"), "Bearer " + token.Secret, l.provided("new@example.com")} {
				got += fmt.Sprint(status(standby.Guard, proof, "/state"), "/", status(standby.Guard, proof, "/quorum/restore"), " ")
			}
			if got != want {
				t.Errorf("%s: %s, want %s", when, got, want)
			}
		}
		check("with a leader", "200/200 200/403 200/403 403/403 ")
		isLeaderLost.Store(true)
		hosttest.Advance(5 * time.Second) // Earlier decisions may have been revoked since, even by this master.
		check("without a leader", "200/200 503/503 503/503 503/503 ")
		if got := status(standby.Guard, basic("service"), "/quorum/restore"); got != http.StatusOK {
			t.Errorf("the credential of a service: %d", got)
		}
	})
}

func TestChangesAreAtomicAndLimited(t *testing.T) {
	l := newLeader(t, "")
	many := func(n int, grant func(i int) (principal, group string)) (all []access.Grant) {
		for i := range n {
			principal, group := grant(i)
			all = append(all, access.Grant{Principal: principal, Level: rights.Viewer, Group: group})
		}
		return all
	}
	for want, changes := range map[string][]access.Grant{
		"more than 100 grants": many(101, func(i int) (string, string) { return "ann", fmt.Sprint("/", i) }),
		"at most 10000":        many(10_001, func(i int) (string, string) { return fmt.Sprint("u", i), "/a" }),
		"over the limit":       many(2000, func(i int) (string, string) { return fmt.Sprint(strings.Repeat("u", 190), i), "/a" }),
		"invalid group":        many(2, func(i int) (string, string) { return "ann", []string{"/shop", "/shop/../blog"}[i] }),
		"invalid principal":    many(2, func(i int) (string, string) { return []string{"ann", "a\nb"}[i], "/shop" }),
	} {
		if err := l.grant(basic("ops"), changes...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	l.failure = "no space left on device"
	if err := l.grant(basic("ops"), access.Grant{Principal: "ann", Level: rights.Viewer, Group: "/"}); err == nil || !strings.Contains(err.Error(), l.failure) {
		t.Errorf("with a full disk: %v", err)
	}
	if grantees, enforced, _ := l.store.List(t.Context()); len(grantees) > 0 || enforced {
		t.Errorf("refused changes have stored %v", grantees)
	}
}

// A service accepts the token of a limited user only together with the levels for which the master has signed it.
func TestServiceTokensAreBoundToLevels(t *testing.T) {
	l := newLeader(t, "")
	l.mustGrant("ann", rights.Deployer, "/shop")
	forwarded := httptest.NewRequest(http.MethodGet, "/v2/apps", nil)
	serve(l.Guard, basic("ann"), "/services", func(_ http.ResponseWriter, r *http.Request) {
		r, done, err := l.Admit(r, access.Service{Name: "marathon", Principal: "service", Groups: true}, "/v2/apps")
		if err != nil {
			t.Fatal(err)
		}
		defer done()
		l.Forward(r, forwarded, "service")
		if _, _, err := l.Admit(r, access.Service{Name: "other", Principal: "service"}, "/"); err == nil {
			t.Error("a service that doesn't know groups admits a limited user")
		}
	})
	service := access.NewServiceTokens("secret")
	if who, err := service.Authenticate(forwarded); who.Name != "ann" {
		t.Errorf("with the header: %v", err)
	}
	forwarded.Header.Del("Troupe-Grants") // as a service of an earlier version sees it
	if _, err := service.Authenticate(forwarded); err == nil {
		t.Error("the token is valid without the header")
	}
}
