package secretapi

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/internal/handler"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cluster/secretstore"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/secrets"
)

// addRegistries names the registries of the secrets that are logins in Docker's format, which `troupe secret set --registry` stores.
func (s *Server) addRegistries(ctx context.Context, list []*local.SecretInfo) {
	for _, secret := range list {
		var config struct{ Auths map[string]struct{} }
		if value, err := s.Store.Get(ctx, secret.Name); err != nil || json.Unmarshal(value, &config) != nil {
			continue // The list has its own field for a missing key.
		}
		for key := range config.Auths {
			if !strings.Contains(key, "://") {
				key = "//" + key
			}
			if address, err := url.Parse(key); err == nil && address.Host != "" {
				secret.Registries = append(secret.Registries, address.Host)
			}
		}
		slices.Sort(secret.Registries)
	}
}

// These headers authenticate an agent that asks for a login. Authorization is that of the agent's caller.
const agentHeader, tokenHeader = "Troupe-Agent-Id", "Troupe-Agent-Token"

// FetchLogin returns a group's login for an image to an agent that handles the request of a deployer; nil if there is none.
func FetchLogin(ctx context.Context, masters rest.Client, agentID, token string, caller *http.Request, image, group string) (login []byte, err error) {
	masters.Header = http.Header{agentHeader: {agentID}, tokenHeader: {token}, "Authorization": caller.Header.Values("Authorization")}
	_, err = masters.Call(ctx, http.MethodGet, secretstore.Path+"?"+url.Values{"login_for": {image}, "group": {group}}.Encode(), nil, &login)
	if err != nil || len(login) == 0 {
		return nil, err
	}
	return login, nil
}

// sendLogin responds to FetchLogin. It requires both an agent and a deployer, so that neither gets a login alone.
func (s *Server) sendLogin(w http.ResponseWriter, r *http.Request) error {
	if r.Header.Get(tokenHeader) == "" {
		return handler.Forbid(errors.New("values of secrets are not shown"))
	}
	if refusal := s.Agents.CheckToken(r.Header.Get(agentHeader), r.Header.Get(tokenHeader)); refusal != nil {
		return refusal
	}
	if !s.Access.Require(w, r) { // A cluster can let anybody list its secrets.
		return nil
	}
	group, who := path.Join("/", web.Query(r).Get("group")), access.Rights(r)
	if err := who.Require(rights.Deployer, group); err != nil {
		return handler.Forbid(err)
	}
	all, err := s.Current(r.Context())
	if err != nil {
		return err
	}
	confined := who.Level("/") < rights.Admin
	usable := slices.DeleteFunc(all, func(secret *local.SecretInfo) bool { return secrets.CheckScope(secret.Name, group, confined) != nil })
	s.addRegistries(r.Context(), usable)
	logins := map[string][]string{}
	for _, secret := range usable {
		logins[secret.Name] = secret.Registries
	}
	name := secretstore.LoginFor(logins, web.Query(r).Get("login_for"), group, confined)
	if name == "" {
		web.Empty(w, http.StatusNoContent)
		return nil
	}
	value, err := s.Store.Get(r.Context(), name)
	if err != nil {
		return err
	}
	return sendValue(w, r, value)
}
