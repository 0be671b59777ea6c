package access

import (
	"cmp"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/troupe-project/troupe/messages/rights"
)

// PageHeader is in the requests of the web UI. Responses to them have no challenge for which browsers would open their
// own password dialog.
const PageHeader = "Troupe-Page"

// sessionCookie returns the name of the cookie with the login token. Browsers send cookies to all ports of a host, so
// the name contains the port. With the prefix __Host-, browsers accept the cookie only over TLS from this host.
func sessionCookie(r *http.Request) string {
	name := "troupe-session"
	if _, port, err := net.SplitHostPort(r.Host); err == nil {
		name += "-" + port
	}
	if Encrypted(r) {
		return "__Host-" + name
	}
	return name
}

// Encrypted reports whether the browser uses TLS, possibly to a proxy. A client that forges the header only affects its
// own cookie.
func Encrypted(r *http.Request) bool {
	scheme := r.Header.Get("X-Forwarded-Proto")
	return scheme == "https" || r.TLS != nil && scheme != "http"
}

// Browsers drop cookies of more than 4096 bytes, which the token of a user with many groups exceeds. It is stored in
// several cookies then. All but the last one end with a mark, so that those of an earlier login are never appended.
const (
	cookiePart = 3800
	continued  = "~"
)

// cookieOf returns a part of the session's cookie without a value.
func cookieOf(r *http.Request, part int) *http.Cookie {
	name := sessionCookie(r)
	if part > 0 {
		name += "." + strconv.Itoa(part)
	}
	return &http.Cookie{Name: name, Path: "/", HttpOnly: true, SameSite: http.SameSiteStrictMode, Secure: Encrypted(r)}
}

// SetSession stores the token of a login in the browser.
func SetSession(w http.ResponseWriter, r *http.Request, token string, expires time.Time) {
	for part := 0; token != ""; part++ {
		cookie, length := cookieOf(r, part), min(len(token), cookiePart)
		cookie.Value, cookie.Expires, token = token[:length], expires, token[length:]
		if token != "" {
			cookie.Value += continued
		}
		http.SetCookie(w, cookie)
	}
}

// sessionToken returns the token in the cookies of a request, or "".
func sessionToken(r *http.Request) string {
	token := ""
	for part := range longestToken/cookiePart + 1 {
		cookie, err := r.Cookie(cookieOf(r, part).Name)
		if err != nil {
			break
		}
		value, more := strings.CutSuffix(cookie.Value, continued)
		if token += value; !more {
			return token
		}
	}
	return ""
}

// EndSession revokes the token of a browser or a tool, and removes it from the browser.
func (g *Guard) EndSession(w http.ResponseWriter, r *http.Request) {
	if g != nil {
		_, secret, _ := r.BasicAuth()
		g.Logins.Revoke(cmp.Or(sessionToken(r), bearer(r), secret))
	}
	for part := range longestToken/cookiePart + 1 {
		cookie := cookieOf(r, part)
		if _, err := r.Cookie(cookie.Name); err == nil || part == 0 {
			cookie.MaxAge = -1
			http.SetCookie(w, cookie)
		}
	}
}

// withSession converts the cookie of a login to an Authorization header, which is also valid for agents. Cookies are
// ignored in requests that a page of another origin can cause.
func (g *Guard) withSession(r *http.Request) *http.Request {
	if g.Logins == nil || r.Header.Get("Authorization") != "" || len(r.Header["Cookie"]) == 0 {
		return r
	}
	token := sessionToken(r)
	// A page of another origin could read a response in JSONP.
	if token == "" || !SameOrigin(r) || wantsJSONP(r) {
		return r
	}
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", "Bearer "+token)
	return r
}

// SameOrigin reports whether a request comes from a page of this server, or from a program other than a browser.
func SameOrigin(r *http.Request) bool {
	switch r.Header.Get("Sec-Fetch-Site") {
	case "same-origin", "none": // The user entered the address.
		return true
	case "": // The connection is unencrypted, or the client is another program.
	default:
		return false
	}
	origin := r.Header.Get("Origin")
	if origin == "" {
		return true
	}
	from, err := url.Parse(origin)
	return err == nil && from.Host == r.Host
}

// Login authenticates a user by principal and secret. The zero Principal means that they are invalid.
func (g *Guard) Login(r *http.Request, principal, secret string) Principal {
	attempt := r.Clone(r.Context())
	attempt.SetBasicAuth(principal, secret)
	who, _ := g.identify(g.closed(), "", attempt)
	return who
}

// closed returns the authenticators for requests that make changes, or else for those that read. Without any, the
// cluster is open.
func (g *Guard) closed() []Authenticator {
	if g == nil {
		return nil
	}
	if changes := g.Authenticators[ReadWrite]; len(changes) > 0 {
		return changes
	}
	return g.Authenticators[ReadOnly]
}

// Require reports whether a client may make requests that require authentication for changes. Otherwise it sends status
// 401.
func (g *Guard) Require(w http.ResponseWriter, r *http.Request) bool {
	if !g.IsClosed() || Name(r) != "" {
		return true
	}
	w.Header().Set("WWW-Authenticate", `Session realm="`+g.Prefix+string(ReadWrite)+`"`)
	if !Of(r).RefuseExpired(w) {
		refuse(w, http.StatusUnauthorized)
	}
	return false
}

// Again authenticates the sender of an earlier request to an endpoint again, and returns its current permissions.
func (g *Guard) Again(r *http.Request, endpoint string) (who rights.Set, valid bool) {
	if g == nil {
		return nil, true
	}
	rule, _ := Find(g.Group, endpoint)
	var principal Principal
	if g.IsClosed() {
		if principal, _ = g.identify(g.closed(), "", r); principal.Name == "" {
			return nil, false
		}
	}
	return rightsOf(g.Authorizer, principal, rule.Within), true
}

// ForService returns a token for a master's own requests to a service, which have the service's principal.
func (g *Guard) ForService(service string) (token string, ok bool) {
	if g == nil {
		return "", false
	}
	return g.Logins.forService(service, service, "")
}

// IsClosed reports whether some requests require authentication.
func (g *Guard) IsClosed() bool { return len(g.closed()) > 0 }
