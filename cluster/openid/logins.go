package openid

import (
	"strings"
	"time"

	"golang.org/x/oauth2"
)

// LoginTimeout is the time that a user has for a login at the provider.
const LoginTimeout = 10 * time.Minute

// mostLogins is the maximum number of unfinished logins, because clients don't have to authenticate to begin one.
const mostLogins = 10_000

// Login is an unfinished login of a browser.
type Login struct {
	Config          *oauth2.Config
	Nonce, Verifier string
	To              string // the page to open afterwards
}

// Begin stores a login.
func (p *Provider) Begin(state string, login Login) {
	p.begun.Put(state, login, time.Now().Add(LoginTimeout))
}

// End returns a stored login once.
func (p *Provider) End(state string) (login Login, found bool) { return p.begun.Take(state) }

// UseOnce reports whether a valid ID token is used for the first time. Only its signed part counts, because a token can
// have several valid signatures.
func (p *Provider) UseOnce(token string, expires time.Time) bool {
	return p.used.Put(token[:max(0, strings.LastIndexByte(token, '.'))], struct{}{}, expires)
}
