package access_test

import (
	"context"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/rights"
)

// authenticated returns the principal that a master finds in a proof.
func (l *leader) authenticated(proof string) (who access.Principal) {
	serve(l.Guard, proof, "/login-code", func(_ http.ResponseWriter, r *http.Request) { who = access.Of(r) })
	return who
}

// addHost makes the master accept root@host2.troupe with the secret "secret", until the returned function revokes it.
func (l *leader) addHost() (proof string, revoke func()) {
	var revoked atomic.Bool
	l.Grants.Credentials.Add(func(principal string) (string, bool) {
		switch {
		case principal != "root@host2.troupe":
			return "", false
		case revoked.Load():
			return "the secret of a later host", false
		}
		return "secret", false
	})
	return basic("root@host2.troupe"), func() { revoked.Store(true) }
}

// Nothing that a revoked credential has obtained logs in as a later one with its name.
func TestLoginsEndWithTheirCredential(t *testing.T) {
	l := newLeader(t, "")
	asAdmin := func(change func(r *http.Request) error) {
		serve(l.Guard, basic("ops"), "/tokens", func(_ http.ResponseWriter, r *http.Request) {
			if err := change(r); err != nil {
				t.Fatal(err)
			}
		})
	}
	var token access.Credential
	create := func(r *http.Request) (err error) {
		token, err = l.CreateToken(r, l.store, "ci", []access.Grant{{Level: rights.Viewer, Group: "/shop"}}, 0)
		return err
	}
	asAdmin(create)
	host, revokeHost := l.addHost()
	for proof, replace := range map[string]func(){
		host: revokeHost,
		"Bearer " + token.Secret: func() {
			asAdmin(func(r *http.Request) error { return l.RevokeToken(r, l.store, "ci") })
			asAdmin(create)
		},
	} {
		who := l.authenticated(proof)
		session, _, err := l.Logins.Issue(l.Logins.Redeem(l.Logins.NewCode(who, time.Hour)))
		if err != nil || l.authenticated("Bearer "+session).Name != who.Name {
			t.Fatalf("%s can't log in: %v", who.Name, err)
		}
		codes := []string{l.Logins.NewCode(who, time.Hour), l.Logins.NewCode(l.authenticated("Bearer "+session), time.Hour)}
		replace()
		if access.IsToken(who.Name) { // Its request for a code was under way.
			codes = append(codes, l.Logins.NewCode(who, time.Hour))
		}
		for i, code := range codes {
			if _, _, err := l.Logins.Issue(l.Logins.Redeem(code)); err == nil {
				t.Errorf("code %d of %s still logs in", i, who.Name)
			}
		}
		if got := status(l.Guard, "Bearer "+session, "/state"); got != http.StatusUnauthorized {
			t.Errorf("the session of %s gets status %d", who.Name, got)
		}
	}
}

// The revocation of a host or a client ends its streams and terminals at masters and agents, and no others.
func TestStreamsOfRevokedHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLeader(t, "")
		l.Authenticators[access.Scheduler] = l.Authenticators[access.ReadOnly]
		host, revoke := l.addHost()
		accepted := []access.Authenticator{&access.Masters{Leader: leaderAddress, Client: &http.Client{Transport: l}}}
		agent := &access.Guard{Group: access.AgentEndpoints, Authenticators: map[access.Realm][]access.Authenticator{access.ReadOnly: accepted}}
		streams, end := map[string][]context.Context{}, make(chan struct{})
		defer close(end)
		for _, proof := range []string{host, basic("ops")} {
			for _, at := range []struct {
				guard    *access.Guard
				endpoint string
			}{{agent, "/state"}, {l.Guard, "/state"}, {l.Guard, "/api/v1/scheduler"}} {
				go serve(at.guard, proof, at.endpoint, func(_ http.ResponseWriter, r *http.Request) {
					streams[proof] = append(streams[proof], r.Context())
					<-end
				})
				synctest.Wait()
			}
		}
		expectOpen := func(proof string, want int) {
			t.Helper()
			open := 0
			for _, stream := range streams[proof] {
				if stream.Err() == nil {
					open++
				}
			}
			if open != want {
				t.Errorf("%d streams are open, want %d", open, want)
			}
		}
		hosttest.Advance(time.Minute)
		expectOpen(host, 3)
		revoke()
		hosttest.Advance(5 * time.Second)
		expectOpen(host, 0)
		expectOpen(basic("ops"), 3)
	})
}

// The admin of another team can't keep a token from being revoked by giving it a grant.
func TestForeignTokenGetsNoGrant(t *testing.T) {
	l := newLeader(t, "")
	l.mustGrant("ann", rights.Admin, "/shop")
	l.mustGrant("eve@example.com", rights.Admin, "/blog")
	serve(l.Guard, basic("ops"), "/tokens", func(_ http.ResponseWriter, r *http.Request) {
		if _, err := l.CreateToken(r, l.store, "ci", []access.Grant{{Level: rights.Viewer, Group: "/shop"}}, 0); err != nil {
			t.Fatal(err)
		}
	})
	if l.grant(l.provided("eve@example.com"), access.Grant{Principal: "token:ci", Level: rights.Viewer, Group: "/blog"}) == nil {
		t.Error("the admin of another group can give the token a grant")
	}
	if err := l.grant(basic("ann"), access.Grant{Principal: "token:ci", Level: rights.Deployer, Group: "/shop/eu"}); err != nil {
		t.Error(err)
	}
}
