package access

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/pattern"
	"github.com/troupe-project/troupe/messages/rights"
)

// A token is a credential that the masters create and store, with the principal token:NAME. Clients send its secret as a
// bearer token, or by basic authentication with its principal or the user "token".

const (
	tokenPrefix = "token:"
	groupPrefix = "group:"
	// secretPrefix lets people and scanners recognize a leaked secret.
	secretPrefix = "troupe_"
)

var tokenName = pattern.Of(`^[a-z0-9][a-z0-9._-]{0,62}$`)

// TokenInfo describes a token without its secret.
type TokenInfo struct {
	Name   string  `json:"name"`
	Grants []Grant `json:"grants"`
	// Created and Expires are in seconds since 1970. Expires is 0 for a token that doesn't expire.
	Created int64  `json:"created"`
	Expires int64  `json:"expires"`
	Creator string `json:"creator"`
	// Metrics means that the token reads all metrics without a grant.
	Metrics bool `json:"metrics,omitempty"`
}

// IsToken reports whether a principal is that of a token.
func IsToken(principal string) bool { return strings.HasPrefix(principal, tokenPrefix) }

// CreateToken stores a token with levels in groups, and returns its credential. A validity of 0 is unlimited.
func (g *Guard) CreateToken(r *http.Request, store *Store, name string, levels []Grant, validity time.Duration) (Credential, error) {
	if len(levels) == 0 || slices.ContainsFunc(levels, func(grant Grant) bool { return grant.Level == rights.None }) {
		return Credential{}, invalid("a token needs a level in at least one group, as in `troupe token create --deployer=/shop`")
	}
	token := &local.AccessToken{}
	if validity > 0 {
		token.Expires = time.Now().Add(validity).Unix()
	}
	return g.addToken(r, store, name, token, levels)
}

// addToken gives a token its secret, and stores it.
func (g *Guard) addToken(r *http.Request, store *Store, name string, token *local.AccessToken, levels []Grant) (Credential, error) {
	made := Credential{Principal: tokenPrefix + name, Secret: secretPrefix + strings.ToLower(rand.Text())}
	if !tokenName().MatchString(name) {
		return made, invalid("invalid name %q: expected at most 63 lowercase letters, digits, dots, underscores and hyphens", name)
	}
	digest := sha256.Sum256([]byte(made.Secret))
	token.Digest, token.Created, token.Creator = digest[:], time.Now().Unix(), Name(r)
	return made, g.edit(r, store, false, func(e *editor) error {
		if err := e.caller.Require(rights.Admin, "/"); err != nil && token.Metrics {
			return forbidden(err)
		}
		exists := e.grantees[made.Principal] != nil
		e.grantees[made.Principal] = &local.Grantee{Principal: made.Principal, Token: token}
		for _, grant := range levels {
			grant.Principal = made.Principal
			if err := e.set(grant); err != nil {
				return err
			}
		}
		switch {
		case exists:
			return &ChangeError{http.StatusConflict, "the token " + name + " already exists; choose another name, or first use `troupe token revoke " + name + "`"}
		case len(store.cache.Peek().tokens) >= mostTokens:
			return invalid("the cluster has %d tokens, which is the limit; revoke unused ones with `troupe token revoke`", mostTokens)
		}
		return nil
	})
}

// RevokeToken deletes a token. This requires Admin in all of its groups.
func (g *Guard) RevokeToken(r *http.Request, store *Store, name string) error {
	return g.edit(r, store, false, func(e *editor) error {
		token := e.grantees[tokenPrefix+name]
		if token == nil || !Administers(e.caller, Name(r), token) {
			if len(e.caller.Groups(rights.Admin)) == 0 {
				return &ChangeError{http.StatusForbidden, "Not authorized: only admins can revoke tokens"}
			}
			return &ChangeError{http.StatusNotFound, "token " + name + " not found in your groups; see `troupe token list`"}
		}
		for _, grant := range token.Grants {
			if e.caller.Level(grant.Group) < rights.Admin {
				return &ChangeError{http.StatusForbidden, "Not authorized: the token " + name + " also has grants in other groups; remove yours with `troupe access revoke`"}
			}
		}
		delete(e.grantees, token.Principal)
		return nil
	})
}

