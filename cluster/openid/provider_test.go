package openid

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/coreos/go-oidc/v3/oidc/oidctest"
	"github.com/golang-jwt/jwt/v5"
)

// ID tokens can have any asymmetric algorithm that the provider lists, and one group can be a string.
func TestIdentify(t *testing.T) {
	must := func(key crypto.Signer, err error) crypto.Signer {
		if err != nil {
			t.Fatal(err)
		}
		return key
	}
	rsaKey, curveKey := must(rsa.GenerateKey(rand.Reader, 2048)), must(ecdsa.GenerateKey(elliptic.P384(), rand.Reader))
	edwardsKey := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	keys := &oidctest.Server{Algorithms: []string{"PS256", "RS512", "ES384", "EdDSA", "HS256"}, PublicKeys: []oidctest.PublicKey{
		{PublicKey: rsaKey.Public()}, {PublicKey: curveKey.Public()}, {PublicKey: edwardsKey.Public()},
	}}
	server := httptest.NewServer(keys)
	defer server.Close()
	keys.SetIssuer(server.URL)
	provider := New(server.URL, "troupe", "", "")
	for _, test := range []struct {
		algorithm   string
		key, groups any
		want        []string // nil: the token is rejected
	}{
		{"PS256", rsaKey, "ops", []string{"ops"}},
		{"RS512", rsaKey, []string{"ops", "dev"}, []string{"ops", "dev"}},
		{"ES384", curveKey, "site reliability", []string{"site reliability"}},
		{"EdDSA", edwardsKey, "", []string{}},
		{"RS384", rsaKey, "ops", nil}, // not listed
		{"HS256", []byte(edwardsKey.Public().(ed25519.PublicKey)), "ops", nil},
	} {
		token, err := jwt.NewWithClaims(jwt.GetSigningMethod(test.algorithm), jwt.MapClaims{
			"iss": server.URL, "aud": "troupe", "exp": time.Now().Add(time.Hour).Unix(), "email": "ann@example.com", "groups": test.groups,
		}).SignedString(test.key)
		if err != nil {
			t.Fatal(err)
		}
		who, _, err := provider.Identify(t.Context(), Proof{IDToken: token})
		if (err == nil) != (test.want != nil) || !slices.Equal(who.Groups, test.want) {
			t.Errorf("%s with the groups %q: %q, %v", test.algorithm, test.groups, who.Groups, err)
		}
	}
}
