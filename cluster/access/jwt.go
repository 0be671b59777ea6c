package access

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"

	"github.com/golang-jwt/jwt/v5"
	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/internal/reload"
)

// Tokens creates and verifies JSON web tokens, signed with a shared key (HS256).
type Tokens struct{ key func() []byte }

// ReadTokens reads the key from a file, and again when it changes. As with Mesos, the key is the complete content of
// the file, which can be binary.
func ReadTokens(path string, log zerolog.Logger) (*Tokens, error) {
	path = strings.TrimPrefix(path, "file://")
	file, err := reload.New(log, func() ([]byte, error) {
		key, err := os.ReadFile(path)
		if err != nil {
			return nil, WithoutSecret(err)
		}
		if len(bytes.TrimRight(key, "\r\n")) == 0 {
			return nil, fmt.Errorf("%s is empty", path)
		}
		warnOfRights(path, log)
		return key, nil
	}, path)
	if err != nil {
		return nil, err
	}
	return &Tokens{file.Now}, nil
}

// NewTokens returns Tokens with this key.
func NewTokens(key []byte) *Tokens { return &Tokens{func() []byte { return key }} }

// keys returns the accepted keys. The creator of a token may have read the file without a trailing newline that an
// editor added.
func (t *Tokens) keys(*jwt.Token) (any, error) {
	key := t.key()
	return jwt.VerificationKeySet{Keys: []jwt.VerificationKey{key, bytes.TrimRight(key, "\r\n")}}, nil
}

// The claims of executor tokens.
const (
	claimFramework = "fid"
	claimExecutor  = "eid"
	claimContainer = "cid"
	claimRealm     = "realm"
)

// ForExecutor creates the token with which one run of an executor authenticates to its agent.
func (t *Tokens) ForExecutor(framework, executor, container string) (string, error) {
	return t.sign(jwt.MapClaims{claimFramework: framework, claimExecutor: executor, claimContainer: container})
}

// ForExecutorAPI is like ForExecutor, but the token is valid only in the realm Executor. It can't launch nested containers.
func (t *Tokens) ForExecutorAPI(framework, executor, container string) (string, error) {
	return t.sign(jwt.MapClaims{claimFramework: framework, claimExecutor: executor, claimContainer: container, claimRealm: Executor})
}

func (t *Tokens) sign(claims jwt.MapClaims) (string, error) {
	return jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString(t.key())
}

// admitsExecutor reports whether an endpoint with this rule accepts the token of an executor.
func (r Rule) admitsExecutor(who Principal) bool {
	realm, isLimited := who.Claims[claimRealm]
	return r.Executors && (!isLimited || Realm(realm) == r.Realm)
}

// Authenticate implements Authenticator. A token with a subject ("sub") authenticates this principal. Tokens without a
// subject, such as those of executors, only authenticate their claims.
func (t *Tokens) Authenticate(r *http.Request) (Principal, error) {
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if !strings.EqualFold(scheme, "Bearer") {
		return Principal{}, errNoProof
	}
	claims := jwt.MapClaims{}
	_, err := jwt.ParseWithClaims(strings.TrimSpace(token), claims, t.keys,
		jwt.WithValidMethods([]string{jwt.SigningMethodHS256.Alg()}))
	if err != nil {
		return Principal{}, tokenError(err)
	}
	who := Principal{Claims: make(map[string]string, len(claims))}
	for name, value := range claims {
		if who.Claims[name], err = textOfClaim(value); err != nil {
			return Principal{}, err
		}
	}
	who.Name = who.Claims["sub"]
	return who, nil
}

// ExecutorTokens accepts only executor tokens, and rejects tokens with a principal.
type ExecutorTokens struct{ *Tokens }

// Authenticate implements Authenticator.
func (t ExecutorTokens) Authenticate(r *http.Request) (Principal, error) {
	who, err := t.Tokens.Authenticate(r)
	if err == nil && !who.IsUnnamed() {
		return Principal{}, jwt.ErrTokenInvalidClaims
	}
	return who, err
}

func textOfClaim(value any) (string, error) {
	if text, ok := value.(string); ok {
		return text, nil
	}
	text, err := json.Marshal(value)
	return string(text), err
}

// tokenError describes why a token is invalid, without its content.
func tokenError(err error) error {
	for _, known := range []error{jwt.ErrTokenMalformed, jwt.ErrTokenSignatureInvalid, jwt.ErrTokenExpired, jwt.ErrTokenNotValidYet} {
		if errors.Is(err, known) {
			return known
		}
	}
	return jwt.ErrTokenInvalidClaims
}

// Challenge implements Authenticator.
func (*Tokens) Challenge(realm string, cause error) string {
	challenge := `Bearer realm="` + realm + `"`
	if errors.Is(cause, errNoProof) {
		return challenge
	}
	return challenge + fmt.Sprintf(`, error="invalid_token", error_description="Invalid JWT: %v"`, cause)
}

// Container returns the container ID in an executor's token, or "" for other principals.
func (p Principal) Container() string { return p.Claims[claimContainer] }

// IsExecutor reports whether the principal may act as this executor. It is false only if its token belongs to another
// one. Other principals and unauthenticated clients are trusted.
func (p Principal) IsExecutor(framework, executor string) bool {
	if _, is := p.Claims[claimExecutor]; !is {
		return true
	}
	return p.Claims[claimFramework] == framework && p.Claims[claimExecutor] == executor
}