// DeleteTokens deletes the tokens with these digests, if they exist.
func (g *Grants) DeleteTokens(ctx context.Context, digests [][]byte) error {
	store := g.store.Load()
	table, err := store.table(ctx)
	if err != nil {
		return err
	}
	for _, digest := range digests {
		if len(digest) != sha256.Size || table.tokens[[sha256.Size]byte(digest)] == "" {
			continue
		}
		err := store.update(ctx, false, func(grantees map[string]*local.Grantee) error {
			maps.DeleteFunc(grantees, func(_ string, one *local.Grantee) bool { return bytes.Equal(one.GetToken().GetDigest(), digest) })
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// Administers reports whether a user may see a token: as an admin of one of its groups, or as its creator.
func Administers(who rights.Set, name string, token *local.Grantee) bool {
	for _, grant := range token.Grants {
		if who.Level(grant.Group) == rights.Admin {
			return true
		}
	}
	return who.Level("/") == rights.Admin || token.GetToken().GetCreator() == name && len(who.Groups(rights.Admin)) > 0
}

// isValid reports whether a stored token has this digest and hasn't expired.
func isValid(token *local.AccessToken, digest []byte) bool {
	return token != nil && subtle.ConstantTimeCompare(token.Digest, digest) == 1 && (token.Expires == 0 || time.Now().Unix() < token.Expires)
}

var errTokenInvalid = errors.New("the token is unknown, revoked or expired")

// Authenticate implements Authenticator for tokens.
func (g *Grants) Authenticate(r *http.Request) (Principal, error) {
	name, secret := "", bearer(r)
	if user, password, isBasic := r.BasicAuth(); isBasic && user+":" == tokenPrefix {
		var named bool
		if name, secret, named = strings.Cut(password, ":"); !named { // Basic authentication divides the principal at its colon.
			name, secret = "", password
		}
	}
	if !strings.HasPrefix(secret, secretPrefix) {
		return Principal{}, errNoProof
	}
	store := g.store.Load()
	table, err := store.table(r.Context())
	if err != nil {
		who, err := g.Leader.authenticate(r, standbyTimeout)
		if err != nil && !errors.Is(err, errUnproved) {
			err = errUndecided
		}
		return who, err
	}
	if strings.HasPrefix(secret, TaskSecretPrefix) {
		return store.authenticateTask(r.Context(), secret)
	}
	digest := sha256.Sum256([]byte(secret))
	principal := table.tokens[digest]
	token := table.grantees[principal].GetToken()
	if token == nil || name != "" && tokenPrefix+name != principal {
		return Principal{}, errTokenInvalid
	}
	store.noteUse(principal, token)
	if !isValid(token, digest[:]) {
		return Principal{}, expiryOf(principal, token)
	}
	who := Principal{Name: principal, token: digest[:]}
	if token.Expires != 0 {
		who.Expires = time.Unix(token.Expires, 0)
	}
	return who, nil
}

// Challenge implements Authenticator. Tokens use the schemes of other authenticators.
func (*Grants) Challenge(string, error) string { return "" }

// digestOf returns the digest of a valid token, or nil. Only the leading master knows it.
func (g *Grants) digestOf(principal string) []byte {
	if g == nil {
		return nil
	}
	table, err := g.store.Load().table(context.Background())
	if err != nil {
		return nil
	}
	if token := table.grantees[principal].GetToken(); isValid(token, token.GetDigest()) {
		return token.Digest
	}
	return nil
}

// tokenLoginSalt is part of the key for the logins of tokens. Without it, a backup would suffice to forge one.
var tokenLoginSalt = sync.OnceValue(random)
