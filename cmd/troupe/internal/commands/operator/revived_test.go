package operator

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/messages/local"
)

func TestRevived(t *testing.T) {
	// grantee has grants of the form LEVEL=GROUP, and a token if it has a digest.
	grantee := func(principal, digest string, grants ...string) *local.Grantee {
		one := &local.Grantee{Principal: principal}
		if digest != "" {
			one.Token = &local.AccessToken{Digest: []byte(digest)}
		}
		for _, grant := range grants {
			level, group, _ := strings.Cut(grant, "=")
			one.Grants = append(one.Grants, &local.Grant{Level: level, Group: group})
		}
		return one
	}
	expired := grantee("token:expired", "e", "admin=/")
	expired.Token.Expires = 1
	restored := &local.GranteesListed{Enforced: true, Grantees: []*local.Grantee{
		grantee("ann", "", "admin=/shop", "viewer=/blog"), grantee("bob", "", "deployer=/shop/eu"), grantee("group:dev", "", "viewer=/"), expired,
		grantee("token:kept", "k", "viewer=/"), grantee("token:narrowed", "n", "viewer=/a", "viewer=/b"),
		grantee("token:replaced", "old", "deployer=/shop"), grantee("token:revoked", "r", "deployer=/shop"),
	}}
	present := &local.GranteesListed{Enforced: true, Grantees: []*local.Grantee{
		grantee("ann", "", "viewer=/shop", "viewer=/blog"), grantee("bob", "", "admin=/shop"), grantee("eve", ""), grantee("group:new", "", "viewer=/"),
		grantee("token:kept", "k", "viewer=/"), grantee("token:narrowed", "n", "viewer=/a"), grantee("token:new", "x", "viewer=/"),
		grantee("token:replaced", "new", "deployer=/shop"),
	}}
	want := []string{
		"grant of ann: admin of /shop",
		"grant of group:dev: viewer of /",
		"grant of token:narrowed: viewer of /b",
		"token replaced: deployer of /shop (an earlier token with this name)",
		"token revoked: deployer of /shop",
	}
	if got := revived(restored, present, time.Now()); !slices.Equal(got, want) {
		t.Errorf("got\n%s", strings.Join(got, "\n"))
	}
	present.Grantees = append(present.Grantees, &local.Grantee{Principal: "token:brief", Token: &local.AccessToken{Digest: []byte("b"), Expires: 1}})
	if got, want := lostTokens(restored, present, time.Now()), []string{"new", "replaced"}; !slices.Equal(got, want) {
		t.Errorf("the lost tokens are %q, want %q", got, want)
	}
	if got := revived(present, present, time.Now()); got != nil {
		t.Errorf("a current backup brings back %q", got)
	}
}

func TestRevokedClientsAreNotRevived(t *testing.T) {
	restored := &local.GranteesListed{}
	for _, name := range []string{"revoked", "valid", "reused", "replaced"} {
		restored.Grantees = append(restored.Grantees, &local.Grantee{Principal: "token:" + name, Token: &local.AccessToken{Digest: []byte(name)}})
	}
	const client = local.JoinedHost_LIMITED_CLIENT
	dropRevokedClients(restored, []*local.JoinedHost{
		{Name: "revoked", Kind: client, Joined: 10, Revoked: 20, Tokens: [][]byte{[]byte("revoked")}},
		{Name: "valid", Kind: client, Joined: 10, Tokens: [][]byte{[]byte("valid")}},
		{Name: "reused", Kind: client, Joined: 10, Revoked: 20, Tokens: [][]byte{[]byte("another")}},
		{Name: "replaced", Kind: client, Joined: 30, Revoked: 20, Tokens: [][]byte{[]byte("replaced"), []byte("later")}},
	})
	got := slices.Sorted(slices.Values(revived(restored, &local.GranteesListed{}, time.Now())))
	if want := []string{"token reused: no grants", "token valid: no grants"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestChangedSecrets(t *testing.T) {
	restored := &local.SecretsListed{Secrets: []*local.StoredSecret{{Name: "kept", ChangedNanos: 1}, {Name: "rotated", ChangedNanos: 1}}}
	present := &local.SecretsListed{Secrets: []*local.StoredSecret{
		{Name: ".internal", ChangedNanos: 2}, {Name: "kept", ChangedNanos: 1}, {Name: "new", ChangedNanos: 2}, {Name: "rotated", ChangedNanos: 2},
	}}
	if got, want := changedSecrets(restored, present), []string{"new", "rotated"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestRevivedSecrets(t *testing.T) {
	restored := &local.SecretsListed{Secrets: []*local.StoredSecret{{Name: ".internal"}, {Name: "deleted"}, {Name: "kept"}}}
	present := &local.SecretsListed{Secrets: []*local.StoredSecret{{Name: "kept"}, {Name: "new"}}}
	if got, want := revivedSecrets(restored, present), []string{"deleted"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := revivedSecrets(restored, nil); got != nil {
		t.Errorf("an unreadable registry lacks %q", got)
	}
}
