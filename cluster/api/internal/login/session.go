// Package login logs users in to the web UI, with a password, a code of `troupe ui` or an identity provider. It also exchanges the tokens of
// that provider for `troupe login`. Mesos has none of these endpoints.
package login

import (
	"context"
	"encoding/json"
	"net/http"
	"path"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/internal/handler"
	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/openid"
)

// Server handles logins on any master.
type Server struct {
	View   *view.OfMaster
	Access *access.Guard
	// Provider is nil if the cluster has only credentials.
	Provider *openid.Provider
	Leads    handler.Precondition
	// Masters returns the addresses of all masters, as far as they are known.
	Masters func(context.Context) []string
	Log     zerolog.Logger
}

// ServeSession handles /session, with which users of the web UI log in and out.
func (s *Server) ServeSession(w http.ResponseWriter, r *http.Request) {
	switch action := path.Base(r.URL.Path); action {
	case "provider", "callback", "token":
		w.Header().Set("Cache-Control", "no-store")
		s.providerSession(w, r, action)
		return
	case "leader":
		s.serveLeads(w, r)
		return
	case "masters":
		s.serveMasters(w, r)
		return
	}
	if !web.Allow(w, r, http.MethodGet, http.MethodPost, http.MethodDelete) {
		return
	}
	guard := s.Access
	w.Header().Set("Cache-Control", "no-store")
	if r.Method != http.MethodGet && !handler.SameOrigin(w, r) {
		return
	}
	switch r.Method {
	case http.MethodGet:
		state := struct {
			Required  bool   `json:"required"`
			Principal string `json:"principal"`
			Expires   int64  `json:"expires,omitempty"`
			// Provider is the name of the identity provider, and OIDC its settings for `troupe login`.
			Provider string           `json:"provider,omitempty"`
			OIDC     *openid.Provider `json:"oidc,omitempty"`
			// Standby means that another master leads, at which users log in: cookies are only valid for one host.
			Standby bool `json:"standby,omitempty"`
		}{Required: guard.IsClosed(), Principal: access.Name(r), Standby: !s.View.Leads() && s.View.Self().Leader != nil}
		if end := access.Of(r).Expires; !end.IsZero() {
			state.Expires = end.Unix()
		}
		if s.Provider != nil {
			state.Provider, state.OIDC = s.Provider.Name(), s.Provider
		}
		web.Value(w, http.StatusOK, state)
	case http.MethodPost:
		s.logIn(w, r)
	case http.MethodDelete:
		guard.EndSession(w, r)
		w.WriteHeader(http.StatusNoContent)
	}
}

func (s *Server) logIn(w http.ResponseWriter, r *http.Request) {
	guard := s.Access
	if !guard.IsClosed() {
		web.Refuse(http.StatusNotFound, "This cluster requires no login").Send(w)
		return
	}
	var given struct{ Principal, Secret, Code, Handover string }
	const longest = 64 << 10 // A handover can contain hundreds of groups.
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, longest)).Decode(&given); err != nil {
		web.BadRequest("Expecting JSON with 'principal' and 'secret', or 'code'").Send(w)
		return
	}
	if given.Handover != "" {
		s.takeOver(w, r, given.Handover)
		return
	}
	var who access.Principal
	if given.Code != "" {
		if !s.Leads(w, r) { // only the leader knows its codes
			return
		}
		if who = guard.Logins.Redeem(given.Code); who.Name == "" {
			web.Refuse(http.StatusUnauthorized, "This address was already used, or has expired. Run `troupe ui` again").Send(w)
			return
		}
	} else if who = guard.Login(r, given.Principal, given.Secret); who.Name == "" {
		if !who.RefuseExpired(w) {
			web.Refuse(http.StatusUnauthorized, "Unknown user name or wrong password").Send(w)
		}
		return
	}
	token, expires, err := guard.Logins.Issue(who)
	if err != nil {
		web.Refuse(http.StatusConflict, "Login is not possible: "+err.Error()).Send(w)
		return
	}
	access.SetSession(w, r, token, expires)
	w.WriteHeader(http.StatusNoContent)
}

// ServeCode handles POST /login-code. `troupe ui` requests a code with which its user can log
// in to the web UI once.
func (s *Server) ServeCode(w http.ResponseWriter, r *http.Request) {
	if !s.Leads(w, r) || !web.Allow(w, r, http.MethodPost) {
		return
	}
	guard, who := s.Access, access.Of(r)
	if !guard.IsClosed() || guard.Logins == nil || who.Name == "" {
		web.Value(w, http.StatusOK, map[string]any{"code": ""})
		return
	}
	web.Value(w, http.StatusOK, map[string]any{
		"code": guard.Logins.NewCode(who, access.CodeValidity), "expires": time.Now().Add(access.CodeValidity).Unix(),
	})
}
