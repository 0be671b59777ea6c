package login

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
	"github.com/troupe-project/troupe/cluster/openid"
)

// stateCookie binds a login at the provider to a browser. It is sent with the redirect from the provider, unlike the
// cookie of the session.
const stateCookie = "troupe-login"

// providerSession handles the paths below /session for logins at the identity provider.
func (s *Server) providerSession(w http.ResponseWriter, r *http.Request, action string) {
	switch {
	case s.Provider == nil:
		web.Refuse(http.StatusNotFound, "This cluster has no identity provider; the masters need --oidc_issuer").Send(w)
	case action == "provider" && web.Allow(w, r, http.MethodGet):
		s.beginProviderLogin(w, r)
	case action == "callback" && web.Allow(w, r, http.MethodGet):
		s.endProviderLogin(w, r)
	case action == "token" && web.Allow(w, r, http.MethodPost):
		s.exchangeToken(w, r)
	}
}

// beginProviderLogin redirects a browser to the identity provider.
func (s *Server) beginProviderLogin(w http.ResponseWriter, r *http.Request) {
	scheme := "http"
	if access.Encrypted(r) {
		scheme = "https"
	}
	config, err := s.Provider.OAuth(scheme + "://" + r.Host + "/session/callback")
	if err != nil {
		s.refuseLogin(w, r, http.StatusBadGateway, err)
		return
	}
	state := oauth2.GenerateVerifier()
	one := openid.Login{Config: config, Nonce: oauth2.GenerateVerifier(), Verifier: oauth2.GenerateVerifier(), To: r.URL.Query().Get("to")}
	s.Provider.Begin(state, one)
	http.SetCookie(w, &http.Cookie{
		Name: stateCookie, Value: state, Path: "/session", MaxAge: int(openid.LoginTimeout.Seconds()), HttpOnly: true, SameSite: http.SameSiteLaxMode, Secure: access.Encrypted(r),
	})
	w.Header().Set("Location", config.AuthCodeURL(state, oidc.Nonce(one.Nonce), oauth2.S256ChallengeOption(one.Verifier)))
	w.WriteHeader(http.StatusFound)
}

// endProviderLogin logs in a browser that returns from the identity provider.
func (s *Server) endProviderLogin(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	state, err := r.Cookie(stateCookie)
	if err != nil || state.Value == "" || state.Value != query.Get("state") {
		s.refuseLogin(w, r, http.StatusForbidden, errors.New("this browser has not begun the login, or it took too long"))
		return
	}
	http.SetCookie(w, &http.Cookie{Name: stateCookie, Path: "/session", MaxAge: -1})
	one, found := s.Provider.End(state.Value)
	if !found {
		s.refuseLogin(w, r, http.StatusForbidden, errors.New("the login took too long"))
		return
	}
	if problem := query.Get("error"); problem != "" {
		s.refuseLogin(w, r, http.StatusForbidden, errors.New("the identity provider returned: "+problem+" "+query.Get("error_description")))
		return
	}
	answer, err := one.Config.Exchange(openid.Context(r.Context()), query.Get("code"), oauth2.VerifierOption(one.Verifier))
	if err != nil {
		s.refuseLogin(w, r, http.StatusBadGateway, err)
		return
	}
	proof, err := openid.ProofOf(answer, one.Nonce)
	if err != nil {
		s.refuseLogin(w, r, http.StatusBadGateway, err)
		return
	}
	token, _, expires, ok := s.identify(w, r, proof)
	if !ok {
		return
	}
	access.SetSession(w, r, token, expires)
	// The page checks that the address is on this server.
	w.Header().Set("Location", "../ui/login.html?"+url.Values{"to": {one.To}}.Encode())
	w.WriteHeader(http.StatusFound)
}

// exchangeToken returns a token of the cluster for `troupe login`, which has logged in at the identity provider.
func (s *Server) exchangeToken(w http.ResponseWriter, r *http.Request) {
	var proof openid.Proof
	const longest = 256 << 10 // Both tokens can contain hundreds of groups.
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, longest)).Decode(&proof); err != nil {
		web.BadRequest("Expecting JSON with 'id_token'").Send(w)
		return
	}
	if token, who, expires, ok := s.identify(w, r, proof); ok {
		web.Value(w, http.StatusOK, map[string]any{"principal": who.Name, "token": token, "expires": expires.Unix()})
	}
}

// identify returns a token of the cluster for a user of the identity provider. Each ID token is accepted once.
func (s *Server) identify(w http.ResponseWriter, r *http.Request, proof openid.Proof) (token string, who access.Principal, expires time.Time, ok bool) {
	who, valid, err := s.Provider.Identify(r.Context(), proof)
	logins := s.Access.Logins
	switch {
	case err != nil:
	case !s.Provider.UseOnce(proof.IDToken, valid):
		err = errors.New("the ID token was already used")
	case logins.HasSecret(who.Name): // A user of the provider must not get the permissions of a service.
		err = errors.New("the principal " + who.Name + " belongs to a credential of the masters")
	default:
		token, expires, err = logins.Issue(who)
	}
	if err != nil {
		s.refuseLogin(w, r, http.StatusForbidden, err)
		return "", who, expires, false
	}
	s.Log.Info().Str("principal", who.Name).Strs("groups", who.Groups).Msg("user logged in")
	return token, who, expires, true
}

func (s *Server) refuseLogin(w http.ResponseWriter, r *http.Request, status int, err error) {
	s.Log.Warn().Err(err).Str("client", r.RemoteAddr).Msg("login at the identity provider failed")
	web.Refuse(status, "Login failed: "+strings.TrimSpace(err.Error())).Send(w)
}
