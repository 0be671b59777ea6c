package access

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/troupe-project/troupe/cluster/internal/expiring"
)

const (
	// LoginValidity is the time after which users have to log in again.
	LoginValidity = 12 * time.Hour
	// CodeValidity is the validity of a one-time code for a login.
	CodeValidity = 10 * time.Minute
	// serviceTokenValidity is short because services get these tokens over connections that may be unencrypted.
	serviceTokenValidity = time.Minute
	// longestToken keeps requests within the 64 KB that daemons accept for headers, also with basic authentication.
	longestToken = 40 << 10
)

// Each key is only used for one purpose, so that no token can be used in the place of another.
const (
	loginKey    = "troupe login"
	serviceKey  = "troupe service"
	handoverKey = "troupe handover"
)

// Logins creates and verifies the tokens of users who have logged in. The key of a token is derived from the secret of
// its principal. A new secret therefore ends the logins, and all daemons that know the secret accept the token. For
// principals without a secret, such as those of an identity provider, the key is derived from --jwt_secret_key.
type Logins struct {
	credentials *Credentials // nil: none
	tokens      *Tokens      // nil: there is no --jwt_secret_key
	// Reserved are the principals that users of an identity provider can't have; nil: none.
	Reserved *Credentials
	// Grants contains the tokens, which can log in at the leading master; nil: there are none.
	Grants *Grants

	codes   expiring.Map[[sha256.Size]byte, loginCode] // by their digests
	revoked expiring.Map[string, struct{}]             // IDs of tokens whose user has logged out, and of used handovers
}

// NewLogins returns nil if there is nothing to derive keys from.
func NewLogins(credentials *Credentials, tokens *Tokens) *Logins {
	if credentials == nil && tokens == nil {
		return nil
	}
	logins := &Logins{credentials: credentials, tokens: tokens}
	logins.codes.Most = 10_000 // Every user can request codes.
	return logins
}

// HasSecret reports whether a principal has a credential, or is reserved for a token or a group.
func (l *Logins) HasSecret(principal string) bool {
	return l.Reserved.secret(principal) != nil || IsToken(principal) || strings.HasPrefix(principal, groupPrefix)
}

// key returns the key for the logins of a principal. That of a token is only available for the token that has
// authenticated, and not for a later one with its name.
func (l *Logins) key(who Principal) ([]byte, error) {
	if IsToken(who.Name) {
		if who.token == nil || !bytes.Equal(who.token, l.Grants.digestOf(who.Name)) {
			return nil, errTokenInvalid
		}
		return authCode(sha256.New, tokenLoginSalt(), string(who.token)), nil
	}
	if secret := l.credentials.secret(who.Name); secret != nil {
		return authCode(sha256.New, secret, loginKey), nil
	}
	if l.tokens != nil {
		return authCode(sha256.New, bytes.TrimRight(l.tokens.key(), "\r\n"), loginKey), nil
	}
	return nil, errors.New("the principal has no credential, and --jwt_secret_key is not set")
}

type loginClaims struct {
	Groups []string `json:"groups,omitempty"`
	// Until is the end of a handover, in seconds since 1970.
	Until int64 `json:"until,omitempty"`
	jwt.RegisteredClaims
	token []byte // the digest of the token whose key has verified the claims
}

func (c *loginClaims) signer() Principal { return Principal{Name: c.Subject, token: c.token} }

// Issue returns a token for a principal.
func (l *Logins) Issue(who Principal) (token string, expires time.Time, err error) {
	if l == nil || who.Name == "" {
		return "", time.Time{}, errors.New("this cluster has no credentials")
	}
	key, err := l.key(who)
	if err != nil {
		return "", time.Time{}, err
	}
	now := time.Now()
	expires = now.Add(LoginValidity)
	if !who.Expires.IsZero() && who.Expires.Before(expires) { // A login can't prolong itself.
		expires = who.Expires
	}
	token, err = jwt.NewWithClaims(jwt.SigningMethodHS256, loginClaims{Groups: who.Groups, RegisteredClaims: jwt.RegisteredClaims{
		Subject: who.Name, ID: rand.Text(), IssuedAt: jwt.NewNumericDate(now), ExpiresAt: jwt.NewNumericDate(expires),
	}}).SignedString(key)
	if len(token) > longestToken {
		return "", time.Time{}, fmt.Errorf("the names of the user's %d groups are too long for a login; let the identity provider send only those that the ACLs use", len(who.Groups))
	}
	return token, expires, err
}

// Authenticate implements Authenticator. Tools that only support a principal and a secret use the token as the secret.
func (l *Logins) Authenticate(r *http.Request) (Principal, error) {
	name, secret, isBasic := r.BasicAuth()
	if !isBasic {
		return l.Verify(bearer(r))
	}
	who, err := l.Verify(secret)
	if err == nil && who.Name != name {
		return Principal{}, errUnproved
	}
	return who, err
}

