package access

import (
	"crypto/sha256"
	"net/http"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

// A browser sends the cookie of a login only to the master that has set it, and pages can't read it. When that master fails, a page
// therefore takes a handover to the next leader. Like a code, a handover is no credential, and can be exchanged once within CodeValidity.
// It yields the same login, so it doesn't prolong it, and a logout ends both.

// Handover returns a handover for the login of a browser; empty if it has none.
func (g *Guard) Handover(r *http.Request) string {
	if g == nil || g.Logins == nil || !SameOrigin(r) {
		return ""
	}
	return g.Logins.handover(sessionToken(r), time.Now().Add(CodeValidity))
}

func (l *Logins) handover(token string, until time.Time) string {
	claims, err := l.parse(token, l.key)
	if err != nil || l.isRevoked(claims.ID) {
		return ""
	}
	claims.Until = until.Unix()
	return sign(claims, l.keyOfHandovers)
}

// TakeOver returns the login of a handover. The token is empty if the handover is invalid.
func (l *Logins) TakeOver(handover string) (token string, expires time.Time) {
	if l == nil {
		return "", time.Time{}
	}
	claims, err := l.parse(handover, l.keyOfHandovers)
	if err != nil {
		return "", time.Time{}
	}
	until := time.Unix(claims.Until, 0)
	id := claims.ID + " " + until.String()
	if time.Now().After(until) || l.isRevoked(claims.ID) || l.isRevoked(id) {
		return "", time.Time{}
	}
	l.revoked.Put(id, struct{}{}, until)
	claims.Until = 0
	return sign(claims, l.key), claims.ExpiresAt.Time
}

func (l *Logins) keyOfHandovers(who Principal) ([]byte, error) {
	key, err := l.key(who)
	return authCode(sha256.New, key, handoverKey), err
}

// sign returns "" if the principal has lost its key.
func sign(claims *loginClaims, keyOf func(Principal) ([]byte, error)) string {
	key, err := keyOf(claims.signer())
	if err != nil {
		return ""
	}
	token, _ := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString(key) // HMAC accepts any bytes.
	return token
}
