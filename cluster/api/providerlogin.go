package api

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/provider"
)

// stateCookie binds a login at the provider to a browser. It is sent with the redirect from the provider, unlike the
// cookie of the session.
const stateCookie = "troupe-login"

// providerSession handles the paths below /session for logins at the identity provider.
func (m *Master) providerSession(w http.ResponseWriter, r *http.Request, action string) {
	switch {
	case m.config.Provider == nil:
		web.Refuse(http.StatusNotFound, "This cluster has no identity provider; the masters need --oidc_issuer").Send(w)
	case action == "provider" && web.Allow(w, r, http.MethodGet):
		m.beginProviderLogin(w, r)
	case action == "callback" && web.Allow(w, r, http.MethodGet):
		m.endProviderLogin(w, r)
	case action == "token" && web.Allow(w, r, http.MethodPost):
		m.exchangeToken(w, r)
	}
}

// beginProviderLogin redirects a browser to the identity provider.
func (m *Master) beginProviderLogin(w http.ResponseWriter, r *http.Request) {
	scheme := "http"
	if access.Encrypted(r) {
		scheme = "https"
	}
	config, err := m.config.Provider.OAuth(scheme + "://" + r.Host + "/session/callback")
	if err != nil {
		m.refuseLogin(w, r, http.StatusBadGateway, err)
		return
	}
	state := oauth2.GenerateVerifier()
	one := provider.Login{Config: config, Nonce: oauth2.GenerateVerifier(), Verifier: oauth2.GenerateVerifier(), To: r.URL.Query().Get("to")}
	m.config.Provider.Begin(state, one)
	http.SetCookie(w, &http.Cookie{
		Name: stateCookie, Value: state, Path: "/session", MaxAge: int(provider.LoginTimeout.Seconds()), HttpOnly: true, SameSite: http.SameSiteLaxMode, Secure: access.Encrypted(r),
	})
	w.Header().Set("Location", config.AuthCodeURL(state, oidc.Nonce(one.Nonce), oauth2.S256ChallengeOption(one.Verifier)))
	w.WriteHeader(http.StatusFound)
}

// endProviderLogin logs in a browser that returns from the identity provider.
func (m *Master) endProviderLogin(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	state, err := r.Cookie(stateCookie)
	if err != nil || state.Value == "" || state.Value != query.Get("state") {
		m.refuseLogin(w, r, http.StatusForbidden, errors.New("this browser has not begun the login, or it took too long"))
		return
	}
	http.SetCookie(w, &http.Cookie{Name: stateCookie, Path: "/session", MaxAge: -1})
	one, found := m.config.Provider.End(state.Value)
	if !found {
		m.refuseLogin(w, r, http.StatusForbidden, errors.New("the login took too long"))
		return
	}
	if problem := query.Get("error"); problem != "" {
		m.refuseLogin(w, r, http.StatusForbidden, errors.New("the identity provider returned: "+problem+" "+query.Get("error_description")))
		return
	}
	answer, err := one.Config.Exchange(provider.Context(r.Context()), query.Get("code"), oauth2.VerifierOption(one.Verifier))
	if err != nil {
		m.refuseLogin(w, r, http.StatusBadGateway, err)
		return
	}
	proof, err := provider.ProofOf(answer, one.Nonce)
	if err != nil {
		m.refuseLogin(w, r, http.StatusBadGateway, err)
		return
	}
	token, _, expires, ok := m.identify(w, r, proof)
	if !ok {
		return
	}
	access.SetSession(w, r, token, expires)
	// The page checks that the address is on this server.
	w.Header().Set("Location", "../ui/login.html?"+url.Values{"to": {one.To}}.Encode())
	w.WriteHeader(http.StatusFound)
}

// exchangeToken returns a token of the cluster for `troupe login`, which has logged in at the identity provider.
func (m *Master) exchangeToken(w http.ResponseWriter, r *http.Request) {
	var proof provider.Proof
	const longest = 256 << 10 // Both tokens can contain hundreds of groups.
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, longest)).Decode(&proof); err != nil {
		web.BadRequest("Expecting JSON with 'id_token'").Send(w)
		return
	}
	if token, who, expires, ok := m.identify(w, r, proof); ok {
		web.Value(w, http.StatusOK, map[string]any{"principal": who.Name, "token": token, "expires": expires.Unix()})
	}
}

// identify returns a token of the cluster for a user of the identity provider. Each ID token is accepted once.
func (m *Master) identify(w http.ResponseWriter, r *http.Request, proof provider.Proof) (token string, who access.Principal, expires time.Time, ok bool) {
	who, valid, err := m.config.Provider.Identify(r.Context(), proof)
	logins := m.config.Access.Logins
	switch {
	case err != nil:
	case !m.config.Provider.UseOnce(proof.IDToken, valid):
		err = errors.New("the ID token was already used")
	case logins.HasSecret(who.Name): // A user of the provider must not get the permissions of a service.
		err = errors.New("the principal " + who.Name + " belongs to a credential of the masters")
	default:
		token, expires, err = logins.Issue(who)
	}
	if err != nil {
		m.refuseLogin(w, r, http.StatusForbidden, err)
		return "", who, expires, false
	}
	m.config.Log.Info().Str("principal", who.Name).Strs("groups", who.Groups).Msg("user logged in")
	return token, who, expires, true
}

func (m *Master) refuseLogin(w http.ResponseWriter, r *http.Request, status int, err error) {
	m.config.Log.Warn().Err(err).Str("client", r.RemoteAddr).Msg("login at the identity provider failed")
	web.Refuse(status, "Login failed: "+strings.TrimSpace(err.Error())).Send(w)
}