// Challenge implements Authenticator. Programs don't log in, so there is none.
func (*Logins) Challenge(string, error) string { return "" }

// Verify returns the principal of a token.
func (l *Logins) Verify(token string) (Principal, error) {
	if l == nil || token == "" {
		return Principal{}, errNoProof
	}
	claims, err := l.parse(token, l.key)
	if err != nil {
		return Principal{}, tokenError(err)
	}
	if l.isRevoked(claims.ID) {
		return Principal{}, jwt.ErrTokenExpired
	}
	who := Principal{Name: claims.Subject, Groups: claims.Groups, Expires: claims.ExpiresAt.Time, ReadOnly: l.credentials.isReader(claims.Subject)}
	if IsToken(who.Name) {
		who.token = claims.token
	} else {
		who.secretless = l.credentials.secret(who.Name) == nil && !l.HasSecret(who.Name)
	}
	return who, nil
}

func (l *Logins) parse(token string, key func(Principal) ([]byte, error)) (*loginClaims, error) {
	claims := &loginClaims{}
	_, err := jwt.ParseWithClaims(token, claims, func(*jwt.Token) (any, error) {
		if claims.Subject == "" {
			return nil, jwt.ErrTokenInvalidClaims
		}
		if IsToken(claims.Subject) {
			claims.token = l.Grants.digestOf(claims.Subject)
		}
		return key(claims.signer())
	}, jwt.WithValidMethods([]string{jwt.SigningMethodHS256.Alg()}), jwt.WithExpirationRequired())
	return claims, err
}

func (l *Logins) isRevoked(id string) bool {
	_, revoked := l.revoked.Get(id)
	return revoked
}

// Revoke ends a login on this daemon.
func (l *Logins) Revoke(token string) {
	if l == nil {
		return
	}
	if claims, err := l.parse(token, l.key); err == nil {
		l.revoked.Put(claims.ID, struct{}{}, claims.ExpiresAt.Time)
	}
}

// loginCode is a pending login. Like a login, it ends when the principal's key changes.
type loginCode struct {
	who Principal
	key []byte
}

// NewCode returns a code with which the principal can log in once.
func (l *Logins) NewCode(who Principal, validity time.Duration) string {
	text := rand.Text()
	key, _ := l.key(who) // Without a key, the login fails.
	l.codes.Put(sha256.Sum256([]byte(text)), loginCode{who, key}, time.Now().Add(validity))
	return text
}

// Redeem returns the principal of a code, which is invalid afterwards. The zero Principal means that the code is
// unknown or has expired, or that the credential which requested it is no longer valid.
func (l *Logins) Redeem(text string) Principal {
	if l == nil {
		return Principal{}
	}
	code, _ := l.codes.Take(sha256.Sum256([]byte(text)))
	if key, _ := l.key(code.who); !bytes.Equal(key, code.key) {
		return Principal{}
	}
	return code.who
}

// forService returns a token with which a master forwards requests of a user to a service. Only the service, which has
// this secret, accepts it, and only together with this value of grantsHeader. ok is false if the service's principal has no credential.
func (l *Logins) forService(service, user, grants string) (token string, ok bool) {
	if l == nil {
		return "", false
	}
	secret := l.credentials.secret(service)
	if secret == nil {
		return "", false
	}
	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, jwt.RegisteredClaims{
		Subject: user, ExpiresAt: jwt.NewNumericDate(time.Now().Add(serviceTokenValidity)),
	}).SignedString(authCode(sha256.New, secret, serviceKey+grants))
	return token, err == nil
}

// ServiceTokens verifies the tokens of Logins.forService in the service with this secret.
type ServiceTokens struct{ secret []byte }

// NewServiceTokens returns the authenticator for the service with this secret.
func NewServiceTokens(secret string) ServiceTokens {
	return ServiceTokens{[]byte(secret)}
}

// Authenticate implements Authenticator.
func (t ServiceTokens) Authenticate(r *http.Request) (Principal, error) {
	token := bearer(r)
	if token == "" {
		return Principal{}, errNoProof
	}
	claims, key := &jwt.RegisteredClaims{}, authCode(sha256.New, t.secret, serviceKey+r.Header.Get(grantsHeader))
	_, err := jwt.ParseWithClaims(token, claims, func(*jwt.Token) (any, error) { return key, nil },
		jwt.WithValidMethods([]string{jwt.SigningMethodHS256.Alg()}), jwt.WithExpirationRequired())
	if err != nil {
		return Principal{}, tokenError(err)
	}
	if claims.Subject == "" {
		return Principal{}, jwt.ErrTokenInvalidClaims
	}
	return Principal{Name: claims.Subject}, nil
}

// Challenge implements Authenticator. Only masters have such tokens.
func (ServiceTokens) Challenge(string, error) string { return "" }

// bearer returns the token in the Authorization header, or "".
func bearer(r *http.Request) string {
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if !strings.EqualFold(scheme, "Bearer") {
		return ""
	}
	return strings.TrimSpace(token)
}
