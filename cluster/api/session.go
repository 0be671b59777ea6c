package api

import (
	"encoding/json"
	"net/http"
	"path"
	"time"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/provider"
)

// session handles /session, with which users of the web UI log in and out. Mesos doesn't have it.
func (m *Master) session(w http.ResponseWriter, r *http.Request) {
	switch action := path.Base(r.URL.Path); action {
	case "provider", "callback", "token":
		w.Header().Set("Cache-Control", "no-store")
		m.providerSession(w, r, action)
		return
	}
	if !web.Allow(w, r, http.MethodGet, http.MethodPost, http.MethodDelete) {
		return
	}
	guard := m.config.Access
	w.Header().Set("Cache-Control", "no-store")
	if r.Method != http.MethodGet && !access.SameOrigin(r) {
		web.Refuse(http.StatusForbidden, "Requests of other web sites are not allowed").Send(w)
		return
	}
	switch r.Method {
	case http.MethodGet:
		state := struct {
			Required  bool   `json:"required"`
			Principal string `json:"principal"`
			Expires   int64  `json:"expires,omitempty"`
			// Provider is the name of the identity provider, and OIDC its settings for `troupe login`.
			Provider string             `json:"provider,omitempty"`
			OIDC     *provider.Provider `json:"oidc,omitempty"`
			// Standby means that another master leads, at which users log in: cookies are only valid for one host.
			Standby bool `json:"standby,omitempty"`
		}{Required: guard.IsClosed(), Principal: access.Name(r), Standby: !m.view.Leads() && m.view.Self().Leader != nil}
		if end := access.Of(r).Expires; !end.IsZero() {
			state.Expires = end.Unix()
		}
		if m.config.Provider != nil {
			state.Provider, state.OIDC = m.config.Provider.Name(), m.config.Provider
		}
		web.Value(w, http.StatusOK, state)
	case http.MethodPost:
		m.logIn(w, r)
	case http.MethodDelete:
		guard.EndSession(w, r)
		w.WriteHeader(http.StatusNoContent)
	}
}

func (m *Master) logIn(w http.ResponseWriter, r *http.Request) {
	guard := m.config.Access
	if !guard.IsClosed() {
		web.Refuse(http.StatusNotFound, "This cluster requires no login").Send(w)
		return
	}
	var given struct{ Principal, Secret, Code string }
	const longest = 16 << 10
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, longest)).Decode(&given); err != nil {
		web.BadRequest("Expecting JSON with 'principal' and 'secret', or 'code'").Send(w)
		return
	}
	var who access.Principal
	if given.Code != "" {
		if !m.leads(w, r) { // only the leader knows its codes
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

// loginCode handles POST /login-code, which Mesos doesn't have. `troupe ui` requests a code with which its user can log
// in to the web UI once.
func (m *Master) loginCode(w http.ResponseWriter, r *http.Request) {
	if !m.leads(w, r) || !web.Allow(w, r, http.MethodPost) {
		return
	}
	guard, who := m.config.Access, access.Of(r)
	if !guard.IsClosed() || guard.Logins == nil || who.Name == "" {
		web.Value(w, http.StatusOK, map[string]any{"code": ""})
		return
	}
	web.Value(w, http.StatusOK, map[string]any{
		"code": guard.Logins.NewCode(who, access.CodeValidity), "expires": time.Now().Add(access.CodeValidity).Unix(),
	})
}
